//! Pages: strings in the database of tokens, each with the tokens that one replica has stored at
//! about the same time. Only that replica appends to a page. Its deadline is a 64th of the
//! retention after that of its first token, and at least a second.
//!
//! A key for each token would take 340 bytes and the token's text. All pages are in one shard, so
//! commands with ONCE run one after the other on a node. Pages that were divided by the token's
//! hash would allow more locks, but a batch would send many pages for one token each.
//!
//! # Format
//!
//! A page is named `hc:\0tokens\0`, then the node id, the epoch and the stamp at which it was
//! begun, big-endian in 4, 4 and 8 bytes. Numbers are varints unless a size is given, and `bytes`
//! have their length before them.
//!
//! The header is the version 1, and the key of the first token (`bytes`). Each token then has the
//! first 12 bytes of its XXH3-128, little-endian, and the rest of its record (`bytes`):
//!
//! 1. flags: 1 RESP3, 2 user, 4 integer reply, 8 count, 16 count with a short period, 32 decision
//! 2. how far the decision's stamp is after the page's (signed), if flagged
//! 3. 6 bytes of the request's hash
//! 4. the time of the run after the page's stamp (signed)
//! 5. how long before the page the token expires
//! 6. 8 bytes of the user's hash, if flagged
//! 7. the reply: a signed number, or `bytes`
//! 8. the count, if flagged
//!
//! A count has these fields:
//!
//! 1. the database
//! 2. the lengths of the start and the end that the key shares with the header's, and what is
//!    between them (`bytes`)
//! 3. the amount (`count.rs`)
//! 4. when its cell was opened: milliseconds before the page's stamp (signed), and the stamp's
//!    count
//! 5. its position: the sum of the cell's increments, or for scores and fractions their number
//! 6. its place in the history, if any
//!
//! A reply of more than 256 bytes is stored as a string under the token's name instead. Users who
//! may not write all keys then get a field in the token's hash, and a count gets a note there.
//! Earlier releases have stored small replies in this form too, so a node always looks for both
//! forms.

use super::count::{Count, Increment};
use super::run::user_id;
use headcount_base::codec::{Malformed, Reader, put_bytes, put_signed, put_varint, put_varint_128};
use headcount_base::hash::TOKEN_PAGES;
use headcount_base::number::parse_i64;
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_resp::Protocol;
use xxhash_rust::xxh3::xxh3_128;

/// A page takes no token that would make it longer than this. Peers and the log get the whole page
/// with each batch that has changed it.
pub(crate) const PAGE_BYTES: usize = 1024;

const VERSION: u8 = 1;
const REQUEST_BYTES: usize = 6;
/// The flags of a record.
const IS_RESP3: u8 = 1;
const HAS_USER: u8 = 2;
const HAS_INTEGER_REPLY: u8 = 4;
const HAS_COUNT: u8 = 8;
/// This flag replaces `HAS_COUNT`, so that 0.5.0 does not cancel the count in a cell of its own.
const HAS_COUNT_OF_SHORT_PERIOD: u8 = 16;
const IS_DECISION: u8 = 32;

/// Identifies a token. Among a billion tokens, two have the same one with a chance of 10^-11.
pub(crate) type Digest = [u8; 12];

pub(crate) fn digest_of(token: &[u8]) -> Digest {
    let hash = xxh3_128(token).to_le_bytes();
    std::array::from_fn(|at| hash[at])
}

/// Identifies a page by its writer and the stamp at which it was begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PageId {
    pub(crate) writer: Replica,
    pub(crate) begun: Stamp,
}

impl PageId {
    pub(crate) fn name(self) -> Vec<u8> {
        let Replica { node, epoch } = self.writer;
        [TOKEN_PAGES, &node.to_be_bytes(), &epoch.to_be_bytes(), &self.begun.0.to_be_bytes()]
            .concat()
    }

    /// Returns `None` if the name is not that of a page.
    pub(crate) fn of_name(name: &[u8]) -> Option<PageId> {
        let mut reader = Reader::new(name.strip_prefix(TOKEN_PAGES)?);
        let [node, epoch] = [(); 2].map(|()| reader.array().map(u32::from_be_bytes).ok());
        let begun = Stamp(u64::from_be_bytes(reader.array().ok()?));
        Some(PageId { writer: Replica { node: node?, epoch: epoch? }, begun })
    }
}

