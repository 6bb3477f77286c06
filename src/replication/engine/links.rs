//! Connections with other nodes, and the membership. The peer thread calls these methods.

use super::{REPLACED_AFTER_MS, ReplicationEngine};
use crate::anti_entropy::SecondRound;
use crate::caller::{Dial, LinkId, Now};
use crate::journal::Journal;
use crate::peers::{PeerState, QueuedKind};
use crate::rejoin;
use crate::wire::message::ControlMessage;
use crate::wire::{
    Awaiting, EncodedFrame, Greeting, MemberState, Packet, PeerRefusal, RemovalNotice, Resume,
    ViewEntry,
};
use headcount_base::NodeId;
use headcount_store::Keyspace;

/// Minimum time of silence, several heartbeats long, after which a connection is closed. If a third
/// of `cluster-node-timeout` is longer, that applies.
const SILENT_MS_MIN: u64 = 1_500;
/// After a connection that has lasted this long, the next dial needs no pause.
const STEADY_MS: u64 = 1_000;

/// Connections.
impl ReplicationEngine {
    /// Returns the addresses to dial now. Each is returned again, with backoff, until
    /// [`ReplicationEngine::opened`] reports a connection to it.
    pub fn dials(&mut self, now: Now) -> Vec<Dial> {
        let is_leaving = self.departure.is_some();
        if is_leaving || (self.peers.has_addresses() && !self.may_connect()) {
            return Vec::new();
        }
        let (dials, postponed): (Vec<Dial>, Vec<Dial>) = (self.peers.take_dials(now).into_iter())
            .partition(|dial| self.may_dial(&dial.address, now));
        for dial in postponed {
            self.not_reached(&dial.address, now);
        }
        dials
    }

    /// Whether this node may greet the peer at an address. The answer can change while the address
    /// is being dialled.
    pub fn may_dial(&self, address: &str, now: Now) -> bool {
        self.identity.may_dial(address, now)
    }

    /// This node's greeting, for the handshake of its next connection.
    pub fn greeting(&mut self) -> Greeting {
        let clients = self.notices.latest().clients.clone();
        self.identity.greeting(clients, self.view.met().collect())
    }

    /// Admits a connection that this node dialled, after its handshake.
    ///
    /// # Errors
    /// The connection is not wanted, and has to be closed.
    pub fn opened(
        &mut self,
        link: LinkId,
        address: &str,
        peer: Greeting,
        resume: Resume,
        now: Now,
    ) -> Result<(), PeerRefusal> {
        self.ticks.wake_soon();
        if let Err(refusal) = self.check(&peer, now).and_then(|()| self.check_ready()) {
            match refusal {
                PeerRefusal::Myself => self.peers.remove_address(address),
                _ => self.not_reached(address, now),
            }
            return Err(refusal);
        }
        // This connection's greeting did not yet ask for this node's removal. The next one will.
        if self.identity.is_outdated() {
            self.not_reached(address, now);
            return Err(PeerRefusal::NotReady);
        }
        if !self.peers.answered(address, peer.node, link) {
            return Err(PeerRefusal::Superseded);
        }
        self.meet_peer(&peer, now);
        self.note_visit(peer.node, now);
        self.journal.iter_mut().for_each(Journal::note_admitted);
        let delivered = resume.delivered.min(self.outbound.batch_log().last());
        // The notice goes first (see `compat::WITHOUT_NOTICE`).
        let slot_map =
            self.moves.division().map(|_| Packet::SlotMap(self.slot_map().clone()).to_frame());
        let first = [
            self.notices.to_frame(now),
            ControlMessage::View(self.view.entries().to_vec()).to_frame(),
        ];
        let first = first.into_iter().chain(slot_map);
        self.peers.opened(peer.node, link, address, delivered, first, now);
        self.detector.announce_to(&peer, now);
        self.follow_detector(now);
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
        link: LinkId,
        peer: Greeting,
        now: Now,
    ) -> Result<Resume, PeerRefusal> {
        self.ticks.wake_soon();
        let databases = self.settings().databases;
        if peer.databases != databases {
            return Err(PeerRefusal::Databases { dialler: peer.databases, acceptor: databases });
        }
        if let Err(refusal) = self.check(&peer, now) {
            if matches!(refusal, PeerRefusal::Removed(_) | PeerRefusal::Awaiting(_)) {
                // All members have to know that this incarnation is removed.
                let entry = ViewEntry::member(peer.node, peer.incarnation, &peer.address);
                self.admit(&entry.removed(), now);
                self.remove_if_set_back(&peer, now);
            }
            return Err(refusal);
        }
        let known = self.peers.get(&peer.node);
        if known.is_some_and(|known| known.has_later_connection_than(&peer)) {
            return Err(PeerRefusal::Superseded);
        }
        self.check_ready()?;
        self.meet_peer(&peer, now);
        self.peers.accepted(link, &peer, now);
        Ok(Resume { delivered: self.versions.delivered(peer.replica()) })
    }

