//! Decides which addresses are dialled, and which connections with peers are admitted.

use crate::anti_entropy::SecondRound;
use crate::caller::{ConnectionId, Dial, Now};
use crate::engine::{Departure, ReplicationEngine};
use crate::journal::Journal;
use crate::peers::PeerState;
use crate::versions::VersionReports;
use crate::wire::message::ControlMessage;
use crate::wire::{Greeting, Lineage, Packet, PeerRefusal, Resume};
use headcount_base::NodeId;

/// After a connection that has lasted this long, the next dial needs no pause.
const STEADY_MS: u64 = 1_000;

/// Begins and ends connections with peers. The peer thread uses it.
pub struct Handshakes<'e> {
    engine: &'e mut ReplicationEngine,
}

impl ReplicationEngine {
    /// Borrows the engine to begin or end a connection.
    #[inline]
    pub fn handshakes(&mut self) -> Handshakes<'_> {
        Handshakes { engine: self }
    }
}

impl Handshakes<'_> {
    /// Returns the addresses to dial now. Each is returned again, with backoff, until
    /// [`Handshakes::opened`] reports a connection to it.
    pub fn dials(&mut self, now: Now) -> Vec<Dial> {
        let is_leaving = self.engine.departure.is_some();
        if is_leaving || (self.engine.peers.has_addresses() && !self.engine.may_connect()) {
            return Vec::new();
        }
        self.engine.peers.take_dials(self.engine.ticks.woke_ms(), now)
    }

    /// Records that something has answered a dial, so that a handshake begins.
    pub fn note_contact(&mut self) {
        self.engine.gate.note_contact();
    }

    /// Records that this node has never joined its cluster (see `service::readiness`).
    pub fn mark_new(&mut self) {
        self.engine.gate.set_new(true, true);
    }

    /// Whether this node has yet to join its cluster for the first time.
    pub fn is_new(&self) -> bool {
        self.engine.gate.is_new()
    }

    /// Records why a node that answers at an address does not connect with this one. `None` means
    /// that no node has answered.
    pub fn set_refusal(&mut self, address: &str, refusal: Option<String>) {
        self.engine.peers.set_refusal(address, refusal);
    }

    /// This node's greeting, for the handshake of its next connection.
    pub fn greeting(&mut self) -> Greeting {
        let engine = &mut *self.engine;
        let clients = engine.notices.latest().clients.clone();
        let lineage = engine.admission.provenance.lineage(&engine.view);
        engine.identity.greeting(clients, engine.view.incarnations(), lineage)
    }

    /// Admits a connection that this node dialled, after its handshake.
    ///
    /// # Errors
    /// The connection is not wanted, and has to be closed.
    pub fn opened(
        &mut self,
        connection: ConnectionId,
        address: &str,
        peer: Greeting,
        resume: Resume,
        now: Now,
    ) -> Result<(), PeerRefusal> {
        self.engine.ticks.wake_soon();
        let checked = self.check(&peer, now).and_then(|()| self.check_ready());
        let is_ready =
            |()| self.engine.may_meet(peer.node).then_some(()).ok_or(PeerRefusal::NotReady);
        if let Err(refusal) = checked.and_then(is_ready) {
            match &refusal {
                PeerRefusal::Myself => self.engine.peers.remove_address(address),
                _ => self.not_reached(address, now),
            }
            if matches!(&refusal, PeerRefusal::Verdict(verdict) if verdict.judge_lacks) {
                self.engine.admission.note_lacking(self.engine.settings().incarnation, peer);
            }
            return Err(refusal);
        }
        if !self.engine.peers.answered(address, peer.node, connection) {
            return Err(PeerRefusal::Superseded);
        }
        self.meet_peer(&peer, now);
        self.engine.note_visit(peer.node, now);
        self.engine.journal.iter_mut().for_each(Journal::note_admitted);
        let delivered = resume.delivered.min(self.engine.outbound.batch_log().last());
        // The notice goes first, because the peer refuses a node whose view arrives without one.
        let slot_map = self
            .engine
            .moves
            .division()
            .map(|_| Packet::SlotMap(self.engine.view.slot_map().clone()).to_frame());
        let first = [
            self.engine.notices.to_frame(now),
            ControlMessage::View(self.engine.view.entries().to_vec()).to_frame(),
        ];
        let first = first.into_iter().chain(slot_map);
        self.engine.peers.opened(peer.node, connection, address, delivered, first, now);
        self.engine.detector.announce_to(&peer, now);
        self.engine.follow_detector(now);
        // An acknowledgement goes ahead of any batch, because it carries this node's clock. The
        // peer refuses stamps that are far ahead of its own clock until it knows that this node's
        // clock is right.
        self.engine.send_acks(now);
        Ok(())
    }

    /// Admits a peer that has proven the secret and wants to send on this connection.
    ///
    /// # Errors
    /// The peer is refused. The caller has to send it the reason and close the connection.
    pub fn accept(
        &mut self,
        connection: ConnectionId,
        peer: Greeting,
        now: Now,
    ) -> Result<Resume, PeerRefusal> {
        self.engine.ticks.wake_soon();
        let databases = self.engine.settings().databases;
        if peer.databases != databases {
            return Err(PeerRefusal::Databases { dialler: peer.databases, acceptor: databases });
        }
        if let Err(refusal) = self.check(&peer, now) {
            if let PeerRefusal::Verdict(verdict) = &refusal {
                // A node that gives up its data must not offer to keep that of another one.
                if self.is_giving_up() {
                    return Err(PeerRefusal::NotReady);
                }
                self.engine.admission.note_judged(peer.node, verdict, now);
            }
            // Only a dialler acts on a verdict, so this node has to dial that one in turn.
            if matches!(&refusal, PeerRefusal::Verdict(it) if it.judge_lacks && it.objection.is_none())
            {
                self.engine.peers.dial_too(&peer.address, peer.node);
            }
            return Err(refusal);
        }
        let known = self.engine.peers.get(&peer.node);
        if known.is_some_and(|known| known.has_later_connection_than(&peer)) {
            return Err(PeerRefusal::Superseded);
        }
        self.check_ready()?;
        self.meet_peer(&peer, now);
        self.engine.peers.accepted(connection, &peer, now);
        Ok(Resume { delivered: self.engine.versions.delivered(peer.replica()) })
    }

    /// Records that a dialled peer has refused this node, or could not be reached (`None`).
    pub fn refused(&mut self, address: &str, refusal: Option<PeerRefusal>, now: Now) {
        self.not_reached(address, now);
        match refusal {
            None => self.engine.peers.note_unreachable(address),
            Some(PeerRefusal::Myself) => self.engine.peers.remove_address(address),
            // The peers run, so this node need not serve its old data.
            Some(PeerRefusal::OnProbation) => self.engine.gate.note_progress(now.mono_ms),
            Some(PeerRefusal::NotReady | PeerRefusal::Superseded) if self.is_new() => {
                self.engine.gate.note_progress(now.mono_ms);
            }
            Some(PeerRefusal::Verdict(verdict)) => {
                self.engine.admission.note_verdict(*verdict);
            }
            _ => {}
        }
    }

    /// Records that no node has answered at an address.
    pub fn not_reached(&mut self, address: &str, now: Now) {
        let engine = &mut *self.engine;
        engine.peers.not_reached(address, now, &mut engine.rng);
        engine.ticks.wake_soon();
    }

    /// Records that a connection has closed.
    pub fn closed(&mut self, connection: ConnectionId, now: Now) {
        let engine = &mut *self.engine;
        // With the planted defect, batches that were acknowledged but not merged are lost here.
        engine.merger.take_delayed();
        let was_steady =
            |(_, peer): &(NodeId, &PeerState)| peer.has_used(connection, STEADY_MS, now);
        let steady =
            engine.peers.of_connection(connection).filter(was_steady).map(|(node, _)| node);
        engine.peers.closed(connection, now, &mut engine.rng);
        // The dial shows whether a primary was killed.
        if let Some(node) = steady.filter(|_| engine.roles.wants_primary()) {
            engine.peers.dial_now(node, now.mono_ms);
        }
        engine.ticks.wake_soon();
    }

    /// Checks whether a node may be a peer.
    fn check(&mut self, peer: &Greeting, now: Now) -> Result<(), PeerRefusal> {
        let engine = &mut *self.engine;
        if let Some(known) = engine.peers.get_mut(&peer.node) {
            known.check_duplicate(peer.boot_id, now)?;
            if known.is_too_old(peer.boot_id) {
                return Err(PeerRefusal::TooOld(peer.node));
            }
        }
        if engine.keeps_out(peer) {
            return Err(PeerRefusal::OnProbation);
        }
        engine.admission.judge(engine.reports(), peer)
    }

    fn is_giving_up(&self) -> bool {
        matches!(self.engine.departure, Some(Departure::GivingUp { .. }))
    }

    fn check_ready(&mut self) -> Result<(), PeerRefusal> {
        if !self.is_giving_up() && self.engine.may_connect() {
            Ok(())
        } else {
            Err(PeerRefusal::NotReady)
        }
    }

    /// Records a peer's current identity and addresses.
    fn meet_peer(&mut self, greeting: &Greeting, now: Now) {
        let engine = &mut *self.engine;
        let Greeting { node, boot_id, .. } = greeting;
        engine.admit(&greeting.entry(), now);
        let is_of_group = |it: &&Lineage| it.members_of(&engine.settings().group).contains(node);
        if let Some(lineage) = greeting.lineage.as_ref().filter(is_of_group) {
            engine.admission.provenance.note_met(&lineage.origins);
            if engine.admission.provenance.adopt(engine.view.me(), &lineage.confirmed) {
                let others: Vec<NodeId> = engine.other_members().map(|(node, _)| node).collect();
                others.into_iter().filter(|it| it != node).for_each(|it| engine.hang_up_if_old(it));
            }
        }
        let ReplicationEngine { identity, versions, view, peers, admission, .. } = engine;
        admission.note_group_of(VersionReports { identity, versions, view, peers }, greeting);
        let known = engine.peers.get(node).map(|peer| (peer.replica(), peer.boot_id()));
        if known != Some((Some(greeting.replica()), *boot_id)) {
            engine.second_round = SecondRound::AfterFirstRounds;
            // The side has to fetch what this node has got from the peer's last boot.
            if engine.absence.side.as_ref().is_some_and(|side| !side.absent.contains(node)) {
                engine.end_side();
            }
        }
        engine.peers.greeted(greeting, now);
        engine.gate.note_contact();
    }
}

