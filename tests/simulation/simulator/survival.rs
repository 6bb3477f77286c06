//! Decides which acknowledged commands must have survived the faults of a run, and which may be
//! missing.
//!
//! A command is lost if only nodes that lost their data had it. A process sends its drains in
//! order, so what is missing of its commands is always the last drains, and each of them as a
//! whole.

use super::allowances::Allowance;
use super::oracle::EventId;
use super::plan::NodeIndex;
use super::witnesses::LastStates;
use super::world::{Event, MemoryFate, World};
use headcount_replication::Copies;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// A boot and its node incarnation.
pub type Holder = (usize, u64);

/// The boot that has sent a batch, with the batch's epoch and number. The next boot may use the
/// same number for another batch, if the first one was never sent.
pub type Batch = (usize, u32, u64);

/// Knowledge about which nodes have which events.
#[derive(Default)]
pub struct Survival {
    /// The times at which nodes lost their data, and which nodes.
    losses: Vec<(u64, NodeIndex)>,
    /// The processes that were seen to have an event when another process ended.
    pub witnesses: BTreeMap<EventId, BTreeSet<Holder>>,
    /// For each data set whose process was killed, what that process stored.
    pub last_states: BTreeMap<usize, LastStates>,
    /// The drain of each process at which it first had a connection to each other one. Of what it
    /// wrote before, the other one has no batches.
    meetings: BTreeMap<(usize, Holder), u64>,
    /// The last batch that each process has received of each epoch.
    batches: BTreeMap<(usize, u32), u64>,
    /// Each batch that a process has merged.
    pub merged: BTreeSet<(usize, Batch)>,
    /// The additions of ended boots that each process has shown.
    pub shown_additions: BTreeSet<(usize, EventId)>,
    /// The epochs of which a process has received a batch without the one before.
    gaps: BTreeSet<u32>,
    /// The processes that have had an active fence, and so keep no batches for absent members.
    pub fenced: BTreeSet<usize>,
    /// The time at which each event was acknowledged, and the last batch of its batch log before
    /// it.
    acknowledged: Vec<(u64, u64)>,
    /// The last batch of each epoch that the node of each event had received by then.
    received: Vec<BTreeMap<u32, u64>>,
    /// The nodes that have lost any data that they had confirmed.
    emptied: BTreeSet<NodeIndex>,
    /// Whether all nodes of a group have.
    pub has_emptied_a_group: bool,
    /// At how many looks each node has agreed with all others on the view.
    looks_among_all: BTreeMap<NodeIndex, u32>,
    /// The events on keys of which a group may have lost its last copy.
    exposed: BTreeSet<EventId>,
    /// Those of them whose key no other node had at that time.
    pub vanished: BTreeSet<EventId>,
    /// For how many looks in a row a process has not known another one; `None` once it has.
    unmet_pairs: BTreeMap<(usize, usize), Option<u32>>,
}

/// Drains of one process that must have survived, from the first to the last.
pub type SureDrains = BTreeMap<usize, Vec<RangeInclusive<u64>>>;

impl Survival {
    /// Records a connection from a process to another one. Returns true if it is their first.
    pub fn met(&mut self, process: usize, other: Holder, drain: u64) -> bool {
        let is_first = !self.meetings.contains_key(&(process, other));
        self.meetings.entry((process, other)).or_insert(drain);
        is_first
    }

    /// The processes to which a process has had a connection.
    pub fn met_by(&self, process: usize) -> impl Iterator<Item = usize> {
        self.meetings.keys().filter(move |(by, _)| *by == process).map(|(_, other)| other.0)
    }

    pub fn note_batch(&mut self, receiver: usize, epoch: u32, seq: u64) {
        if seq > self.batches.insert((receiver, epoch), seq).unwrap_or(0) + 1 {
            self.gaps.insert(epoch);
        }
    }

    /// Whether the node of the event `by` had received the batch of an event of this epoch, or a
    /// later one.
    pub fn had_received(&self, by: EventId, id: EventId, epoch: u32) -> bool {
        self.received[by].get(&epoch) > Some(&self.acknowledged[id].1)
    }

    pub fn has_gap(&self, epoch: u32) -> bool {
        self.gaps.contains(&epoch)
    }

    pub fn lost(&mut self, node: NodeIndex, now_ms: u64) {
        self.losses.push((now_ms, node));
    }

