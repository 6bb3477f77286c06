//! Runs of counting commands, and the members of the replicated set in which repeated ones are
//! remembered until their [periods](super::period) are over.
//!
//! In stored data of 795faf89, the earlier run is always cancelled, by a member that holds
//! unconditionally. O1 ignores a run with such a member.
//!
//! Nodes forget runs at different times. So each node reports the writers of the runs that it
//! remembers, and no node takes these writers for retired and folds their cells.

use super::count::Count;
use super::period::{self, remembered_until_ms};
use headcount_base::codec::{Malformed, Reader, put_varint};
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::{Amount, Fate, Progress, RepeatedCell};
use xxhash_rust::xxh3::xxh3_64;

/// The start of a member that describes a run. No cancellation begins with these bytes.
const RUN: &[u8] = &[0, 0, 0, 0, 0, 0xff];
/// The same for a run with a short period, which 0.5.0 skips.
const RUN_OF_SHORT_PERIOD: &[u8] = &[0, 0, 0, 0, 0, 0xfe];

/// Identifies a user in a run. The name is empty, and the id 0, for all who may write all keys.
pub(crate) fn user_id(name: &[u8]) -> u64 {
    if name.is_empty() { 0 } else { xxh3_64(name).max(1) }
}

/// One execution of a counting command under a token.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Run {
    /// The start of the token's digest.
    pub(crate) token: u64,
    /// The `salt` of the run's [`Cancellation`].
    pub(crate) salt: u64,
    pub(crate) user: u64,
    /// The time and the replica of the execution.
    pub(crate) tag: Tag,
    /// When the token expires.
    pub(crate) expires_at_ms: u64,
    pub(crate) has_short_period: bool,
    /// The time until which an earlier run is remembered that is cancelled for this one (O2), if
    /// that is after this run's own period; otherwise 0.
    pub(crate) needed_until_ms: u64,
    pub(crate) count: Count,
}

/// An increment that is cancelled, whatever else its counter has.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Cancellation {
    pub(crate) cell: RepeatedCell,
    pub(crate) count: Count,
    /// A hash of the token. Two increments that 4b6f60f8 has stored may differ in nothing else.
    pub(crate) salt: u64,
}

/// A member of the set of repeated increments. Every node computes the same bytes for it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Fact {
    /// The run is one of several of its command, in the same counter.
    Run(Run),
    Cancellation(Cancellation),
}

impl Run {
    /// Whether `later` is a later execution of the same command, while the token was valid.
    pub(crate) fn is_repeated_by(&self, later: &Run) -> bool {
        let is_same = self.is_in_counter_of(later) && self.count.amount == later.count.amount;
        later.tag > self.tag
            && later.tag.stamp.ms() < self.expires_at_ms
            && (later.user == self.user || is_same)
    }

    /// The other executions of the same command among the runs of its token.
    pub(super) fn twins_among<'r>(&self, runs: &'r [Run]) -> impl Iterator<Item = &'r Run> {
        runs.iter().filter(|it| self.is_repeated_by(it) || it.is_repeated_by(self))
    }

    pub(crate) fn is_in_counter_of(&self, other: &Run) -> bool {
        let (mine, theirs) = (&self.count, &other.count);
        (mine.db, &mine.key, mine.amount.part()) == (theirs.db, &theirs.key, theirs.amount.part())
    }

    /// The cancellation of an increment that this run has made, in its counter or in a history.
    pub(crate) fn cancellation_of(&self, count: &Count) -> Cancellation {
        Cancellation { cell: self.cell_of(count), count: count.clone(), salt: self.salt }
    }

    /// This run, to be remembered for at least as long as an `earlier` one that it repeats.
    pub(crate) fn outlasting(&self, earlier: &Run) -> Run {
        let until_ms = earlier.remembered_until_ms();
        let needed_until_ms = if until_ms > self.remembered_until_ms() { until_ms } else { 0 };
        Run { needed_until_ms, ..self.clone() }
    }

    pub(super) fn remembered_until_ms(&self) -> u64 {
        remembered_until_ms(self.cell_of(&self.count)).max(self.needed_until_ms)
    }

    pub(super) fn amount(&self) -> Amount {
        self.count.amount.to_amount()
    }

    pub(super) fn fate_in(&self, counter: &Progress) -> Fate {
        let Count { opened, position, .. } = self.count;
        counter.fate(Tag::new(opened, self.tag.replica), position, &self.amount())
    }

    pub(super) fn cell_of(&self, count: &Count) -> RepeatedCell {
        let period = match self.has_short_period {
            true => period::short(self.tag.stamp.ms(), self.expires_at_ms),
            false => period::day(self.expires_at_ms),
        };
        RepeatedCell { writer: self.tag.replica, opened: count.opened, period }
    }
}

impl Fact {
    pub(super) fn count(&self) -> &Count {
        match self {
            Fact::Run(Run { count, .. }) | Fact::Cancellation(Cancellation { count, .. }) => count,
        }
    }

    pub(crate) fn expires_at_ms(&self) -> u64 {
        match self {
            Fact::Run(run) => run.remembered_until_ms(),
            Fact::Cancellation(cancellation) => remembered_until_ms(cancellation.cell),
        }
    }

    pub(crate) fn to_member(&self) -> Vec<u8> {
        let mut member = Vec::new();
        let (first, writer, salt) = match self {
            Fact::Cancellation(it) => (it.cell.period, it.cell.writer, it.salt),
            Fact::Run(run) => {
                member.extend(if run.has_short_period { RUN_OF_SHORT_PERIOD } else { RUN });
                member.extend(run.token.to_le_bytes());
                [run.user, run.tag.stamp.0].into_iter().for_each(|it| put_varint(&mut member, it));
                (run.expires_at_ms, run.tag.replica, run.salt)
            }
        };
        for number in [first, writer.node.into(), writer.epoch.into()] {
            put_varint(&mut member, number);
        }
        self.count().put(&mut member);
        member.extend(salt.to_le_bytes());
        if let Fact::Run(Run { needed_until_ms: until_ms @ 1.., .. }) = self {
            put_varint(&mut member, *until_ms);
        }
        member
    }

    pub(crate) fn of_member(member: &[u8]) -> Result<Fact, Malformed> {
        let has_short_period = member.starts_with(RUN_OF_SHORT_PERIOD);
        let of_run = member.strip_prefix(if has_short_period { RUN_OF_SHORT_PERIOD } else { RUN });
        let mut reader = Reader::new(of_run.unwrap_or(member));
        let head = match of_run {
            Some(_) => Some((reader.array()?, reader.varint()?, Stamp(reader.varint()?))),
            None => None,
        };
        let first = reader.varint()?;
        let writer = Replica { node: reader.varint()? as u32, epoch: reader.varint()? as u32 };
        let (count, salt) = (Count::read(&mut reader)?, u64::from_le_bytes(reader.array()?));
        Ok(match head {
            Some((token, user, stamp)) => {
                let (token, tag) = (u64::from_le_bytes(token), Tag::new(stamp, writer));
                let (expires_at_ms, needed_until_ms) = (first, reader.varint().unwrap_or(0));
                Fact::Run(Run {
                    token,
                    salt,
                    user,
                    tag,
                    expires_at_ms,
                    has_short_period,
                    needed_until_ms,
                    count,
                })
            }
            None => {
                let cell = RepeatedCell { writer, opened: count.opened, period: first };
                Fact::Cancellation(Cancellation { cell, count, salt })
            }
        })
    }
}
