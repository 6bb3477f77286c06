//! Records which increments ONCE has applied under a token, so that duplicates can be cancelled.
//!
//! Each replica that runs an increment writes a *note* into the token's hash, in a field named `0,
//! node id, epoch, user`. So both notes survive a merge if two nodes have run the command.
//!
//! If the key has a history, the note ends with the minute and the positions of the increment in
//! its three buckets, where it is cancelled too.

use super::buckets::sum_fields;
use super::compat::{self, CANCELLED_BY_WRITER};
use super::members::Missing;
use super::once_tokens;
use crate::forms::{Entry, StoredType};
use crate::key::{KeyRef, TOKENS};
use crate::scope::Keys;
use crate::table::MINUTE_MS;
use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint, put_varint_128};
use headcount_base::derived_key::Derived;
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_crdt::{Field, MemberDeadline, RepeatedCell, Score, Value};
use smallvec::SmallVec;

/// The format of the notes that this release writes.
const CANCELLED_BY_ALL: u8 = 2;
/// The tags of the kinds of [`Increment`] in a note.
const STRING: u8 = 0;
const FIELD: u8 = 1;
const SCORE: u8 = 2;

/// Duplicate increments whose tokens expire within one such period are cancelled in one counter
/// cell.
const PERIOD_MS: u64 = 86_400_000;
/// How long the record of a duplicate increment is kept after its period, so that all nodes receive
/// it.
const MARGIN_MS: u64 = 3_600_000;

/// What a command has added, and to what.
#[derive(Clone, Debug, PartialEq)]
pub enum Increment {
    /// An increment of a string (INCRBY).
    String(i64),
    /// An increment of a hash field (HINCRBY).
    Field(Name, i64),
    /// An increment of a member's score (ZINCRBY).
    Score(Name, f64),
}

/// An increment, its key, and its position in the counter cell of the replica that applied it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Count {
    pub(crate) db: u16,
    pub(crate) key: Name,
    pub(crate) amount: Increment,
    /// When the writer's counter cell was opened; `Stamp::NEVER` if it has none.
    pub(crate) opened: Stamp,
    /// The total of the counter cell after the increment. A deletion resets a cell up to such a
    /// total, so comparing the two tells whether the increment still counts.
    pub(crate) position: u128,
}

/// The record, in a token's hash, of an increment that one replica has applied under the token.
pub(super) struct Note {
    tag: Tag,
    /// The name of the user who ran the command; empty if that user may write all keys.
    user: Vec<u8>,
    format: u8,
    count: Count,
    /// The same increment in the buckets of the key's history.
    in_history: Vec<Count>,
    expires_at_ms: u64,
}

/// An increment that has to be cancelled, because its command ran again later.
pub(super) struct Repeat {
    pub(crate) slot: RepeatedCell,
    pub(crate) count: Count,
}

impl Count {
    /// Reads what [`Keys::note_buckets`] has written about this increment.
    fn read_buckets(&self, reader: &mut Reader<'_>) -> Result<Vec<Count>, Malformed> {
        let Increment::String(by) = self.amount else { return Ok(Vec::new()) };
        let fields = sum_fields(reader.varint()?.saturating_mul(MINUTE_MS));
        let key = Name::from_slice(&Derived::History.name(&self.key));
        let counts = fields.iter().map(|field| {
            let amount = Increment::Field(Name::from_slice(field), by);
            let (opened, position) = (Stamp(reader.varint()?), reader.varint_128()?);
            Ok(Count { db: self.db, key: key.clone(), amount, opened, position })
        });
        counts.collect()
    }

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
    /// Parses a field of a token's hash. Returns `None` unless it is a note in a known format.
    pub(crate) fn read(name: &[u8], field: &Field, expires_at_ms: u64) -> Option<Note> {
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
        let in_history = count.read_buckets(&mut reader).unwrap_or_default();
        Some(Note { tag, user: user.to_vec(), format, count, in_history, expires_at_ms })
    }

