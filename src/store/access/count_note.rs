//! The notes of what ONCE has counted under a token, and the records of counts that were repeated.
//!
//! Each replica that runs a counting command writes a note into the hash of the token, under the
//! name `0, node id, epoch, user`. So both notes remain if two nodes have run the command.

use super::members::Missing;
use super::once_tokens;
use crate::forms::{Entry, StoredType};
use crate::key::{KeyRef, TOKENS};
use crate::scope::Keys;
use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint, put_varint_128};
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_crdt::{Field, MemberDeadline, RepeatedSlot, Score, Value};
use smallvec::SmallVec;

/// The format of the notes of earlier releases, whose names have no epoch. There the node that has
/// written a note cancels its count itself, and removes the note.
const CANCELLED_BY_WRITER: u8 = 1;
/// The format of the notes that this release writes.
const CANCELLED_BY_ALL: u8 = 2;
/// Kinds of amounts.
const STRING: u8 = 0;
const FIELD: u8 = 1;
const SCORE: u8 = 2;

/// The repeated counts whose tokens expire on one day are cancelled in one slot.
const PERIOD_MS: u64 = 86_400_000;
/// How long after its period a repeated count is kept, so that all nodes receive it.
const MARGIN_MS: u64 = 3_600_000;

/// What a command has added.
#[derive(Clone, Debug, PartialEq)]
pub enum Increment {
    /// To a string (INCRBY).
    String(i64),
    /// To a field of a hash (HINCRBY).
    Field(Name, i64),
    /// To the score of a member (ZINCRBY).
    Score(Name, f64),
}

/// An amount, and where its writer has counted it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Count {
    pub db: u16,
    pub key: Name,
    pub amount: Increment,
    /// When the writer's slot was opened; `Stamp::NEVER` if it has none.
    pub opened: Stamp,
    /// How far the slot had counted after the amount. Deletions forget a slot up to a position,
    /// too, so this tells whether the amount still counts.
    pub position: u128,
}

/// A note in the hash of a token.
pub(super) struct Note {
    tag: Tag,
    /// The name of a user who may not write all keys; empty for all others.
    user: Vec<u8>,
    format: u8,
    count: Count,
    expires_at_ms: u64,
}

/// A count that has to be cancelled, because the command has run again later.
pub(super) struct Repeat {
    pub slot: RepeatedSlot,
    pub count: Count,
}

impl Count {
    fn put(&self, out: &mut Vec<u8>) {
        put_varint(out, self.db.into());
        put_bytes(out, &self.key);
        let (kind, by, member) = match &self.amount {
            Increment::String(by) => (STRING, by.to_le_bytes(), None),
            Increment::Field(name, by) => (FIELD, by.to_le_bytes(), Some(name)),
            Increment::Score(name, by) => (SCORE, by.to_le_bytes(), Some(name)),
        };
        out.push(kind);
        out.extend(by);
        member.into_iter().for_each(|name| put_bytes(out, name));
        put_varint(out, self.opened.0);
        put_varint_128(out, self.position);
    }

    fn read(reader: &mut Reader<'_>) -> Result<Count, Malformed> {
        let (db, key) = (reader.varint()? as u16, Name::from_slice(reader.bytes()?));
        let (kind, by) = (reader.byte()?, reader.array::<8>()?);
        let amount = match kind {
            STRING => Increment::String(i64::from_le_bytes(by)),
            FIELD => Increment::Field(Name::from_slice(reader.bytes()?), i64::from_le_bytes(by)),
            SCORE => Increment::Score(Name::from_slice(reader.bytes()?), f64::from_le_bytes(by)),
            _ => return Err(Malformed("an unknown kind of amount")),
        };
        Ok(Count {
            db,
            key,
            amount,
            opened: Stamp(reader.varint()?),
            position: reader.varint_128()?,
        })
    }
}

impl Note {
    /// Reads a field of a token's hash. Returns `None` if it is no note that this release knows.
    pub fn read(name: &[u8], field: &Field, expires_at_ms: u64) -> Option<Note> {
        let counter = field.to_counter();
        let (tag, string) = counter.base().get()?;
        let mut user = name.strip_prefix(&[0])?.get(size_of::<u32>()..)?;
        let mut reader = Reader::new(string);
        let (format, count) = (reader.byte().ok()?, Count::read(&mut reader).ok()?);
        match format {
            CANCELLED_BY_WRITER => {}
            CANCELLED_BY_ALL => user = user.get(size_of::<u32>()..)?,
            _ => return None,
        }
        Some(Note { tag, user: user.to_vec(), format, count, expires_at_ms })
    }

