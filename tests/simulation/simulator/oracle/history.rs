//! The history of a run: every acknowledged command, and what its node had seen of the key when the
//! command ran.

use super::super::keys::{KeyId, show};
use super::super::types::{Change, Seen};
use headcount_base::Tag;
use headcount_crdt::Kind;
use std::collections::{BTreeMap, BTreeSet};

/// Index of an event in the history.
pub type EventId = usize;

/// Identifies a write by its stamp and its node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteId {
    pub stamp: u64,
    pub node: u32,
}

impl WriteId {
    pub const NEVER: WriteId = WriteId { stamp: 0, node: 0 };
}

impl From<Tag> for WriteId {
    fn from(tag: Tag) -> WriteId {
        WriteId { stamp: tag.stamp.0, node: tag.replica.node }
    }
}

/// Identifies an incarnation of a key by the write of the deadline that ended the previous one. An
/// incarnation that has expired and was collected by all nodes can be opened again, by a write that
/// arrives late or at a node that knows nothing of the key. `reopened` counts how often it was.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct IncarnationId {
    pub write_id: WriteId,
    pub reopened: u32,
}

/// The deadline of an incarnation and the id of the write that set it. `at_ms` is `None` if there
/// is no deadline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeadlineWrite {
    pub write_id: WriteId,
    pub at_ms: Option<u64>,
}

/// The process that acknowledged a command, and the drain that took the command's changes out of
/// its store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    /// Number of the boot.
    pub process: usize,
    /// The epoch in which the process wrote.
    pub epoch: u32,
    pub drain: u64,
}

/// What one command did to one key.
#[derive(Clone, Debug)]
pub struct Event {
    pub origin: Origin,
    pub key_id: KeyId,
    pub effect: Effect,
    /// The incarnations that the command wrote to.
    pub incarnations: Vec<IncarnationId>,
    /// The incarnations in which the key took on a type by this command, with the stamp at which it
    /// did.
    pub births: Vec<(IncarnationId, Kind, u64)>,
    /// The same for a type that the incarnation had already. The command passes that stamp on.
    pub inherited: Option<(IncarnationId, Kind, u64)>,
    /// The incarnations whose deadline the command set, with the new deadline.
    pub set_deadlines: Vec<(IncarnationId, DeadlineWrite)>,
    /// The events whose effects the command removed, each with its incarnation. The node had seen
    /// all of them.
    pub resets: BTreeSet<(IncarnationId, EventId)>,
    /// The deadlines that the command removed, each with its incarnation.
    pub cleared_deadlines: Vec<(IncarnationId, WriteId)>,
    /// Whether the event may belong to the next incarnation: the one that it was written to had
    /// expired, and the history does not say whether its node knew that.
    pub is_loose: bool,
    /// Whether the node had not met any other node yet, or was unknown to another one for long.
    pub is_alone: bool,
    /// The deadline under which the command wrote, if there was one.
    pub under: Option<DeadlineWrite>,
    /// For each incarnation to which a member was added, the stamp of the command that had set or
    /// cleared the member's deadline, or 0.
    pub member_deadlines: BTreeMap<WriteId, u64>,
    /// Whether the node has reset what no client could see any more, in order to collect it.
    pub is_collection: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Adds this amount: a positive or negative power of four that no other event of the key uses.
    Add(i128),
    Base(WriteId, Vec<u8>),
    /// Adds a member with an optional deadline in Unix milliseconds.
    Insert(WriteId, u8, Option<u64>),
    /// Has no effect except those in `set_deadlines`, `resets` and `cleared_deadlines`.
    Other,
    /// A command on a key of a type that has its own oracle.
    Typed(Box<Done>),
}

/// What a command did to a key whose type has its own oracle, and what the client saw before and
/// after.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Done {
    pub write_id: WriteId,
    /// The Unix time by the clock of the node.
    pub now_ms: u64,
    pub before: Seen,
    pub change: Change,
    pub after: Seen,
}

impl Event {
    pub fn new(origin: Origin, key_id: KeyId, effect: Effect) -> Event {
        Event {
            origin,
            key_id,
            effect,
            incarnations: Vec::new(),
            births: Vec::new(),
            inherited: None,
            set_deadlines: Vec::new(),
            resets: BTreeSet::new(),
            cleared_deadlines: Vec::new(),
            is_loose: false,
            is_alone: false,
            under: None,
            member_deadlines: BTreeMap::new(),
            is_collection: false,
        }
    }

    /// Whether the command has found nothing to change in its key.
    pub fn is_idle(&self) -> bool {
        self.key_id != KeyId::MAX
            && self.effect == Effect::Other
            && self.resets.is_empty()
            && self.set_deadlines.is_empty()
    }
}

/// Maximum number of increments of one key. More of them would leave the 64-bit range.
const ADDS_MAX: u32 = 26;

/// All events of a run, on all nodes.
#[derive(Default)]
pub struct History {
    events: Vec<Event>,
    by_key: BTreeMap<KeyId, Vec<EventId>>,
    /// The increments of each key. The i-th of them adds 4^i or -4^i.
    adds: BTreeMap<KeyId, Vec<EventId>>,
    bases: BTreeMap<(KeyId, WriteId), EventId>,
    inserts: BTreeMap<(KeyId, u8, WriteId), EventId>,
    /// Maps a key, the `write_id` of an incarnation and that of a deadline that was set on it to
    /// the `reopened` count of that incarnation, and to the deadline's time.
    set_deadlines: BTreeMap<(KeyId, WriteId, WriteId), (u32, Option<u64>)>,
}