    /// Records that a dialled peer has refused this node, or could not be reached (`None`).
    pub fn refused(
        &mut self,
        keyspace: &Keyspace,
        address: &str,
        refusal: Option<PeerRefusal>,
        now: Now,
    ) {
        self.not_reached(address, now);
        match refusal {
            Some(PeerRefusal::Myself) => self.peers.remove_address(address),
            // The peers run, so this node need not serve its old data.
            Some(PeerRefusal::OnProbation) => self.gate.note_progress(now.mono_ms),
            Some(PeerRefusal::Outdated) => self.mark_outdated(address, now),
            Some(PeerRefusal::Removed(refusal)) => {
                self.rejoin_if_possible(keyspace, address, &refusal, &[], now);
            }
            Some(PeerRefusal::Awaiting(awaiting)) => {
                let Awaiting { refusal, away } = &*awaiting;
                self.rejoin_if_possible(keyspace, address, refusal, away, now);
            }
            _ => {}
        }
    }

    /// Records that no node has answered at an address.
    pub fn not_reached(&mut self, address: &str, now: Now) {
        self.peers.not_reached(address, now, &mut self.rng);
        self.ticks.wake_soon();
    }

    /// Records that a connection has closed.
    pub fn closed(&mut self, link: LinkId, now: Now) {
        // With the planted defect, batches that were acknowledged but not merged are lost here.
        self.merger.take_delayed();
        let was_steady = |(_, peer): &(NodeId, &PeerState)| peer.has_used(link, STEADY_MS, now);
        let steady = self.peers.of_link(link).filter(was_steady).map(|(node, _)| node);
        self.peers.closed(link, now, &mut self.rng);
        // The dial shows whether a primary was killed.
        if let Some(node) = steady.filter(|_| self.wants_primary()) {
            self.peers.dial_now(node, now);
        }
        self.ticks.wake_soon();
    }

    /// Returns the next frame to write to a connection that this node dialled.
    pub fn next_frame(&mut self, link: LinkId) -> Option<EncodedFrame> {
        let (node, peer) =
            self.peers.of_link(link).filter(|(_, it)| it.link_out() == Some(link))?;
        if !self.may_send_to(node) {
            return None;
        }
        let (reader, me) = (peer.audience(self.view.is_in_my_group(node)), self.me());
        let last = self.last_sendable();
        let peer = self.peers.get_mut(&node)?;
        let frame = peer.next_frame((self.outbound.batch_log(), reader), me, last);
        self.outbound.note_sent(peer.last_sent());
        frame
    }

    /// Iterates over the connections for which [`ReplicationEngine::next_frame`] may have a frame.
    pub fn links_with_frames(&self) -> impl Iterator<Item = LinkId> {
        self.peers.iter().filter_map(|(node, peer)| self.link_with_frames(*node, peer))
    }

    /// Like [`ReplicationEngine::links_with_frames`], for the connection to one peer.
    pub fn link_with_frames_to(&self, node: NodeId) -> Option<LinkId> {
        self.link_with_frames(node, self.peers.get(&node)?)
    }

    fn link_with_frames(&self, node: NodeId, peer: &PeerState) -> Option<LinkId> {
        peer.link_with_frames(
            self.outbound.batch_log(),
            peer.audience(self.view.is_in_my_group(node)),
        )
    }

