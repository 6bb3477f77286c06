//! Keys: their generations, and what users see of them.

mod cells_delta;
mod collect;
mod delta;
mod dropped;
mod external;
mod fingerprint;
mod late_creation;
mod late_writes;
mod members;
mod offers;
mod overlays;
mod overtaking;
mod repeats;
mod retired;
mod scores;
mod shapes;
mod stale_update;
mod tombstones;
mod wire;

pub use cells_delta::CellsDelta;
pub use dropped::Dropped;
pub use external::ExternalWrite;
pub use offers::Adoption;
pub use shapes::{DecodedState, Delta, KeyDelta};

use super::{Collection, Collections, Counter, DeadlineRegister, Generation, Kind, MemberDeadline};
use super::{FullMembers, Set, StringParts, Tombstones, Value, Visible, Write};
use headcount_base::decimal::Decimal;
use headcount_base::{Replica, Stamp, Tag, is_planted};
use smallvec::SmallVec;

/// How a write affects the deadline of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deadline {
    Keep,
    Clear,
    At(u64),
}

/// The state of a key: its generations by id. Merging two states merges the generations with the
/// same id. Almost every key has just one.
///
/// Users see the join of all unexpired generations. If several types are live, the one that was
/// created last is visible, and the others stay hidden until they are reset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Key {
    /// The generations, ordered by id.
    pub(crate) generations: SmallVec<Generation, 1>,
}

impl Key {
    /// Creates a key that has only the generation `id`.
    pub fn single(
        id: Tag,
        deadline: DeadlineRegister,
        counter: Counter,
        collections: impl Into<Collections>,
    ) -> Key {
        let generation = Generation { id, deadline, counter, collections: collections.into() };
        Key { generations: SmallVec::from_iter([generation]) }
    }

    pub fn generations(&self) -> &[Generation] {
        &self.generations
    }

    /// The generation of a key that has exactly one.
    #[inline]
    pub fn only_generation(&self) -> Option<&Generation> {
        match &self.generations[..] {
            [only] => Some(only),
            _ => None,
        }
    }

    /// Removes and returns the collections of the newest generation, so that the store can hold
    /// the key in another form.
    #[must_use]
    pub fn take_collections(&mut self) -> Collections {
        self.generations
            .last_mut()
            .map(|generation| std::mem::take(&mut generation.collections))
            .unwrap_or_default()
    }

    /// The newest generation, which receives all writes until it expires.
    pub fn newest(&self) -> Option<&Generation> {
        self.generations.iter().rfind(|generation| !generation.is_offer())
    }

    /// The newest generation, and those before it.
    fn split_newest(&mut self) -> Option<(&mut Generation, &mut [Generation])> {
        let newest = self.generations.iter().rposition(|generation| !generation.is_offer())?;
        self.generations[..=newest].split_last_mut()
    }

    /// Adds increments that the store has accumulated outside of the key to a replica's live
    /// counter cell in the newest generation.
    pub fn count(&mut self, replica: Replica, added: i128, subtracted: i128) {
        if let Some((generation, _)) = self.split_newest() {
            generation.counter.count(replica, added, subtracted);
        }
    }

    /// The visible type, or `None` if the key does not exist for users.
    pub fn kind(&self, now_ms: u64) -> Option<Kind> {
        if let Some(only) = self.only_string() {
            return (!only.is_past(now_ms) && only.counter.has_value()).then_some(Kind::String);
        }
        self.present(now_ms).flat_map(Generation::live_types).max().map(|(_, kind)| kind)
    }