impl History {
    pub fn event(&self, id: EventId) -> &Event {
        &self.events[id]
    }

    pub fn len(&self) -> usize {
        self.events.len()
    }

    pub fn key_ids(&self) -> impl Iterator<Item = KeyId> {
        self.by_key.keys().copied()
    }

    /// The events of a key in the order of time.
    pub fn of(&self, key_id: KeyId) -> impl DoubleEndedIterator<Item = (EventId, &Event)> {
        let ids = self.by_key.get(&key_id).map_or(&[][..], Vec::as_slice);
        ids.iter().map(|id| (*id, &self.events[*id]))
    }

    /// The amount that the next increment of the key adds, or `None` if the key has had the maximum
    /// number of increments.
    pub fn next_weight(&self, key_id: KeyId) -> Option<i128> {
        let made = self.adds.get(&key_id).map_or(0, Vec::len) as u32;
        (made < ADDS_MAX).then(|| 4i128.pow(made))
    }

    /// The number of the next command on a key, counted from 1, and how many commands have added
    /// elements to it. For keys whose type has its own oracle.
    pub fn numbers(&self, key_id: KeyId) -> (u32, u32) {
        let adds = |event: &Event| match &event.effect {
            Effect::Typed(done) => !done.change.adds.is_empty(),
            _ => false,
        };
        let (done, added) =
            (self.of(key_id).count(), self.of(key_id).filter(|(_, e)| adds(e)).count());
        (done as u32 + 1, added as u32)
    }

    pub fn add_of(&self, key_id: KeyId, digit: usize) -> Option<EventId> {
        self.adds.get(&key_id)?.get(digit).copied()
    }

    pub fn base_of(&self, key_id: KeyId, write_id: WriteId) -> Option<EventId> {
        self.bases.get(&(key_id, write_id)).copied()
    }

    pub fn insert_of(&self, key_id: KeyId, member: u8, write_id: WriteId) -> Option<EventId> {
        self.inserts.get(&(key_id, member, write_id)).copied()
    }

    /// The `reopened` count of the incarnation on which a deadline was set, and whether that
    /// deadline has been reset since.
    pub fn reopened_by_deadline(
        &self,
        key_id: KeyId,
        incarnation: WriteId,
        deadline: DeadlineWrite,
    ) -> Option<(u32, bool)> {
        let (reopened, at_ms) =
            self.set_deadlines.get(&(key_id, incarnation, deadline.write_id))?;
        Some((*reopened, *at_ms != deadline.at_ms))
    }

    /// The highest `reopened` count with which any event mentions the incarnation.
    pub fn latest_reopened(&self, key_id: KeyId, write_id: WriteId) -> u32 {
        let incarnations = self.of(key_id).flat_map(|(_, event)| {
            event
                .incarnations
                .iter()
                .chain(event.set_deadlines.iter().map(|(incarnation, _)| incarnation))
        });
        incarnations
            .filter(|incarnation| incarnation.write_id == write_id)
            .map(|incarnation| incarnation.reopened)
            .max()
            .unwrap_or(0)
    }

    /// Records that another node has collected garbage without knowing this boot.
    pub fn note_apart(&mut self, process: usize) {
        let events = self.events.iter_mut().filter(|event| event.origin.process == process);
        events.for_each(|event| event.is_alone = true);
    }

    /// Whether the event may be found in a later incarnation than the one that it was written to.
    pub fn is_loose(&self, id: EventId) -> bool {
        self.events[id].is_loose
    }

    /// Whether any node has written while it was unknown to another one.
    pub fn has_unmet_nodes(&self) -> bool {
        self.events.iter().any(|event| event.is_alone)
    }

    /// Records a command on keys that have no id, of which only its survival is asked.
    pub fn record_apart(&mut self, origin: Origin) {
        self.events.push(Event::new(origin, KeyId::MAX, Effect::Other));
    }

    pub fn record(&mut self, event: Event) -> EventId {
        let (id, key_id) = (self.events.len(), event.key_id);
        self.by_key.entry(key_id).or_default().push(id);
        match &event.effect {
            Effect::Add(_) => self.adds.entry(key_id).or_default().push(id),
            Effect::Base(write_id, _) => drop(self.bases.insert((key_id, *write_id), id)),
            Effect::Insert(write_id, member, _) => {
                self.inserts.insert((key_id, *member, *write_id), id);
            }
            Effect::Other | Effect::Typed(_) => {}
        }
        for (incarnation, deadline) in &event.set_deadlines {
            let write = (key_id, incarnation.write_id, deadline.write_id);
            self.set_deadlines.insert(write, (incarnation.reopened, deadline.at_ms));
        }
        self.events.push(event);
        id
    }

    /// Describes an event for failure messages.
    pub fn show(&self, id: EventId) -> String {
        let event = &self.events[id];
        format!(
            "#{id} {} by process {} (drain {}): {:?} incarnations {:?} deadlines {:?} resets {:?}",
            show(event.key_id),
            event.origin.process,
            event.origin.drain,
            event.effect,
            event.incarnations,
            event.set_deadlines,
            event.resets
        )
    }
}