    /// Whether `other` is the note of a later run of the same command.
    pub fn is_repeated_by(&self, other: &Note) -> bool {
        let (mine, theirs) = (&self.count, &other.count);
        let is_same =
            (mine.db, &mine.key, &mine.amount) == (theirs.db, &theirs.key, &theirs.amount);
        other.tag > self.tag && (other.user == self.user || is_same)
    }

    /// The count of a note that was repeated; `None` if the node `me` has nothing to cancel.
    pub fn to_repeat(&self, me: Replica) -> Option<Repeat> {
        let is_left_to_writer =
            self.format == CANCELLED_BY_WRITER && self.tag.replica.node != me.node;
        let has_counted = self.count.opened != Stamp::NEVER;
        let (writer, opened) = (self.tag.replica, self.count.opened);
        let slot = RepeatedSlot { writer, opened, period: self.expires_at_ms / PERIOD_MS };
        (has_counted && !is_left_to_writer).then(|| Repeat { slot, count: self.count.clone() })
    }
}

impl Repeat {
    /// The time until which all nodes keep the record, and keep the count cancelled.
    pub fn expires_at_ms(&self) -> u64 {
        self.slot.period.saturating_add(1).saturating_mul(PERIOD_MS).saturating_add(MARGIN_MS)
    }

    /// The member of the set of repeated counts. It is the same on every node.
    pub fn to_member(&self, token: &[u8]) -> Vec<u8> {
        let RepeatedSlot { writer, period, .. } = self.slot;
        let mut member = Vec::new();
        for number in [period, writer.node.into(), writer.epoch.into()] {
            put_varint(&mut member, number);
        }
        self.count.put(&mut member);
        // Counts that an earlier release has repeated after a rejoin may differ in nothing else.
        member.extend(xxhash_rust::xxh3::xxh3_64(token).to_le_bytes());
        member
    }

    pub fn of_member(member: &[u8]) -> Result<Repeat, Malformed> {
        let mut reader = Reader::new(member);
        let period = reader.varint()?;
        let writer = Replica { node: reader.varint()? as u32, epoch: reader.varint()? as u32 };
        let count = Count::read(&mut reader)?;
        Ok(Repeat { slot: RepeatedSlot { writer, opened: count.opened, period }, count })
    }
}

impl Keys<'_> {
    /// Notes that a user's command has just added an amount to a key under a token. `user` is empty
    /// for all users who may write all keys.
    pub fn note_count(
        &mut self,
        token: &[u8],
        user: &[u8],
        key: KeyRef<'_>,
        amount: Increment,
        expires_at_ms: u64,
    ) {
        let me = self.keyspace.me();
        let (opened, position) = self.own_position(key, &amount).unwrap_or_default();
        let mut note = vec![CANCELLED_BY_ALL];
        Count { db: key.db, key: Name::from_slice(key.name), amount, opened, position }
            .put(&mut note);
        let field = [&[0], &me.node.to_be_bytes()[..], &me.epoch.to_be_bytes(), user].concat();
        let of_users = once_tokens::name_of_users(token);
        let has_others = self.edit_hash(KeyRef::new(TOKENS, &of_users), Missing::Create, |all| {
            all.set(&field, &note, MemberDeadline::Set(Some(expires_at_ms)));
            all.view().len() > 1 + usize::from(!user.is_empty())
        });
        if has_others == Ok(Some(true)) {
            self.keyspace.note_retried(&of_users);
        }
    }

    /// This replica's slot and its position, now that it has added an amount; `None` if the amount
    /// is not held as a count.
    fn own_position(&self, key: KeyRef<'_>, amount: &Increment) -> Option<(Stamp, u128)> {
        let (me, entry) = (self.keyspace.me(), self.entry(key).ok()??);
        let (own, by) = match amount {
            Increment::String(by) => (entry.own(me), *by),
            Increment::Field(name, by) => {
                (entry.values::<Field>(name, self.now_ms).pop()?.own(me), *by)
            }
            Increment::Score(name, by) => {
                let own = entry.values::<Score>(name, self.now_ms).pop()?.own(me)?;
                return by.is_finite().then_some((own.opened, own.seq.into()));
            }
        };
        (by != 0).then_some((own.opened, if by > 0 { own.added } else { own.subtracted }))
    }
}

impl Entry {
    /// The values of a member in all incarnations that have it, the newest last.
    pub(super) fn values<V: StoredType>(&self, name: &[u8], now_ms: u64) -> SmallVec<[V; 1]> {
        match self.key() {
            Some(key) => key.members::<V>(now_ms).filter_map(|all| all.get(name)).collect(),
            None => {
                let members = self.members::<V>(now_ms).ok().flatten();
                members.and_then(|members| members.value(name)).into_iter().collect()
            }
        }
    }
}
