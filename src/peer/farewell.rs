//! Decides how long a node that stops waits for peers that lack some of its writes.

use headcount_base::NodeId;
use headcount_replication::{PeerStatus, Service, Status};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long connected peers have to confirm the last writes.
pub(crate) const CONFIRMATION: Duration = Duration::from_secs(10);
/// The longest wait for writes that would be lost, however steadily they are sent.
pub(crate) const RESCUE: Duration = Duration::from_secs(3_600);
/// Heartbeats and reports to one peer take fewer bytes than this within [`CONFIRMATION`].
const PROGRESS_BYTES: u64 = 64 << 10;

/// The data of a node that stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OwnData {
    OnDisk,
    InMemory,
    /// The node keeps nothing on disk, and is still loading.
    Lacking,
}

/// The wait of a node that stops. Times count from its beginning.
#[derive(Debug)]
pub(crate) struct Farewell {
    data: OwnData,
    /// The nodes that were connected while data would have been lost.
    receivers: BTreeSet<NodeId>,
    /// When writes that would be lost were last seen to advance, and the bytes sent by then.
    advanced: (Duration, u64),
}

fn lags(peer: &PeerStatus) -> bool {
    peer.out_up() && peer.unconfirmed_batches > 0
}

/// The other nodes of the group, except those that stop, too.
fn group(status: &Status) -> impl Iterator<Item = &PeerStatus> {
    status.peers.iter().filter(|peer| peer.group == status.group && peer.service != Service::Ending)
}

/// Whether the group has other nodes, and none of them has all writes of this one.
fn is_only_copy(status: &Status) -> bool {
    group(status).map(|peer| peer.unconfirmed_batches).min().is_some_and(|fewest| fewest > 0)
}

impl Farewell {
    pub(crate) fn new(data: OwnData) -> Farewell {
        Farewell { data, receivers: BTreeSet::new(), advanced: Default::default() }
    }

    fn is_fetched_from(&self, status: &Status) -> bool {
        self.data == OwnData::InMemory && status.is_only_source
    }

    /// Whether data would be lost if the node stopped now.
    fn would_lose(&self, status: &Status) -> bool {
        self.data != OwnData::OnDisk && is_only_copy(status) || self.is_fetched_from(status)
    }

    /// Whether to wait longer.
    pub(crate) fn waits(&mut self, status: &Status, elapsed: Duration) -> bool {
        let sent = group(status).map(|peer| peer.bytes_out).sum::<u64>();
        let least = PROGRESS_BYTES * group(status).count() as u64;
        if self.would_lose(status) {
            self.receivers.extend(group(status).filter(|it| it.out_up()).map(|it| it.node));
            // The number falls when a peer leaves.
            if sent.abs_diff(self.advanced.1) >= least {
                self.advanced = (elapsed, sent);
            }
        }
        let is_interrupted = !group(status).any(PeerStatus::out_up)
            && group(status).any(|peer| self.receivers.contains(&peer.node));
        (status.peers.iter().any(lags) || self.is_fetched_from(status) || is_interrupted)
            && elapsed < (self.advanced.0 + CONFIRMATION).min(RESCUE)
    }

    /// Says what becomes of the writes that peers lack; `None` if that needs no warning.
    pub(crate) fn outcome(&self, status: &Status) -> Option<&'static str> {
        const LOST: &str = "These are lost, as the node keeps nothing on disk";
        if self.would_lose(status) {
            return Some(LOST);
        }
        let has_copy = group(status).any(|peer| peer.unconfirmed_batches == 0);
        status.peers.iter().any(lags).then_some(match (has_copy, self.data) {
            (true, _) => "They get these from the others",
            (false, OwnData::OnDisk) => "They get these when it is back",
            (false, _) => LOST,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::tests::engine;
    use headcount_base::{MonoMs, UnixMs};
    use headcount_replication::{Arrival, Now};

    /// The status of a node whose only peer lacks a batch.
    fn with_lagging_peer() -> Status {
        let now = Now::new(UnixMs::new(1), MonoMs::ZERO);
        let mut mine = engine(NodeId::new(1), now);
        mine.accept(1, engine(NodeId::new(2), now).greeting(), Arrival::Direct, now)
            .expect("admission");
        let mut status = mine.status(now);
        (status.peers[0].out_age_ms, status.peers[0].unconfirmed_batches) = (Some(1), 1);
        Status { is_only_source: false, ..status }
    }

    /// Returns after how many seconds a node stops waiting for a peer that never confirms. `change`
    /// is called in each second.
    fn waits_s(data: OwnData, change: impl Fn(&mut Status, u64)) -> Option<u64> {
        let (status, mut farewell) = (with_lagging_peer(), Farewell::new(data));
        (0..10_000).find(|second| {
            let mut status = status.clone();
            status.peers[0].bytes_out = (*second).min(100) << 20;
            change(&mut status, *second);
            !farewell.waits(&status, Duration::from_secs(*second))
        })
    }

    #[test]
    fn writes_that_would_be_lost_are_sent_for_as_long_as_that_advances() {
        assert_eq!(waits_s(OwnData::OnDisk, |_, _| {}), Some(10));
        assert_eq!(waits_s(OwnData::InMemory, |_, _| {}), Some(110));
        assert_eq!(waits_s(OwnData::InMemory, |it, s| it.peers[0].bytes_out = 500 * s), Some(10));
        assert_eq!(
            waits_s(OwnData::InMemory, |it, s| it.peers[0].bytes_out = s << 20),
            Some(3_600)
        );
    }

    #[test]
    fn the_only_copy_of_other_nodes_writes_is_sent_too() {
        let relays =
            |it: &mut Status, _| (it.is_only_source, it.peers[0].unconfirmed_batches) = (true, 0);
        let all = [OwnData::InMemory, OwnData::OnDisk, OwnData::Lacking];
        assert_eq!(all.map(|data| waits_s(data, relays)), [110, 0, 0].map(Some));
    }

    #[test]
    fn a_peer_that_stops_too_is_no_copy() {
        let stops = |it: &mut Status, _| {
            let (service, bytes_out, peer) = (Service::Ending, 1 << 40, it.peers[0].clone());
            it.peers.push(PeerStatus { service, bytes_out, unconfirmed_batches: 0, ..peer });
        };
        assert_eq!(waits_s(OwnData::InMemory, stops), Some(110));
    }

    #[test]
    fn nobody_is_said_to_have_the_writes_if_all_nodes_stop() {
        let mut status = with_lagging_peer();
        status.peers[0].service = Service::Ending;
        let outcome = |data| Farewell::new(data).outcome(&status).expect("a warning");
        assert!(outcome(OwnData::OnDisk).contains("when it is back"));
        assert!(outcome(OwnData::InMemory).contains("lost"));
    }

    #[test]
    fn a_connection_that_breaks_meanwhile_is_waited_for() {
        for (away, expected_s) in [(0..999, 0), (3..6, 110), (100..999, 110)] {
            let breaks =
                |it: &mut Status, s| it.peers[0].out_age_ms = (!away.contains(&s)).then_some(1);
            assert_eq!(waits_s(OwnData::InMemory, breaks), Some(expected_s));
        }
    }
}
