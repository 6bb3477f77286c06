//! Problems with nodes to which this one has no connection.

use super::board::Check;
use super::facts::Facts;
use super::rises::Rises;
use super::text::{listed, names};
use super::{NodeState, Problem, Severity};
use headcount_base::UnixMs;
use headcount_replication::{Health, PeerStatus, Service, Status};

pub(crate) const CHECKS: &[Check] = &[silent, refused, replaced, stopped, quiet];
/// The checks for connection problems that only this node can see.
pub(crate) const OWN_CHECKS: &[Check] = &[link, one_way];

/// Time for which a connection may be down while the node reconnects.
pub(crate) const RECONNECT_MS: u64 = 2_000;
/// Time without a frame after which a peer has missed a heartbeat.
const OVERDUE_MS: u64 = 1_000;
/// Time without a frame after which a peer's silence is a problem, even if `cluster-node-timeout`
/// is longer.
const QUIET_MS: u64 = 3_000;

/// Why there is no connection to a member.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Absence {
    /// Another node runs at the member's address, so the member has restarted without its data.
    Replaced,
    /// The node has announced its shutdown.
    Stopped,
    /// The other nodes still reach the member, so only this node's network link to it is broken.
    Link,
    /// No node has received anything from the member.
    Silent,
}

/// Whether this node has no connection to the peer.
pub(crate) fn is_away(peer: &PeerStatus) -> bool {
    peer.health != Health::Alive || !peer.in_up() && !peer.out_up()
}

/// Whether the peer is connected and has sent nothing for seconds, like a process that is frozen.
pub(crate) fn is_quiet(peer: &PeerStatus) -> bool {
    !is_away(peer) && peer.last_contact_ms.is_some_and(|silent_ms| silent_ms >= QUIET_MS)
}

/// Returns the state in which a peer is shown.
pub(crate) fn state_of(facts: &Facts, peer: &PeerStatus) -> NodeState {
    match absence(facts, peer) {
        Some(Absence::Replaced | Absence::Silent) => NodeState::Down,
        Some(Absence::Stopped) => NodeState::Stopped,
        Some(Absence::Link) => NodeState::Unreachable,
        None if peer.last_contact_ms.is_some_and(|ms| ms >= OVERDUE_MS) => NodeState::Silent,
        None if !peer.is_reached() => NodeState::Unreachable,
        None => match peer.service {
            Service::Loading => NodeState::Loading,
            Service::Since(_) => NodeState::Up,
            Service::Ending => NodeState::Stopped,
        },
    }
}

/// Returns the group of the node that runs at the address of a member that is away, if one does.
pub(crate) fn successor_group<'s>(status: &'s Status, old: &PeerStatus) -> Option<&'s str> {
    let peer = status.peers.iter().find(|peer| !is_away(peer) && peer.address == old.address);
    peer.map(|peer| &*peer.group).or((status.address == old.address).then_some(&*status.group))
}

fn absence(facts: &Facts, peer: &PeerStatus) -> Option<Absence> {
    let cluster = facts.cluster.as_ref().filter(|_| is_away(peer))?;
    let timeout_ms = u64::from(facts.config.cluster_node_timeout_ms);
    let is_silent_for_long = peer.last_contact_ms.is_some_and(|silent_ms| silent_ms > timeout_ms);
    Some(if successor_group(cluster, peer).is_some() {
        Absence::Replaced
    } else if peer.service == Service::Ending && !facts.refusals.contains_key(&peer.address) {
        Absence::Stopped
    } else if peer.health == Health::Alive && is_silent_for_long {
        Absence::Link
    } else {
        Absence::Silent
    })
}

/// Returns the shell command that tries to connect to an address.
pub(crate) fn probe_command(address: &str) -> String {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
    // Without a limit, nc waits for minutes if packets are lost.
    format!("nc -zvw3 {} {port}", host.trim_matches(['[', ']']))
}

/// The members that are away for one reason. The list is never empty.
struct Absent<'a> {
    peers: Vec<&'a PeerStatus>,
    /// Number of all other members.
    all: usize,
}

