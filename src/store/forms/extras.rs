//! The parts of an entry that most entries do not need.

use super::entry::{Entry, NEVER_DUE};
use super::flags::ENDS_WITH_TEXT;
use super::smallest_form::named_writer;
use super::state::State;
use headcount_base::{Replica, ReplicaIndex, Stamp};
use headcount_crdt::DeadlineRegister;
use std::ops::{Deref, DerefMut};

/// A deadline, and what the collection of tombstones needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Extras {
    ends: Ends,
    ends_writer: EndsWriter,
    tombstones: Tombstones,
}

/// The replica that wrote the deadline of a compact form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EndsWriter {
    /// The one that [`Entry::writer`] returns.
    #[default]
    Writer,
    Me,
    Other(ReplicaIndex),
}

/// When the visible key expires, and when that was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Ends {
    ms: u64,
    stamp: Stamp,
}

/// GC epochs: see [`Entry::noted`] and [`Entry::renewed`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Tombstones {
    noted: u32,
    renewed: u32,
}

impl Default for Ends {
    fn default() -> Self {
        Ends { ms: NEVER_DUE, stamp: Stamp::NEVER }
    }
}

/// The state of an entry, to which it dereferences, and the entry's [`Extras`]. If all extras have
/// their default values, the entry holds the state itself. Otherwise, a box holds both.
#[derive(Debug)]
pub struct StateAndExtras(Place);

#[derive(Debug)]
enum Place {
    Here(State),
    WithEnds(Box<(Ends, State)>),
    WithAll(Box<(Extras, State)>),
}

impl Extras {
    fn has_only_ends(&self) -> bool {
        *self == Extras { ends: self.ends, ..Extras::default() }
    }
}

impl Place {
    fn new(extras: Extras, state: State) -> Place {
        if extras == Extras::default() {
            Place::Here(state)
        } else if extras.has_only_ends() {
            Place::WithEnds(Box::new((extras.ends, state)))
        } else {
            Place::WithAll(Box::new((extras, state)))
        }
    }
}

impl StateAndExtras {
    pub fn new(state: State) -> StateAndExtras {
        StateAndExtras(Place::Here(state))
    }

    /// The state alone.
    pub fn into_state(self) -> State {
        match self.0 {
            Place::Here(state) => state,
            Place::WithEnds(boxed) => boxed.1,
            Place::WithAll(boxed) => boxed.1,
        }
    }

    fn extras(&self) -> Extras {
        match &self.0 {
            Place::Here(_) => Extras::default(),
            Place::WithEnds(boxed) => Extras { ends: boxed.0, ..Extras::default() },
            Place::WithAll(boxed) => boxed.0,
        }
    }

    fn change(&mut self, change: impl FnOnce(&mut Extras)) {
        let before = self.extras();
        let mut extras = before;
        change(&mut extras);
        match &mut self.0 {
            _ if extras == before => {}
            Place::WithEnds(boxed) if extras.has_only_ends() && extras != Extras::default() => {
                boxed.0 = extras.ends;
            }
            _ => {
                let state = std::mem::replace(&mut **self, State::NOTHING);
                self.0 = Place::new(extras, state);
            }
        }
    }

    /// Whether the state is in a box. This does not read the box.
    pub fn is_boxed(&self) -> bool {
        !matches!(self.0, Place::Here(_))
    }

    /// Heap bytes of the box.
    pub fn heap_bytes(&self) -> usize {
        match &self.0 {
            Place::Here(_) => 0,
            Place::WithEnds(_) => size_of::<(Ends, State)>(),
            Place::WithAll(_) => size_of::<(Extras, State)>(),
        }
    }
}

impl Deref for StateAndExtras {
    type Target = State;

    fn deref(&self) -> &State {
        match &self.0 {
            Place::Here(state) => state,
            Place::WithEnds(boxed) => &boxed.1,
            Place::WithAll(boxed) => &boxed.1,
        }
    }
}

impl DerefMut for StateAndExtras {
    fn deref_mut(&mut self) -> &mut State {
        match &mut self.0 {
            Place::Here(state) => state,
            Place::WithEnds(boxed) => &mut boxed.1,
            Place::WithAll(boxed) => &mut boxed.1,
        }
    }
}

