//! Problems with nodes to which this one has no connection.

use super::board::Check;
use super::facts::Facts;
use super::rises::Rises;
use super::text::{listed, names};
use super::{Problem, Severity};
use crate::base::KEY_SLOTS;
use crate::replication::{Health, PeerStatus, Service};

pub const CHECKS: &[Check] = &[group_down, silent, refused, replaced, stopped];
/// Checks for problems that the other nodes cannot see themselves.
pub const OWN_CHECKS: &[Check] = &[link];

/// Time for which a connection may be down while it is made again.
pub const RECONNECT_MS: u64 = 2_000;

/// Why there is no connection to a member.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Absence {
    /// Another node runs at its address, so it was started again without its data.
    Replaced,
    /// It has announced that it shuts down.
    Stopped,
    /// The other nodes reach it.
    Link,
    /// No node has received anything from it.
    Silent,
}

/// Whether this node has no connection to the peer.
pub fn is_away(peer: &PeerStatus) -> bool {
    peer.health != Health::Alive || !peer.in_up() && !peer.out_up()
}

fn absence(facts: &Facts, peer: &PeerStatus) -> Option<Absence> {
    let cluster = facts.cluster.as_ref().filter(|_| is_away(peer))?;
    let mut present = cluster.peers.iter().filter(|other| !is_away(other));
    let timeout_ms = u64::from(facts.config.cluster_node_timeout_ms);
    let is_silent_for_long = peer.last_contact_ms.is_some_and(|silent_ms| silent_ms > timeout_ms);
    Some(if peer.address == cluster.address || present.any(|other| other.address == peer.address) {
        Absence::Replaced
    } else if peer.service == Service::Ending && !facts.refusals.contains_key(&peer.address) {
        Absence::Stopped
    } else if peer.health == Health::Alive && is_silent_for_long {
        Absence::Link
    } else {
        Absence::Silent
    })
}

/// The members that are away for one reason. There is at least one.
struct Absent<'a> {
    peers: Vec<&'a PeerStatus>,
    /// Number of all other members.
    all: usize,
}

impl Absent<'_> {
    fn of(facts: &Facts, reason: Absence) -> Option<Absent<'_>> {
        let all = &facts.cluster.as_ref()?.peers;
        let peers = all.iter().filter(|peer| absence(facts, peer) == Some(reason));
        let peers: Vec<&PeerStatus> = peers.collect();
        (!peers.is_empty()).then_some(Absent { peers, all: all.len() })
    }

    fn names(&self) -> String {
        names(&self.peers, self.all)
    }

    /// Completes a problem with these peers, which began when the first of them was last heard.
    fn complete(&self, facts: &Facts, mut problem: Problem) -> Problem {
        problem.effect += &listed(&self.peers, self.all);
        let silent_ms = self.peers.iter().filter_map(|peer| peer.last_contact_ms).max();
        let since_ms = silent_ms.map(|silent_ms| facts.now_ms.saturating_sub(silent_ms));
        problem.since(since_ms.unwrap_or(u64::MAX)).after(RECONNECT_MS)
    }

    /// Says why a connection fails, or how to find that out.
    fn advise(&self, facts: &Facts, problem: Problem, advice: &str) -> Problem {
        if let Some(reason) = self.peers.iter().find_map(|peer| facts.refusals.get(&peer.address)) {
            return problem
                .advice(format!("The connection fails: {reason}."))
                .docs("cluster/joining.md#how-nodes-find-each-other");
        }
        let address = self.peers.first().map_or("", |peer| &peer.address);
        let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
        // Without a limit, nc waits for minutes if packets are lost.
        problem
            .advice(advice)
            .command(format!("nc -zvw3 {} {port}", host.trim_matches(['[', ']'])))
            .docs("cluster/failures.md#nodes-that-stop-or-fail")
    }
}