impl Absent<'_> {
    fn of(facts: &Facts, reason: Absence) -> Option<Absent<'_>> {
        Absent::matching(facts, |peer| absence(facts, peer) == Some(reason))
    }

    fn matching(facts: &Facts, is_meant: impl Fn(&PeerStatus) -> bool) -> Option<Absent<'_>> {
        let all = &facts.cluster.as_ref()?.peers;
        let peers = all.iter().filter(|peer| is_meant(peer));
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
        problem.since(since_ms.unwrap_or(UnixMs::NEVER)).after(RECONNECT_MS)
    }

    /// Says why a connection fails, or how to find that out.
    fn advise(&self, facts: &Facts, problem: Problem, advice: &str) -> Problem {
        if let Some(reason) = self.peers.iter().find_map(|peer| facts.refusals.get(&peer.address)) {
            return problem
                .advice(format!("The connection fails: {reason}."))
                .docs("operate/nodes.md#how-nodes-find-each-other");
        }
        let address = self.peers.first().map_or("", |peer| &peer.address);
        problem.advice(advice).command(probe_command(address))
    }
}

fn silent(facts: &Facts, _: &Rises) -> Option<Problem> {
    // A node that stays out has a problem of its own, and will not merge.
    let stays_out = facts.cluster.as_ref()?.standoff.is_some();
    let away = Absent::of(facts, Absence::Silent).filter(|_| !stays_out)?;
    let title = format!("Cut off from {}", away.names());
    let effect = match facts.config.one_address.rules.quorum && facts.levels.need_primary() {
        true => {
            "Both sides keep counting, and merge when they are connected again. Only a side with a \
             majority takes decisions, such as SET NX, pops and scripts."
        }
        false => "Both sides keep counting, and merge when they are connected again.",
    };
    let problem = Problem::new(Severity::Critical, "peer-away", title).effect(effect);
    let it = if away.peers.len() == 1 { "it" } else { "each" };
    let advice =
        &format!("Check that {it} runs, and that this machine can reach its cluster-port.");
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

fn one_way(facts: &Facts, _: &Rises) -> Option<Problem> {
    let is_half = |peer: &PeerStatus| !is_away(peer) && !is_quiet(peer) && !peer.is_reached();
    let half = Absent::matching(facts, is_half)?;
    let title = format!("Connected with {} in one direction only", half.names());
    let problem = Problem::new(Severity::Warning, "link-one-way", title)
        .effect("Writes in the other direction arrive late, or not at all.");
    let advice = "Check that each machine can reach the cluster-port that the other announces.";
    Some(half.complete(facts, half.advise(facts, problem, advice)))
}

fn quiet(facts: &Facts, _: &Rises) -> Option<Problem> {
    let quiet = Absent::matching(facts, is_quiet)?;
    let problem =
        Problem::new(Severity::Warning, "peer-silent", format!("No answer from {}", quiet.names()))
            .effect("Clients there may wait, or see older counts. The other nodes keep counting.");
    let advice =
        "Check whether its process is frozen, its machine overloaded, or the network down.";
    Some(quiet.complete(facts, quiet.advise(facts, problem, advice)))
}

fn stopped(facts: &Facts, _: &Rises) -> Option<Problem> {
    let away = Absent::of(facts, Absence::Stopped)?;
    let title = match away.peers.len() {
        1 => format!("{} was shut down", away.names()),
        _ => format!("{} were shut down", away.names()),
    };
    let problem = Problem::new(Severity::Warning, "peer-stopped", title)
        .effect("The other nodes keep counting. It catches up when it is back.")
        .advice("Start it again. If it is gone for good, remove it by CLUSTER FORGET.");
    Some(away.complete(facts, problem))
}

fn replaced(facts: &Facts, _: &Rises) -> Option<Problem> {
    let away = Absent::of(facts, Absence::Replaced)?;
    let old = away.peers.first()?;
    let title = format!("{} was started without its data", old.address);
    let status = facts.cluster.as_ref()?;
    let effect = match successor_group(status, old) {
        Some(group) if group != old.group => {
            format!("It has joined group '{group}', so group '{}' has a node less.", old.group)
        }
        _ if status.losses.contains_key(&old.group) => {
            format!("No other node of group '{}' had the data.", old.group)
        }
        _ => {
            "It has fetched the data of the others. Writes that only it had are missing.".to_owned()
        }
    };
    let problem = Problem::new(Severity::Warning, "peer-replaced", title).effect(effect).advice(
        "If its old dir still exists, start it with that. Otherwise wait: the old node is \
             removed after a minute.",
    );
    Some(away.complete(facts, problem))
}

/// Reports a failed handshake with a node that is not a member.
fn refused(facts: &Facts, _: &Rises) -> Option<Problem> {
    let peers = facts.cluster.as_ref().map_or(&[][..], |status| &status.peers);
    let is_member = |address: &String| peers.iter().any(|peer| peer.address == *address);
    let mut refusals = facts.refusals.iter().filter(|(address, _)| !is_member(address));
    let (address, reason) = refusals.next()?;
    Some(
        Problem::new(Severity::Critical, "peer-refused", format!("Cannot join with {address}"))
            .effect("This node and that one do not exchange their counts.")
            .advice(format!("The connection fails: {reason}."))
            .after(RECONNECT_MS),
    )
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::peers::tests::{facts, peer};
    use super::*;

    fn found(facts: &Facts) -> Vec<Problem> {
        let checks = [CHECKS, OWN_CHECKS].concat();
        checks.iter().filter_map(|check| check(facts, &Rises::default())).collect()
    }

    pub(crate) fn down(node: u32) -> PeerStatus {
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
        assert_eq!(problems[0].since_ms, UnixMs::new(59_998));
        assert_eq!(problems[0].command.as_deref(), Some("nc -zvw3 10.0.0.2 8001"));
        let problems = found(&facts(vec![down(1), peer(2), down(3)]));
        assert_eq!(problems[0].title, "Cut off from 2 of 3 other nodes");
        assert!(
            problems[0]
                .effect
                .ends_with(" The nodes are 10.0.0.1:8001 (00000001), 10.0.0.3:8001 (00000003).")
        );
    }

    #[test]
    fn a_peer_is_not_up_long_before_it_is_down() {
        let seen = |peer: PeerStatus| {
            let facts = facts(vec![peer.clone()]);
            (state_of(&facts, &peer), found(&facts).pop().map(|problem| problem.kind))
        };
        let silent = |silent_ms| PeerStatus { last_contact_ms: Some(silent_ms), ..peer(1) };
        assert_eq!(seen(silent(300)), (NodeState::Up, None));
        assert_eq!(seen(silent(1_500)), (NodeState::Silent, None));
        assert_eq!(seen(silent(3_500)), (NodeState::Silent, Some("peer-silent".into())));
        let half = PeerStatus { out_age_ms: None, ..peer(1) };
        assert_eq!(seen(half), (NodeState::Unreachable, Some("link-one-way".into())));
        assert_eq!(seen(down(1)), (NodeState::Down, Some("peer-away".into())));
    }

    #[test]
    fn a_refusal_is_the_reason() {
        let mut facts = facts(vec![down(1)]);
        let reason = "the secret is another one (cluster-secret)";
        facts.refusals.insert("10.0.0.1:8001".to_owned(), reason.to_owned());
        facts.refusals.insert("10.0.0.9:8001".to_owned(), reason.to_owned());
        let problems = found(&facts);
        let kinds: Vec<_> = problems.iter().map(|problem| &problem.kind).collect();
        assert_eq!(kinds, ["peer-away", "peer-refused"]);
        assert!(problems.iter().all(|problem| problem.advice.contains(reason)), "{problems:?}");
    }

    #[test]
    fn the_reason_of_an_absence_decides_what_to_do() {
        let kind = |peers| {
            let problems = found(&facts(peers));
            assert_eq!(problems.len(), 1, "{problems:?}");
            (problems[0].kind.clone(), problems[0].severity)
        };
        // Other nodes still reach the peer, so the failure detector calls it alive.
        let unconnected = PeerStatus { health: Health::Alive, ..down(2) };
        assert_eq!(
            kind(vec![peer(1), unconnected.clone()]),
            ("link-down".into(), Severity::Warning)
        );
        // The failure detector has not had time to notice yet.
        let lately = PeerStatus { last_contact_ms: Some(3_000), ..unconnected };
        assert_eq!(kind(vec![peer(1), lately]), ("peer-away".into(), Severity::Critical));
        let stopped = PeerStatus { service: Service::Ending, ..down(2) };
        assert_eq!(kind(vec![peer(1), stopped]), ("peer-stopped".into(), Severity::Warning));
        let replaced = PeerStatus { address: peer(1).address, ..down(2) };
        assert_eq!(kind(vec![peer(1), replaced]), ("peer-replaced".into(), Severity::Warning));
    }

    #[test]
    fn a_node_knows_that_it_has_replaced_another() {
        let mut facts = facts(vec![peer(1), down(2)]);
        facts.cluster.as_mut().expect("a cluster").address = peer(2).address;
        assert_eq!(found(&facts)[0].kind, "peer-replaced");
        facts.cluster.as_mut().expect("a cluster").losses.insert(peer(2).group, UnixMs::new(1));
        assert_eq!(found(&facts)[0].effect, "No other node of group 'main' had the data.");
    }
}