    /// Returns the connections to close, each with the reason for the log.
    pub fn take_closings(&mut self) -> Vec<(LinkId, String)> {
        self.peers.take_closings()
    }

    /// The connections on which this node sends, each with the node id of its peer.
    pub fn links_to(&self) -> Vec<(NodeId, LinkId)> {
        self.peers.links_out().collect()
    }

    /// Whether this node serves clients, as it tells its peers.
    pub fn own_service(&self) -> crate::wire::Service {
        self.notices.latest().service
    }

    /// Counts bytes that were sent or received on a connection. Received bytes are a sign of life,
    /// even while a large frame is still incomplete.
    pub fn transferred(&mut self, link: LinkId, bytes: u64, now: Now) {
        self.peers.transferred(link, bytes, now);
    }

    /// Closes the connections of silent peers, because a connection across a network partition
    /// reports no error. A new connection succeeds as soon as the network is back.
    pub(super) fn close_silent_links(&mut self, now: Now) {
        self.peers.close_silent(self.silent_ms(), self.ticks.woke_ms(), now);
    }

    /// The time of silence after which a connection is closed.
    pub fn silent_ms(&self) -> u64 {
        SILENT_MS_MIN.max(self.settings().node_timeout_ms / 3)
    }

    /// Checks whether a node may be a peer.
    fn check(&mut self, peer: &Greeting, now: Now) -> Result<(), PeerRefusal> {
        if let Some(known) = self.peers.get_mut(&peer.node) {
            known.check_duplicate(peer.boot_id, now)?;
        }
        if self.keeps_out(peer) {
            return Err(PeerRefusal::OnProbation);
        }
        let Err(refusal) = rejoin::check(self.reports(), peer) else { return Ok(()) };
        let batch_logs = match &refusal {
            PeerRefusal::Removed(notice) => &notice.batch_logs,
            PeerRefusal::Awaiting(awaiting) => &awaiting.refusal.batch_logs,
            _ => return Err(refusal),
        };
        self.versions.note_refused(peer.node, batch_logs);
        Err(match refusal {
            // This node is still fetching its data, so it may just not have reached the members
            // that seem to be away.
            PeerRefusal::Awaiting(awaiting) if !self.gate.is_open() || self.is_archiving => {
                PeerRefusal::Removed(Box::new(RemovalNotice { settled: false, ..awaiting.refusal }))
            }
            // The refused node needs its whole archive.
            PeerRefusal::Removed(refusal) if self.is_archiving => {
                PeerRefusal::Removed(Box::new(RemovalNotice { settled: false, ..*refusal }))
            }
            refusal => refusal,
        })
    }

    fn check_ready(&mut self) -> Result<(), PeerRefusal> {
        if self.may_connect() { Ok(()) } else { Err(PeerRefusal::NotReady) }
    }

    /// Records a peer's current identity and addresses.
    fn meet_peer(&mut self, greeting: &Greeting, now: Now) {
        let Greeting { node, incarnation, address, boot_id, .. } = greeting;
        let entry =
            ViewEntry { boot_id: *boot_id, ..ViewEntry::member(*node, *incarnation, address) };
        self.admit(&entry, now);
        let known = self.peers.get(node).map(|peer| (peer.replica(), peer.boot_id()));
        if known != Some((Some(greeting.replica()), *boot_id)) {
            self.second_round = SecondRound::AfterFirstRounds;
        }
        self.peers.greeted(greeting, now);
        self.gate.note_contact();
    }
}

/// Members.
impl ReplicationEngine {
    /// Sends the packets of the failure detector and admits the members that it has discovered.
    pub(super) fn follow_detector(&mut self, now: Now) {
        let (packets, came) = self.detector.take();
        for (node, packet) in packets {
            if let Some(peer) = self.peers.get_mut(&node) {
                peer.send_if_room(Packet::Detector(&packet).to_frame());
            }
        }
        for id in came {
            self.admit(&ViewEntry::member(id.node, id.incarnation, &id.address), now);
        }
    }

    /// Merges a node's entry into the membership view, and sends the view to all peers if that
    /// changed it.
    pub(super) fn admit(&mut self, entry: &ViewEntry, now: Now) {
        self.admit_all(std::slice::from_ref(entry), now);
    }

