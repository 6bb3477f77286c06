//! Finds the smallest form that holds a key.

use super::atomic_counter::AtomicCounter;
use super::based_count::BasedCount;
use super::deleted::{Deleted, DeletedString};
use super::entry::NEVER_EXPIRES;
use super::extras::{CompactId, DeadlineWriter};
use super::merged_count::{MergedAny, MergedRising};
use super::own_count::OwnCount;
use super::packed_number::PackedNumber;
use super::rising_counter::RisingCounter;
use super::short_number::ShortNumber;
use super::small_count::SmallCount;
use super::state::State;
use super::updated_string::UpdatedString;
use headcount_base::number::parse_i64;
use headcount_base::{Replica, ReplicaIndex, ShortStamp, Stamp, Tag};
use headcount_crdt::{Collections, Count, Counter, CounterCell, DeadlineRegister, Key};

/// A key in its smallest form, as entries hold it.
pub(crate) struct Compacted {
    pub(crate) state: State,
    pub(crate) id: CompactId,
    pub(crate) deadline: DeadlineRegister,
    pub(crate) writer: Option<ReplicaIndex>,
    pub(crate) deadline_writer: DeadlineWriter,
}

impl Compacted {
    /// A state that `writer` alone has written, with a deadline of any replica. Returns `None` if
    /// an entry cannot store that deadline, or name its writer.
    pub(crate) fn of_one(
        state: State,
        writer: Replica,
        id: CompactId,
        deadline: DeadlineRegister,
        me: Replica,
    ) -> Option<Compacted> {
        let deadline_writer = match named_deadline_writer(&deadline, me)? {
            _ if deadline == DeadlineRegister::default() => DeadlineWriter::Writer,
            _ if deadline.tag().replica == writer => DeadlineWriter::Writer,
            None => DeadlineWriter::Me,
            Some(other) => DeadlineWriter::Other(other),
        };
        Some(Compacted { state, id, deadline, writer: named_writer(writer, me)?, deadline_writer })
    }

    /// A state that names its writers itself.
    fn of_several(
        state: State,
        id: CompactId,
        deadline: DeadlineRegister,
        me: Replica,
    ) -> Option<Compacted> {
        let writer = named_deadline_writer(&deadline, me)?;
        Some(Compacted { state, id, deadline, writer, deadline_writer: DeadlineWriter::Writer })
    }

    /// The compact form of a counter, if it has one.
    pub(crate) fn of_count(count: &Count, me: Replica) -> Option<Compacted> {
        let Count { id, deadline, created, ref cells } = *count;
        let id = CompactId::of(id)?;
        if let [(writer, cell)] = cells[..]
            && cell.opened == created
            && let Some(counter) = atomic_counter_of(cell.added.into(), cell.subtracted.into(), 0)
        {
            return Compacted::of_one(State::counted(counter, created), writer, id, deadline, me);
        }
        let short = ShortStamp::new(created)?;
        let state = if let Some(count) = SmallCount::of(created, cells, me) {
            State::Small { count: Box::new(count), created: short }
        } else if let Some(count) = MergedRising::of(created, cells, me) {
            State::MergedRising { count: Box::new(count), created: short }
        } else {
            State::Merged { count: Box::new(MergedAny::of(created, cells, me)?), created: short }
        };
        Compacted::of_several(state, id, deadline, me)
    }

    /// Converts a key to its compact form, if it has one. In that case its collections are moved
    /// out.
    pub(crate) fn of_key(key: &mut Key, me: Replica) -> Option<Compacted> {
        let generation = key.only_generation()?;
        let id = CompactId::of(generation.id())?;
        let (deadline, counter) = (*generation.deadline(), generation.counter());
        if *generation.collections() != Collections::default() {
            named_deadline_writer(&deadline, me).filter(|_| *counter == Counter::default())?;
            let kind = generation.collections().only()?.kind();
            let state = State::of_members(kind, key.take_collections())?;
            return Compacted::of_several(state, id, deadline, me);
        }
        let writer = writer_of(counter).unwrap_or(me);
        let of_one = compact_counter(counter, writer)
            .or_else(|| Deleted::of(counter, writer).map(State::Deleted));
        if let Some(state) = of_one {
            return Compacted::of_one(state, writer, id, deadline, me);
        }
        if let Some(count) = Count::of(generation.id(), deadline, counter) {
            return Compacted::of_count(&count, me);
        }
        let number = PackedNumber::of(counter, me).map(State::Packed);
        let state = number
            .or_else(|| UpdatedString::of(counter).map(|it| State::Updated(Box::new(it))))
            .or_else(|| DeletedString::of(counter).map(State::DeletedString))?;
        Compacted::of_several(state, id, deadline, me)
    }
}

