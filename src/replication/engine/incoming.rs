//! Handles what peers send: batches, pulled states and control messages. The peers' thread calls
//! this.

use super::Engine;
use crate::anti_entropy::{Found, Known};
use crate::caller::{Fault, LinkId, Now};
use crate::groups::SlotMap;
use crate::merging::Merged;
use crate::peers::Peer;
use crate::versions::VersionReports;
use crate::wire::batch::{Of, Received};
use crate::wire::message::{Answer, Ask, Holds, KIND_BATCH, KIND_CONTROL, KIND_STATES, Message};
use crate::wire::{
    Entry, Frame, Marked, Marks, Notice, Service, Standing, VersionVector, Vitals, batch,
};
use headcount_base::{Replica, Stamp};
use headcount_store::Keyspace;

impl Engine {
    /// Handles a frame that has arrived on an accepted connection.
    ///
    /// # Errors
    /// The connection has to be closed, and the reason logged.
    pub fn receive(
        &mut self,
        keyspace: &Keyspace,
        link: LinkId,
        kind: u8,
        payload: &[u8],
        now: Now,
    ) -> Result<(), Fault> {
        let (node, sender) = self.note_heard(link, now)?;
        match kind {
            KIND_BATCH | KIND_STATES => {
                let mut states = self.merger.take_buffer();
                let received = match kind {
                    KIND_BATCH => self.receive_batch(keyspace, sender, payload, &mut states, now),
                    _ => self.receive_states(keyspace, node, payload, &mut states, now),
                };
                self.merger.return_buffer(states);
                received?;
            }
            KIND_CONTROL => {
                let message =
                    Message::read(payload).ok_or(Fault::Malformed("a control message"))?;
                self.receive_message(keyspace, node, message, now);
            }
            _ => return Err(Fault::Malformed("a frame of an unknown kind")),
        }
        self.peers.get_mut(&node).into_iter().for_each(Peer::request_misfits);
        Ok(())
    }

    /// Handles a message that concerns neither keys nor anything that was sent before it. Returns
    /// false if the frame is not such a message, and has to wait for the end of the script.
    ///
    /// # Errors
    /// The connection was superseded.
    pub fn receive_beside_script(
        &mut self,
        keyspace: &Keyspace,
        link: LinkId,
        frame: &Frame,
        now: Now,
    ) -> Result<bool, Fault> {
        let message = (frame.kind == KIND_CONTROL).then(|| Message::read(&frame.payload)).flatten();
        let message = match message {
            // A slot map may have this node drop keys.
            Some(Message::Gossip(packet)) if SlotMap::is_in(&packet) => return Ok(false),
            Some(message @ (Message::Ack(_) | Message::Gossip(_))) => message,
            _ => return Ok(false),
        };
        let (node, _) = self.note_heard(link, now)?;
        self.receive_message(keyspace, node, message, now);
        Ok(true)
    }

    /// Records a frame that is not for the engine, as a sign of life.
    ///
    /// # Errors
    /// The connection was superseded.
    pub fn heard(&mut self, link: LinkId, now: Now) -> Result<(), Fault> {
        self.note_heard(link, now).map(|_| ())
    }

    fn note_heard(&mut self, link: LinkId, now: Now) -> Result<(u32, Replica), Fault> {
        self.peers.heard(link, now).ok_or(Fault::Superseded)
    }

    fn receive_batch(
        &mut self,
        keyspace: &Keyspace,
        sender: Replica,
        payload: &[u8],
        deltas: &mut Vec<Received>,
        now: Now,
    ) -> Result<(), Fault> {
        let head = batch::read_batch(payload, deltas)?;
        if head.epoch != sender.epoch {
            return Err(Fault::OutOfSequence);
        }
        if !self.versions.is_news(sender, head.seq) {
            return Ok(());
        }
        self.check_states(keyspace, sender.node, head.stamp, deltas, now)?;
        self.peers.note_accepted(sender.node);
        #[cfg(debug_assertions)]
        self.merger.delay_if_planted(deltas);
        let marks = self.peers.get_mut(&sender.node).and_then(|peer| peer.take_marks(head.seq));
        let marks = marks.unwrap_or_default();
        // The upper bound has to cover what the sender forwards before it is in the store.
        self.versions.expect(&marks.may);
        let misfits = self.merge(keyspace, deltas, now);
        let within = VersionVector::from([(sender, head.seq)]);
        self.note_together(&within, marks.take_from(deltas), deltas, payload.len());
        if let Some(journal) = &mut self.journal {
            journal.batch(sender.node, 0, payload);
        }
        let is_missing = self.versions.received(sender, head.seq, !misfits.is_empty());
        if let Some(peer) = self.peers.get_mut(&sender.node) {
            peer.ack_soon();
            peer.sync.batch_merged(misfits, is_missing, now);
        }
        Ok(())
    }

