//! What a connection does for `single-server-view` (see `node/single_server`).

use super::Connection;
use crate::link::{Channel, ChannelTracking};
use headcount_node::Receipts;
use headcount_node::clients::flag;

impl Connection<'_> {
    /// Holds the replies back until the peers have what the batch has queued for them. A shutdown
    /// does not end this short wait, because the commands have run and have to be answered.
    pub(super) async fn await_receipts(&mut self, receipts: Receipts) {
        if receipts.is_empty() {
            return;
        }
        self.held = std::mem::take(&mut self.shared.io_buffers.borrow_mut().replies.bytes);
        self.session.client.set_flag(flag::AWAITS_REPLY, true);
        self.shared.node.single_server.await_receipts(receipts).await;
        self.session.client.end_wait(flag::AWAITS_REPLY);
        self.put_back_held();
    }

    /// Tells the target of a forwarding round for whom it has to track reads. If it cannot, the
    /// client is told after the round's replies to drop its cache.
    pub(super) fn send_tracking(&self, channel: &Channel) {
        let (node, session) = (&self.shared.node, &self.session);
        let id = session.client.tracking_id();
        let is_tracking = session.client.has(flag::TRACKING) || id != session.client.id;
        if !is_tracking || !node.single_server.is_on() {
            return channel.send_tracking(ChannelTracking::default());
        }
        let is_known = channel.link.target.is_none_or(|target| node.single_server.includes(target));
        if is_known {
            let (client, remembers) =
                (node.single_server.cluster_id(id), session.forwarding_remembers());
            channel.send_tracking(ChannelTracking { client, remembers });
        }
        // The client's own node may have no connection to the target of a second hop.
        if !is_known || session.forwarding.origin.is_some() {
            node.tracking.invalidate_client(id);
        }
    }
}