    /// The visible string, if the visible type is a string.
    pub fn string(&self, now_ms: u64) -> Option<Visible<'_>> {
        self.reading(now_ms)?.value()
    }

    /// The parts of the visible string, not yet combined into a value.
    pub fn reading(&self, now_ms: u64) -> Option<StringParts<'_>> {
        if self.kind(now_ms)? != Kind::String {
            return None;
        }
        let mut reading = StringParts::default();
        self.present(now_ms).for_each(|generation| reading.include(&generation.counter));
        Some(reading)
    }

    /// The sets whose union is the visible set. [`Key::purge_expired`] must run first.
    pub fn sets(&self, now_ms: u64) -> impl Iterator<Item = &Set> {
        self.members(now_ms)
    }

    /// The collections whose join is the visible one. [`Key::purge_expired`] must run first.
    pub fn members<V: Value>(&self, now_ms: u64) -> impl Iterator<Item = &Collection<V>> {
        self.present(now_ms).filter_map(Generation::members).filter(|members| !members.is_empty())
    }

    /// The visible deadline of the key, or `None` if it has none.
    pub fn deadline_ms(&self, now_ms: u64) -> Option<u64> {
        self.deadline(now_ms)?.at_ms()
    }

    /// The register of the visible deadline, or `None` if all generations have expired.
    pub fn deadline(&self, now_ms: u64) -> Option<DeadlineRegister> {
        self.present(now_ms)
            .map(|generation| generation.deadline)
            .max_by_key(|deadline| deadline.tag())
    }

    /// The earliest time at which a generation or a member may expire.
    pub fn next_expiry_ms(&self, now_ms: u64) -> Option<u64> {
        let generations =
            self.generations.iter().filter_map(|it| it.deadline.at_ms()).filter(|at| *at > now_ms);
        let members = self.present(now_ms).flat_map(|generation| generation.collections.each());
        generations.chain(members.filter_map(|(_, members)| members.next_expiry_ms())).min()
    }

    /// Whether several types are live, because nodes have created them concurrently.
    pub fn has_type_conflict(&self, now_ms: u64) -> bool {
        let mut kinds = self.present(now_ms).flat_map(Generation::live_types).map(|(_, kind)| kind);
        kinds.next().is_some_and(|first| kinds.any(|kind| kind != first))
    }

    /// Removes the members that have expired, and returns their number.
    pub fn purge_expired(&mut self, now_ms: u64, tombstones: Tombstones) -> usize {
        self.purge_expired_with(now_ms, tombstones, &mut |_| {})
    }

    /// Like [`Key::purge_expired`], and passes the members' names to `visit`.
    pub fn purge_expired_with(
        &mut self,
        now_ms: u64,
        tombstones: Tombstones,
        visit: &mut dyn FnMut(&[u8]),
    ) -> usize {
        let all = self.collections_mut();
        all.map(|members| members.purge_some_expired(now_ms, tombstones, usize::MAX, visit)).sum()
    }

    /// Adds to the counter of the newest generation (INCR).
    pub fn add(&mut self, write: &Write, by: i128) {
        self.clear_deadlines_if_missing(write);
        self.flatten_if(write, Generation::is_overlaid);
        if by == 0 && self.kind(write.now_ms).is_none() {
            // A counter cell without increments is not visible, so `INCRBY k 0` on a missing key
            // writes `0`.
            return self.writable(write).counter.write(write.tag, b"0");
        }
        self.writable(write).counter.add(write.tag, by);
    }

    /// Adds the difference between the visible number and `to` (INCRBYFLOAT). Returns false if the
    /// value is not a number.
    pub fn move_number_to(&mut self, write: &Write, to: &Decimal, to_formatted: &[u8]) -> bool {
        let visible = self.string(write.now_ms);
        let Some((by, is_shown)) = StringParts::difference_to(visible.as_ref(), to, to_formatted)
        else {
            return false;
        };
        if !by.is_zero() || !is_shown {
            self.clear_deadlines_if_missing(write);
            self.flatten_if(write, Generation::is_overlaid);
            // Adding 0 creates a missing key and normalises the number: `3.0` becomes `3`. It must
            // not write the base as SET does, because that could win over a concurrent SET.
            self.writable(write).counter.add_decimal(write.tag, &by);
        }
        true
    }

    /// Writes the whole string (SET, and commands that write a changed copy, such as APPEND and
    /// SETRANGE).
    pub fn set_string(&mut self, write: &Write, value: &[u8], deadline: Deadline) {
        self.clear_deadlines_if_missing(write);
        self.generations.iter_mut().for_each(|generation| generation.delete(write));
        self.writable(write).counter.write(write.tag, value);
        match deadline {
            Deadline::Keep => {}
            Deadline::Clear => self.set_deadline(write, None),
            Deadline::At(at_ms) => self.set_deadline(write, Some(at_ms)),
        }
    }

    /// Writes the string of a key that has to exist (SET with XX). A concurrent deletion of the old
    /// string removes the new one, too.
    pub fn update_string(&mut self, write: &Write, value: &[u8], deadline: Deadline) {
        let newest = self.newest().filter(|newest| !newest.is_past(write.now_ms));
        let base = newest.map(|newest| newest.counter.base()).filter(|base| base.is_live());
        let origin = base.map(|base| base.origin());
        self.set_string(write, value, deadline);
        if let Some((origin, (newest, _))) = origin.zip(self.split_newest()) {
            newest.counter.set_origin(origin);
        }
    }

    /// Adds a member to a set (SADD and its variants). Returns true if the member is new.
    ///
    /// The member is also written in older generations that have it. Otherwise it would outlive
    /// its new deadline there.
    pub fn insert(&mut self, write: &Write, member: &[u8], deadline: MemberDeadline) -> bool {
        self.change_member::<()>(write, member, deadline, |()| {})
    }

    /// Removes a member from every generation of a set (SREM). Returns true if the member existed.
    pub fn remove(&mut self, write: &Write, member: &[u8]) -> bool {
        self.remove_member::<()>(write, member)
    }

    /// Sets or clears the deadline of every generation that has not expired (EXPIRE, PERSIST).
    pub fn set_deadline(&mut self, write: &Write, at_ms: Option<u64>) {
        self.present_mut(write.now_ms).for_each(|it| it.deadline.write(write.tag, at_ms));
        self.withdraw_offers(write.now_ms);
    }

    /// Runs an edit that may leave the key without members for a moment, as when the only element
    /// of a list is replaced. If the key exists before and after it, the deadline stays.
    pub fn edit_keeping_deadline<R>(
        &mut self,
        write: &Write,
        edit: impl FnOnce(&mut Key) -> R,
    ) -> R {
        let now_ms = write.now_ms;
        let deadline = self.kind(now_ms).and_then(|_| self.deadline_ms(now_ms));
        let result = edit(self);
        if deadline.is_some() && self.deadline_ms(now_ms).is_none() && self.kind(now_ms).is_some() {
            self.set_deadline(write, deadline);
        }
        result
    }

    /// Resets everything that this node has seen, in every generation (DEL). Deadlines stay,
    /// because they apply to concurrent writes of other nodes. A write that creates the key again
    /// resets them, and so does [`Key::reset_unused_deadlines`].
    pub fn delete(&mut self, write: &Write) {
        for generation in &mut self.generations {
            generation.delete(write);
            if is_planted!(DelWritesBase) {
                generation.counter.write_nothing(write.tag);
            }
        }
        match write.tombstones {
            Tombstones::Drop => self.clear_deadlines_if_missing(write),
            Tombstones::Keep(_) => self.note_removed(write.now_ms),
        }
    }

    /// Deletes or replaces the string that a client has read (GETDEL, GETSET). Expired increments
    /// stay: the client has not got them, and another node may have renewed them.
    pub fn take_string(&mut self, write: &Write, replacement: Option<&[u8]>) {
        self.clear_deadlines_if_missing(write);
        let is_spared = |it: &Generation| it.is_past(write.now_ms) && it.counter.is_counted();
        let taken = self.generations.iter_mut().filter(|it| !is_spared(it));
        taken.for_each(|generation| generation.delete(write));
        if let Some(value) = replacement {
            self.writable(write).counter.write(write.tag, value);
            self.set_deadline(write, None);
        }
    }

    /// Merges the state of another replica, or a delta ([`Key::take_delta`]). Returns false if the
    /// delta has a causal gap: an earlier one was missed, and the whole key must be pulled.
    pub fn merge(&mut self, other: &Key, tombstones: Tombstones) -> bool {
        let mut is_contiguous = true;
        for theirs in &other.generations {
            let found = self.generations.binary_search_by_key(&theirs.id, Generation::id);
            let at = found.unwrap_or_else(|at| {
                // The state is merged into an empty generation and not copied, because what has
                // expired by the sender's clock may still be live by this node's.
                self.generations.insert(at, Generation::new(theirs.id));
                at
            });
            is_contiguous &= self.generations[at].merge(theirs, tombstones);
        }
        is_contiguous
    }

    pub fn max_stamp(&self) -> Stamp {
        self.generations.iter().map(Generation::max_stamp).max().unwrap_or_default()
    }

    pub fn heap_bytes(&self) -> usize {
        let spilled = if self.generations.spilled() { self.generations.capacity() } else { 0 };
        let parts = self.generations.iter().map(|generation| {
            let members = generation.collections.each().map(|(_, members)| members.heap_bytes());
            generation.counter.heap_bytes() + members.sum::<usize>()
        });
        spilled * size_of::<Generation>() + parts.sum::<usize>()
    }

    /// The generations that have not expired, without offers.
    fn present(&self, now_ms: u64) -> impl Iterator<Item = &Generation> {
        self.generations.iter().filter(move |it| !it.is_past(now_ms) && !it.is_offer())
    }

    fn present_mut(&mut self, now_ms: u64) -> impl Iterator<Item = &mut Generation> {
        self.generations.iter_mut().filter(move |it| !it.is_past(now_ms) && !it.is_offer())
    }

    /// The collections of all generations, expired ones included.
    fn collections_mut(&mut self) -> impl Iterator<Item = &mut dyn FullMembers> {
        self.generations.iter_mut().flat_map(|generation| generation.collections.each_mut())
    }

    /// Clears the deadlines of a key that users do not see, so that a new key begins without one.
    /// A deadline that has arrived ahead of its value stays, because that key was never removed.
    fn clear_deadlines_if_missing(&mut self, write: &Write) {
        if self.kind(write.now_ms).is_none() {
            if write.tombstones == Tombstones::Drop || !self.awaits_value(write.now_ms) {
                self.present_mut(write.now_ms).for_each(|generation| generation.deadline.reset());
            }
            self.withdraw_offers(write.now_ms);
        }
    }

    /// The generation that receives a write: the newest one or, if that has expired, a new one.
    /// The id of the new one is the tag of the expired deadline, so all nodes that see the same
    /// deadline pass open the same generation.
    fn writable(&mut self, write: &Write) -> &mut Generation {
        if is_planted!(SingleGeneration) {
            return self.writable_again(write);
        }
        let id = match self.newest() {
            None => Some(Tag::NEVER),
            Some(newest) if newest.is_past(write.now_ms) => Some(newest.deadline.tag()),
            Some(_) => None,
        };
        if let Some(id) = id {
            // If an older generation has not expired, the key exists, and keeps its visible
            // deadline.
            let mut generation = Generation::new(id);
            if let Some(at_ms) = self.deadline_ms(write.now_ms) {
                generation.deadline.write(write.tag, Some(at_ms));
            } else if let Some(older) =
                self.present(write.now_ms).filter(|it| it.has_value()).last()
            {
                generation.share_deadline_of(older.id, write);
            }
            match self.generations.binary_search_by_key(&id, |generation| generation.id) {
                // This case cannot occur, because the deadline of the newest generation is later
                // than its id.
                Ok(at) => self.generations[at] = generation,
                Err(at) => self.generations.insert(at, generation),
            }
        }
        let newest = self.generations.iter().rposition(|generation| !generation.is_offer());
        &mut self.generations[newest.unwrap_or(0)]
    }

    /// [`Key::writable`] with the planted defect `SingleGeneration`, which empties an expired
    /// generation and reuses it.
    fn writable_again(&mut self, write: &Write) -> &mut Generation {
        if self.generations.is_empty() {
            self.generations.push(Generation::new(Tag::NEVER));
        }
        let newest = self.generations.len() - 1;
        let generation = &mut self.generations[newest];
        if generation.is_past(write.now_ms) {
            generation.delete(write);
            generation.deadline.write(write.tag, None);
        }
        generation
    }
}
