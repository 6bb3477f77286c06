//! The parts of an entry that most entries do not need.
//!
//! A deadline is stored with its stamp and its writer, which decide between nodes. A string of up
//! to 4 kB has its deadline after its bytes. That takes 8 bytes if one SET has written both, and
//! otherwise 16 or 18. A counter that only rises holds its deadline too (`expiring_count`). Any
//! other state moves into a box of 32 bytes together with its deadline. Rare cases, such as
//! tombstones of several GC cycles, need a box of 56 bytes.

mod entry;

use super::entry::NEVER_EXPIRES;
use super::expiring_count::{CounterTimes, PackedTimes};
use super::later_window::{LaterWindow, Window};
use super::merged_count::MergedRising;
use super::smallest_form::named_writer;
use super::stamped_string::StampedString;
use super::state::State;
use super::superseded::Superseded;
use headcount_base::{Replica, ReplicaIndex, Stamp, Tag, prefetch};
use headcount_crdt::{Deadline, Members, PlainCell};
use std::ops::Deref;

/// The optional parts of an entry: its deadline, the id of its generation, and what garbage
/// collection needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Extras {
    deadline: StampedDeadline,
    deadline_writer: DeadlineWriter,
    tombstones: TombstoneCycles,
    id: CompactId,
}

/// The id of the generation in a compact form. The default is that of a key's first one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CompactId {
    /// The stamp, as bytes so that it needs no alignment.
    stamp: [u8; 8],
    replica: Option<ReplicaIndex>,
}

impl CompactId {
    /// Returns `None` if the table of replica indexes is full.
    pub(super) fn of(id: Tag) -> Option<CompactId> {
        let replica = named_writer(id.replica, Replica::NOBODY)?;
        Some(CompactId { stamp: id.stamp.0.to_le_bytes(), replica })
    }

    fn tag(self) -> Tag {
        let replica = self.replica.map_or(Replica::NOBODY, ReplicaIndex::replica);
        Tag::new(Stamp(u64::from_le_bytes(self.stamp)), replica)
    }
}

/// The replica that wrote the deadline of a compact form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DeadlineWriter {
    /// The deadline was written by the replica that `Entry::writer` returns.
    #[default]
    Writer,
    Me,
    Other(ReplicaIndex),
}

/// When the visible key expires, and the stamp of the write that set this deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct StampedDeadline {
    ms: u64,
    stamp: Stamp,
}

/// The GC cycles of an entry's tombstones: see `Entry::noted` and `Entry::renewed`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct TombstoneCycles {
    noted: u32,
    renewed: u32,
}

impl Default for StampedDeadline {
    fn default() -> Self {
        StampedDeadline { ms: NEVER_EXPIRES, stamp: Stamp::NEVER }
    }
}

/// The state of an entry and its [`Extras`]; dereferences to the state. If all extras have their
/// default values, the state is stored inline. So are a string and a counter that hold their
/// deadline themselves. Otherwise, a box holds both.
#[derive(Debug)]
pub(crate) struct StateAndExtras(StateStorage);

#[derive(Debug)]
enum StateStorage {
    Inline(State),
    WithDeadline(Box<(StampedDeadline, State)>),
    WithWindow(Box<(LaterWindow, State)>),
    WithAll(Box<(Extras, State)>),
    WithSuperseded(Box<(Extras, State, Superseded)>),
}

impl Extras {
    fn has_only_deadline(&self) -> bool {
        *self == Extras { deadline: self.deadline, ..Extras::default() }
    }

    /// The extras in less room, if they are only the id and the deadline of a later generation.
    fn window(&self) -> Option<LaterWindow> {
        let Extras { deadline, id, .. } = *self;
        let is_all = id.replica.is_some() && *self == Extras { deadline, id, ..Extras::default() };
        let id = is_all.then_some((Stamp(u64::from_le_bytes(id.stamp)), id.replica))?;
        LaterWindow::of(Window { id, set_at: deadline.stamp, expires_at_ms: deadline.ms })
    }

    #[inline(never)]
    fn of_window(window: LaterWindow) -> Extras {
        let Window { id: (stamp, replica), set_at, expires_at_ms: ms } = window.get();
        let id = CompactId { stamp: stamp.0.to_le_bytes(), replica };
        Extras { deadline: StampedDeadline { ms, stamp: set_at }, id, ..Extras::default() }
    }