/// As [`named_writer`], for the writer of a deadline. Also returns `None` if the deadline equals
/// the marker [`NEVER_EXPIRES`].
pub(super) fn named_deadline_writer(
    deadline: &DeadlineRegister,
    me: Replica,
) -> Option<Option<ReplicaIndex>> {
    match deadline.at_ms() {
        Some(NEVER_EXPIRES) => None,
        _ if *deadline == DeadlineRegister::default() => Some(None),
        _ => named_writer(deadline.tag().replica, me),
    }
}

/// The value of [`Entry::writer`](super::Entry#structfield.writer) for a replica: `Some(None)` for
/// this node's own. Returns `None` if the table of replica indexes is full.
pub(crate) fn named_writer(writer: Replica, me: Replica) -> Option<Option<ReplicaIndex>> {
    if writer == me { Some(None) } else { ReplicaIndex::of(writer).map(Some) }
}

/// The replica that set the string, or else the first one that incremented it.
fn writer_of(counter: &Counter) -> Option<Replica> {
    let written = Some(counter.base().tag()).filter(|tag| *tag != Tag::NEVER);
    written.map(|tag| tag.replica).or_else(|| counter.cells().next().map(|(replica, _)| replica))
}

impl State {
    /// The form of a counter that was never set, created at `created`.
    pub(crate) fn counted(atomic_counter: AtomicCounter, created: Stamp) -> State {
        match (atomic_counter.subtracted(), ShortStamp::new(created)) {
            (0, Some(created)) => {
                State::Rising { counter: RisingCounter::new(atomic_counter.value()), created }
            }
            _ => State::OwnCount(Box::new(OwnCount { atomic_counter, created })),
        }
    }
}

fn compact_counter(counter: &Counter, writer: Replica) -> Option<State> {
    let mut cells = counter.cells();
    if counter.has_floats() {
        let (number, created) = (ShortNumber::of(counter, writer)?, counter.created());
        return Some(State::Short { number: Box::new(number), created: ShortStamp::new(created)? });
    }
    if counter.has_overlays() || cells.len() > 1 {
        return None;
    }
    let cell = match cells.next() {
        Some((replica, _)) if replica != writer => return None,
        cell => cell.map(|(_, cell)| cell),
    };
    let written = counter.base().tag();
    let Some((_, string)) = counter.base().get() else {
        let cell =
            cell.filter(|cell| written == Tag::NEVER && counter.created() == cell.opened())?;
        return Some(State::counted(whole_atomic_counter(cell, 0)?, cell.opened()));
    };
    if written.replica != writer || counter.base().is_update() || counter.created() != written.stamp
    {
        return None;
    }
    let Some(cell) = cell else {
        return Some(State::string(written.stamp, string));
    };
    let base = parse_i64(string)?;
    Some(State::Based(Box::new(BasedCount {
        atomic_counter: whole_atomic_counter(cell, base)?,
        base,
        base_stamp: written.stamp,
        cell_opened: cell.opened(),
    })))
}

/// The atomic counter for a counter cell on top of `base`; `None` if the cell was ever reset.
fn whole_atomic_counter(cell: &CounterCell, base: i64) -> Option<AtomicCounter> {
    let sums = i128::try_from(cell.added()).ok()? - i128::try_from(cell.subtracted()).ok()?;
    if cell.is_reset() || cell.value() != sums {
        return None;
    }
    atomic_counter_of(cell.added(), cell.subtracted(), base)
}

/// The atomic counter with these sums of increments and decrements on top of `base`.
fn atomic_counter_of(added: u128, subtracted: u128, base: i64) -> Option<AtomicCounter> {
    let sums = i128::try_from(added).ok()? - i128::try_from(subtracted).ok()?;
    let value = i64::try_from(i128::from(base).checked_add(sums)?).ok()?;
    Some(AtomicCounter::new(value, u64::try_from(subtracted).ok()?))
}
