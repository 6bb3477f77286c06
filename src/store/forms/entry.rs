//! One key in the table: its name, its deadline, and its state in the smallest form that holds it.

use super::access_error::AccessError;
use super::atomic_counter::SharedCounter;
use super::extras::StateAndExtras;
use super::flags::{EXPIRED, EntryFlags};
use super::form::Form;
use super::state::{State, with_form};
use super::usage::AccessStats;
use headcount_base::name_table::Named;
use headcount_base::{Name, Replica, ReplicaIndex, prefetch};
use headcount_crdt::StringValue;
use headcount_crdt::{Compact, Deadline, Key, Kind, Tombstones, Write};

/// The expiry time of what never expires.
pub(crate) const NEVER_EXPIRES: u64 = u64::MAX;

/// A key and its state.
///
/// The forms of [`State`] are mere encodings of a [`Key`]: [`Entry::to_key`] and [`Entry::set_key`]
/// convert between them, and a test compares every shortcut on a compact form with the same
/// operation on the whole key.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) name: Name,
    pub(crate) usage: AccessStats,
    /// How the string was written, which OBJECT ENCODING shows. Local to this node, never merged.
    pub(crate) encoding: StringEncoding,
    pub(crate) flags: EntryFlags,
    /// The replica that wrote the state, if the form [has only one writer](State::has_one_writer),
    /// and otherwise the replica that wrote the deadline. `None` means this node. Unused for whole
    /// keys, which name their writers themselves.
    pub(crate) writer: Option<ReplicaIndex>,
    pub(crate) state: StateAndExtras,
}

/// How a string was written, which decides what OBJECT ENCODING replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StringEncoding {
    /// The string was set as a whole, or incremented.
    Plain,
    /// The string was edited in place, as by APPEND or SETRANGE. Redis encodes it as `raw`.
    Grown,
    /// The string is the result of INCRBYFLOAT, which Redis never encodes as `int`.
    Float,
}

impl Named for Entry {
    fn name(&self) -> &[u8] {
        &self.name
    }
}

impl Entry {
    pub(crate) fn new(name: &[u8], state: State) -> Entry {
        Entry {
            name: Name::from_slice(name),
            usage: AccessStats::default(),
            encoding: StringEncoding::Plain,
            flags: EntryFlags::default(),
            writer: None,
            state: StateAndExtras::new(state),
        }
    }

    /// An entry that holds nothing yet.
    pub(crate) fn empty(name: &[u8]) -> Entry {
        Entry::new(name, State::whole(Key::default()))
    }

    /// Prefetches what the entry points to, once the entry itself is in the cache.
    pub(crate) fn load_state(&self) {
        prefetch(&*self.name);
        with_form!(&*self.state, form => form.load());
    }

    /// Prefetches the box of the state if there is one, and otherwise what the state points to.
    /// Returns whether [`Entry::load_second_step`] has anything to load.
    #[inline]
    pub(crate) fn load_first_step(&self) -> bool {
        if self.state.load_box() {
            prefetch(&*self.name);
            return true;
        }
        self.load_state();
        !self.is_compact()
            || matches!(
                *self.state,
                State::Hash(Compact::Full(_))
                    | State::List(Compact::Full(_))
                    | State::Stream(Compact::Full(_))
            )
    }

    /// Returns whether the state is a list, a stream or a whole key in a box, which takes
    /// [`Entry::load_parts`] and [`Entry::load_seen`] as further steps.
    pub(crate) fn load_second_step(&self) -> bool {
        let is_queue = matches!(*self.state, State::List(_) | State::Stream(_));
        if self.state.load_box() {
            self.load_state();
            return is_queue || !self.is_compact();
        } else if !is_queue {
            self.load_parts();
        }
        is_queue
    }

    /// Prefetches the causal context of a list or stream, or the overlay cells of a string, once
    /// [`Entry::load_parts`] has run.
    #[inline]
    pub(crate) fn load_seen(&self) {
        match &*self.state {
            State::List(list) => list.load_seen(),
            State::Stream(stream) => stream.load_seen(),
            State::Whole(whole) => {
                whole
                    .key
                    .only_string()
                    .into_iter()
                    .for_each(|it| it.counter().load_overlay_cells());
            }
            _ => {}
        }
    }