    /// The times of a counter that was `created`, if they fit, and the extras are only a deadline.
    #[inline]
    fn counter_times(&self, created: Stamp) -> Option<PackedTimes> {
        let StampedDeadline { ms: expires_at_ms, stamp: set_at } = self.deadline;
        self.has_only_deadline().then_some(())?;
        PackedTimes::of(CounterTimes { created, set_at, expires_at_ms })
    }

    #[inline]
    fn of_times(times: CounterTimes) -> Extras {
        let deadline = StampedDeadline { ms: times.expires_at_ms, stamp: times.set_at };
        Extras { deadline, ..Extras::default() }
    }

    /// Stores the deadline in the suffix of a string: its time, its stamp and its writer. The
    /// suffix ends early if the rest is as in the string, which it is after SET with an expiry.
    fn store_in(&self, string: &mut State) {
        let (len, writer) = match self.deadline_writer {
            DeadlineWriter::Writer if self.deadline == StampedDeadline::default() => {
                return string.set_suffix(&[]);
            }
            DeadlineWriter::Writer if Some(self.deadline.stamp) == string.string_stamp() => {
                return string.set_suffix(&self.deadline.ms.to_le_bytes());
            }
            DeadlineWriter::Writer => (16, [0; 2]),
            DeadlineWriter::Me => (18, [0; 2]),
            DeadlineWriter::Other(replica) => (18, replica.to_bytes()),
        };
        let mut suffix = [0; 18];
        suffix[..8].copy_from_slice(&self.deadline.ms.to_le_bytes());
        suffix[8..16].copy_from_slice(&self.deadline.stamp.0.to_le_bytes());
        suffix[16..].copy_from_slice(&writer);
        string.set_suffix(&suffix[..len]);
    }

    /// Reads what [`Extras::store_in`] has stored.
    fn of(string: &StampedString) -> Extras {
        let Some((ms, rest)) = string.suffix().split_first_chunk() else {
            return Extras::default();
        };
        let stamp = rest.first_chunk().map_or(string.stamp(), |at| Stamp(u64::from_le_bytes(*at)));
        let deadline_writer = match *rest {
            [_, _, _, _, _, _, _, _, low, high] => ReplicaIndex::from_bytes([low, high])
                .map_or(DeadlineWriter::Me, DeadlineWriter::Other),
            _ => DeadlineWriter::Writer,
        };
        let deadline = StampedDeadline { ms: u64::from_le_bytes(*ms), stamp };
        Extras { deadline, deadline_writer, ..Extras::default() }
    }
}

impl State {
    /// As [`State::string`], but with room for the deadline of SET, so that the string need not be
    /// copied when its entry stores that.
    pub(crate) fn string_until(stamp: Stamp, string: &[u8], deadline: Deadline) -> State {
        match deadline {
            Deadline::At(at_ms) if string.len() <= StampedString::MAX_LEN => {
                State::String(StampedString::new(stamp, string, &at_ms.to_le_bytes()))
            }
            _ => State::string(stamp, string),
        }
    }

    /// Replaces the suffix of a string. Only a string without one can be [`State::Brief`].
    #[inline]
    fn set_suffix(&mut self, suffix: &[u8]) {
        match self {
            State::String(string) if suffix.is_empty() && !string.suffix().is_empty() => {
                *self = State::string(string.stamp(), string.bytes());
            }
            State::String(string) => string.set_suffix(suffix),
            State::Brief { string, created } if !suffix.is_empty() => {
                *self = State::String(StampedString::new(created.stamp(), string.bytes(), suffix));
            }
            _ => {}
        }
    }

    /// The stamp of the SET on which the state is based, even if that string is deleted by now.
    fn string_stamp(&self) -> Option<Stamp> {
        match self {
            State::String(string) => Some(string.stamp()),
            State::Brief { created, .. } => Some(created.stamp()),
            State::Based(count) => Some(count.base_stamp),
            State::Short { number, created } => number.has_base().then(|| created.stamp()),
            State::Packed(number) => number.base_stamp(),
            State::Deleted(deleted) => deleted.string_stamp(),
            _ => None,
        }
    }
}

impl StateAndExtras {
    pub(crate) fn new(state: State) -> StateAndExtras {
        StateAndExtras(StateStorage::Inline(state))
    }

