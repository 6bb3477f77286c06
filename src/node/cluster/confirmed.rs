//! Confirmation of writes by peers and by the disk, for WAIT and WAITAOF.
//!
//! Writes are identified by the numbered drain that contains them; see
//! [`DrainProgress`].

use crate::{Disk, Node, OutcomeRelay};
use headcount_config::KeyLevel;
use headcount_replication::{Copies, DrainProgress};
use parking_lot::Mutex;
use std::future::pending;
use std::sync::Arc;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

/// The confirmation that a command waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confirmation {
    /// At least `count` peers or regions have the writes, in memory or on disk (WAIT).
    InMemory { count: usize, copies: Copies },
    /// At least `count` peers or regions have the writes on disk and, if `here`, so has this node
    /// (WAITAOF).
    OnDisk { here: bool, count: usize, copies: Copies },
}

/// Wakes the clients that wait for peers only when one of them may have enough confirmations.
#[derive(Default)]
pub(super) struct AwaitingCopies {
    /// The earliest drain that a client waits for, and the least number of peers.
    least: Mutex<Option<AwaitedCopies>>,
    reached: Notify,
}

#[derive(Clone, Copy)]
struct AwaitedCopies {
    drain: u64,
    peers: usize,
}

impl AwaitingCopies {
    /// Notifies at the latest when so many `peers` have a drain. The caller has to check afterwards
    /// whether they have it already.
    fn subscribe(&self, drain: u64, peers: usize) -> Notified<'_> {
        let (reached, mut least) = (self.reached.notified(), self.least.lock());
        let earlier = least.unwrap_or(AwaitedCopies { drain, peers });
        *least = Some(AwaitedCopies {
            drain: drain.min(earlier.drain),
            peers: peers.min(earlier.peers),
        });
        reached
    }

    pub(super) fn wake_if_reached(&self, progress: &DrainProgress) {
        let is_reached = |it: &mut AwaitedCopies| progress.received_by(it.drain) >= it.peers;
        if self.least.lock().take_if(is_reached).is_some() {
            self.reached.notify_waiters();
        }
    }
}

impl Confirmation {
    /// Whether all writes up to `drain` are confirmed.
    pub fn is_there(self, node: &Node, drain: u64) -> bool {
        match self {
            Confirmation::InMemory { count, copies } => node.confirmed_by(drain, copies) >= count,
            Confirmation::OnDisk { here, count, copies } => {
                (!here || node.is_kept(drain)) && node.kept_by(drain, copies) >= count
            }
        }
    }
}

impl Node {
    /// The number of the next drain, if a reply that shows one of these keys waits for a probe.
    pub fn quorum_ticket<'k>(&self, mut names: impl Iterator<Item = &'k [u8]>) -> Option<u64> {
        let cluster = self.cluster.as_ref().filter(|it| it.primary.holds_replies())?;
        names.any(|name| self.level_of(name) != KeyLevel::Local).then(|| cluster.progress.ticket())
    }

    /// Number of peers or regions that have all writes up to `drain`; 0 for a node alone.
    pub fn confirmed_by(&self, drain: u64, copies: Copies) -> usize {
        self.cluster.as_ref().map_or(0, |cluster| cluster.progress.confirmed_by(drain, copies))
    }

    /// Number of peers or regions that would still have all writes up to `drain` after a crash.
    pub fn kept_by(&self, drain: u64, copies: Copies) -> usize {
        self.cluster.as_ref().map_or(0, |cluster| cluster.progress.kept_by(drain, copies))
    }

    /// Whether this node would still have all writes up to `drain` after a crash.
    pub fn is_kept(&self, drain: u64) -> bool {
        let is_kept =
            |disk: &Arc<Disk>| disk.is_logging() && disk.cluster.progress.durable() >= drain;
        self.disk().is_some_and(is_kept)
    }

    /// Waits until all writes up to `drain` are confirmed, which may never happen. `relay` is that
    /// of the caller's thread.
    pub async fn confirmed(&self, what: Confirmation, drain: u64, relay: &OutcomeRelay) {
        if !what.is_there(self, drain) {
            self.hurry(what, relay);
        }
        let (Confirmation::InMemory { count, .. } | Confirmation::OnDisk { count, .. }) = what;
        let disk = self.disk().filter(|_| matches!(what, Confirmation::OnDisk { .. }));
        loop {
            // Subscribe before the check, so that a confirmation in between is not missed.
            let by_peers =
                self.cluster.as_ref().map(|it| it.awaiting_copies.subscribe(drain, count));
            let by_disk = disk.map(|disk| disk.changed());
            if what.is_there(self, drain) {
                return;
            }
            tokio::select! {
                () = or_never(by_peers) => {}
                () = or_never(by_disk) => {}
            }
        }
    }

    /// Has the peers and disks that a client waits for confirm at once, not at their next turn.
    fn hurry(&self, what: Confirmation, relay: &OutcomeRelay) {
        if let Confirmation::OnDisk { here, count, .. } = what {
            self.disk().filter(|_| here).inspect(|disk| disk.request_sync());
            let peers = self.cluster.as_ref().filter(|_| count > 0);
            peers.inspect(|cluster| cluster.progress.note_disks_awaited());
        }
        self.cluster.as_ref().inspect(|cluster| relay.await_peers(cluster));
    }
}

async fn or_never(word: Option<Notified<'_>>) {
    match word {
        Some(word) => word.await,
        None => pending().await,
    }
}