#[cfg(test)]
mod tests {
    use crate::caller::Now;
    use crate::engine::ReplicationEngine;
    use crate::identity::ReplicaIdentity;
    use crate::settings::ReplicationSettings;
    use crate::wire::message::{ControlMessage, KIND_CONTROL, SyncQuestion};
    use crate::wire::{ClientAddress, PeerFrame, Resume, Service};
    use headcount_base::{MonoMs, Replica, UnixMs};
    use headcount_store::{ChangeHistory, Keyspace};

    const OUT: u64 = 1;
    const INCOMING: u64 = 2;

    fn asks(engine: &mut ReplicationEngine) -> bool {
        let frames = std::iter::from_fn(|| engine.traffic().next_frame(OUT));
        let messages = frames.filter_map(|frame| ControlMessage::read(frame.payload()));
        let is_ask = |message| matches!(message, ControlMessage::Ask(ask) if matches!(ask.what, SyncQuestion::Roots { .. }));
        messages.map(is_ask).fold(false, |any, is_ask| any | is_ask)
    }

    /// The peer has accepted this node's connection, and its own connection was accepted, but the
    /// peer may not know that yet.
    #[test]
    fn a_peer_is_asked_once_it_has_spoken() -> Result<(), Box<dyn std::error::Error>> {
        let now = Now::new(UnixMs::new(1_700_000_000_000), MonoMs::new(1_000));
        let mut engine = ReplicationEngine::new(ReplicationSettings::for_tests(1), 1, now);
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, now.wall_ms.get());
        let peer = ReplicaIdentity::new(ReplicationSettings::for_tests(2), 1).greeting(
            ClientAddress::default(),
            Vec::new(),
            Default::default(),
        );
        engine.handshakes().opened(OUT, "b:1", peer.clone(), Resume { delivered: 0 }, now)?;
        engine.handshakes().accept(INCOMING, peer, now)?;
        engine.traffic().heard(INCOMING, now)?;
        engine.tick(&keyspace, now);
        assert!(!asks(&mut engine));
        assert_eq!(engine.inspection().status_without_keys(now).peers[0].service, Service::Loading);
        let notice = PeerFrame::new(KIND_CONTROL, engine.notices.to_frame(now).payload().clone());
        engine.receive(&keyspace, INCOMING, &notice, now)?;
        engine.tick(&keyspace, now);
        assert!(asks(&mut engine));
        Ok(())
    }
}
