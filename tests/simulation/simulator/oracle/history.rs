//! The history of a run: every acknowledged command, and what its node had seen of the key when the
//! command ran.

use super::super::keys::{KeyId, show};
use super::super::types::{Change, Seen};
use super::replies::Replied;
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

impl From<Tag> for WriteId {
    fn from(tag: Tag) -> WriteId {
        WriteId { stamp: tag.stamp.0, node: tag.replica.node }
    }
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
    /// The type that the key took on by this command, with the stamp at which it did.
    pub birth: Option<(Kind, u64)>,
    /// The same for a type that the key had already. The command passes that stamp on.
    pub inherited: Option<(Kind, u64)>,
    /// The events whose effects the command removed. The node had seen all of them.
    pub resets: BTreeSet<EventId>,
    /// Whether the node had not met any other node yet, or was unknown to another one for long.
    pub is_alone: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Adds this amount: a positive or negative power of four that no other event of the key uses.
    Add(i128),
    Base(WriteId, Vec<u8>),
    /// Adds a member.
    Insert(WriteId, u8),
    /// Has no effect except its `resets`, or is a command on a key with deadlines.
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
            birth: None,
            inherited: None,
            resets: BTreeSet::new(),
            is_alone: false,
        }
    }

    /// Whether the command was on keys that have no id.
    pub fn is_apart(&self) -> bool {
        self.key_id == KeyId::MAX
    }

    /// Whether the command has found nothing to change in its key.
    pub fn is_idle(&self) -> bool {
        !self.is_apart() && self.effect == Effect::Other && self.resets.is_empty()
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
    replies: BTreeMap<KeyId, Vec<Replied>>,
    /// The strings and sets to which a command has given a deadline, or to one of their members.
    with_deadlines: BTreeSet<KeyId>,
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

    /// What the clients have seen of a string or set, in the order of time.
    pub fn replies(&self, key_id: KeyId) -> &[Replied] {
        self.replies.get(&key_id).map_or(&[], Vec::as_slice)
    }

    pub fn record_reply(&mut self, key_id: KeyId, replied: Replied) {
        self.replies.entry(key_id).or_default().push(replied);
    }

    pub fn note_deadline(&mut self, key_id: KeyId) {
        self.with_deadlines.insert(key_id);
    }

    /// Whether a string or set has ever had a deadline, so that it is judged by its replies alone.
    pub fn has_deadlines(&self, key_id: KeyId) -> bool {
        self.with_deadlines.contains(&key_id)
    }

    /// Records that another node has collected garbage without knowing this boot.
    pub fn note_apart(&mut self, process: usize) {
        let events = self.events.iter_mut().filter(|event| event.origin.process == process);
        events.for_each(|event| event.is_alone = true);
    }

    /// Records that whatever removes the addition `by` also removes another one of that member.
    pub fn note_replaced(&mut self, id: EventId, by: EventId) {
        self.events[by].resets.insert(id);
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
            Effect::Insert(write_id, member) => {
                self.inserts.insert((key_id, *member, *write_id), id);
            }
            Effect::Other | Effect::Typed(_) => {}
        }
        self.events.push(event);
        id
    }

    /// Describes an event for failure messages.
    pub fn show(&self, id: EventId) -> String {
        let event = &self.events[id];
        format!(
            "#{id} {} by process {} (drain {}): {:?} resets {:?}",
            show(event.key_id),
            event.origin.process,
            event.origin.drain,
            event.effect,
            event.resets
        )
    }
}