    /// Prefetches the contributions to a counter and its overlays, or what a hash, list or stream
    /// points to, once [`Entry::load_state`] has loaded the state.
    pub(crate) fn load_parts(&self) {
        if let Some(newest) = self.key().and_then(Key::newest) {
            newest.counter().cells().for_each(|(_, cell)| prefetch(cell));
            newest.counter().load_overlays();
        } else if let State::Hash(fields) = &*self.state {
            fields.load_context();
        } else if let State::List(list) = &*self.state {
            list.load_parts();
        } else if let State::Stream(stream) = &*self.state {
            stream.load_parts();
        }
    }

    /// Prefetches the present minute of a history, and the field with the `other` hash, once
    /// [`Entry::load_parts`] has run.
    #[inline]
    pub(crate) fn load_minute(&self, other: Option<u64>) {
        if let State::Hash(fields) = &*self.state {
            fields.load_busy(other);
        }
    }

    /// The earliest time at which the key or one of its members may expire. Until then the entry
    /// can be read without a purge.
    #[inline]
    pub(crate) fn first_expiry_ms(&self) -> u64 {
        with_form!(&*self.state, form => form.first_expiry_ms(self.expires_at_ms()))
    }

    /// When a sweep has to look at the entry. An expired entry that is kept as a tombstone needs
    /// no sweep.
    pub(crate) fn next_sweep_ms(&self) -> u64 {
        if self.flags.has(EXPIRED) { NEVER_EXPIRES } else { self.first_expiry_ms() }
    }

    /// When the visible key expires.
    pub(crate) fn deadline_ms(&self, now_ms: u64) -> Option<u64> {
        match self.key() {
            Some(key) => key.deadline_ms(now_ms),
            None => (self.expires_at_ms() != NEVER_EXPIRES).then_some(self.expires_at_ms()),
        }
    }

    /// The visible type, or `None` if nothing is visible. Expired members must have been purged.
    pub(crate) fn kind(&self, now_ms: u64) -> Option<Kind> {
        match self.is_past(now_ms) {
            true => None,
            false => with_form!(&*self.state, form => form.kind(now_ms)),
        }
    }

    /// Whether the visible value is a collection.
    pub(crate) fn has_members(&self, now_ms: u64) -> bool {
        self.kind(now_ms).is_some_and(|kind| kind != Kind::String)
    }

    /// The visible type of an entry that may still hold expired data.
    pub(crate) fn seen(&self, me: Replica, now_ms: u64) -> Option<Kind> {
        if self.first_expiry_ms() > now_ms {
            return self.kind(now_ms);
        }
        if let Some(members) = self.state.members() {
            let is_seen = !self.is_past(now_ms) && members.has_live_member(now_ms);
            return is_seen.then_some(members.kind());
        }
        if self.is_compact() {
            return self.kind(now_ms);
        }
        let mut key = self.to_key(me);
        key.purge_expired(now_ms, Tombstones::KEEP);
        key.kind(now_ms)
    }

    /// The visible string.
    pub(crate) fn string(&self, now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        if self.is_past(now_ms) {
            return Ok(None);
        }
        with_form!(&*self.state, form => form.string(now_ms))
    }