    /// Records that a node has lost data. `exposed` is set if all others of its group did before.
    pub fn note_emptied(&mut self, node: NodeIndex, exposed: Option<Vec<EventId>>) {
        self.emptied.insert(node);
        self.has_emptied_a_group |= exposed.is_some();
        self.exposed.extend(exposed.into_iter().flatten());
    }

    /// Records whether a process knows another one. Returns true if it has not for two looks, up to
    /// this one or the previous one, and never did before.
    pub fn note_look(&mut self, process: usize, other: usize, is_known: bool) -> bool {
        let looks = self.unmet_pairs.entry((process, other)).or_insert(Some(0));
        let before = *looks;
        *looks = before.filter(|_| !is_known).map(|looks| looks + 1);
        before.max(*looks) >= Some(2)
    }

    pub fn note_met_all(&mut self, node: NodeIndex) {
        *self.looks_among_all.entry(node).or_default() += 1;
    }

    /// Whether a node has been among all others for long enough to have the keys of its group.
    pub fn has_fetched(&self, node: NodeIndex) -> bool {
        self.looks_among_all.get(&node).is_some_and(|looks| *looks >= 2)
    }

    pub fn was_emptied(&self, node: NodeIndex) -> bool {
        self.emptied.contains(&node)
    }

    /// Number of nodes that have lost any data that they had confirmed.
    pub fn emptied(&self) -> usize {
        self.emptied.len()
    }

    pub fn losses(&self) -> usize {
        self.losses.len()
    }
}

impl World {
    /// The batch that follows an event.
    pub fn batch_of(&self, id: EventId) -> Batch {
        let origin = self.history.event(id).origin;
        (origin.process, origin.epoch, self.survival.acknowledged[id].1 + 1)
    }

    /// Records that a node has acknowledged the latest events.
    pub fn note_acknowledged(&mut self, node: NodeIndex) {
        let Some(process) = &self.nodes[node].process else { return };
        let last_batch = process.engine.status(self.now(node)).stream_batches;
        self.survival.acknowledged.resize(self.history.len(), (self.now_ms, last_batch));
        let batches = self.survival.batches.range((process.number, 0)..(process.number + 1, 0));
        let received = batches.map(|((_, epoch), last)| (*epoch, *last)).collect();
        self.survival.received.resize(self.history.len(), received);
    }

    /// Records that a running node has given up its data. That counts as a loss of its disk, and
    /// its process continues as another boot.
    pub fn give_up(&mut self, index: NodeIndex) {
        if let Err(error) = self.look_for_witnesses(index, false) {
            self.broken = Some(error);
        }
        self.note_emptied(index);
        self.survival.lost(index, self.now_ms);
        self.memories.push(MemoryFate::default());
        let (number, node) = (self.boots.len(), &mut self.nodes[index]);
        let memory = std::mem::replace(&mut node.memory, self.memories.len());
        self.memories[memory - 1].is_lost = true;
        let Some(process) = &mut node.process else { return };
        let before = std::mem::replace(&mut process.number, number);
        self.boots[before].kept_drain = Some(0);
        self.add_boot(index);
        for connection in self.network.connections.values_mut() {
            if connection.dialler_process == before {
                connection.dialler_process = number;
            }
            if connection.acceptor_process == Some(before) {
                connection.acceptor_process = Some(number);
            }
        }
        self.at(self.now_ms, Event::Written(number));
        if !self.is_watched() {
            self.at(self.now_ms, Event::Sync(number));
        }
        self.at(self.now_ms, Event::Save(number));
    }

    /// Whether the node of the event `by` is known to have had an earlier event.
    pub fn has_seen(&self, by: EventId, id: EventId) -> bool {
        let (origin, survival) = (self.history.event(id).origin, &self.survival);
        id < by
            && (origin.process == self.history.event(by).origin.process
                || survival.had_received(by, id, origin.epoch) && !survival.has_gap(origin.epoch))
    }

    /// Whether an event must be present at the end of the run.
    pub fn is_certain(&self, id: EventId) -> bool {
        let mut running = self.holders().filter_map(|node| node.process.as_ref());
        let has_copy = self.is_kept(id)
            || self.witnesses(id).next().is_some()
            || self.is_confirmed(id)
            || running.any(|process| self.has_received(process, id));
        (has_copy || !self.tolerance.allows(Allowance::LostWrites)) && !self.is_exposed(id)
    }