    /// Drops the extras and returns the state.
    pub(crate) fn into_state(mut self) -> State {
        self.change(|extras| *extras = Extras::default());
        self.take()
    }

    /// The state, to be changed in place. Returns `None` for a form that may hold the deadline,
    /// which an assignment would lose: [`StateAndExtras::set`] replaces every form.
    #[inline]
    pub(crate) fn in_place(&mut self) -> Option<&mut State> {
        let state = self.state_mut();
        (!matches!(state, State::String(_)) && !state.holds_times()).then_some(state)
    }

    /// The cells of a counter of several replicas that this one has never decremented.
    #[inline]
    pub(super) fn merged_rising_mut(&mut self) -> Option<&mut MergedRising> {
        match self.state_mut() {
            State::MergedRising { count, .. } => Some(count),
            State::ExpiringMerged { count, .. } => Some(&mut count.count),
            _ => None,
        }
    }

    /// Merges later counts into a counter of several replicas that was `created` at this stamp.
    /// Returns whether it has changed, or `None` if the form cannot do that in place.
    #[inline]
    pub(super) fn raise_cells(
        &mut self,
        created: Stamp,
        theirs: &[(Replica, PlainCell)],
        me: Replica,
    ) -> Option<bool> {
        let small = match self.state_mut() {
            State::Small { count, .. } => &mut **count,
            State::ExpiringSmall { count, .. } => &mut count.count,
            State::Merged { count, .. } => return count.raise(created, theirs, me),
            _ => return self.merged_rising_mut()?.raise(created, theirs, me),
        };
        small.raise(created, theirs, me)
    }

    pub(crate) fn members_mut(&mut self) -> Option<&mut dyn Members> {
        self.in_place()?.members_mut()
    }

    /// Replaces the state, and keeps the extras.
    pub(crate) fn set(&mut self, state: State) {
        self.put(self.extras(), state);
    }

    #[inline]
    fn state_mut(&mut self) -> &mut State {
        match &mut self.0 {
            StateStorage::Inline(state) => state,
            StateStorage::WithDeadline(boxed) => &mut boxed.1,
            StateStorage::WithWindow(boxed) => &mut boxed.1,
            StateStorage::WithAll(boxed) => &mut boxed.1,
            StateStorage::WithSuperseded(boxed) => &mut boxed.1,
        }
    }

    /// Moves the state out. A form that holds the deadline takes it along.
    fn take(&mut self) -> State {
        std::mem::replace(self.state_mut(), State::NOTHING)
    }

    /// Replaces the state and the extras. A box is used again if it has the right size.
    fn put(&mut self, extras: Extras, mut state: State) {
        let mut rest = extras;
        if matches!(state, State::String(_) | State::Brief { .. }) {
            let is_inline = extras.tombstones == TombstoneCycles::default()
                && extras.id == CompactId::default()
                && self.superseded().is_none();
            let stored = if is_inline { std::mem::take(&mut rest) } else { Extras::default() };
            stored.store_in(&mut state);
        } else if state.can_hold_times() {
            match extras.counter_times(state.created()) {
                Some(times) if self.superseded().is_none() => {
                    self.0 = StateStorage::Inline(state.with_times(times, self.take()));
                    return;
                }
                _ if state.holds_times() => state = state.without_times(),
                _ => {}
            }
        }
        match (&mut self.0, rest.has_only_deadline()) {
            (StateStorage::WithSuperseded(boxed), _) => (boxed.0, boxed.1) = (rest, state),
            (storage, _) if rest == Extras::default() => *storage = StateStorage::Inline(state),
            (StateStorage::WithDeadline(boxed), true) => **boxed = (rest.deadline, state),
            (storage, true) => {
                *storage = StateStorage::WithDeadline(Box::new((rest.deadline, state)));
            }
            (storage, false) => match (storage, rest.window()) {
                (StateStorage::WithAll(boxed), None) => **boxed = (rest, state),
                (storage, None) => *storage = StateStorage::WithAll(Box::new((rest, state))),
                (StateStorage::WithWindow(boxed), Some(it)) => **boxed = (it, state),
                (storage, Some(it)) => *storage = StateStorage::WithWindow(Box::new((it, state))),
            },
        }
    }

