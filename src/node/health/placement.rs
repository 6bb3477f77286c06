//! Problems with how the nodes are divided among regions.
//!
//! Members that are away count in their last known region. A member whose region is not known
//! could be anywhere, so it never adds to a problem.

use super::away::RECONNECT_MS;
use super::board::Check;
use super::facts::Facts;
use super::groups::named;
use super::rises::Rises;
use super::text::{name, some_of};
use super::{Problem, Severity};
use headcount_paxos::router::VoterRole;
use headcount_replication::GroupStatus;
use std::collections::BTreeSet;

pub(crate) const CHECKS: &[Check] = &[confined_groups, confined_majorities, missing_regions];

fn known_regions(facts: &Facts) -> BTreeSet<&str> {
    facts.members().map(|member| member.region).filter(|region| !region.is_empty()).collect()
}

/// The groups with slots and several nodes. A group of one node has the problem `single-copy`.
fn replicated_groups(facts: &Facts) -> Vec<GroupStatus<'_>> {
    let groups = facts.cluster.iter().flat_map(|status| status.groups());
    groups.filter(|group| group.slots > 0 && group.nodes > 1).collect()
}

fn regions_of<'f>(facts: &'f Facts, group: &str) -> Vec<&'f str> {
    facts.members().filter(|member| member.group == group).map(|member| member.region).collect()
}

/// The region in which all nodes of a group are, if there is one.
fn only_region<'f>(facts: &'f Facts, group: &str) -> Option<&'f str> {
    let regions = regions_of(facts, group);
    let first = *regions.first()?;
    (!first.is_empty() && regions.iter().all(|region| *region == first)).then_some(first)
}

fn confined_groups(facts: &Facts, _: &Rises) -> Option<Problem> {
    if known_regions(facts).len() < 2 {
        return None;
    }
    let mut groups = replicated_groups(facts);
    groups.retain(|group| only_region(facts, group.name).is_some());
    let first = groups.first()?.name;
    let (title, group) = match groups.len() {
        1 => {
            let region = only_region(facts, first)?;
            (format!("All nodes of {} are in region '{region}'", named(&groups)), first)
        }
        _ => (format!("Each of {} is in only one region", named(&groups)), "NAME"),
    };
    let problem = Problem::new(Severity::Warning, "group-in-one-region", title)
        .effect(
            "If that region is lost or cut off, the other regions cannot use these keys. Until \
             then, each of their commands on them crosses to that region.",
        )
        .advice(format!("Start a node with `cluster-group {group}` in each other region."));
    Some(problem.after(RECONNECT_MS))
}

/// The nodes of which some keys need a quorum.
struct Electorate<'f> {
    /// The keys, as a problem names them.
    keys: String,
    /// The region of each voter.
    regions: Vec<&'f str>,
    /// Number of voters that have to answer.
    needed: usize,
}