fn group_down(facts: &Facts, _: &Rises) -> Option<Problem> {
    let groups = facts.cluster.as_ref()?.groups_down();
    let names: Vec<String> = groups.iter().map(|group| format!("'{}'", group.name)).collect();
    let title = match &names[..] {
        [] => return None,
        [name] => format!("No node of group {name} can be reached"),
        _ => format!("No node of the groups {} can be reached", names.join(", ")),
    };
    let percent = (100 * groups.iter().map(|group| group.slots).sum::<usize>()).div_ceil(KEY_SLOTS);
    let problem = Problem::new(Severity::Critical, "group-down", title)
        .effect(format!(
            "Commands on {percent} % of the key slots fail with CLUSTERDOWN or UNAVAILABLE."
        ))
        .advice(
            "Start a node of that group, with its data. If all of it is lost, start an empty one \
             with the same `cluster-group`, and run `headcount restore BACKUP --group NAME`.",
        )
        .docs("recovery.md#a-group-is-lost");
    Some(problem.after(RECONNECT_MS))
}

fn silent(facts: &Facts, _: &Rises) -> Option<Problem> {
    let away = Absent::of(facts, Absence::Silent)?;
    let title = format!("Cut off from {}", away.names());
    let problem = Problem::new(Severity::Critical, "peer-away", title)
        .effect("Both sides keep counting, and merge when they are connected again.");
    let advice = "Check that it runs, and that this machine can reach its cluster-port.";
    Some(away.complete(facts, away.advise(facts, problem, advice)))
}

fn link(facts: &Facts, _: &Rises) -> Option<Problem> {
    let away = Absent::of(facts, Absence::Link)?;
    let title = format!("No connection to {}, though other nodes have one", away.names());
    let problem = Problem::new(Severity::Warning, "link-down", title)
        .effect("Writes still arrive, through the other nodes.");
    let advice = "Check what blocks this machine from its cluster-port, such as a firewall.";
    Some(away.complete(facts, away.advise(facts, problem, advice)))
}

fn stopped(facts: &Facts, _: &Rises) -> Option<Problem> {
    let away = Absent::of(facts, Absence::Stopped)?;
    let title = match away.peers.len() {
        1 => format!("{} was shut down", away.names()),
        _ => format!("{} were shut down", away.names()),
    };
    let problem = Problem::new(Severity::Warning, "peer-stopped", title)
        .effect("The other nodes keep counting. It catches up when it is back.")
        .advice("Start it again. If it is gone for good, remove it by CLUSTER FORGET.")
        .docs("operations.md#replace-or-add-a-node");
    Some(away.complete(facts, problem))
}

fn replaced(facts: &Facts, _: &Rises) -> Option<Problem> {
    let away = Absent::of(facts, Absence::Replaced)?;
    let old = away.peers.first()?;
    let title = format!("{} was started without its data", old.address);
    let problem = Problem::new(Severity::Warning, "peer-replaced", title)
        .effect("It has fetched the data of the others. Writes that only it had are missing.")
        .advice(
            "If its old dir still exists, start it with that. Otherwise wait: the old node is \
             forgotten after a minute.",
        )
        .docs("cluster/failures.md#nodes-that-stop-or-fail");
    Some(away.complete(facts, problem))
}

/// A node that is not a member, and that refuses a connection or is refused.
fn refused(facts: &Facts, _: &Rises) -> Option<Problem> {
    let peers = facts.cluster.as_ref().map_or(&[][..], |status| &status.peers);
    let is_member = |address: &String| peers.iter().any(|peer| peer.address == *address);
    let mut refusals = facts.refusals.iter().filter(|(address, _)| !is_member(address));
    let (address, reason) = refusals.next()?;
    Some(
        Problem::new(Severity::Critical, "peer-refused", format!("Cannot join with {address}"))
            .effect("This node and that one do not exchange their counts.")
            .advice(format!("The connection fails: {reason}."))
            .docs("cluster/joining.md#how-nodes-find-each-other")
            .after(RECONNECT_MS),
    )
}

#[cfg(test)]
mod tests {
    use super::super::peers::tests::{facts, peer};
    use super::*;