    fn extras(&self) -> Extras {
        match &self.0 {
            StateStorage::Inline(State::String(string)) => Extras::of(string),
            StateStorage::Inline(State::ExpiringRising { count, deadline }) => {
                Extras::of_times(count.times(*deadline))
            }
            StateStorage::Inline(State::ExpiringSmall { count, deadline }) => {
                Extras::of_times(count.times(*deadline))
            }
            StateStorage::Inline(State::ExpiringMerged { count, deadline }) => {
                Extras::of_times(count.times(*deadline))
            }
            StateStorage::Inline(_) => Extras::default(),
            StateStorage::WithDeadline(boxed) => Extras { deadline: boxed.0, ..Extras::default() },
            StateStorage::WithWindow(boxed) => Extras::of_window(boxed.0),
            StateStorage::WithAll(boxed) => boxed.0,
            StateStorage::WithSuperseded(boxed) => boxed.0,
        }
    }

    /// The extras, if the entry has more than a deadline. This does not read a string's suffix.
    #[inline]
    fn rare_extras(&self) -> Option<Extras> {
        match &self.0 {
            StateStorage::WithWindow(boxed) => Some(Extras::of_window(boxed.0)),
            StateStorage::WithAll(boxed) => Some(boxed.0),
            StateStorage::WithSuperseded(boxed) => Some(boxed.0),
            _ => None,
        }
    }

    fn cycles(&self) -> TombstoneCycles {
        self.rare_extras().map(|extras| extras.tombstones).unwrap_or_default()
    }

    #[inline]
    pub(super) fn superseded(&self) -> Option<&Superseded> {
        match &self.0 {
            StateStorage::WithSuperseded(boxed) => Some(&boxed.2),
            _ => None,
        }
    }

    /// Changes the superseded generations. They take no room if there are none.
    pub(super) fn edit_superseded<R>(&mut self, edit: impl FnOnce(&mut Superseded) -> R) -> R {
        let mut new = Superseded::default();
        let result = match &mut self.0 {
            StateStorage::WithSuperseded(boxed) => edit(&mut boxed.2),
            _ => edit(&mut new),
        };
        if !new.is_empty() || self.superseded().is_some_and(Superseded::is_empty) {
            let (extras, state) = (self.extras(), self.take());
            self.0 = match new.is_empty() {
                true => StateStorage::Inline(State::NOTHING),
                false => StateStorage::WithSuperseded(Box::new((extras, State::NOTHING, new))),
            };
            self.put(extras, state);
        }
        result
    }

    fn change(&mut self, change: impl FnOnce(&mut Extras)) {
        let before = self.extras();
        let mut extras = before;
        change(&mut extras);
        if extras != before {
            let state = self.take();
            self.put(extras, state);
        }
    }

    /// Prefetches the box that holds the state, and returns whether there is one.
    #[inline]
    pub(crate) fn load_box(&self) -> bool {
        match &self.0 {
            StateStorage::Inline(_) => return false,
            StateStorage::WithDeadline(boxed) => prefetch(&**boxed),
            StateStorage::WithWindow(boxed) => prefetch(&**boxed),
            StateStorage::WithAll(boxed) => prefetch(&**boxed),
            StateStorage::WithSuperseded(boxed) => prefetch(&**boxed),
        }
        true
    }

    /// Heap bytes of the box.
    pub(crate) fn heap_bytes(&self) -> usize {
        match &self.0 {
            StateStorage::Inline(_) => 0,
            StateStorage::WithDeadline(_) => size_of::<(StampedDeadline, State)>(),
            StateStorage::WithWindow(_) => size_of::<(LaterWindow, State)>(),
            StateStorage::WithAll(_) => size_of::<(Extras, State)>(),
            StateStorage::WithSuperseded(boxed) => size_of_val(&**boxed) + boxed.2.heap_bytes(),
        }
    }
}

impl Deref for StateAndExtras {
    type Target = State;

    fn deref(&self) -> &State {
        match &self.0 {
            StateStorage::Inline(state) => state,
            StateStorage::WithDeadline(boxed) => &boxed.1,
            StateStorage::WithWindow(boxed) => &boxed.1,
            StateStorage::WithAll(boxed) => &boxed.1,
            StateStorage::WithSuperseded(boxed) => &boxed.1,
        }
    }
}