impl Electorate<'_> {
    /// The voters of `primary-quorum` in each group, except those of `group-in-one-region`.
    fn of_groups(facts: &Facts) -> Vec<Electorate<'_>> {
        if facts.cluster.as_ref().is_none_or(|status| status.roster.voters.is_empty()) {
            return Vec::new();
        }
        let groups = replicated_groups(facts).into_iter();
        let spread = groups.filter(|group| only_region(facts, group.name).is_none());
        let of = |group: GroupStatus<'_>| Electorate {
            keys: format!("the keys of primary-prefix in group '{}'", group.name),
            regions: regions_of(facts, group.name),
            needed: group.nodes / 2 + 1,
        };
        spread.map(of).collect()
    }

    /// The voters of linearizable keys, unless there is only one, or they are being changed.
    fn of_linearizable_keys(facts: &Facts) -> Option<Electorate<'_>> {
        let stats = facts.consensus.as_ref().filter(|stats| stats.members.len() > 1)?;
        let region_at = |address: &[u8]| {
            let members = facts.members().filter(|member| member.address.as_bytes() == address);
            // A member that was replaced has the same address as its successor.
            members.min_by_key(|member| member.is_away).map_or("", |it| it.region)
        };
        stats.members.iter().all(|voter| voter.role == VoterRole::Stays).then(|| Electorate {
            keys: "linearizable keys".to_owned(),
            regions: stats.members.iter().map(|voter| region_at(&voter.address)).collect(),
            needed: stats.read_quorum.max(stats.write_quorum),
        })
    }

    /// Says without which region the voters have no quorum, if there is one. Nothing is said if the
    /// operator has chosen a quorum so large that no division among the `regions` would help.
    fn weakness(&self, regions: &BTreeSet<&str>) -> Option<String> {
        let (voters, needed) = (self.regions.len(), self.needed);
        let count = |region: &str| self.regions.iter().filter(|it| **it == region).count();
        let largest = regions.iter().max_by_key(|region| count(region))?;
        let is_fatal = |lost: usize| voters - lost < needed;
        let is_chosen = needed > voters / 2 + 1 && is_fatal(voters.div_ceil(regions.len()));
        let there = count(largest);
        (there > 0 && is_fatal(there) && !is_chosen).then(|| {
            let keys = &self.keys;
            format!("{keys} need {needed} of {voters} voters, and region '{largest}' has {there}")
        })
    }
}

fn confined_majorities(facts: &Facts, _: &Rises) -> Option<Problem> {
    let regions = known_regions(facts);
    // Of two regions one always has at least half of the voters, so moving them does not help.
    let (severity, advice) = match regions.len() {
        0 | 1 => return None,
        2 => (Severity::Hint, "Only a voter in a third region avoids this."),
        _ => {
            (Severity::Warning, "Add or move voters until each region has less than half of them.")
        }
    };
    let all =
        Electorate::of_groups(facts).into_iter().chain(Electorate::of_linearizable_keys(facts));
    let weaknesses: Vec<String> = all.filter_map(|voters| voters.weakness(&regions)).collect();
    let title = "The loss of one region would leave too few voters";
    let problem = Problem::new(severity, "majority-in-one-region", title)
        .effect(format!(
            "Some keys would be unavailable in all regions: {}.",
            weaknesses.join("; ")
        ))
        .advice(advice);
    (!weaknesses.is_empty()).then_some(problem.after(RECONNECT_MS))
}

