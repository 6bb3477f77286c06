//! The regions in the overview, and the links between them. Each node reports its own connections
//! to other regions, so any node can show all pairs.

use super::facts::Facts;
use super::overview::NodeOverview;
use headcount_replication::RegionStatistics;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A region, and the nodes that are known to be in it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RegionOverview {
    name: String,
    /// The ids of the nodes, in the order of the overview.
    nodes: Vec<String>,
}

/// The connections from the nodes of one region to those of another. The statistics are `None` if
/// no node that answers reports such a connection.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RegionLink {
    pub from: String,
    pub to: String,
    /// The shortest round trip between two of their nodes.
    pub round_trip_ms: Option<u64>,
    /// The age of the oldest write in `from` that a connected node in `to` has not confirmed.
    pub lag_ms: Option<u64>,
    /// The sum of what the nodes in `from` send to those in `to`.
    pub bytes_per_second: Option<u64>,
}

impl RegionOverview {
    pub(super) fn all(nodes: &[NodeOverview]) -> Vec<RegionOverview> {
        let mut regions = BTreeMap::<String, Vec<String>>::new();
        for (region, id) in nodes.iter().filter_map(|it| it.region.clone().zip(it.id.clone())) {
            regions.entry(region).or_default().push(id);
        }
        regions.into_iter().map(|(name, nodes)| RegionOverview { name, nodes }).collect()
    }
}

impl RegionLink {
    /// Returns both directions of each pair of regions.
    pub(super) fn all(facts: &Facts, regions: &[RegionOverview]) -> Vec<RegionLink> {
        let mut reported = BTreeMap::<(&str, &str), RegionStatistics>::new();
        for (member, report) in facts.current_reports() {
            for (to, statistics) in &report.regions {
                let sum = reported.entry((member.region, to)).or_default();
                *sum = sum.combined(*statistics);
            }
        }
        let names = || regions.iter().map(|region| region.name.as_str());
        let pairs = names().flat_map(|from| names().map(move |to| (from, to)));
        let links = pairs.filter(|(from, to)| from != to).map(|(from, to)| {
            let statistics = reported.get(&(from, to));
            RegionLink {
                from: from.to_owned(),
                to: to.to_owned(),
                round_trip_ms: statistics.and_then(|it| it.round_trip_ms),
                lag_ms: statistics.map(|it| it.lag_ms),
                bytes_per_second: statistics.map(|it| it.bytes_per_second),
            }
        });
        links.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::placement::tests::in_regions;
    use super::super::{Overview, Problems};
    use super::*;
    use headcount_base::NodeId;
    use headcount_replication::{Health, HealthReport};
    use serde_json::json;

    #[test]
    fn a_link_combines_the_reports_of_the_nodes_that_answer() {
        let mut facts = in_regions(&["eu", "us", "us", "us", ""]);
        for (node, round_trip_ms, lag_ms) in [(1, 90, 7), (2, 80, 5), (3, 1, 9_000)] {
            let round_trip_ms = Some(round_trip_ms);
            let link = RegionStatistics { round_trip_ms, lag_ms, bytes_per_second: 100 };
            let regions = [("eu".to_owned(), link)].into();
            let report = HealthReport { regions, ..HealthReport::default() };
            facts.reports.insert(NodeId::new(node), report);
        }
        facts.cluster.as_mut().expect("a cluster").peers[2].health = Health::Down;
        let overview = json!(Overview::of(&facts, Problems::default()));
        let us = json!({ "name": "us", "nodes": ["00000001", "00000002", "00000003"] });
        assert_eq!(overview["regions"], json!([{ "name": "eu", "nodes": ["00000000"] }, us]));
        let links = json!([
            { "from": "eu", "to": "us", "round_trip_ms": null, "lag_ms": null, "bytes_per_second": null },
            { "from": "us", "to": "eu", "round_trip_ms": 80, "lag_ms": 7, "bytes_per_second": 200 },
        ]);
        assert_eq!(overview["region_links"], links);
    }

    #[test]
    fn a_cluster_without_labels_shows_none() {
        let overview = json!(Overview::of(&in_regions(&["", ""]), Problems::default())).to_string();
        assert!(["region", "zone", "tunnel"].iter().all(|it| !overview.contains(it)), "{overview}");
    }
}
