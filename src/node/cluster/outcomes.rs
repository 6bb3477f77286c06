//! Connects the clients of a serving thread that wait for peers with the replication engine.

use super::Cluster;
use crate::{Node, yield_to_ready_tasks};
use headcount_replication::QuorumOutcome;
use headcount_replication::forwarding::Class;
use std::time::Duration;
use tokio::sync::Notify;

/// The longest time for which replies are held back to share a write with the reply to WAIT.
const HOLDING: Duration = Duration::from_millis(10);

/// Sends to peers without waking the peers' thread.
pub trait DirectSender: Send + Sync {
    /// Sends what clients wait for. Returns false, and does nothing, if that would have to wait for
    /// a script or for the engine. The caller holds no lock.
    fn try_send(&self, node: &Node, cluster: &Cluster) -> bool;

    /// Sends the writes so far, and lowers their signal. Returns false, and does nothing, if the
    /// node has sent others just before, or if a script or the engine is busy. The caller holds no
    /// lock.
    fn try_drain(&self, node: &Node, cluster: &Cluster) -> bool;
}

/// Asks the peers on behalf of the waiting clients of one thread, and wakes these clients. The
/// peers' thread would need a system call for each.
#[derive(Default)]
pub struct OutcomeRelay {
    /// Notified when something has to be sent. The clients that are ready run first, and share it.
    sending: Notify,
    wanted: Notify,
    decided: Notify,
    holding_begun: Notify,
    holding_ended: Notify,
}

impl OutcomeRelay {
    /// Has to run on the clients' thread. In a cluster, it never returns.
    pub async fn run(&self, node: &Node) {
        let Some(cluster) = &node.cluster else { return };
        let (sending, draining) = (self.send(node, cluster), drain_lone_writes(node, cluster));
        tokio::join!(sending, draining, self.relay(cluster), self.end_holding());
    }

    /// Sends all writes so far, and asks the peers to confirm them at once.
    pub fn await_peers(&self, cluster: &Cluster) {
        cluster.progress.note_awaited();
        self.sending.notify_one();
    }

    /// Returns when a client that holds replies back has to send them. All clients of the thread
    /// share one timer, because setting so short a timer costs a system call.
    pub async fn holding_ended(&self) {
        let ended = self.holding_ended.notified();
        self.holding_begun.notify_one();
        ended.await;
    }

    async fn end_holding(&self) {
        loop {
            self.holding_begun.notified().await;
            tokio::time::sleep(HOLDING).await;
            self.holding_ended.notify_waiters();
        }
    }

    async fn send(&self, node: &Node, cluster: &Cluster) {
        loop {
            self.sending.notified().await;
            if !cluster.sender.get().is_some_and(|sender| sender.try_send(node, cluster)) {
                cluster.sending_due.notify_one();
            }
        }
    }

    async fn relay(&self, cluster: &Cluster) {
        let (role, mut relayed) = (&cluster.primary, 0);
        loop {
            self.wanted.notified().await;
            let decided = cluster.decided.0.notified();
            if role.progress() == relayed {
                decided.await;
            }
            relayed = role.progress();
            self.decided.notify_waiters();
        }
    }

    /// Waits for the outcome of what a client has executed as the primary since the ticket `first`.
    /// The engine bounds the wait, by ending a tenure that no majority confirms.
    ///
    /// `class` is the highest class of those commands. Unless it is that of decisions, the outcome
    /// is unknown as soon as this node stops waiting for a primary (D6).
    pub async fn since(&self, cluster: &Cluster, first: u64, class: Class) -> QuorumOutcome {
        let tickets = first..=cluster.progress.ticket();
        let confirmations = &cluster.primary.confirmations;
        // The thread that has asked for the probe first may be busy with a long command.
        if confirmations.request() || confirmations.is_probe_wanted() {
            self.sending.notify_one();
        }
        loop {
            let decided = self.decided.notified();
            if let Some(outcome) = confirmations.outcome(&tickets) {
                return outcome;
            }
            if class != Class::Decision && cluster.primary.is_unserved() {
                return QuorumOutcome::Unknown;
            }
            self.wanted.notify_one();
            decided.await;
        }
    }
}

/// Sends the writes that this thread makes on an idle node.
async fn drain_lone_writes(node: &Node, cluster: &Cluster) {
    loop {
        node.keyspace.written.raised_here().await;
        // The writing client gets its reply first.
        yield_to_ready_tasks().await;
        if !cluster.sender.get().is_some_and(|sender| sender.try_drain(node, cluster)) {
            node.keyspace.written.wake();
        }
    }
}
