//! Decides whether a node that connects may be a peer, and learns from its greeting.
//!
//! In a handshake each node judges whether the data of the two may merge (R8). If not, the node
//! that was dialled sends its *verdict* to the dialler. The node that gives a verdict is its
//! *judge*.
//!
//! A copy of a running node has the same id and epochs. If both were members, a merge would keep
//! the higher of their counts instead of the sum (R1). So a node refuses its own id with another
//! nonce, and a second boot of a peer to which it is connected. The copy does not take a new id by
//! itself, because it cannot know when it was made. It could not tell its own later counts from the
//! original's, and would bring back what the members have deleted since.

use super::Membership;
use crate::batch_logs::{BatchLogs, Cluster};
use crate::caller::Now;
use crate::effects::Effects;
use crate::peers::{PeerEffect, PeerTable};
use crate::wire::{ClientAddress, Greeting, Lineage, PeerRefusal, Verdict, VersionVector};
use headcount_base::NodeId;

impl Membership {
    /// This node's greeting, for the handshake of its next connection.
    pub(crate) fn greeting(&mut self, clients: ClientAddress) -> Greeting {
        let mut lineage = self.admission.provenance.lineage(&self.view);
        if self.view.quorum().is_empty() {
            lineage.joined_through = Vec::from_iter(self.admission.joined_through.clone());
        }
        self.identity.greeting(clients, self.view.incarnations(), lineage)
    }

    /// Records that a peer has sent its view, which it does once it has admitted this node.
    pub(crate) fn note_admitted_by(&mut self, node: NodeId) {
        if let Some(entry) = self.view.get(node).filter(|_| self.view.quorum().is_empty()) {
            self.admission.joined_through.insert(node, entry.incarnation);
        }
    }

    /// Opens this node's epoch, which records that peers may get batches of it that a crash takes
    /// from this node. Returns whether this node may connect with peers. It may not until that
    /// record is durable, or while it is giving up its data.
    pub(crate) fn prepare_to_connect(&mut self, logs: &BatchLogs) -> bool {
        if self.is_giving_up() {
            return false;
        }
        self.identity.set_open(true);
        logs.is_announced(&self.identity)
    }

    /// Checks whether the data of a node may merge with that of this one (R8).
    pub(crate) fn judge(
        &self,
        peer: &Greeting,
        peers: &PeerTable,
        logs: &BatchLogs,
    ) -> Result<(), PeerRefusal> {
        self.admission.judge(self.reports(peers, logs), peer)
    }

    /// Refuses a node that is not in this node's view, if a removed node's data could otherwise be
    /// merged. There are two cases:
    ///
    /// - This node stays out because it was removed. The other node may not have heard of the
    ///   removal, and would merge this node's data.
    /// - This node has given up its data and `is_joining` again, and the other node is a former
    ///   peer. That peer may have been removed, too, and this node would fetch the same data from
    ///   it.
    pub(crate) fn check_newcomer(
        &self,
        peer: &Greeting,
        is_joining: bool,
        now: Now,
    ) -> Result<(), PeerRefusal> {
        if self.view.get(peer.node).is_some() {
            Ok(())
        } else if self.admission.is_shut_out(self.settings().incarnation, now) {
            Err(PeerRefusal::StaysOut(self.view.me()))
        } else if is_joining && self.admission.former_peers.contains(&(peer.node, peer.incarnation))
        {
            Err(PeerRefusal::FormerPeer(self.view.me()))
        } else {
            Ok(())
        }
    }

    /// Records this node's verdict on a node that it has dialled. If this node has found that it
    /// lacks deletions which the other node has collected, the next tick acts on that.
    pub(crate) fn note_judged_acceptor(&mut self, peer: Greeting, verdict: &Verdict) {
        if verdict.judge_lacks {
            self.admission.note_lacking(self.settings().incarnation, peer);
        }
    }

    /// Records this node's verdict on a node that has dialled it.
    pub(crate) fn note_judged_dialler(
        &mut self,
        peer: &Greeting,
        verdict: &Verdict,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        self.admission.note_judged(peer.node, verdict, now);
        // This node lacks deletions that the dialler has collected. A node acts on that only when
        // it has dialled itself, so this node dials the other one in turn.
        if verdict.judge_lacks && verdict.objection.is_none() {
            effects.push(PeerEffect::Dial(peer.node, peer.address.clone()));
        }
        effects
    }

    /// Records another node's verdict on this one, which the next tick acts on.
    pub(crate) fn note_verdict(&mut self, verdict: Verdict) {
        self.admission.note_verdict(verdict);
    }

    /// Learns from a member's greeting where that member's data comes from, and which deletions its
    /// group has collected. If another peer turns out to lack these deletions, this node hangs up
    /// on it.
    pub(crate) fn learn_lineage(
        &mut self,
        greeting: &Greeting,
        peers: &PeerTable,
        logs: &BatchLogs,
    ) -> Effects {
        let mut effects = Effects::default();
        self.admission.judges_without_keys.remove(&greeting.node);
        let group = &self.identity.settings().group;
        let is_of_group = |it: &&Lineage| it.members_of(group).contains(&greeting.node);
        if let Some(lineage) = greeting.lineage.as_ref().filter(is_of_group) {
            self.admission.provenance.note_met(&lineage.origins);
            if self.admission.provenance.adopt(self.view.me(), &lineage.confirmed) {
                for (node, _) in peers.iter().filter(|(node, _)| **node != greeting.node) {
                    effects.append(self.hang_up_if_old(*node, peers, logs));
                }
            }
        }
        let cluster = Cluster { identity: &self.identity, view: &self.view, peers };
        self.admission.note_group_of(cluster.reports(&logs.versions), greeting);
        effects
    }

    /// Tells the failure detector of a peer to which this node has opened a connection.
    pub(crate) fn announce_to(&mut self, peer: &Greeting, now: Now) -> Effects {
        self.detector.announce_to(peer, now);
        self.follow_detector(now)
    }

    /// Closes the connections with a node of this group if its version report shows that it lacks
    /// deletions which were collected. This node has admitted that node before it knew of these
    /// deletions. The next handshake judges that node again.
    pub(crate) fn hang_up_if_old(
        &self,
        node: NodeId,
        peers: &PeerTable,
        logs: &BatchLogs,
    ) -> Effects {
        let mut effects = Effects::default();
        let confirmed = &self.admission.provenance.confirmed;
        if self.view.is_in_my_group(node)
            && let Some((report, entry)) =
                self.reports(peers, logs).of(node).zip(self.view.get(node))
            && confirmed.is_lacked_by(
                (node, entry.incarnation),
                &report.holds,
                &report.may,
                &self.view,
            )
        {
            effects.push(PeerEffect::HangUp(node, "the peer has old data".to_owned()));
        }
        effects
    }

    /// Records that this node has fetched all data of a peer. The `origins` identify that data:
    /// each is the incarnation with which some node started empty.
    pub(crate) fn note_fetched(&mut self, origins: &[u64]) {
        self.admission.provenance.note_fetched(origins);
    }

    /// Records which members have confirmed the batches whose deletions were `collected`. The
    /// members that are `fenced_off` were not asked, and are left out. Call this after each step of
    /// the collector, so that the step and this record reach the disk in one record group.
    pub(crate) fn review_confirmed(
        &mut self,
        (collected, fenced_off): (&VersionVector, &[NodeId]),
        peers: &PeerTable,
        logs: &BatchLogs,
    ) {
        let cluster = Cluster { identity: &self.identity, view: &self.view, peers };
        self.admission.provenance.review(cluster.reports(&logs.versions), collected, fenced_off);
    }
}