    /// As [`ReplicationEngine::admit`], for several entries.
    pub(super) fn admit_all(&mut self, entries: &[ViewEntry], now: Now) {
        if entries.iter().filter(|entry| self.merge_entry(entry, now)).count() > 0 {
            self.send_view();
        }
    }

    /// Returns whether the view has changed.
    fn merge_entry(&mut self, entry: &ViewEntry, now: Now) -> bool {
        let node = entry.node;
        if node == self.settings().node {
            return self.view.raise_removed(node, entry.removed);
        }
        let before = self.view.get(node).cloned();
        if !self.view.merge(entry) {
            return false;
        }
        self.ticks.wake_soon();
        self.check_side(now);
        if before.as_ref().is_some_and(ViewEntry::is_member) {
            self.note_removal(node);
        }
        let Some(after) = self.view.get(node) else { return false };
        self.peers.follow(before.as_ref(), after, self.outbound.batch_log().sent(), now);
        if after.removed > before.map_or(0, |before| before.removed) {
            self.identity.abandon_open_epochs();
        }
        match after.is_member() {
            true => self.versions.discard_ends(node),
            false => self.end_batch_logs(node),
        }
        true
    }

    /// Removes a member that is down if an earlier incarnation of it runs at its address, from an
    /// old copy of its directory. That copy may be unable to rejoin while the cluster waits for the
    /// member.
    fn remove_if_set_back(&mut self, copy: &Greeting, now: Now) {
        let Greeting { node, incarnation, address, .. } = copy;
        let is_later =
            |known: &ViewEntry| known.incarnation > *incarnation && known.address == *address;
        if self.view.get(*node).is_some_and(is_later)
            && self.peers.get(node).is_some_and(|peer| peer.away_ms(now) > REPLACED_AFTER_MS)
            && self.remove_member(*node, MemberState::Removed, "is removed")
        {
            tracing::warn!(
                "Removed node {node:08x}, which is down: an old copy of it runs at its address {address}"
            );
        }
    }

    /// Ends the membership of a node that has left or is being removed. Returns false if it was not
    /// a member.
    pub(super) fn remove_member(&mut self, node: NodeId, state: MemberState, why: &str) -> bool {
        let is_removed = self.view.set_state(node, state);
        if is_removed {
            self.note_removal(node);
            self.end_batch_logs(node);
            self.peers.remove(node, why);
            self.ticks.wake_soon();
            self.send_view();
        }
        is_removed
    }

    /// Ends the batch logs of a former member. Also abandons this node's open epochs, because the
    /// former member may have more of them and will not be asked.
    fn end_batch_logs(&mut self, node: NodeId) {
        self.identity.abandon_open_epochs();
        self.versions.note_ends_of(node);
    }

    fn send_view(&mut self) {
        self.stalls.set_addresses(self.view.others().map(|entry| entry.address.clone()).collect());
        let frame = ControlMessage::View(self.view.entries().to_vec()).to_frame();
        self.peers.send_latest_to_all(QueuedKind::View, &frame);
    }
}

#[cfg(test)]
mod tests {
    use crate::caller::Now;
    use crate::engine::ReplicationEngine;
    use crate::identity::ReplicaIdentity;
    use crate::settings::ReplicationSettings;
    use crate::wire::message::{ControlMessage, KIND_CONTROL, SyncQuestion};
    use crate::wire::{ClientAddress, Resume, Service};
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
        let peer = ReplicaIdentity::new(ReplicationSettings::for_tests(2), 1)
            .greeting(ClientAddress::default(), Vec::new());
        engine.opened(OUT, "b:1", peer.clone(), Resume { delivered: 0 }, now)?;
        engine.accept(INCOMING, peer, now)?;
        engine.heard(INCOMING, now)?;
        engine.tick(&keyspace, now);
        assert!(!asks(&mut engine));
        assert_eq!(engine.status_without_keys(now).peers[0].service, Service::Loading);
        let view = ControlMessage::View(engine.view.entries().to_vec()).to_frame();
        engine.receive(&keyspace, INCOMING, KIND_CONTROL, view.payload(), now)?;
        engine.tick(&keyspace, now);
        assert!(asks(&mut engine));
        Ok(())
    }
}
