//! Begins and ends the pairings with peers, and exchanges their packets.
//!
//! A *pairing* is a period in which two nodes have received all of each other's messages, in order.
//! Two random tokens identify it, one from each node, and every packet has both.
//!
//! - When a connection with the peer begins or ends, the view is switched, or the peer falls
//!   behind, this node draws a new token (0 if its view is off). It drops what the peer has said,
//!   and sends an empty packet.
//! - When a packet has a new token of the peer, this node drops what the peer has said. It queues a
//!   snapshot of its own state if neither token is 0.
//! - When a packet does not echo this node's token, only its published messages are applied.
//!
//! Nothing is sent again. The next snapshot replaces lost state, and dropped caches replace lost
//! invalidations. A peer without a pairing gets all published messages, in ordinary frames.

use super::client_ids::ClientIds;
use super::gaps::Gaps;
use super::member::{Member, Pairing, Tokens};
use super::{Receipts, SingleServerView};
use crate::Node;
use headcount_base::NodeId;
use headcount_replication::message::KIND_POSTS;
use headcount_replication::{
    ConnectionId, EncodedFrame, Packet, SingleServerMessage, SingleServerPacket,
};
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::Notify;

impl SingleServerView {
    /// Takes the frames that wait for this connection to a peer.
    pub fn take_frames(&self, peer: NodeId, connection: ConnectionId) -> Vec<EncodedFrame> {
        let mut state = self.state.lock();
        let member =
            state.members.get_mut(&peer).filter(|it| it.is_due && it.connection == connection);
        let Some(Member { is_due, posts, pairing, .. }) = member else { return Vec::new() };
        *is_due = false;
        let (messages, mut posts) = (take(&mut pairing.messages), take(posts));
        let Pairing { tokens, queued: sequence, applied: acknowledged, .. } = *pairing;
        drop(state);
        let mut frames = Vec::new();
        if !tokens.are_complete() && !posts.is_empty() {
            // A peer that has not answered yet may not know these packets, and would drop them.
            frames.push(EncodedFrame::new(KIND_POSTS, take(&mut posts)));
        }
        let (from, to, messages, posts) = (tokens.own, tokens.peer, &messages[..], &posts[..]);
        let packet = SingleServerPacket { from, to, sequence, acknowledged, messages, posts };
        frames.push(Packet::SingleServer(packet).to_frame());
        frames
    }

    pub(super) fn with_member<R>(
        &self,
        peer: NodeId,
        act: impl FnOnce(&mut Member) -> R,
    ) -> Option<R> {
        self.state.lock().members.get_mut(&peer).map(act)
    }

    fn peers(&self, is_meant: impl Fn(&Member) -> bool) -> Vec<NodeId> {
        self.state.lock().members.values().filter(|it| is_meant(it)).map(|it| it.node).collect()
    }
}

impl Node {
    /// Applies `single-server-view` and `primary-prefix`, at the start and after CONFIG SET.
    pub fn configure_single_server(&self) {
        let (Some(cluster), single_server) = (&self.cluster, &self.single_server) else { return };
        let _changing = single_server.changing.lock();
        let config = self.config();
        single_server.role.get_or_init(|| cluster.primary.clone());
        let is_on = config.has_single_server_view();
        if is_on {
            single_server.ids.get_or_init(|| ClientIds::begin(&self.clients));
            single_server.slot_table.get_or_init(|| cluster.slot_table.clone());
        }
        single_server.state.lock().primary_prefixes = config.one_address.levels.primary.to_vec();
        if single_server.is_on.swap(is_on, Relaxed) != is_on {
            single_server.state.lock().gaps = Gaps::default();
            for peer in single_server.peers(|_| true) {
                self.restart_pairing(peer);
                single_server.state.lock().drop_gaps(peer);
                single_server.with_member(peer, |member| Receipts::expect_from(member));
            }
            single_server
                .has_subscribers
                .store(single_server.state.lock().has_subscribers(), Relaxed);
        }
        self.follow_primaries();
    }

    /// Notes a new connection on which this node sends to a peer. `wake` is notified whenever
    /// [`SingleServerView::take_frames`] has something for it.
    pub fn open_pairing(&self, peer: NodeId, connection: ConnectionId, wake: Arc<Notify>) {
        let _changing = self.single_server.changing.lock();
        self.replace_pairing(peer, Tokens::default());
        let mut state = self.single_server.state.lock();
        state.remove_member(peer);
        let member = Member::new(peer, connection, wake, state.gaps.take(peer));
        state.members.insert(peer, member);
        drop(state);
        self.restart_pairing(peer);
    }

