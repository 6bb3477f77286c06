//! Decides which addresses are dialled and which connections are admitted, and hands out the frames
//! to send.

use super::ReplicationEngine;
use crate::caller::{ConnectionId, Dial, Now};
use crate::journal::Journal;
use crate::outbound::BatchAudience;
use crate::peers::PeerState;
use crate::wire::message::ControlMessage;
use crate::wire::{EncodedFrame, Greeting, Packet, PeerRefusal, Resume, Tunnel};
use headcount_base::{NodeId, is_planted};

/// If a connection closes after it has lasted this long, the peer may be dialled again at once.
const STEADY_MS: u64 = 1_000;

/// How an accepted connection has reached this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    Direct,
    /// A third member carries the connection.
    Tunnel,
}

impl ReplicationEngine {
    /// Returns the addresses to dial now. Each is returned again, with backoff, until
    /// [`ReplicationEngine::opened`] reports a connection to it.
    pub fn dials(&mut self, now: Now) -> Vec<Dial> {
        let may_dial = !self.membership.is_departing()
            && self.peers.has_addresses()
            && self.membership.prepare_to_connect(&self.logs);
        if may_dial { self.peers.take_dials(now) } else { Vec::new() }
    }

    /// Returns the tunnels to try now. The caller reports each to the
    /// [`PeerTable`](crate::PeerTable) once it has been opened, or has failed.
    pub fn due_tunnels(&mut self, now: Now) -> Vec<Tunnel> {
        let silence_ms = |away_ms| self.ticks.silence_ms(away_ms, now);
        self.peers.values_mut().for_each(|peer| peer.tell_if_unheard(silence_ms, now));
        let may_dial = self.peers.values().any(PeerState::wants_tunnel)
            && !self.membership.is_departing()
            && self.membership.prepare_to_connect(&self.logs);
        let due = if may_dial { self.peers.take_tunnels(now) } else { Vec::new() };
        due.into_iter().filter_map(|[target, relay]| facts!(self).tunnel(target, relay)).collect()
    }

    /// This node's greeting, for the handshake of its next connection.
    pub fn greeting(&mut self) -> Greeting {
        self.membership.greeting(self.leadership.notices.latest().clients.clone())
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
        let checked = self.check_peer(&peer, now).and_then(|()| {
            let is_ready =
                self.membership.prepare_to_connect(&self.logs) && self.may_meet(peer.node);
            is_ready.then_some(()).ok_or(PeerRefusal::NotReady)
        });
        if let Err(refusal) = checked {
            match &refusal {
                PeerRefusal::Myself => self.peers.remove_address(address),
                _ => self.peers.not_reached(address, now, &mut self.rng),
            }
            if let PeerRefusal::Verdict(verdict) = &refusal {
                self.membership.note_judged_acceptor(peer, verdict);
            }
            return Err(refusal);
        }
        if !self.peers.answered(address, peer.node, connection) {
            return Err(PeerRefusal::Superseded);
        }
        self.meet_peer(&peer, now);
        self.garbage.note_visit(peer.node, facts!(self), now);
        self.logs.journal.iter_mut().for_each(Journal::note_admitted);
        // The notice goes first. A peer takes a view without a notice before it for that of a
        // release before 0.5.0, and refuses this node.
        let (notice, view) = (self.leadership.notices.to_frame(now), self.membership.view());
        let slot_map = self.moves.division().map(|_| Packet::SlotMap(view.slot_map().clone()));
        let first = [notice, ControlMessage::View(view.entries().to_vec()).to_frame()];
        let first = first.into_iter().chain(slot_map.map(|packet| packet.to_frame()));
        let delivered = resume.delivered.min(self.logs.last_batch());
        self.peers.opened(peer.node, connection, address, delivered, first, now);
        let effects = self.membership.announce_to(&peer, now);
        self.carry_out(effects);
        // An acknowledgement goes ahead of any batch, because it carries this node's clock. The
        // peer refuses stamps that are far ahead of its own clock until it knows that this node's
        // clock is right.
        self.send_acks(now);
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
        arrival: Arrival,
        now: Now,
    ) -> Result<Resume, PeerRefusal> {
        let databases = self.settings().databases;
        if peer.databases != databases {
            return Err(PeerRefusal::Databases { dialler: peer.databases, acceptor: databases });
        }
        if let Err(refusal) = self.check_peer(&peer, now) {
            if let PeerRefusal::Verdict(verdict) = &refusal {
                // The dialler may give up its data because of this verdict, and rely on this node's
                // copy. So a node that is giving up its own data must send no verdict.
                if self.membership.is_giving_up() {
                    return Err(PeerRefusal::NotReady);
                }
                let effects = self.membership.note_judged_dialler(&peer, verdict, now);
                self.carry_out(effects);
            }
            return Err(refusal);
        }
        let known = self.peers.get(&peer.node);
        if known.is_some_and(|known| known.has_later_connection_than(&peer)) {
            return Err(PeerRefusal::Superseded);
        }
        let heard_ms = known.and_then(PeerState::heard_ms);
        if !self.membership.prepare_to_connect(&self.logs) {
            return Err(PeerRefusal::NotReady);
        }
        self.meet_peer(&peer, now);
        self.peers.accepted(connection, &peer, now);
        if arrival == Arrival::Tunnel {
            self.peers.with(peer.node, |peer| peer.note_tunnel_from(heard_ms, now));
        }
        Ok(Resume { delivered: self.logs.versions.delivered(peer.replica()) })
    }

