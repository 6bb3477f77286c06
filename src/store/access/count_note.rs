//! Records which increments ONCE has applied under a token, so that duplicates can be cancelled.
//!
//! A *note* says where an increment is in its counter cell and, if the key has a history, in its
//! buckets. It is a part of the token's record in a page. If the reply is large, it is
//! a field of the token's hash instead, named `0, node id, epoch, user`. Either way both notes
//! survive a merge if two nodes have run the command.

use super::buckets::{Bucket, lone_minute_field};
use super::history_writes::whole_score;
use super::members::Missing;
use super::once_tokens;
use super::token_pages::ScopeTokens;
use crate::forms::{Entry, StoredType};
use crate::key::{KeyRef, TOKENS};
use crate::table::{
    Count, Digest, Fact, Increment, MINUTE_MS, PagedToken, Run, has_room_for_short_period, user_id,
};
use either::{Either, Left, Right};
use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint, put_varint_128};
use headcount_base::decimal::Decimal;
use headcount_base::derived_key::Derived;
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_config::Zone;
use headcount_crdt::{Field, Key, LocalContribution, LocalFloat, MemberDeadline, Score};
use smallvec::SmallVec;
use xxhash_rust::xxh3::xxh3_64;

/// The format of the notes that 4b6f60f8 has stored, whose field names have no epoch. Only the
/// writer of such a note cancels its increment.
const CANCELLED_BY_WRITER: u8 = 1;
/// The format of the notes that this release writes.
const CANCELLED_BY_ALL: u8 = 2;

/// An increment that one replica has applied under a token.
pub(super) struct Note {
    pub(super) run: Run,
    format: u8,
    /// The same increment in the buckets of the key's history.
    in_history: Vec<Count>,
}

/// What a command has just counted.
#[derive(Clone, Debug)]
pub struct Counted<'a> {
    pub key: KeyRef<'a>,
    pub amount: Increment,
    /// The fraction that the key's history has got, if any. Unlike `amount`, it is not rounded.
    pub recorded: Option<Decimal>,
}

impl<'a> Counted<'a> {
    /// An increment that has added no fraction to a history.
    pub fn new(key: KeyRef<'a>, amount: Increment) -> Counted<'a> {
        Counted { key, amount, recorded: None }
    }
}

impl Increment {
    /// The amount, if the history has it as an integer.
    fn whole(&self) -> Option<i64> {
        match *self {
            Increment::String(by) | Increment::Field(_, by) => Some(by),
            Increment::Score(_, by) => whole_score(by),
            Increment::Fraction(_) | Increment::FieldFraction(..) => None,
        }
    }
}

impl Count {
    /// Reads what [`ScopeTokens::note_buckets`] has written about this increment. Releases up to
    /// 0.5.0 have also written the minute, and a counter cell each for its minute, hour and day.
    fn read_buckets(&self, reader: &mut Reader<'_>) -> Result<Vec<Count>, Malformed> {
        let first = reader.varint()?;
        let mut read_cell = || Ok((Stamp(reader.varint()?), reader.varint_128()?));
        let (minute, cells) = match first {
            0 => {
                let (opened, position) = read_cell()?;
                let minute = (opened.ms() / MINUTE_MS) ^ reader.varint()?;
                (minute, vec![(opened, position)])
            }
            minute => (minute, vec![read_cell()?, read_cell()?, read_cell()?]),
        };
        let by = match self.amount.whole() {
            Some(by) => Left(by),
            None => Right(Decimal::from_bytes(reader.bytes()?)),
        };
        let at_ms = minute.saturating_mul(MINUTE_MS);
        let fields = match first {
            0 => vec![lone_minute_field(at_ms)],
            _ => Bucket::all_at(at_ms, &Zone::default()).iter().map(Bucket::field).collect(),
        };
        let key = Name::from_slice(&Derived::History.name(&self.key));
        let counts = fields.iter().zip(cells).map(|(field, (opened, position))| {
            let amount = in_bucket(field, &by);
            Count { db: self.db, key: key.clone(), amount, opened, position }
        });
        Ok(counts.collect())
    }
}

/// An increment of a field in a history.
fn in_bucket(field: &[u8], by: &Either<i64, Decimal>) -> Increment {
    match by {
        Left(by) => Increment::Field(Name::from_slice(field), *by),
        Right(by) => Increment::FieldFraction(Name::from_slice(field), by.clone()),
    }
}

impl Note {
    /// Parses a field of the hash of a token, which has this name and digest. Returns `None` unless
    /// the field is a note in a known format.
    pub(super) fn read(
        (hash, digest): (&[u8], Digest),
        name: &[u8],
        field: &Field,
        expires_at_ms: u64,
    ) -> Option<Note> {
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
        let (token, salt, user) = (start_of(digest), xxh3_64(hash), user_id(user));
        let run = Run {
            token,
            salt,
            user,
            tag,
            expires_at_ms,
            has_short_period: false,
            needed_until_ms: 0,
            count,
        };
        Some(Note { run, format, in_history })
    }

