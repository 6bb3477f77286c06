//! What a connection does so that a blocked request loses nothing unnoticed.
//! `replication/forwarding/pops.rs` explains the tickets and verdicts.
//!
//! A blocked request returns to its origin when its slot moves or its target shuts down. The target
//! rewrites the request with the rest of its timeout, and with the ids to which `$` was resolved.
//! So the timeout holds without comparing the clocks of two nodes. The request also returns if its
//! origin is in the target's group and goes offline, so that elements go to clients that can be
//! reached.

use super::Connection;
use super::exchange::{Exchange, UNKNOWN};
use crate::link::ServedChannel;
use headcount_base::NodeId;
use headcount_command::After;
use headcount_command::request::merge::{error_text, is_error};
use headcount_node::{Listings, Node};
use headcount_replication::Owners;
use headcount_replication::forwarding::Verdict;
use headcount_store::Served;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How long a request waits that comes from an offline node, which sends it again until it has
/// noticed the outage too.
const RETURN_PAUSE: Duration = Duration::from_millis(100);

/// The ticket of a blocking pop. Dropping it queues the verdict, however the connection ends.
pub(super) struct PopTicket {
    pub(super) id: u64,
    node: Arc<Node>,
    owners: Arc<Owners>,
    group: usize,
    /// The verdict; `None` if nothing was popped, or if the ticket is another node's.
    is_missed: Option<bool>,
}

impl PopTicket {
    /// Notes the reply that the client gets, which is empty if there is none. A node between this
    /// one and the primary answers a cancelled request even if the primary has not.
    pub(super) fn settle(mut self, reply: &[u8], is_cancelled: bool) {
        self.is_missed = self.is_missed.and(match reply {
            [b'*', b'1'..=b'9', ..] => Some(false),
            _ if is_error(reply) => (error_text(reply) == UNKNOWN).then_some(true),
            _ => (reply.is_empty() || is_cancelled).then_some(true),
        });
    }
}

impl Drop for PopTicket {
    fn drop(&mut self) {
        let (Some(cluster), Some(is_missed)) = (&self.node.cluster, self.is_missed) else { return };
        let verdict = Verdict { ticket: self.id, is_missed, hops: 0 };
        let (group, now_ms) = (self.owners.name(self.group), cluster.now().mono_ms);
        self.node.pops.with(|verdicts| verdicts.queue(group, verdict, now_ms));
    }
}

impl Connection<'_> {
    /// Gives a ticket to the blocking pop that ends a part, unless it has come with one.
    pub(super) fn issue_ticket(&self, owners: &Arc<Owners>, exchange: &mut Exchange) {
        let given = self.stream.channel().and_then(ServedChannel::ticket);
        exchange.ticket = Some(PopTicket {
            id: given.unwrap_or_else(rand::random),
            node: self.shared.node.clone(),
            owners: owners.clone(),
            group: exchange.part.group,
            is_missed: given.is_none().then_some(true),
        });
    }

    /// Stops waiting for keys, and returns the result if the client was served.
    pub(super) fn stop_waiting(&mut self) -> Option<Served> {
        let After::AwaitKeys { waiter, .. } = &self.session.after else { return None };
        let waiter = waiter.clone();
        let served = self.session.stop_waiting(&self.shared.node.keyspace)?;
        if served.as_primary.is_some() {
            let (keyspace, ticket) = (&self.shared.node.keyspace, waiter.requester.pop_ticket);
            self.session.forwarding.note_pop(keyspace, ticket);
        }
        Some(served)
    }

    /// Says whether the client gets the replies to the pops that this node has executed for it.
    pub(super) fn give_verdicts(&mut self, is_missed: bool) {
        let (node, tickets) = (&self.shared.node, &mut self.session.forwarding.unanswered_pops);
        let Some(cluster) = node.cluster.as_ref().filter(|_| !tickets.is_empty()) else { return };
        let (config, now_ms) = (node.config(), cluster.now().mono_ms);
        tickets.dedup();
        node.pops.with(|verdicts| {
            for ticket in tickets.drain(..) {
                let verdict = Verdict { ticket, is_missed, hops: 0 };
                verdicts.queue(&config.cluster_member.group, verdict, now_ms);
            }
        });
    }

    /// Whether the blocked request of a part goes on waiting after its channel has broken. Under
    /// `single-server-view` its client has to notice if it may have missed something: an element
    /// that was taken for it, or the entries since `$` or `+` was resolved.
    pub(super) fn resumes(&self, Exchange { part, next, .. }: &Exchange) -> bool {
        let is_relative = |word: &[u8]| matches!(word, b"\n$1\r\n$\r" | b"\n$1\r\n+\r");
        let may_miss = part.pieces.last().is_some_and(|piece| piece.writes)
            || part.bytes_from(*next).windows(7).any(is_relative);
        part.resumes && !(may_miss && self.shared.node.single_server.is_on())
    }
}

/// Returns when the node of this group that has forwarded a blocked request is offline. The
/// request then returns to it, so that elements go to clients that can be reached.
pub(super) async fn origin_lost(node: &Node, origin: Option<NodeId>) {
    let (Some(cluster), Some(origin)) = (&node.cluster, origin) else { return pending().await };
    let config = node.config();
    let is_lost = |listings: &Listings| {
        listings.online(origin).is_none()
            && listings.of_group(&config.cluster_member.group).any(|member| member.node == origin)
    };
    if cluster.directory.read(is_lost) {
        sleep(RETURN_PAUSE).await;
    }
    cluster.directory.until(is_lost).await;
}