    /// Records that a dialled peer has refused this node, or could not be reached (`None`).
    pub fn refused(&mut self, address: &str, refusal: Option<PeerRefusal>, now: Now) {
        self.peers.not_reached(address, now, &mut self.rng);
        match refusal {
            None => self.peers.note_unreachable(address),
            Some(PeerRefusal::Myself) => self.peers.remove_address(address),
            // The peer is running and will admit this node later, so clients keep waiting.
            Some(PeerRefusal::OnProbation) => self.catching_up.wait_longer(now),
            Some(PeerRefusal::NotReady | PeerRefusal::Superseded) if self.catching_up.is_new() => {
                self.catching_up.wait_longer(now);
            }
            Some(PeerRefusal::Verdict(verdict)) => self.membership.note_verdict(*verdict),
            _ => {}
        }
    }

    /// Records that a connection has closed.
    pub fn closed(&mut self, connection: ConnectionId, now: Now) {
        // With the planted defect, batches that were acknowledged but not merged are lost here.
        self.merger.take_delayed();
        let was_steady =
            |(_, peer): &(NodeId, &PeerState)| peer.has_used(connection, STEADY_MS, now);
        let steady = self.peers.of_connection(connection).filter(was_steady).map(|(node, _)| node);
        self.peers.closed(connection, now, &mut self.rng);
        // A killed process refuses the dial. So dialling at once detects the end of a primary
        // without waiting for a timeout.
        if let Some(node) = steady.filter(|_| self.leadership.wants_primary()) {
            self.peers.dial_now(node, now.mono_ms);
        }
        self.ticks.wake_soon();
    }

    /// Checks whether a node may be a peer.
    fn check_peer(&mut self, peer: &Greeting, now: Now) -> Result<(), PeerRefusal> {
        self.ticks.wake_soon();
        if let Some(known) = self.peers.get_mut(&peer.node) {
            known.check_duplicate(peer.boot_id, now)?;
            if known.is_too_old(peer.boot_id) {
                return Err(PeerRefusal::TooOld(peer.node));
            }
            if known.boot_id() == peer.boot_id && self.leadership.refuses(known) {
                return Err(PeerRefusal::NeedsQuorum(peer.node));
            }
        }
        if self.garbage.keeps_out(peer, facts!(self)) {
            return Err(PeerRefusal::OnProbation);
        }
        self.membership.judge(peer, &self.peers, &self.logs)?;
        self.membership.check_newcomer(peer, self.catching_up.is_new(), now)
    }

