//! What a key contains, in a short form in which two servers can be compared.

use crate::remote::{Link, RemoteError, unexpected};
use headcount_base::number::parse_i64;
use headcount_client::Reply;
use headcount_crdt::hll;
use headcount_rdb::{Element, StreamElement, read_payload};
use headcount_resp::{Protocol, ReplyWriter};
use xxhash_rust::xxh3::xxh3_64;

/// Difference between two deadlines that does not count: each server computes them at another time.
const TOLERANCE_MS: i64 = 2_000;

#[derive(Clone, Debug, PartialEq)]
pub struct Content {
    pub kind: String,
    /// Digest of the value. The order of sets and hashes does not matter.
    digest: u64,
    /// The value of a counter.
    pub integer: Option<i64>,
    /// Number of fields of a hash.
    pub fields: usize,
    /// Remaining time, or -1 for ever.
    pub left_ms: i64,
}

impl Content {
    /// Describes a value that [`read_command`] has returned.
    pub fn of(kind: &str, value: &Reply, left_ms: i64) -> Content {
        let integer = match value {
            Reply::Bulk(text) if kind == "string" => parse_i64(text),
            _ => None,
        };
        let fields = match value {
            Reply::Array(items) if kind == "hash" => items.len() / 2,
            _ => 0,
        };
        Content { digest: digest(kind, value), kind: kind.to_owned(), integer, fields, left_ms }
    }

    /// Whether the values are equal, and the deadlines nearly so.
    pub fn is_like(&self, other: &Content) -> bool {
        (&self.kind, self.digest) == (&other.kind, other.digest)
            && expire_together(self.left_ms, other.left_ms)
    }
}

/// Whether two remaining times are nearly equal. A negative one means for ever.
pub fn expire_together(left_ms: i64, other_ms: i64) -> bool {
    (left_ms < 0) == (other_ms < 0) && left_ms.abs_diff(other_ms) <= TOLERANCE_MS.unsigned_abs()
}

/// Sends commands in one write, which may be none. The caller then has to receive a reply for each.
pub fn send(link: &mut dyn Link, commands: &[Vec<&[u8]>]) -> Result<(), RemoteError> {
    let mut request = Vec::new();
    let mut writer = ReplyWriter::new(&mut request, Protocol::Resp2);
    commands.iter().for_each(|words| writer.request(words));
    link.send(&request).map_err(RemoteError::Broken)
}

/// Runs commands in one write, and returns their replies.
pub fn pipeline(link: &mut dyn Link, commands: &[Vec<&[u8]>]) -> Result<Vec<Reply>, RemoteError> {
    send(link, commands)?;
    commands.iter().map(|_| link.receive().map_err(RemoteError::Broken)).collect()
}

/// Returns the type and the remaining time of each key, or -1 for no deadline. A key that does not
/// exist has the type `none`.
pub fn heads(link: &mut dyn Link, names: &[Vec<u8>]) -> Result<Vec<(String, i64)>, RemoteError> {
    let ask = |name| [vec![&b"TYPE"[..], name], vec![&b"PTTL"[..], name]];
    let commands: Vec<Vec<&[u8]>> = names.iter().flat_map(|name| ask(name)).collect();
    let replies = pipeline(link, &commands)?;
    let head = |pair: &[Reply]| match pair {
        [Reply::Simple(kind), Reply::Integer(left_ms)] => {
            Ok((String::from_utf8_lossy(kind).into_owned(), *left_ms))
        }
        _ => Err(unexpected(pair.first().unwrap_or(&Reply::Null))),
    };
    replies.chunks(2).map(head).collect()
}

/// Returns the content of each key, or `None` for one that does not exist.
pub fn contents(
    link: &mut dyn Link,
    names: &[Vec<u8>],
) -> Result<Vec<Option<Content>>, RemoteError> {
    let heads = heads(link, names)?;
    let commands: Vec<Vec<&[u8]>> =
        heads.iter().zip(names).map(|((kind, _), name)| read_command(kind, name)).collect();
    send(link, &commands)?;
    // Only one value is in memory at a time.
    let contents = heads.into_iter().map(|(kind, left_ms)| {
        let value = link.receive().map_err(RemoteError::Broken)?;
        if kind == "none" || matches!(value, Reply::Null) {
            return Ok(None);
        }
        Ok(Some(Content::of(&kind, &value, left_ms)))
    });
    contents.collect()
}