    /// Records that others may have a data set as it was at this length of the history.
    pub fn note_shared(&mut self, (memory, events): (usize, EventId)) {
        if let Some(fate) = memory.checked_sub(1).map(|it| &mut self.memories[it]) {
            fate.shared_until = fate.shared_until.max(events);
        }
    }

    /// The length of the history when a node last sent data, which may still be on its way.
    pub fn sent_until(&self, node: NodeIndex) -> EventId {
        let sent = self.network.connections.values().filter(|it| it.dialler == node);
        let arrived = self.memories[self.nodes[node].memory - 1].shared_until;
        sent.filter_map(|it| Some(it.data_sent?.1)).fold(arrived, EventId::max)
    }

    /// Whether an event must be absent at the end of the run. Its node has lost it before anything
    /// of it had reached another node, or the last node that had its key has lost that.
    pub fn is_lost(&self, id: EventId) -> bool {
        let origin = self.history.event(id).origin;
        let boot = &self.boots[origin.process];
        let MemoryFate { is_lost, shared_until } = self.memories[boot.memory - 1];
        let is_unsent = is_lost && id >= shared_until
            || boot.lost_after.is_some_and(|(drain, sent)| origin.drain > drain && id >= sent);
        is_unsent && self.tolerance.allows(Allowance::LostWrites)
            || self.survival.vanished.contains(&id) && self.is_exposed(id)
    }

    /// Whether a group may have lost its last copy of the event's key.
    pub fn is_exposed(&self, id: EventId) -> bool {
        self.survival.exposed.contains(&id) && self.tolerance.allows(Allowance::LostGroup)
    }

    /// Whether the node that has acknowledged the event still has it.
    pub fn is_kept(&self, id: EventId) -> bool {
        let origin = self.history.event(id).origin;
        let boot = &self.boots[origin.process];
        match boot.kept_drain {
            None => true,
            Some(drain) => !self.memories[boot.memory - 1].is_lost && origin.drain <= drain,
        }
    }

    /// The drains that must have survived because a later one has: a process sends them in order to
    /// those that it has met.
    pub fn sure_drains(&self) -> SureDrains {
        let mut sure = SureDrains::new();
        let certain = (0..self.history.len()).filter(|id| self.is_certain(*id));
        for id in certain.filter(|_| self.delivers_in_order()) {
            let origin = self.history.event(id).origin;
            // A holder that has not received the batch got the event with its key from another
            // node, which proves nothing of other keys.
            let (_, batch_before) = self.survival.acknowledged[id];
            let meeting = |holder: &Holder| {
                let last_batch = self.survival.batches.get(&(holder.0, origin.epoch))?;
                let meeting = self.survival.meetings.get(&(origin.process, *holder));
                meeting.copied().filter(|_| *last_batch > batch_before)
            };
            let first = match self.is_kept(id) || self.is_confirmed(id) {
                true => Some(0),
                false if !self.has_delivered_in_order(origin.process) => None,
                false => self.witnesses(id).filter_map(meeting).min(),
            };
            if let Some(first) = first {
                sure.entry(origin.process).or_default().push(first..=origin.drain);
            }
        }
        sure
    }

    fn witnesses(&self, id: EventId) -> impl Iterator<Item = &Holder> {
        let is_there = |holder: &&Holder| {
            self.nodes.iter().any(|node| {
                let process = node.process.as_ref();
                process.is_some_and(|process| (process.number, process.incarnation) == **holder)
            })
        };
        self.survival.witnesses.get(&id).into_iter().flatten().filter(is_there)
    }

    /// Whether more nodes have confirmed the event than have lost data since, as WAIT promises.
    fn is_confirmed(&self, id: EventId) -> bool {
        let origin = self.history.event(id).origin;
        let boot = &self.boots[origin.process];
        boot.progress.kept_by(origin.drain, Copies::Nodes) > self.losses_since(id).count()
    }

    /// The times at which other nodes have lost data since an event.
    fn losses_since(&self, id: EventId) -> impl Iterator<Item = u64> {
        let node = self.boots[self.history.event(id).origin.process].node;
        // A command that has changed nothing is confirmed by what the nodes had reported earlier.
        let is_idle = self.history.event(id).is_idle();
        let since_ms = if is_idle { 0 } else { self.survival.acknowledged[id].0 };
        let lost = self.survival.losses.iter();
        let lost = lost.filter(move |(at_ms, other)| *at_ms >= since_ms && *other != node);
        lost.map(|(at_ms, _)| *at_ms)
    }
}
