//! Records what peers have sent, and answers them with acknowledgements and states.

use super::{BatchLogs, Cluster};
use crate::anti_entropy::PreparedAnswer;
use crate::caller::Now;
use crate::identity::ReplicaIdentity;
use crate::members::MembershipView;
use crate::peers::PeerState;
use crate::wire::batch::{AnswerKind, DbKey, Deltas, StatesHead};
use crate::wire::message::{ControlMessage, SyncResponse};
use crate::wire::{PeerFrame, ReportFrames};
use headcount_base::NodeId;
use headcount_crdt::Key;
use headcount_store::Keyspace;

impl BatchLogs {
    /// Adds a peer's batch to the journal, if there is one.
    pub(crate) fn record_received(&mut self, node: NodeId, batch: &PeerFrame) {
        if let Some(journal) = &mut self.journal {
            self.progress.copies.begin();
            journal.received(node, batch);
            self.report_buffers();
            self.progress.copies.end();
        }
    }

    /// Sends a peer an acknowledgement and the version `report`, as far as they are due.
    pub(crate) fn send_ack(
        &self,
        (node, peer): (NodeId, &mut PeerState),
        (identity, view): (&ReplicaIdentity, &MembershipView),
        report: Option<&mut ReportFrames>,
        now: Now,
    ) {
        let (versions, is_remote) = (&self.versions, !view.is_in_my_group(node));
        let certain = versions.certain(identity.settings().survives);
        let arrived = |batch_log| {
            let durable = certain.get(&batch_log).copied().filter(|_| is_remote);
            [versions.delivered(batch_log), versions.held(batch_log), durable.unwrap_or(0)]
        };
        peer.acknowledge(arrived, report, self.last_batch(), now);
    }

    /// Forgets the keys of the multi-key commands that all members have.
    pub(crate) fn discard_confirmed_merges(&mut self, cluster: Cluster<'_>) {
        let reports = cluster.reports(&self.versions);
        self.recent_merges.discard_confirmed(|within| reports.all_hold(within));
    }

    /// Queues the answer to a question in a peer's anti-entropy round, after all of this node's
    /// batches. If the answer has states, the caller must have drained the store just before.
    pub(crate) fn send_answer(
        &mut self,
        peer: &mut PeerState,
        (round, answer): (u64, PreparedAnswer),
        is_in_my_group: bool,
    ) {
        let (PreparedAnswer { reply, states, ending }, last) = (answer, self.last_batch());
        let frame = |what| ControlMessage::Answer(SyncResponse { round, what }).to_frame();
        reply.into_iter().for_each(|reply| peer.send_digests(last, frame(reply)));
        if let Some(states) = states {
            self.outbound.note_sent(last);
            let sent = peer.sent_commands().filter(|_| states.splits_commands && is_in_my_group);
            let needs = sent.map(|sent| self.outbound.atomic_writes().bound_after(*sent));
            let frames = states.into_frames(round, self.versions.may(), needs.unwrap_or_default());
            peer.send_states(last, frames);
        }
        ending.into_iter().for_each(|ending| peer.send_after(last, frame(ending)));
    }

    /// Merges and logs the writes that a node of 0.5.0 or earlier has stored in its `ReplicaState`
    /// only, and not in its log.
    pub(crate) fn merge_stored_writes(
        &mut self,
        keyspace: &Keyspace,
        writes: Vec<(DbKey, Key)>,
        now: Now,
    ) {
        for ((db, name), state) in writes.into_iter().filter(|it| keyspace.has_database(it.0.0)) {
            keyspace.observe(state.max_stamp());
            keyspace.merge_delta(db, &name, &state, now.wall_ms.get());
            let mut states = Deltas::new(state.max_stamp());
            states.push(db, &name, &state);
            let head =
                StatesHead { round: 0, of: AnswerKind::WHOLE, may: Default::default(), states: 1 };
            let payload = states.finish(&head);
            self.journal.iter_mut().for_each(|journal| journal.states(&payload));
        }
    }
}