    fn receive_states(
        &mut self,
        keyspace: &Keyspace,
        node: u32,
        payload: &[u8],
        states: &mut Vec<Received>,
        now: Now,
    ) -> Result<(), Fault> {
        let head = batch::read_answer(payload, states)?;
        self.check_states(keyspace, node, Stamp::NEVER, states, now)?;
        // The upper bound has to cover these states before any of them is in the store.
        self.versions.expect(&head.may);
        self.merge(keyspace, states, now);
        if !matches!(head.of, Of::Tombstones { .. })
            && let Some(peer) = self.peers.get_mut(&node)
        {
            peer.sync.pulled(states.iter().map(|state| (state.db, &*state.name)));
        }
        let pulled =
            states.iter_mut().map(|it| Marked { delta: it.take_state(), hops: 0 }).collect();
        self.note_together(&head.may, pulled, states, payload.len());
        if let Some(journal) = &mut self.journal {
            journal.states(payload);
        }
        let interval_ms = self.settings().sync_interval_ms;
        let held = self.peers.states_merged(node, &head, interval_ms, now);
        let has_compared = held.is_some_and(|held| self.note_compared(node, held));
        self.merge_undelivered(keyspace, now);
        if has_compared {
            self.gate.open("the data was compared with other nodes");
        }
        Ok(())
    }

    /// Notes that this node has everything that a peer held, as far as both keep the same keys. Of
    /// other groups' streams a peer holds empty batches only, so those of a peer abroad prove
    /// nothing, except for its own. Returns whether this node has enough to answer clients.
    fn note_compared(&mut self, node: u32, mut held: VersionVector) -> bool {
        let is_alike = self.view.is_in_my_group(node);
        if !is_alike {
            held.retain(|stream, _| stream.node == node);
        }
        let is_alone = !self.view.others().any(|entry| self.view.is_in_my_group(entry.node));
        self.versions.joined(&held);
        self.peers.ack_all_soon();
        (is_alike || is_alone) && !self.awaits_comparison()
    }

    /// Whether this node can reach one of its group that answers clients, and has not compared
    /// itself with it. That node may have what the others lack: they may have just started, too.
    pub fn awaits_comparison(&self) -> bool {
        let mut peers = self.peers.iter().filter(|(_, peer)| peer.is_up());
        peers.any(|(node, peer)| {
            let is_serving = matches!(peer.service(), Service::Since(_));
            is_serving && self.view.is_in_my_group(*node) && peer.sync.compared_ms().is_none()
        })
    }

    /// Refuses states that cannot be merged, before any of them is.
    fn check_states(
        &mut self,
        keyspace: &Keyspace,
        node: u32,
        stamp: Stamp,
        states: &[Received],
        now: Now,
    ) -> Result<(), Fault> {
        let latest = states.iter().map(|received| received.state.max_stamp()).max();
        let latest = latest.unwrap_or(stamp).max(stamp);
        let max_ahead_ms = self.settings().max_stamp_ahead_ms;
        self.peers.check_stamps(keyspace, node, latest, max_ahead_ms, now)?;
        match states.iter().all(|received| keyspace.has_database(received.db)) {
            true => Ok(()),
            false => Err(Fault::Malformed("a database that this node does not have")),
        }
    }

    /// Merges the states of one frame. Returns the keys of which a delta did not fit the local
    /// state.
    fn merge(&mut self, keyspace: &Keyspace, states: &[Received], now: Now) -> Vec<(u16, Vec<u8>)> {
        let Merged { misfits, revived } =
            self.merger.merge(keyspace, self.moves.table(), states, now);
        self.moves.check_for_foreign_states(states);
        self.peers.note_revived(&revived);
        self.progress.note_merged(states.len() as u64);
        misfits
    }

    /// Remembers which keys were merged together: their states, in case this node writes to one of
    /// them before all members have the rest, and their names, for peers that may pull them from
    /// here. `within` is the upper bound of the states.
    fn note_together(
        &mut self,
        within: &VersionVector,
        states: Vec<Marked>,
        all: &mut [Received],
        bytes: usize,
    ) {
        if self.view.others().count() > 1 {
            // Nodes that have been removed since may have forwarded the states, too.
            let nodes = self.view.count_known();
            self.outbound.note_together(within.clone(), states, bytes, nodes);
        }
        if self.peers.iter().count() > 1 {
            self.companions.note(within, all);
        }
    }

    #[cfg(debug_assertions)]
    pub(super) fn merge_delayed(&mut self, keyspace: &Keyspace, now: Now) {
        let delayed = self.merger.take_delayed();
        self.merge(keyspace, &delayed, now);
    }

