//! Events other than those of its socket that wake a client's connection.

use headcount_node::{ClientHandle, Node};
use std::task::{Context, Poll, Waker};

/// Wakes a connection when its client is killed, when its inbox has messages, or when the server
/// stops.
pub(crate) struct ConnectionEvents<'c> {
    node: &'c Node,
    client: &'c ClientHandle,
    registered: Option<Waker>,
}

impl<'c> ConnectionEvents<'c> {
    pub(crate) fn new(node: &'c Node, client: &'c ClientHandle) -> ConnectionEvents<'c> {
        ConnectionEvents { node, client, registered: None }
    }

    /// Ready when the connection was woken for any reason.
    #[inline]
    pub(crate) fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.client.wake.poll(context, &mut self.registered)
    }

    /// Whether the connection has to end, because the client was killed or the server stops.
    pub(crate) fn must_end(&self) -> bool {
        self.client.killed() || self.node.shutdown.requested().is_some()
    }

    /// Whether the connection has to end only because the server stops.
    pub(crate) fn is_stopping(&self) -> bool {
        !self.client.killed() && self.node.shutdown.requested().is_some()
    }

    /// Ready when the connection has to end.
    pub(crate) fn poll_end(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while self.poll(context).is_ready() {
            if self.must_end() {
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }
}