    /// The atomic counter of an integer that this replica can increment under a shared lock.
    /// Returns `None` for other forms, and if anything in the entry has expired.
    #[inline(always)]
    pub(crate) fn atomic_counter(&self, now_ms: u64) -> Option<SharedCounter<'_>> {
        // An increment resets the string's encoding, which needs exclusive access. So does clearing
        // the flag [`EXPIRED`] after the clock was set back.
        let is_to_be_noted = self.first_expiry_ms() <= now_ms || self.flags.has(EXPIRED);
        if self.encoding != StringEncoding::Plain || is_to_be_noted || self.is_of_another() {
            return None;
        }
        with_form!(&*self.state, form => form.atomic_counter())
    }

    /// A copy of the entry without its expired data.
    pub(crate) fn purged(&self, me: Replica, now_ms: u64) -> Entry {
        let mut entry = Entry::empty(&self.name);
        entry.encoding = self.encoding;
        let mut key = self.to_key(me);
        key.purge_expired(now_ms, Tombstones::KEEP);
        entry.set_key(key, me, now_ms);
        entry
    }

    /// Resolves the field [`writer`](Entry#structfield.writer) to a replica. `me` is this node's.
    pub(crate) fn writer(&self, me: Replica) -> Replica {
        self.writer.map_or(me, ReplicaIndex::replica)
    }

    /// Whether another replica wrote the whole state.
    pub(crate) fn is_of_another(&self) -> bool {
        self.writer.is_some() && self.state.has_one_writer()
    }

    /// Applies the deadline option of SET to a compact form.
    pub(crate) fn write_deadline(&mut self, write: &Write, deadline: Deadline) {
        match deadline {
            Deadline::Keep => {}
            Deadline::Clear => self.set_deadline(write.stamp(), None),
            Deadline::At(at_ms) => self.set_deadline(write.stamp(), Some(at_ms)),
        }
    }

    /// Whether the deadline is stored in the entry itself, not in a whole key.
    pub(crate) fn is_compact(&self) -> bool {
        !matches!(*self.state, State::Counted(_) | State::Whole(_))
    }

    /// Whether the entry has a compact form whose deadline has passed.
    #[inline(always)]
    pub(crate) fn is_past(&self, now_ms: u64) -> bool {
        self.expires_at_ms() <= now_ms && self.is_compact()
    }

    /// Whether the key, or one of its generations, has expired since the entry was last purged.
    pub(crate) fn has_just_expired(&self, now_ms: u64) -> bool {
        let Some(key) = self.key() else { return self.is_past(now_ms) };
        let mut deadlines = key.generations().iter().filter_map(|it| it.deadline().at_ms());
        deadlines.any(|at_ms| (self.first_expiry_ms()..=now_ms).contains(&at_ms))
    }

    /// Whether all members have expired and left no tombstones, so that neither peers nor the log
    /// need the entry.
    pub(crate) fn is_fully_expired(&self) -> bool {
        self.expires_at_ms() == NEVER_EXPIRES
            && !self.has_superseded()
            && self.state.members().is_some_and(|members| members.is_fully_expired())
    }

    /// Whether the key is live, but may have expired members that are not purged yet.
    pub(crate) fn has_expired_members(&self, now_ms: u64) -> bool {
        self.state.members().is_some()
            && self.expires_at_ms() > now_ms
            && self.first_expiry_ms() <= now_ms
    }

    /// Purges expired members and returns their number: at most `max` of a compact collection, and
    /// all of a whole key. `visit` gets their names.
    pub(crate) fn purge_members(
        &mut self,
        me: Replica,
        now_ms: u64,
        tombstones: Tombstones,
        max: usize,
        visit: &mut dyn FnMut(&[u8]),
    ) -> usize {
        if let Some(members) = self.state.members_mut() {
            return members.purge_some_expired(now_ms, tombstones, max, visit);
        }
        if self.is_compact() {
            return 0;
        }
        let mut key = self.take_key(me);
        let expired = key.purge_expired_with(now_ms, tombstones, visit);
        if tombstones == Tombstones::Drop {
            key.collect_all(now_ms);
        }
        self.set_key(key, me, now_ms);
        expired
    }

    /// Whether the entry takes long to free.
    pub(crate) fn is_large(&self) -> bool {
        self.has_superseded() || with_form!(&*self.state, form => form.is_large())
    }

    /// Bytes of heap that this entry holds, including the entry itself.
    pub(crate) fn heap_bytes(&self) -> usize {
        let form_bytes = with_form!(&*self.state, form => form.heap_bytes());
        size_of::<Entry>() + self.name.heap_bytes() + self.state.heap_bytes() + form_bytes
    }

    /// Updates the digest of the tombstones in a whole key.
    pub(crate) fn mark_tombstones(&mut self, now_ms: u64) {
        if let Some(whole) = self.state.in_place().and_then(State::as_whole_mut) {
            whole.mark_tombstones(now_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every key costs one entry, so its size dominates the memory of small keys.
    #[test]
    fn an_entry_is_small() {
        assert_eq!((size_of::<State>(), size_of::<Entry>()), (16, 48));
    }
}