    /// Records a peer's current identity and addresses.
    fn meet_peer(&mut self, greeting: &Greeting, now: Now) {
        let effects = self.membership.admit(&[greeting.entry()], now);
        self.carry_out(effects);
        let mut effects = self.membership.learn_lineage(greeting, &self.peers, &self.logs);
        let known = self.peers.get(&greeting.node).map(|peer| (peer.replica(), peer.boot_id()));
        if known != Some((Some(greeting.replica()), greeting.boot_id)) {
            effects.append(self.garbage.note_new_boot(greeting.node));
        }
        self.carry_out(effects);
        self.peers.greeted(greeting, now);
        self.catching_up.note_contact();
    }

    /// Ends every fence in which `node` is an absent member, and returns whether data may be
    /// exchanged with `node` now. The result is false until the end of those fences is on disk,
    /// because a crash would otherwise bring them back.
    #[inline]
    pub(super) fn may_meet(&mut self, node: NodeId) -> bool {
        let effects = self.garbage.end_fences_without(node);
        self.carry_out(effects);
        self.logs.absent_in_logged_fences().all(|it| it != node)
            || is_planted!(FenceOutlivesContact)
    }

    /// Returns the next frame to write to a connection that this node dialled.
    pub fn next_frame(&mut self, connection: ConnectionId) -> Option<EncodedFrame> {
        let peer = self.peers.of_connection(connection);
        let (node, _) = peer.filter(|(_, it)| it.outgoing_id() == Some(connection))?;
        let peer = self.peers.get_mut(&node).filter(|_| self.logs.may_send_to(node))?;
        let reader = BatchAudience::of(self.membership.view().is_in_my_group(node));
        let identity = self.membership.identity();
        let (batch_log, last) = (self.logs.outbound.batch_log(), self.logs.last_sendable(identity));
        let frame = peer.next_frame((batch_log, reader), identity.replica(), last);
        self.logs.outbound.note_sent(peer.last_sent());
        frame
    }

    /// The connection to a peer, if [`ReplicationEngine::next_frame`] may have a frame for it.
    pub fn connection_with_frames(&self, node: NodeId) -> Option<ConnectionId> {
        let reader = BatchAudience::of(self.membership.view().is_in_my_group(node));
        self.peers.get(&node)?.connection_with_frames(self.logs.outbound.batch_log(), reader)
    }
}

#[cfg(test)]
mod tests {
    use crate::caller::Now;
    use crate::engine::{Arrival, ReplicationEngine};
    use crate::identity::ReplicaIdentity;
    use crate::settings::ReplicationSettings;
    use crate::wire::message::{ControlMessage, KIND_CONTROL, SyncQuestion};
    use crate::wire::{ClientAddress, PeerFrame, Resume, Service};
    use headcount_base::{MonoMs, Replica, UnixMs};
    use headcount_store::{ChangeHistory, Keyspace};

    const OUT: u64 = 1;
    const INCOMING: u64 = 2;

    fn asks(engine: &mut ReplicationEngine) -> bool {
        let frames = std::iter::from_fn(|| engine.next_frame(OUT));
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
        engine.opened(OUT, "b:1", peer.clone(), Resume { delivered: 0 }, now)?;
        engine.accept(INCOMING, peer, Arrival::Direct, now)?;
        engine.peers.heard(INCOMING, now)?;
        engine.tick(&keyspace, now);
        assert!(!asks(&mut engine));
        assert_eq!(engine.status(now).peers[0].service, Service::Loading);
        let notice =
            PeerFrame::new(KIND_CONTROL, engine.leadership.notices.to_frame(now).payload().clone());
        engine.receive(&keyspace, INCOMING, &notice, now)?;
        engine.tick(&keyspace, now);
        assert!(asks(&mut engine));
        Ok(())
    }
}