fn missing_regions(facts: &Facts, _: &Rises) -> Option<Problem> {
    let status = facts.cluster.as_ref()?;
    if facts.members().all(|member| member.is_away || member.region.is_empty()) {
        return None;
    }
    let own = status.place.region.is_empty().then(|| "this node".to_owned());
    let peers = status.peers.iter().filter(|it| it.is_reached() && it.place.region.is_empty());
    let names = some_of(own.into_iter().chain(peers.map(name)));
    let problem = Problem::new(Severity::Hint, "region-missing", "Only some nodes have a region")
        .effect(
            "The others choose nodes regardless of distance, and WAIT counts no region for them.",
        )
        .advice(format!(
            "Set cluster-region on {names}. Upgrade a node first if it lacks that directive."
        ));
    (!names.is_empty()).then_some(problem.after(RECONNECT_MS))
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::peers::tests::{facts, peer};
    use super::*;
    use crate::ConsensusStats;
    use headcount_base::{Name, NodeId};
    use headcount_paxos::router::Voter;
    use headcount_replication::{Health, PeerStatus, Place};

    /// Returns a cluster of the nodes 0, 1 and so on. Each is given as `region` or `region/group`.
    pub(crate) fn in_regions(nodes: &[&str]) -> Facts {
        let mut peers = (0..).zip(nodes).map(|(node, text)| {
            let (region, group) = text.split_once('/').unwrap_or((text, "main"));
            let place = Place { region: region.to_owned(), ..Place::default() };
            PeerStatus { place, group: group.to_owned(), ..peer(node) }
        });
        let own = peers.next().expect("a node");
        let mut facts = facts(peers.collect());
        let status = facts.cluster.as_mut().expect("a cluster");
        (status.place, status.group, status.address) = (own.place, own.group, own.address);
        facts
    }

    fn found(facts: &Facts) -> Vec<Problem> {
        CHECKS.iter().filter_map(|check| check(facts, &Rises::default())).collect()
    }

    fn kinds(facts: &Facts) -> String {
        found(facts).iter().map(|it| format!("{} {:?}", it.kind, it.severity)).collect()
    }

    #[test]
    fn a_group_with_slots_and_several_nodes_has_to_span_regions() {
        for harmless in [&["eu", "eu"][..], &["eu", "us"], &["eu", "us/b", "us/b"], &["", ""]] {
            assert_eq!(kinds(&in_regions(harmless)), "", "{harmless:?}");
        }
        let problems = found(&in_regions(&["us/b", "eu", "eu"]));
        assert_eq!(problems[0].title, "All nodes of group 'main' are in region 'eu'");
        assert_eq!((problems.len(), problems[0].severity), (1, Severity::Warning));
    }

    #[test]
    fn a_region_is_missing_only_on_nodes_that_are_connected() {
        let mut facts = in_regions(&["us/b", "eu", "eu", ""]);
        assert_eq!(kinds(&facts), "region-missing Hint");
        assert!(found(&facts)[0].advice.contains(" on 10.0.0.3:8001 (00000003). "));
        facts.cluster.as_mut().expect("a cluster").peers[2].health = Health::Down;
        assert_eq!(kinds(&facts), "");
        assert!(found(&in_regions(&["", "eu"]))[0].advice.contains(" on this node. "));
    }

    #[test]
    fn a_primary_needs_a_majority_without_any_one_region() {
        for (nodes, expected) in [
            (&["eu", "us", "asia"][..], ""),
            (&["eu", "eu", "us", "us", "asia"], ""),
            (&["eu", "us/b", "asia/b"], ""),
            (&["eu", "eu", "eu"], ""),
            (&["eu", "eu", "us", "asia"], "majority-in-one-region Warning"),
            (&["eu", "eu", "us", "asia/b"], "majority-in-one-region Warning"),
            (&["eu", "eu", "us"], "majority-in-one-region Hint"),
            (&["eu", "eu", "us/b"], "group-in-one-region Warning"),
            (&["eu", "us", ""], "region-missing Hint"),
        ] {
            let mut facts = in_regions(nodes);
            assert!(!kinds(&facts).contains("majority"), "{nodes:?} without primary-quorum");
            facts.cluster.as_mut().expect("a cluster").roster.voters = vec![NodeId::new(0)];
            assert_eq!(kinds(&facts), expected, "{nodes:?}");
        }
    }

    #[test]
    fn linearizable_keys_need_a_quorum_without_any_one_region() {
        let with = |voters: &[u32], write_quorum| {
            let voter = |node: &u32| Voter {
                node: Default::default(),
                address: Name::from_slice(peer(*node).address.as_bytes()),
                is_reachable: true,
                role: VoterRole::Stays,
            };
            let members = voters.iter().map(voter).collect();
            let consensus = Some(ConsensusStats { members, write_quorum, ..Default::default() });
            found(&Facts { consensus, ..in_regions(&["eu", "eu", "us", "asia"]) })
        };
        assert!(with(&[0, 2, 3], 2).is_empty());
        assert!(with(&[0], 1).is_empty());
        assert!(with(&[0, 2, 9], 2).is_empty(), "the last voter may be anywhere");
        assert!(with(&[0, 2, 3], 3).is_empty(), "no layout would help");
        assert_eq!(
            with(&[0, 1, 2], 2)[0].effect,
            "Some keys would be unavailable in all regions: linearizable keys need 2 of 3 voters, \
             and region 'eu' has 2."
        );
    }
}