    /// Notes the end of a connection on which this node has sent to a peer.
    pub fn close_pairing(&self, peer: NodeId, connection: ConnectionId) {
        let _changing = self.single_server.changing.lock();
        if self.single_server.with_member(peer, |member| member.connection) == Some(connection) {
            self.replace_pairing(peer, Tokens::default());
            let mut state = self.single_server.state.lock();
            state.remove_member(peer);
            if !self.single_server.is_on() {
                state.gaps = Gaps::default();
            }
        }
    }

    /// Notes that packets of a peer may be lost, because a connection from it has begun or ended.
    pub fn interrupt_pairing(&self, peer: NodeId) {
        let _changing = self.single_server.changing.lock();
        self.restart_pairing(peer);
    }

    pub(super) fn end_broken_pairings(&self) {
        for peer in self.single_server.peers(|member| member.pairing.is_broken) {
            tracing::warn!(
                "Node {peer:08x} does not keep up with single-server-view. Its clients miss \
                 keyspace events until it answers again. Check its load and its network"
            );
            self.restart_pairing(peer);
        }
    }

    fn restart_pairing(&self, peer: NodeId) {
        let own = if self.single_server.is_on() { rand::random_range(1..=u64::MAX) } else { 0 };
        self.replace_pairing(peer, Tokens { own, peer: 0 });
    }

    /// Drops all that a peer has said, and sends it a snapshot if both nodes have a token.
    fn replace_pairing(&self, peer: NodeId, tokens: Tokens) {
        let single_server = &self.single_server;
        let messages = if tokens.are_complete() { self.pairing_snapshot() } else { Vec::new() };
        let (snapshot_bytes, queued) = (messages.len(), u64::from(tokens.are_complete()));
        let pairing = Pairing { tokens, messages, snapshot_bytes, queued, ..Pairing::default() };
        let ended = single_server.with_member(peer, |member| {
            if member.pairing.tokens != tokens {
                member.send_soon();
            }
            let ended = std::mem::replace(&mut member.pairing, pairing);
            member.undelivered.end_pairing();
            member.report_missed();
            ended
        });
        // No cache depends on a pairing before the peer has answered in it.
        if let Some(ended) = ended.filter(|it| it.tokens.are_complete() && it.is_answered) {
            self.note_loss(peer, &ended);
            single_server
                .has_subscribers
                .store(single_server.state.lock().has_subscribers(), Relaxed);
            single_server.state.lock().choose_primaries();
            self.tracking.lose_node(peer, |on| self.keyspace.observed.report_changes(on));
        }
        single_server.progressed.notify_waiters();
    }

    /// Applies the messages in a peer's packet. The caller delivers its posts before it lets the
    /// acknowledgement be sent.
    pub fn receive_single_server_packet(&self, peer: NodeId, packet: &SingleServerPacket<'_>) {
        let single_server = &self.single_server;
        let changing = single_server.changing.lock();
        let Some(known) = single_server.with_member(peer, |member| member.pairing.tokens) else {
            return;
        };
        let tokens = Tokens { peer: packet.from, ..known };
        if tokens != known {
            self.replace_pairing(peer, tokens);
        }
        if tokens.peer == 0 {
            single_server.state.lock().drop_gaps(peer);
        }
        if packet.to != tokens.own || tokens.own == 0 {
            return;
        }
        let mut event_setting = None;
        for message in SingleServerMessage::read_all(packet.messages) {
            match message {
                SingleServerMessage::EventSetting { stamp_ms, classes } => {
                    event_setting = Some((stamp_ms, classes));
                }
                message => self.apply_single_server_message(peer, message),
            }
        }
        single_server.with_member(peer, |member| {
            (member.pairing.is_answered, member.pairing.acknowledged) = (true, packet.acknowledged);
            if std::mem::replace(&mut member.pairing.applied, packet.sequence) != packet.sequence {
                member.send_soon();
            }
            if member.is_settled() {
                member.undelivered.acknowledge(packet.acknowledged, member.pairing.queued);
            }
            member.report_missed();
        });
        single_server.has_subscribers.store(single_server.state.lock().has_subscribers(), Relaxed);
        // CONFIG SET takes this lock while it holds that of the configuration.
        drop(changing);
        if let Some((stamp_ms, classes)) = event_setting {
            self.adopt_event_setting(stamp_ms, classes);
        }
        single_server.progressed.notify_waiters();
    }
}