impl Entry {
    /// When the visible key expires, or [`NEVER_DUE`]. For whole forms: as of the last change.
    pub fn ends_ms(&self) -> u64 {
        self.state.extras().ends.ms
    }

    /// Compact forms: when [`Entry::ends_writer`] wrote the deadline. Whole forms: unused.
    pub fn ends_stamp(&self) -> Stamp {
        match self.text_stamp().filter(|_| self.flags.has(ENDS_WITH_TEXT)) {
            Some(stamp) => stamp,
            None => self.state.extras().ends.stamp,
        }
    }

    /// When the text was written, deleted or not, from which the state has begun.
    fn text_stamp(&self) -> Option<Stamp> {
        match &*self.state {
            State::Text(text) => Some(text.stamp()),
            State::Based(count) => Some(count.base_stamp),
            State::Packed(number) => number.base_stamp(),
            State::DeletedText(deleted) => Some(deleted.stamp),
            _ => None,
        }
    }

    /// The replica that wrote the deadline of a compact form.
    pub fn ends_writer(&self, me: Replica) -> Replica {
        match self.state.extras().ends_writer {
            EndsWriter::Writer => self.writer(me),
            EndsWriter::Me => me,
            EndsWriter::Other(replica) => replica.replica(),
        }
    }

    /// Writes the deadline of a compact form, in the name of [`Entry::writer`].
    pub fn set_ends(&mut self, stamp: Stamp, ends_ms: Option<u64>) {
        self.set_ends_of(EndsWriter::Writer, stamp, ends_ms);
    }

    /// Writes the deadline of a compact form.
    pub fn set_ends_of(&mut self, writer: EndsWriter, stamp: Stamp, ends_ms: Option<u64>) {
        let ends_with_text =
            self.text_stamp() == Some(stamp) && ends_ms.is_none() && writer == EndsWriter::Writer;
        self.flags.put(ENDS_WITH_TEXT, ends_with_text);
        let stamp = if ends_with_text { Stamp::NEVER } else { stamp };
        let ms = ends_ms.unwrap_or(NEVER_DUE);
        self.state.change(|extras| {
            (extras.ends, extras.ends_writer) = (Ends { ms, stamp }, writer);
        });
    }

    /// Attributes the deadline of a compact form to the replica that has written it, at that time.
    pub fn attribute_ends(&mut self, ends: &DeadlineRegister, me: Replica) {
        if let Some(writer) = named_writer(ends.tag().replica, me) {
            let writer = writer.map_or(EndsWriter::Me, EndsWriter::Other);
            self.set_ends_of(writer, ends.tag().stamp, ends.at_ms());
        }
    }

    /// Stores the stamp of the deadline, before the text that it may stand with is replaced.
    pub fn keep_ends(&mut self) {
        if self.flags.has(ENDS_WITH_TEXT) {
            let stamp = self.ends_stamp();
            self.flags.lower(ENDS_WITH_TEXT);
            self.state.change(|extras| extras.ends.stamp = stamp);
        }
    }

    /// Removes the deadline without a write, after an edit of a collection that was empty. If that
    /// is still empty, the deadline stays for what other nodes have written meanwhile.
    pub fn clear_ends_if_filled(&mut self) {
        if self.state.members().is_some_and(|members| !members.is_empty()) {
            self.state.change(|extras| extras.ends.ms = NEVER_DUE);
        }
    }

    /// GC epoch in which the key was last noted as holding tombstones.
    pub fn noted(&self) -> u32 {
        self.state.extras().tombstones.noted
    }

    pub fn set_noted(&mut self, gc_epoch: u32) {
        self.state.change(|extras| extras.tombstones.noted = gc_epoch);
    }

    /// GC epoch of the latest tombstone that is not a removed member's.
    pub fn renewed(&self) -> u32 {
        self.state.extras().tombstones.renewed
    }

    pub fn set_renewed(&mut self, gc_epoch: u32) {
        self.state.change(|extras| extras.tombstones.renewed = gc_epoch);
    }
}