    /// Whether `other` is the note of a later execution of the same command.
    pub(crate) fn is_repeated_by(&self, other: &Note) -> bool {
        let (mine, theirs) = (&self.count, &other.count);
        let is_same =
            (mine.db, &mine.key, &mine.amount) == (theirs.db, &theirs.key, &theirs.amount);
        other.tag > self.tag && (other.user == self.user || is_same)
    }

    /// The increments that the node `me` has to cancel for a note that has a later duplicate.
    pub(crate) fn to_repeats(&self, me: Replica) -> impl Iterator<Item = Repeat> {
        let is_left_to_writer = compat::is_left_to_writer(self.format, self.tag.replica, me);
        let counts = [&self.count].into_iter().chain(&self.in_history);
        counts.filter(move |count| count.opened != Stamp::NEVER && !is_left_to_writer).map(
            |count| {
                let (writer, opened) = (self.tag.replica, count.opened);
                let slot = RepeatedCell { writer, opened, period: self.expires_at_ms / PERIOD_MS };
                Repeat { slot, count: count.clone() }
            },
        )
    }
}

impl Repeat {
    /// The time until which all nodes keep this record, and keep the increment cancelled.
    pub(crate) fn expires_at_ms(&self) -> u64 {
        self.slot.period.saturating_add(1).saturating_mul(PERIOD_MS).saturating_add(MARGIN_MS)
    }

    /// Encodes the record as a member of the set of duplicate increments. Every node computes the
    /// same bytes.
    pub(crate) fn to_member(&self, token: &[u8]) -> Vec<u8> {
        let RepeatedCell { writer, period, .. } = self.slot;
        let mut member = Vec::new();
        for number in [period, writer.node.into(), writer.epoch.into()] {
            put_varint(&mut member, number);
        }
        self.count.put(&mut member);
        // Two duplicates may differ only in their tokens (see `compat`).
        member.extend(xxhash_rust::xxh3::xxh3_64(token).to_le_bytes());
        member
    }

    pub(crate) fn of_member(member: &[u8]) -> Result<Repeat, Malformed> {
        let mut reader = Reader::new(member);
        let period = reader.varint()?;
        let writer = Replica { node: reader.varint()? as u32, epoch: reader.varint()? as u32 };
        let count = Count::read(&mut reader)?;
        Ok(Repeat { slot: RepeatedCell { writer, opened: count.opened, period }, count })
    }
}

impl Keys<'_> {
    /// Records that a user's command has just added an amount to a key under a token. `user` is
    /// empty for all users who may write all keys.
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
        let count = Count { db: key.db, key: Name::from_slice(key.name), amount, opened, position };
        count.put(&mut note);
        if let Increment::String(by) = count.amount {
            self.note_buckets(key, by, &mut note);
        }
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

    /// Appends to a note where its increment is in the key's history, if it is there.
    fn note_buckets(&mut self, key: KeyRef<'_>, by: i64, note: &mut Vec<u8>) {
        if !self.keyspace.recording.has_history(key.name) || !self.write_last_increment(key, by) {
            return;
        }
        let name = Derived::History.name(key.name);
        put_varint(note, self.now_ms / MINUTE_MS);
        for field in sum_fields(self.now_ms) {
            let amount = Increment::Field(Name::from_slice(&field), by);
            let (opened, position) =
                self.own_position(KeyRef::new(key.db, &name), &amount).unwrap_or_default();
            put_varint(note, opened.0);
            put_varint_128(note, position);
        }
    }

    /// When this replica's counter cell was opened, and its total after the increment that was just
    /// applied; `None` if no cell holds the increment.
    fn own_position(&self, key: KeyRef<'_>, amount: &Increment) -> Option<(Stamp, u128)> {
        let (me, entry) = (self.keyspace.me(), self.entry(key).ok()??);
        let (own, by) = match amount {
            Increment::String(by) => (entry.own(me), *by),
            Increment::Field(name, by) => {
                (entry.values::<Field>(name, self.now_ms).pop()?.own(me), *by)
            }
            Increment::Score(name, by) => {
                let own = entry.values::<Score>(name, self.now_ms).pop()?.own(me).score?;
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
