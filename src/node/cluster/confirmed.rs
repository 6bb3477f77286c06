//! Confirmation of writes by peers and by the disk, for WAIT and WAITAOF.
//!
//! Writes are identified by the numbered drain that contains them; see
//! [`DrainProgress`](headcount_replication::DrainProgress).

use crate::{Disk, Node};
use headcount_config::KeyLevel;
use headcount_replication::Copies;
use std::future::pending;
use std::sync::Arc;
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

    /// Waits until all writes up to `drain` are confirmed, which may never happen.
    pub async fn confirmed(&self, what: Confirmation, drain: u64) {
        if !what.is_there(self, drain) {
            self.hurry(what);
        }
        loop {
            // Subscribe before the check, so that a confirmation in between is not missed.
            let by_peers = self.cluster.as_ref().map(|cluster| cluster.confirmed.notified());
            let by_disk = self.disk().map(|disk| disk.changed());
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
    fn hurry(&self, what: Confirmation) {
        if let Confirmation::OnDisk { here, count, .. } = what {
            self.disk().filter(|_| here).inspect(|disk| disk.request_sync());
            let peers = self.cluster.as_ref().filter(|_| count > 0);
            peers.inspect(|cluster| cluster.progress.note_disks_awaited());
        }
        self.cluster.as_ref().inspect(|cluster| cluster.await_peers());
    }
}

async fn or_never(word: Option<Notified<'_>>) {
    match word {
        Some(word) => word.await,
        None => pending().await,
    }
}
