//! Catching up: whether this node has enough of its group's data to serve clients, and what it
//! still lacks.
//!
//! | file | decides |
//! |---|---|
//! | `opening` | when a node that has started begins to serve clients |
//! | `staleness` | how old the oldest write is that this node may lack |
//! | `empty_start` | whether this node's whole group has lost its data |
//!
//! The anti-entropy rounds that fetch the data run in `peers`, one state machine for each peer.

mod empty_start;
mod opening;
mod staleness;
#[cfg(test)]
mod tests;

pub(crate) use staleness::is_only_source;

use crate::batch_logs::LogEffect;
use crate::caller::Now;
use crate::effects::Effects;
use crate::facts::Facts;
use crate::journal::{ReplicaState, Unfetched};
use crate::peers::PeerEffect;
use crate::service::{ALONE, Gate, LocalData, Readiness};
use crate::versions::EndedBatchLogs;
use crate::wire::message::{EmptyStart, Finding, TrailingField};
use staleness::Staleness;
use std::sync::Arc;

/// How far this node has caught up with its group.
pub struct CatchingUp {
    /// Decides whether clients are served.
    gate: Gate,
    staleness: Staleness,
    ended_logs: EndedBatchLogs,
    /// When this node's group started without any data; `None` if the group may have earlier data.
    empty_start: Option<EmptyStart>,
}

impl CatchingUp {
    /// Creates the state of a node that starts without data, and serves no clients yet.
    pub(crate) fn new(now: Now) -> CatchingUp {
        CatchingUp {
            gate: Gate::closed(now),
            staleness: Staleness::default(),
            ended_logs: EndedBatchLogs::default(),
            empty_start: Some(EmptyStart { at_ms: now.wall_ms, finding: Finding::Pending }),
        }
    }

    /// Continues with stored data, and opens the gate. Stored data lacks recent writes at most,
    /// like that of a node after a network partition. `ReplicationEngine::resume` then calls
    /// `succeed`, which closes the gate again while the node catches up.
    pub(crate) fn restore(&mut self, state: &ReplicaState, now: Now) {
        let TrailingField(old_since_ms) = state.unfetched.since_ms;
        let downtime_ms = now.wall_ms.since(old_since_ms.unwrap_or(state.reserved.time()));
        self.staleness = Staleness::restored(old_since_ms, downtime_ms);
        self.empty_start = None;
        self.gate.open(ALONE);
    }

    /// Takes over the gate of `before`, the state that this node had until its data was loaded,
    /// because commands hold a handle to that gate. The gate stays closed until the node has caught
    /// up, unless the node knows neither members nor seeds. `data` says how complete the loaded
    /// data is.
    pub(crate) fn succeed(&mut self, before: CatchingUp, data: LocalData, facts: Facts, now: Now) {
        let is_alone = facts.view.others().next().is_none();
        let is_new = is_alone && facts.versions().may().is_empty();
        self.gate = before.gate;
        self.gate.close(if is_new { LocalData::Lacking } else { data }, now);
        self.gate.note_progress(now.mono_ms);
        if is_alone && facts.settings().seeds.is_empty() {
            self.gate.open("the data was loaded");
        } else if facts.identity.is_asking() {
            self.gate.hold();
        }
    }

    /// A handle by which other threads learn whether clients are served.
    pub(crate) fn readiness(&self) -> Arc<Readiness> {
        self.gate.published()
    }

    pub(crate) fn is_serving(&self) -> bool {
        self.gate.is_open()
    }

    /// Whether clients wait because this node lacks data. It is false if they wait only until the
    /// node has chosen its epoch.
    pub(crate) fn awaits_data(&self) -> bool {
        self.gate.is_waiting()
    }

    /// Records that this node has never joined its cluster (see `service::readiness`).
    pub fn note_new(&mut self) {
        self.gate.set_new(true, true);
    }

    /// Whether this node has yet to join its cluster for the first time.
    pub fn is_new(&self) -> bool {
        self.gate.is_new()
    }

    /// Records that something has answered a dial, or that a peer has connected.
    pub fn note_contact(&mut self) {
        self.gate.note_contact();
    }

    /// Restarts the timeout after which a loading node serves clients without its peers. Call this
    /// when there is a reason to expect that the peers will answer.
    pub(crate) fn wait_longer(&mut self, now: Now) {
        self.gate.note_progress(now.mono_ms);
    }

    /// Refuses clients, because this node's data is about to be replaced or renewed. Nothing ends
    /// that before [`CatchingUp::release`].
    pub(crate) fn stop_serving(&mut self, now: Now) {
        self.gate.close(LocalData::Lacking, now);
        self.gate.note_progress(now.mono_ms);
        self.gate.hold();
    }

    /// Allows this node to serve clients again. It does so at once if it has caught up already, and
    /// otherwise when it has.
    pub(crate) fn release(&mut self) {
        self.gate.release();
    }

    /// Closes the gaps in batch logs whose writer is gone. A node that dies can leave a gap that
    /// nobody can fill: one member has batch 7, and none has batch 6. After an anti-entropy round
    /// with every member, this node has all that still exists, and counts the missing batches as
    /// held.
    pub(crate) fn close_ended_gaps(&mut self, facts: Facts, now: Now) -> Effects {
        let mut effects = Effects::default();
        let (closed, has_new) = self.ended_logs.check(&facts.reports(), now);
        if has_new {
            effects.push(PeerEffect::CompareWithAll(Some(now)));
        }
        closed.into_iter().for_each(|(log, upto)| effects.push(LogEffect::CloseGap(log, upto)));
        effects
    }

    /// Describes the data that this node still lacks. The journal stores this, so that after a
    /// restart the node does not take a part of the data for all of it.
    pub(crate) fn unfetched(&self, facts: Facts) -> Unfetched {
        let is_fetching =
            facts.group_peers().any(|it| it.sync.has_gap() && it.sync.progress().is_some());
        let uncompared = facts.peers.iter().filter(|(_, peer)| !peer.sync.is_acquainted());
        Unfetched {
            since_ms: TrailingField(self.staleness.old_since_ms),
            is_partial: self.gate.data() == Some(LocalData::Partial)
                || self.is_partial(facts)
                || is_fetching,
            nodes: uncompared.map(|(node, _)| *node).collect(),
        }
    }
}