    /// Returns `None` if the token's command has counted nothing.
    pub(super) fn of_paged(tag: Tag, paged: PagedToken) -> Option<Note> {
        let PagedToken { digest, expires_at_ms, record, counted, .. } = paged;
        let (counted, token, user) = (counted?, start_of(digest), record.user);
        let in_history =
            counted.count.read_buckets(&mut Reader::new(&counted.buckets)).unwrap_or_default();
        let run = Run {
            token,
            salt: token,
            user,
            tag,
            expires_at_ms,
            has_short_period: counted.has_short_period,
            needed_until_ms: 0,
            count: counted.count,
        };
        Some(Note { run, format: CANCELLED_BY_ALL, in_history })
    }

    /// What follows for the node `me` from a `later` note that repeats this one.
    pub(super) fn facts(&self, later: &Note, me: Replica) -> Vec<Fact> {
        let (run, later_run) = (&self.run, &later.run);
        if self.format == CANCELLED_BY_WRITER && run.tag.replica.node != me.node {
            return Vec::new();
        }
        // The counter decides which run remains, if it can have both. A history keeps the later
        // one.
        let is_open = run.is_in_counter_of(later_run)
            && [self, later]
                .iter()
                .all(|it| it.run.count.has_cell() && it.format == CANCELLED_BY_ALL);
        let cancelled = self.in_history.iter().chain((!is_open).then_some(&run.count));
        let cancelled = cancelled.filter(|it| it.has_cell()).map(|it| run.cancellation_of(it));
        let runs = [run.clone(), later_run.outlasting(run)].into_iter().filter(|_| is_open);
        runs.map(Fact::Run).chain(cancelled.map(Fact::Cancellation)).collect()
    }
}

fn start_of(digest: Digest) -> u64 {
    u64::from_le_bytes(std::array::from_fn(|at| digest[at]))
}

impl ScopeTokens<'_, '_> {
    /// Records in a token's hash that a user's command has just added an amount to a key. `user` is
    /// empty for all users who may write all keys.
    pub fn note_count(
        &mut self,
        token: &[u8],
        user: &[u8],
        counted: Counted<'_>,
        expires_at_ms: u64,
    ) {
        let me = self.keys.keyspace.me();
        let (mut note, mut buckets) = (vec![CANCELLED_BY_ALL], Vec::new());
        self.locate_count(counted, &mut buckets).put(&mut note);
        note.extend(buckets);
        let field = [&[0], &me.node.to_be_bytes()[..], &me.epoch.to_be_bytes(), user].concat();
        let of_users = once_tokens::name_of_users(token);
        // Only ONCE writes this key, so it cannot have another type.
        let _ = self.keys.edit_hash(KeyRef::new(TOKENS, &of_users), Missing::Create, |all| {
            all.set(&field, &note, MemberDeadline::Set(Some(expires_at_ms)))
        });
    }

    /// Finds the increment that was just applied in its counter cell, and appends to `buckets`
    /// where it is in the key's history.
    pub(super) fn locate_count(
        &mut self,
        Counted { key, amount, recorded }: Counted<'_>,
        buckets: &mut Vec<u8>,
    ) -> Count {
        let (opened, position) = self.own_position(key, &amount).unwrap_or_default();
        if let Some(by) = amount.whole().map(Left).or(recorded.map(Right)) {
            self.note_buckets(key, &by, buckets);
        }
        Count { db: key.db, key: Name::from_slice(key.name), amount, opened, position }
    }

    /// Whether an increment that was just applied gets a short period.
    pub(super) fn has_short_period(&self, count: &Count) -> bool {
        let (keyspace, now_ms) = (self.keys.keyspace, self.keys.now_ms);
        let has_room = |entry: &Entry| {
            let cells = entry.cell_count(&count.amount, keyspace.me(), now_ms);
            has_room_for_short_period(cells, count.opened, now_ms)
        };
        keyspace.tokens().has_short_periods()
            && self
                .keys
                .entry(KeyRef::new(count.db, &count.key))
                .ok()
                .flatten()
                .is_some_and(has_room)
    }

