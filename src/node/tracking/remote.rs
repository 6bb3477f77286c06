//! Tracking for the clients of other nodes, under `single-server-view`.
//!
//! Every node knows the options of all tracking clients. The node that executes a read records it
//! under the client's cluster-wide id, and sends the invalidation to the node of its recipient.

use super::invalidation::{Invalidation, broken};
use super::{Tracking, TrackingOptions, flag};
use headcount_base::NodeId;
use headcount_replication::SingleServerMessage;
use headcount_resp::Protocol;

/// A client that has tracking on.
#[derive(Clone)]
pub(super) struct Tracker {
    pub(super) id: u64,
    /// The client's node; `None` if it is this one.
    pub(super) node: Option<NodeId>,
    pub(super) options: TrackingOptions,
}

impl Tracking {
    /// Like [`Tracking::begin`], for a client of another node.
    pub(crate) fn begin_remote(
        &self,
        node: NodeId,
        id: u64,
        options: TrackingOptions,
        prefixes: &[&[u8]],
        set_active: impl Fn(bool),
    ) {
        if let Some(redirect) = self.clients.get(options.redirect) {
            redirect.open_inbox();
        }
        self.prefixes.add(prefixes.iter().map(|prefix| Box::from(*prefix)).collect(), id);
        let _count = self.count.lock();
        self.remote.write().insert(id, Tracker { id, node: Some(node), options });
        set_active(true);
    }

    /// Like [`Tracking::end`], for a client of another node.
    pub(crate) fn end_remote(&self, id: u64, set_active: impl Fn(bool)) {
        let count = self.count.lock();
        self.remote.write().remove(&id);
        self.prefixes.remove(id);
        self.stop_if_unused(*count, set_active);
    }

    /// Drops the clients of a node that has left the single-server view. Its invalidations may be
    /// lost, so all caches whose invalidations arrive on this node are dropped.
    pub(crate) fn lose_node(&self, node: NodeId, set_active: impl Fn(bool)) {
        for tracker in self.remote_trackers() {
            if let Some(recipient) = self.clients.get(tracker.options.redirect) {
                self.deliver(&recipient, true, &Invalidation::of_all());
            }
            if tracker.node == Some(node) {
                self.end_remote(tracker.id, &set_active);
            }
        }
        self.invalidate_own_clients();
    }

    /// Tells a client of any node to drop its whole cache, if it has tracking on.
    pub fn invalidate_client(&self, id: u64) {
        if let Some(tracker) = self.tracker(id) {
            self.notify(&tracker, &Invalidation::of_all());
        }
    }

    pub(crate) fn invalidate_own_clients(&self) {
        self.clients.all().iter().for_each(|client| self.invalidate_client(client.id));
    }

    pub(crate) fn invalidate_broadcast_clients_of(&self, node: NodeId) {
        for tracker in self.remote_trackers() {
            if tracker.node == Some(node) && tracker.options.is_broadcast {
                self.notify(&tracker, &Invalidation::of_all());
            }
        }
    }

    /// Drops the caches whose invalidations could not be redirected to a node that is back now.
    pub(crate) fn restore_redirects(&self) {
        for client in self.clients.all().iter().filter(|it| it.has(flag::TRACKING_BROKEN)) {
            if client.tracking().is_some_and(|it| self.single_server.is_remote_client(it.redirect))
            {
                client.set_flag(flag::TRACKING_BROKEN, false);
                self.invalidate_client(client.id);
            }
        }
    }

    pub(super) fn remote_trackers(&self) -> Vec<Tracker> {
        self.remote.read().values().cloned().collect()
    }

    /// Sends an invalidation to a recipient that is not connected to this node.
    pub(super) fn notify_remote(&self, id: u64, recipient: u64, invalidation: &Invalidation<'_>) {
        let (client, keys) =
            (self.single_server.cluster_id(id), invalidation.keys.map(<[_]>::to_vec));
        let message = SingleServerMessage::Invalidate { client, recipient, keys };
        if !self.single_server.send_to_node_of(recipient, &message) {
            self.report_missing(id, recipient);
        }
    }

    /// Delivers an invalidation that another node has sent.
    pub(crate) fn receive(&self, id: u64, recipient: u64, keys: Option<&[&[u8]]>) {
        let invalidation = keys.map_or_else(Invalidation::of_all, Invalidation::of);
        match self.clients.get(recipient) {
            Some(client) if id == recipient && !client.has(flag::TRACKING) => {}
            Some(client) => {
                let redirects =
                    id != recipient || client.tracking().is_some_and(|it| it.redirect != 0);
                client.open_inbox();
                self.deliver(&client, redirects, &invalidation);
            }
            None => self.report_missing(id, recipient),
        }
    }

    /// Tells a client of any node that the recipient of its invalidations cannot be reached.
    fn report_missing(&self, client: u64, recipient: u64) {
        let message = SingleServerMessage::RedirectBroken { client, recipient };
        if client != recipient && !self.single_server.send_to_node_of(client, &message) {
            self.break_redirect(client, recipient);
        }
    }

    pub(crate) fn break_redirect(&self, id: u64, recipient: u64) {
        let Some(client) = self.clients.get(id).filter(|it| it.has(flag::TRACKING)) else { return };
        client.set_flag(flag::TRACKING_BROKEN, true);
        if client.protocol() == Protocol::Resp3 {
            self.send(&client, broken(recipient));
        }
    }
}
