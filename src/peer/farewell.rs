//! Decides how long a node that stops waits for peers that lack some of its writes.

use headcount_replication::{PeerStatus, Status};
use std::time::Duration;

/// How long connected peers have to confirm the last writes.
pub(crate) const CONFIRMATION: Duration = Duration::from_secs(10);
/// The longest wait for writes that would be lost, however steadily they are sent.
pub(crate) const RESCUE: Duration = Duration::from_secs(3_600);
/// Heartbeats and reports take fewer bytes than this within [`CONFIRMATION`].
const PROGRESS_BYTES: u64 = 64 << 10;

/// The wait of a node that stops. Times count from its beginning.
#[derive(Debug, Default)]
pub(crate) struct Farewell {
    /// When writes that would be lost were last seen to advance, and the bytes sent by then.
    advanced: (Duration, u64),
}

fn lags(peer: &PeerStatus) -> bool {
    peer.out_up() && peer.unconfirmed_batches > 0
}

fn group(status: &Status) -> impl Iterator<Item = &PeerStatus> {
    status.peers.iter().filter(|peer| peer.group == status.group)
}

/// Whether the group has other nodes, and none of them has all writes of this one.
fn is_only_copy(status: &Status) -> bool {
    group(status).map(|peer| peer.unconfirmed_batches).min().is_some_and(|fewest| fewest > 0)
}

impl Farewell {
    /// Whether to wait longer. The node's data `survives` if it is on disk.
    pub(crate) fn waits(&mut self, status: &Status, survives: bool, elapsed: Duration) -> bool {
        let sent = group(status).map(|peer| peer.bytes_out).max().unwrap_or(0);
        if !survives && is_only_copy(status) && sent >= self.advanced.1 + PROGRESS_BYTES {
            self.advanced = (elapsed, sent);
        }
        status.peers.iter().any(lags) && elapsed < (self.advanced.0 + CONFIRMATION).min(RESCUE)
    }
}

/// Says what becomes of the writes that peers lack; `None` if that needs no warning.
pub(crate) fn outcome(status: &Status, survives: bool) -> Option<&'static str> {
    match (is_only_copy(status), survives) {
        (true, false) => Some("These are lost, as the node keeps nothing on disk"),
        _ if !status.peers.iter().any(lags) => None,
        (true, true) => Some("They get these when it is back"),
        (false, _) => Some("They get these from the others"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::tests::engine;
    use headcount_replication::Now;

    /// Returns after how many seconds a node stops waiting for a peer that never confirms.
    fn waits_s(survives: bool, sent_by: fn(u64) -> u64) -> Option<u64> {
        let (now, mut farewell) = (Now::new(1, 0), Farewell::default());
        let mut mine = engine(1, now);
        mine.accept(1, engine(2, now).greeting(), now).expect("admission");
        let mut status = mine.status_without_keys(now);
        (status.peers[0].out_age_ms, status.peers[0].unconfirmed_batches) = (Some(1), 1);
        (0..10_000).find(|second| {
            status.peers[0].bytes_out = sent_by(*second);
            !farewell.waits(&status, survives, Duration::from_secs(*second))
        })
    }

    #[test]
    fn writes_that_would_be_lost_are_sent_for_as_long_as_that_advances() {
        assert_eq!(waits_s(true, |second| second << 20), Some(10));
        assert_eq!(waits_s(false, |second| 500 * second), Some(10));
        assert_eq!(waits_s(false, |second| second.min(100) << 20), Some(110));
        assert_eq!(waits_s(false, |second| second << 20), Some(3_600));
    }
}