    /// Appends to a note where its increment is in the key's history, if it is there: 0, the
    /// counter cell, and the bits in which the minute differs from that of the cell's stamp. A
    /// fraction follows at the end.
    fn note_buckets(&mut self, key: KeyRef<'_>, by: &Either<i64, Decimal>, note: &mut Vec<u8>) {
        if !self.keys.keyspace.recording.has_history(key.name) {
            return;
        }
        if matches!(by, Left(by) if !self.keys.history().write_last_increment(key, *by)) {
            return;
        }
        let (name, now_ms) = (Derived::History.name(key.name), self.keys.now_ms);
        let amount = in_bucket(&lone_minute_field(now_ms), by);
        let (opened, position) =
            self.own_position(KeyRef::new(key.db, &name), &amount).unwrap_or_default();
        put_varint(note, 0);
        put_varint(note, opened.0);
        put_varint_128(note, position);
        put_varint(note, (opened.ms() / MINUTE_MS) ^ (now_ms / MINUTE_MS));
        if let Right(by) = by {
            put_bytes(note, &by.to_bytes());
        }
    }

    /// When this replica's counter cell was opened, and its position after the increment that was
    /// just applied; `None` if no cell holds the increment.
    fn own_position(&self, key: KeyRef<'_>, amount: &Increment) -> Option<(Stamp, u128)> {
        let of_integer = |own: LocalContribution, by: i64| {
            (by != 0).then_some((own.opened, if by > 0 { own.added } else { own.subtracted }))
        };
        let of_fraction = |own: LocalFloat| (own.opened, own.seq.into());
        match amount {
            Increment::String(by) => of_integer(self.own_cells(key, None)?, *by),
            Increment::Field(name, by) => of_integer(self.own_cells(key, Some(name))?, *by),
            Increment::Fraction(_) => self.own_fraction(key, None).map(of_fraction),
            Increment::FieldFraction(name, _) => {
                self.own_fraction(key, Some(name)).map(of_fraction)
            }
            Increment::Score(name, by) => {
                let score =
                    self.keys.entry(key).ok()??.values::<Score>(name, self.keys.now_ms).pop()?;
                let own = score.own(self.keys.keyspace.me()).score?;
                by.is_finite().then_some((own.opened, own.seq.into()))
            }
        }
    }

    /// This replica's float cell in a string, or in a field of a hash.
    pub fn own_fraction(&self, key: KeyRef<'_>, field: Option<&[u8]>) -> Option<LocalFloat> {
        self.own_cells(key, field)?.float.map(|float| *float)
    }

    /// What this replica has added to its float cell since [`ScopeTokens::own_fraction`] returned
    /// `before`. That can differ from a command's argument, because the sum is rounded.
    pub fn fraction_since(
        &self,
        key: KeyRef<'_>,
        field: Option<&[u8]>,
        before: Option<LocalFloat>,
    ) -> Option<Increment> {
        let after = self.own_fraction(key, field)?;
        let before = before.filter(|it| it.opened == after.opened).unwrap_or_default();
        let by = &after.sum - &before.sum;
        (after.seq > before.seq).then(|| match field {
            Some(name) => Increment::FieldFraction(Name::from_slice(name), by),
            None => Increment::Fraction(by),
        })
    }

    /// This replica's cells in a string, or in a field of a hash.
    fn own_cells(&self, key: KeyRef<'_>, field: Option<&[u8]>) -> Option<LocalContribution> {
        let (me, entry) = (self.keys.keyspace.me(), self.keys.entry(key).ok()??);
        Some(match field {
            Some(name) => entry.values::<Field>(name, self.keys.now_ms).pop()?.own(me),
            None => entry.own(me),
        })
    }
}

impl Entry {
    /// The number of cells in the string, field or score to which an amount was added.
    fn cell_count(&self, amount: &Increment, me: Replica, now_ms: u64) -> usize {
        let in_key = |key: &Key| key.generations().iter().map(|it| it.counter().cell_count()).sum();
        match (amount, self.key()) {
            (Increment::Field(name, _) | Increment::FieldFraction(name, _), _) => {
                self.values::<Field>(name, now_ms).iter().map(Field::cell_count).sum()
            }
            (Increment::Score(name, _), _) => {
                self.values::<Score>(name, now_ms).iter().map(Score::cell_count).sum()
            }
            (_, Some(key)) => in_key(key),
            (_, None) => {
                self.count(me).map_or_else(|| in_key(&self.to_key(me)), |it| it.cells.len())
            }
        }
    }

    /// The values of a member in all generations that have it, the newest last.
    pub(crate) fn values<V: StoredType>(&self, name: &[u8], now_ms: u64) -> SmallVec<V, 1> {
        match self.key() {
            Some(key) => key.members::<V>(now_ms).filter_map(|all| all.get(name)).collect(),
            None => {
                let members = self.members::<V>(now_ms).ok().flatten();
                members.and_then(|members| members.value(name)).into_iter().collect()
            }
        }
    }
}