/// What ONCE remembers of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenRecord {
    /// Identifies the user; 0 for all who may write all keys.
    pub(crate) user: u64,
    /// The start of the request's hash.
    request: [u8; REQUEST_BYTES],
    /// The protocol in which the reply is encoded.
    pub protocol: Protocol,
    pub reply: Vec<u8>,
    /// When a primary with a quorum has run the command as a decision.
    pub decided_at: Option<Stamp>,
}

impl TokenRecord {
    /// `user` is empty for all users who may write all keys, and `request` is the request's hash.
    pub fn new(user: &[u8], request: u64, protocol: Protocol, reply: Vec<u8>) -> TokenRecord {
        let (user, request) = (user_id(user), shortened(request));
        TokenRecord { user, request, protocol, reply, decided_at: None }
    }

    pub fn is_of_user(&self, user: &[u8]) -> bool {
        self.user == user_id(user)
    }

    pub fn is_of_request(&self, request: u64) -> bool {
        self.request == shortened(request)
    }
}

fn shortened(request: u64) -> [u8; REQUEST_BYTES] {
    let bytes = request.to_le_bytes();
    std::array::from_fn(|at| bytes[at])
}

/// The increment that a command has made.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PagedCount {
    pub(crate) count: Count,
    /// Where the increment is in the key's history, encoded.
    pub(crate) buckets: Vec<u8>,
    pub(crate) has_short_period: bool,
}

/// One token of a page.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PagedToken {
    pub(crate) digest: Digest,
    pub(crate) ran_ms: u64,
    pub(crate) expires_at_ms: u64,
    pub(crate) record: TokenRecord,
    pub(crate) counted: Option<PagedCount>,
}

/// A page, borrowed from its key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Page<'a> {
    pub(crate) id: PageId,
    pub(crate) expires_at_ms: u64,
    /// The name of a key. Records leave out the start and the end that their keys share with it.
    first_key: &'a [u8],
    pub(crate) records: &'a [u8],
}

impl<'a> Page<'a> {
    /// Returns the bytes of a page without tokens, whose first one will be `first`.
    pub(crate) fn header(first: &PagedToken) -> Vec<u8> {
        let mut header = vec![VERSION];
        put_bytes(&mut header, first.counted.as_ref().map_or(&[], |it| &it.count.key));
        header
    }