    fn found(facts: &Facts) -> Vec<Problem> {
        let checks = [CHECKS, OWN_CHECKS].concat();
        checks.iter().filter_map(|check| check(facts, &Rises::default())).collect()
    }

    fn down(node: u32) -> PeerStatus {
        let last_contact_ms = Some(40_000 + u64::from(node));
        let (out_age_ms, in_age_ms) = (None, None);
        PeerStatus { health: Health::Down, out_age_ms, in_age_ms, last_contact_ms, ..peer(node) }
    }

    #[test]
    fn peers_that_are_away_are_told_together() {
        assert!(found(&facts(vec![peer(1), peer(2)])).is_empty());
        let problems = found(&facts(vec![peer(1), down(2)]));
        assert_eq!(problems.len(), 1);
        assert_eq!(problems[0].title, "Cut off from 10.0.0.2:8001 (00000002)");
        assert_eq!(problems[0].since_ms, 59_998);
        assert_eq!(problems[0].command.as_deref(), Some("nc -zvw3 10.0.0.2 8001"));
        let problems = found(&facts(vec![down(1), peer(2), down(3)]));
        assert_eq!(problems[0].title, "Cut off from 2 of 3 other nodes");
        assert!(
            problems[0]
                .effect
                .ends_with(" These are 10.0.0.1:8001 (00000001), 10.0.0.3:8001 (00000003).")
        );
    }

    #[test]
    fn a_group_is_down_once_all_of_its_nodes_are() {
        let first = |peers| {
            let mut facts = facts(peers);
            facts.cluster.as_mut().expect("a cluster").group = "b".to_owned();
            found(&facts).remove(0)
        };
        assert_eq!(first(vec![peer(1), down(2)]).kind, "peer-away");
        let problem = first(vec![down(1), down(2)]);
        assert_eq!(problem.title, "No node of group 'main' can be reached");
        assert_eq!(
            problem.effect,
            "Commands on 100 % of the key slots fail with CLUSTERDOWN or UNAVAILABLE."
        );
    }

    #[test]
    fn a_refusal_is_the_reason() {
        let mut facts = facts(vec![down(1)]);
        let reason = "the secret is another one (cluster-secret)";
        facts.refusals.insert("10.0.0.1:8001".to_owned(), reason.to_owned());
        facts.refusals.insert("10.0.0.9:8001".to_owned(), reason.to_owned());
        let problems = found(&facts);
        let kinds: Vec<_> = problems.iter().map(|problem| problem.kind).collect();
        assert_eq!(kinds, ["peer-away", "peer-refused"]);
        assert!(problems.iter().all(|problem| problem.advice.contains(reason)), "{problems:?}");
    }

    #[test]
    fn the_reason_of_an_absence_decides_what_to_do() {
        let kind = |peers| {
            let problems = found(&facts(peers));
            assert_eq!(problems.len(), 1, "{problems:?}");
            (problems[0].kind, problems[0].severity)
        };
        // Other nodes still reach the peer, so the failure detector calls it alive.
        let unconnected = PeerStatus { health: Health::Alive, ..down(2) };
        assert_eq!(kind(vec![peer(1), unconnected.clone()]), ("link-down", Severity::Warning));
        // It has not had the time yet to find out.
        let lately = PeerStatus { last_contact_ms: Some(3_000), ..unconnected };
        assert_eq!(kind(vec![peer(1), lately]), ("peer-away", Severity::Critical));
        let stopped = PeerStatus { service: Service::Ending, ..down(2) };
        assert_eq!(kind(vec![peer(1), stopped]), ("peer-stopped", Severity::Warning));
        let replaced = PeerStatus { address: peer(1).address, ..down(2) };
        assert_eq!(kind(vec![peer(1), replaced]), ("peer-replaced", Severity::Warning));
    }

    #[test]
    fn a_node_knows_that_it_has_replaced_another() {
        let mut facts = facts(vec![peer(1), down(2)]);
        facts.cluster.as_mut().expect("a cluster").address = peer(2).address;
        assert_eq!(found(&facts)[0].kind, "peer-replaced");
    }
}