    fn receive_message(&mut self, keyspace: &Keyspace, node: u32, message: Message, now: Now) {
        match message {
            Message::Ack(ack) => {
                let (epoch, peer) = (self.me().epoch, self.peers.get_mut(&node));
                if peer.is_some_and(|peer| peer.acknowledged(&ack, epoch, now)) {
                    self.report_progress();
                }
            }
            Message::Holds(report) => self.receive_report(node, report, now),
            Message::View(entries) => self.receive_view(node, &entries, now),
            Message::Gossip(packet) => self.receive_packet(keyspace, node, &packet, now),
            Message::Ask(ask) => self.answer(keyspace, node, &ask, now),
            Message::Answer(answer) => {
                if let Some(peer) = self.peers.get_mut(&node) {
                    peer.answered(answer, keyspace, now);
                }
            }
            Message::Leaving => {
                if self.remove_member(node, Standing::Left, "has left") {
                    tracing::info!("Node {node:08x} has left the cluster");
                }
            }
        }
    }

    fn receive_view(&mut self, node: u32, entries: &[Entry], now: Now) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let met = std::mem::take(&mut peer.met);
        let is_first = !std::mem::replace(&mut peer.has_sent_view, true);
        // The peer has admitted this node by a greeting from before it met that incarnation.
        if is_first && self.view.has_met_forgotten(entries) && self.ask_to_be_forgotten(now) {
            tracing::warn!(
                "This node has met one that the cluster has forgotten, and may have deleted data of \
                 it. This node now fetches the others' data"
            );
            return;
        }
        self.view.inherit(&met, entries);
        entries.iter().for_each(|entry| self.admit(entry, now));
    }

    fn receive_report(&mut self, node: u32, report: Holds, now: Now) {
        // The peer may lose what it remembers of ended streams in a crash.
        for (stream, held) in &report.ends {
            if !self.view.is_member(stream.node) && self.view.are_in_one_group(node, stream.node) {
                self.versions.learn_end(*stream, *held);
            }
        }
        let collected = report.collected.clone();
        let has_all = self.versions.has_all_from(node, &report.holds);
        if let Some(peer) = self.peers.get_mut(&node) {
            if !has_all {
                peer.sync.note_gap();
            }
            if peer.reported(report, self.view.hash(), now) {
                // From now on the member collects only with this node's consent, so there is
                // nothing more to learn.
                self.collector.record().learn(&collected);
            }
        }
        self.peers.publish_types();
        if !self.view.is_quorum() && self.reports().agreed() {
            self.view.note_agreed();
        }
        let Engine { identity, versions, view, peers, .. } = self;
        self.rejoining.drop_held(VersionReports { identity, versions, view, peers });
        self.report_progress();
    }

    /// Handles a packet of the failure detector, or what travels as one.
    fn receive_packet(&mut self, keyspace: &Keyspace, node: u32, packet: &[u8], now: Now) {
        if let Some(slot_map) = SlotMap::of_packet(packet) {
            return self.learn_slot_map(keyspace, &slot_map);
        }
        let Some(peer) = self.peers.get_mut(&node) else { return };
        if let Some(notice) = Notice::read(packet) {
            peer.noticed(notice, Notice::types(packet));
            self.peers.publish_types();
        } else if let Some(marks) = Marks::read(packet) {
            peer.marked(marks);
        } else if let Some(vitals) = Vitals::read(packet) {
            peer.set_vitals(vitals, now);
        } else {
            self.detector.receive(packet, now);
            self.follow_detector(now);
        }
    }

    fn answer(&mut self, keyspace: &Keyspace, node: u32, ask: &Ask, now: Now) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        if peer.sync.server().wants_tombstones(ask) {
            // Keys that were deleted since the round began count too: the peer may not have pulled
            // them before.
            self.close_gc_epoch(keyspace, now);
        }
        let (view, slot_map) = (&self.view, self.view.slot_map());
        let (group, is_alike) = (slot_map.group_of(node), view.is_in_my_group(node));
        let needed = self.moves.division().map(|_| slot_map.slots(|home| home.is_kept_by(group)));
        // A group that is getting slots needs their tokens, even if it has written them earlier.
        let gets_slots = slot_map.is_moving_to(group);
        let withholds = |writer| !is_alike && !gets_slots && view.are_in_one_group(writer, node);
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let known = Known {
            keyspace,
            needed: needed.as_ref(),
            is_alike,
            withholds_tokens_of: &withholds,
            holds: self.versions.holds(),
            companions: &self.companions,
            collector: &self.collector,
            client_holds: None,
            now_ms: now.wall_ms,
        };
        match peer.answer(ask, known) {
            None => {}
            Some(Found::Reply(reply)) => {
                let frame = Message::Answer(Answer { round: ask.round, what: reply }).seal();
                peer.send_digests(self.outbound.stream().last(), frame);
            }
            Some(Found::States(states)) => {
                // States contain writes that were not drained when they were read. `may` has to
                // cover these.
                self.drain(keyspace, now);
                let frame = states.seal(ask.round, self.versions.may());
                let last = self.outbound.stream().last();
                self.outbound.note_sent(last);
                if let Some(peer) = self.peers.get_mut(&node) {
                    peer.send_states(last, frame);
                }
            }
        }
    }
}