/// The command that reads a whole value. Types that Headcount lacks are compared by their names.
pub fn read_command<'n>(kind: &str, name: &'n [u8]) -> Vec<&'n [u8]> {
    match kind {
        "string" => vec![b"GET", name],
        "set" => vec![b"SMEMBERS", name],
        "hash" => vec![b"HGETALL", name],
        "list" => vec![b"LRANGE", name, b"0", b"-1"],
        "zset" => vec![b"ZRANGE", name, b"0", b"-1", b"WITHSCORES"],
        "stream" => vec![b"DUMP", name],
        _ => vec![b"EXISTS", name],
    }
}

fn digest(kind: &str, value: &Reply) -> u64 {
    let bytes = |reply: &Reply| match reply {
        Reply::Bulk(text) => xxh3_64(text),
        other => xxh3_64(format!("{other:?}").as_bytes()),
    };
    if let Reply::Bulk(payload) = value
        && kind == "stream"
    {
        return stream_digest(payload);
    }
    if let Reply::Bulk(text) = value
        && let Ok(ranks) = hll::ranks(text)
    {
        // Equal HyperLogLogs may have different representations and cached cardinalities.
        return xxh3_64(&ranks[..]);
    }
    let Reply::Array(items) = value else { return bytes(value) };
    let items = items.iter().enumerate().map(|(at, item)| match item {
        Reply::Bulk(text) if kind == "zset" && at % 2 == 1 => score_digest(text),
        item => bytes(item),
    });
    match kind {
        "set" => items.fold(0, u64::wrapping_add),
        "hash" | "zset" => {
            let items: Vec<u64> = items.collect();
            let pair =
                |pair: &[u64]| pair.iter().fold(0, |sum: u64, item| sum.rotate_left(7) ^ item);
            items
                .chunks(2)
                .map(pair)
                .map(|pair| xxh3_64(&pair.to_le_bytes()))
                .fold(0, u64::wrapping_add)
        }
        _ => items.fold(0, |sum: u64, item| xxh3_64(&(sum ^ item).to_le_bytes())),
    }
}

/// Digest of a stream in a payload, without what each server counts or measures in its own way.
fn stream_digest(payload: &[u8]) -> u64 {
    let Some((_, mut reader)) = read_payload(payload) else { return xxh3_64(payload) };
    let mut digest = 0u64;
    while let Ok(Some(Element::Stream(element))) = reader.next_element() {
        let text = match element {
            StreamElement::Entry { id, fields } => format!("{id} {fields:?}"),
            StreamElement::Totals { last, .. } => format!("{last}"),
            StreamElement::Group { name, last, .. } => format!("{name:?} {last}"),
            StreamElement::Pending { group, consumer, id, .. } => {
                format!("{group:?} {consumer:?} {id}")
            }
            _ => continue,
        };
        digest = digest.wrapping_add(xxh3_64(text.as_bytes()));
    }
    digest
}

/// Digest of a score's value. Redis 7.0 and older write 0.1 as 0.10000000000000001.
fn score_digest(text: &[u8]) -> u64 {
    let score = std::str::from_utf8(text).ok().and_then(|text| text.parse::<f64>().ok());
    // Adding 0 makes a negative zero positive.
    score.map_or_else(|| xxh3_64(text), |score| xxh3_64(&(score + 0.0).to_le_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_equal_if_they_are_written_differently() {
        let array = |texts: &[&str]| {
            Reply::Array(texts.iter().map(|text| Reply::Bulk(text.as_bytes().into())).collect())
        };
        let is_equal = |kind, one: &[&str], other: &[&str]| {
            digest(kind, &array(one)) == digest(kind, &array(other))
        };
        assert!(is_equal("zset", &["ann", "0.1"], &["ann", "0.10000000000000001"]));
        assert!(is_equal("zset", &["ann", "0", "bob", "inf"], &["bob", "inf", "ann", "-0"]));
        assert!(!is_equal("zset", &["0.1", "1"], &["0.10000000000000001", "1"]));
        assert!(!is_equal("zset", &["ann", "1", "bob", "2"], &["ann", "2", "bob", "1"]));
        assert!(is_equal("hash", &["a", "1", "b", "2"], &["b", "2", "a", "1"]));
        assert!(!is_equal("hash", &["a", "0.1"], &["a", "0.10000000000000001"]));
        assert!(is_equal("set", &["a", "b"], &["b", "a"]));
        assert!(!is_equal("list", &["a", "b"], &["b", "a"]));
    }
}