    /// Returns `None` if the bytes are no page of a known version.
    pub(crate) fn parse(id: PageId, expires_at_ms: u64, bytes: &'a [u8]) -> Option<Page<'a>> {
        let mut reader = Reader::new(bytes.strip_prefix(&[VERSION])?);
        let first_key = reader.bytes().ok()?;
        Some(Page { id, expires_at_ms, first_key, records: reader.rest() })
    }

    /// The digests and the undecoded rests of the records that follow the first `skipped` bytes.
    pub(crate) fn entries(self, skipped: usize) -> impl Iterator<Item = (Digest, &'a [u8])> {
        let mut reader = Reader::new(self.records.get(skipped..).unwrap_or_default());
        std::iter::from_fn(move || Some((reader.array().ok()?, reader.bytes().ok()?)))
    }

    /// The records of a token, including expired ones.
    pub(crate) fn find(self, digest: Digest) -> impl Iterator<Item = PagedToken> {
        let found = self.entries(0).filter(move |(other, _)| *other == digest);
        found.filter_map(move |(_, rest)| self.decode(digest, rest).ok())
    }

    /// Orders the executions of a command.
    pub(crate) fn tag_of(&self, token: &PagedToken) -> Tag {
        Tag::new(Stamp::at_ms(token.ran_ms), self.id.writer)
    }

    /// Encodes a token that expires no later than the page, to be appended to it.
    pub(crate) fn encode(&self, token: &PagedToken) -> Vec<u8> {
        let TokenRecord { user, request, protocol, reply, decided_at } = &token.record;
        let integer = integer_of(reply);
        let has_short_period = token.counted.as_ref().map(|it| it.has_short_period);
        let flags = [
            (*protocol == Protocol::Resp3, IS_RESP3),
            (*user != 0, HAS_USER),
            (integer.is_some(), HAS_INTEGER_REPLY),
            (has_short_period == Some(false), HAS_COUNT),
            (has_short_period == Some(true), HAS_COUNT_OF_SHORT_PERIOD),
            (decided_at.is_some(), IS_DECISION),
        ];
        let mut rest = Vec::with_capacity(64);
        rest.push(flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum());
        if let Some(stamp) = decided_at {
            put_signed(&mut rest, stamp.0.wrapping_sub(self.id.begun.0) as i64);
        }
        rest.extend(request);
        put_signed(&mut rest, token.ran_ms.wrapping_sub(self.id.begun.ms()) as i64);
        put_varint(&mut rest, self.expires_at_ms.saturating_sub(token.expires_at_ms));
        if *user != 0 {
            rest.extend(user.to_le_bytes());
        }
        match integer {
            Some(integer) => put_signed(&mut rest, integer),
            None => put_bytes(&mut rest, reply),
        }
        token.counted.iter().for_each(|counted| self.put_count(counted, &mut rest));
        let mut record = Vec::with_capacity(size_of::<Digest>() + 2 + rest.len());
        record.extend(token.digest);
        put_bytes(&mut record, &rest);
        record
    }

    fn put_count(&self, PagedCount { count, buckets, .. }: &PagedCount, out: &mut Vec<u8>) {
        let is_equal = |(one, other): &(&u8, &u8)| one == other;
        let start = count.key.iter().zip(self.first_key).take_while(is_equal).count();
        let rest = &count.key[start..];
        let end = rest.iter().rev().zip(self.first_key.iter().rev()).take_while(is_equal).count();
        [count.db.into(), start as u64, end as u64].into_iter().for_each(|it| put_varint(out, it));
        put_bytes(out, &rest[..rest.len() - end]);
        count.amount.put_short(out);
        put_signed(out, self.id.begun.ms().wrapping_sub(count.opened.ms()) as i64);
        put_varint(out, count.opened.count());
        put_varint_128(out, count.position);
        out.extend(buckets);
    }

    /// The stamp of an undecoded record, if it is that of a decision.
    pub(crate) fn decided_at(&self, rest: &[u8]) -> Option<Stamp> {
        self.read_head(&mut Reader::new(rest)).ok()?.1
    }

    /// Reads the flags of a record, and the stamp of a decision.
    fn read_head(&self, reader: &mut Reader<'_>) -> Result<(u8, Option<Stamp>), Malformed> {
        let flags = reader.byte()?;
        let after = (flags & IS_DECISION != 0).then(|| reader.signed()).transpose()?;
        Ok((flags, after.map(|it| Stamp(self.id.begun.0.wrapping_add_signed(it)))))
    }

    fn decode(&self, digest: Digest, rest: &[u8]) -> Result<PagedToken, Malformed> {
        let mut reader = Reader::new(rest);
        let ((flags, decided_at), request) = (self.read_head(&mut reader)?, reader.array()?);
        let has = |flag| flags & flag != 0;
        let ran_ms = self.id.begun.ms().wrapping_add_signed(reader.signed()?);
        let expires_at_ms = self.expires_at_ms.saturating_sub(reader.varint()?);
        let user = if has(HAS_USER) { u64::from_le_bytes(reader.array()?) } else { 0 };
        let reply = match has(HAS_INTEGER_REPLY) {
            true => format!(":{}\r\n", reader.signed()?).into_bytes(),
            false => reader.bytes()?.to_vec(),
        };
        let protocol = if has(IS_RESP3) { Protocol::Resp3 } else { Protocol::Resp2 };
        let read_count = || self.read_count(reader, has(HAS_COUNT_OF_SHORT_PERIOD));
        let counted = has(HAS_COUNT | HAS_COUNT_OF_SHORT_PERIOD).then(read_count).transpose()?;
        let record = TokenRecord { user, request, protocol, reply, decided_at };
        Ok(PagedToken { digest, ran_ms, expires_at_ms, record, counted })
    }

    fn read_count(
        &self,
        mut reader: Reader<'_>,
        has_short_period: bool,
    ) -> Result<PagedCount, Malformed> {
        let (db, start, end) = (reader.varint()? as u16, reader.varint()?, reader.varint()?);
        let shared = self.first_key.get(..start as usize).zip(
            self.first_key.len().checked_sub(end as usize).map(|from| &self.first_key[from..]),
        );
        let (start, end) = shared.ok_or(Malformed("a key beyond the first one"))?;
        let key = Name::from_slice(&[start, reader.bytes()?, end].concat());
        let amount = Increment::read(&mut reader)?;
        let opened_ms = self.id.begun.ms().wrapping_sub(reader.signed()? as u64);
        let opened = Stamp::new(opened_ms, reader.varint()?).ok_or(Malformed("a stamp"))?;
        let count = Count { db, key, amount, opened, position: reader.varint_128()? };
        Ok(PagedCount { count, buckets: reader.rest().to_vec(), has_short_period })
    }
}

fn integer_of(reply: &[u8]) -> Option<i64> {
    parse_i64(reply.strip_prefix(b":")?.strip_suffix(b"\r\n")?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::decimal::Decimal;

    const ID: PageId = PageId { writer: Replica { node: 7, epoch: 9 }, begun: Stamp::at_ms(5_000) };

    fn token(key: &str, amount: Increment, reply: &[u8]) -> PagedToken {
        let (key, opened) = (Name::from_slice(key.as_bytes()), Stamp(Stamp::at_ms(4_000).0 + 2));
        let count = Count { db: 3, key, amount, opened, position: 300 };
        PagedToken {
            digest: digest_of(&count.key),
            ran_ms: 4_999,
            expires_at_ms: 8_000,
            record: TokenRecord::new(b"", 0x0102_0304_0506_0708, Protocol::Resp2, reply.to_vec()),
            counted: Some(PagedCount { count, buckets: vec![0xbb], has_short_period: false }),
        }
    }

    fn page_of(tokens: &[PagedToken]) -> Vec<u8> {
        let mut bytes = Page::header(&tokens[0]);
        for token in tokens {
            let record = Page::parse(ID, 9_000, &bytes).expect("a page").encode(token);
            bytes.extend(record);
        }
        bytes
    }

    #[test]
    fn tokens_come_back_as_they_were() {
        let (name, half) = (Name::from_slice(b"m"), Decimal::parse(b"-0.5").expect("a number"));
        let mut tokens = vec![
            token("usage:acme:12", Increment::String(i64::MIN), b":-7\r\n"),
            token("usage:bolt:12", Increment::Field(name.clone(), 1), b":007\r\n"),
            token("usage:acme:12:12", Increment::Score(name.clone(), 0.1), b",1\r\n"),
            token("", Increment::Fraction(half.clone()), b""),
            token("usage:12", Increment::FieldFraction(name, half), b"$1\r\n1\r\n"),
        ];
        tokens[2].record.decided_at = Some(Stamp(ID.begun.0 - 1));
        tokens[1].counted.as_mut().expect("a count").has_short_period = true;
        let record = TokenRecord::new(b"ann", 1, Protocol::Resp3, b"+OK\r\n".to_vec());
        tokens.push(PagedToken { digest: [1; 12], record, counted: None, ..tokens[0].clone() });
        let bytes = page_of(&tokens);
        let page = Page::parse(ID, 9_000, &bytes).expect("a page");
        for token in &tokens {
            assert_eq!(page.find(token.digest).collect::<Vec<_>>(), std::slice::from_ref(token));
        }
        for page in (0..bytes.len()).filter_map(|len| Page::parse(ID, 9_000, &bytes[..len])) {
            assert!(page.find([1; 12]).next().is_none(), "a part of a record is none");
        }
    }

    #[test]
    fn the_format_is_that_of_the_design() {
        let token =
            PagedToken { digest: [0xdd; 12], ..token("k", Increment::String(2), b":5\r\n") };
        let expected: [&[u8]; 6] = [
            b"\x01\x01k",
            &[0xdd; 12],
            b"\x17\x0c\x08\x07\x06\x05\x04\x03",
            b"\x01\xe8\x07\x0a",
            b"\x03\x01\x00\x00\x05\x04",
            b"\xd0\x0f\x02\xac\x02\xbb",
        ];
        assert_eq!(page_of(&[token]), expected.concat());
        assert_eq!(ID.name(), b"hc:\0tokens\0\0\0\0\x07\0\0\0\x09\0\0\0\0\x13\x88\0\0");
        assert_eq!(PageId::of_name(&ID.name()), Some(ID));
    }
}
