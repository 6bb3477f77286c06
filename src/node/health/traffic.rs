//! Measures this node's connections to other regions, for its health report.

use super::away::is_away;
use headcount_base::NodeId;
use headcount_replication::{PeerStatus, RegionStatistics, Status};
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// Minimum time between two samples. It is below the second between two checks, which may be early.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(900);
/// Number of samples, which span about the five seconds between two reports of an idle node.
const SAMPLES: usize = 6;

/// The bytes that had been sent to each far peer at the latest checks, the oldest first.
#[derive(Default)]
pub(super) struct Traffic(VecDeque<(Instant, BTreeMap<NodeId, u64>)>);

fn far_peers(status: &Status) -> impl Iterator<Item = &PeerStatus> {
    status.peers.iter().filter(|peer| status.place.is_far(&peer.place))
}

impl Traffic {
    /// Takes a sample, unless the last one is too recent.
    pub(super) fn note(&mut self, status: &Status, now: Instant) {
        if self.0.back().is_some_and(|(at, _)| now.duration_since(*at) < SAMPLE_INTERVAL) {
            return;
        }
        if self.0.len() == SAMPLES {
            self.0.pop_front();
        }
        self.0.push_back((now, far_peers(status).map(|it| (it.node, it.bytes_out)).collect()));
    }

    /// The statistics of the connections to each other region of which a node answers.
    pub(super) fn by_region(&self, status: &Status) -> BTreeMap<String, RegionStatistics> {
        let mut regions = BTreeMap::<String, RegionStatistics>::new();
        for peer in far_peers(status).filter(|peer| !is_away(peer)) {
            let region = regions.entry(peer.place.region.clone()).or_default();
            *region = region.combined(RegionStatistics {
                round_trip_ms: peer.round_trip_ms,
                lag_ms: peer.lag_ms,
                bytes_per_second: self.bytes_per_second(peer.node).unwrap_or(0),
            });
        }
        regions
    }

    /// Returns `None` until two samples have the peer.
    fn bytes_per_second(&self, node: NodeId) -> Option<u64> {
        let mut samples = self.0.iter().filter_map(|(at, sent)| Some((*at, *sent.get(&node)?)));
        let ((first_at, first), (last_at, last)) = (samples.next()?, samples.next_back()?);
        let elapsed_ms = u64::try_from(last_at.duration_since(first_at).as_millis()).ok()?;
        last.saturating_sub(first).saturating_mul(1000).checked_div(elapsed_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::super::away::tests::down;
    use super::super::placement::tests::in_regions;
    use super::*;

    #[test]
    fn the_peers_of_each_other_region_are_combined() {
        let mut status = in_regions(&["eu", "eu", "us", "us", "", "asia"]).cluster.expect("nodes");
        status.peers[4] = PeerStatus { place: status.peers[4].place.clone(), ..down(5) };
        (status.peers[1].round_trip_ms, status.peers[1].lag_ms) = (Some(90), 7);
        (status.peers[2].round_trip_ms, status.peers[2].lag_ms) = (Some(80), 5);
        let (mut traffic, start) = (Traffic::default(), Instant::now());
        // The burst of the first seconds is no longer among the samples in the end.
        for (second, bytes) in (0..).zip([0, 9_000, 9_000, 100, 100, 100, 100, 100]) {
            status.peers.iter_mut().for_each(|peer| peer.bytes_out += bytes);
            traffic.note(&status, start + Duration::from_secs(second));
            traffic.note(&status, start + Duration::from_millis(1000 * second + 10));
        }
        let us = RegionStatistics { round_trip_ms: Some(80), lag_ms: 7, bytes_per_second: 200 };
        assert_eq!(traffic.by_region(&status), [("us".to_owned(), us)].into());
        status.place.region.clear();
        assert!(traffic.by_region(&status).is_empty());
    }
}
