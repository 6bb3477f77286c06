//! Problems between the nodes of a cluster.

use super::away::{RECONNECT_MS, is_away};
use super::board::Check;
use super::facts::Facts;
use super::rises::{Event, Rises};
use super::text::{listed, name, names, time};
use super::{Problem, Severity};
use headcount_replication::{PeerStatus, Remedy, Service, WorstProblem};

/// Checks whose problems the peers cannot see themselves.
pub(crate) const OWN_CHECKS: &[Check] = &[set_aside];
pub(crate) const CHECKS: &[Check] = &[
    removed,
    voter_log,
    no_quorum,
    missing_voters,
    removed_voter,
    peer_problems,
    loading_peers,
    clocks,
    lagging,
    views,
    foreign_voters,
];

/// Time for which an event is reported as a problem.
const RECENT_MS: u64 = 60_000;
/// Time for which a node without a disk reports that it has given up its keys.
const GAVE_UP_MS: u64 = 24 * 3_600_000;
/// Lag of a peer that users notice.
const LAG_MS: u64 = 5_000;
/// Time that nodes have to agree after a member has come or gone.
const AGREEMENT_MS: u64 = 60_000;

fn peers(facts: &Facts) -> &[PeerStatus] {
    facts.cluster.as_ref().map_or(&[], |status| &status.peers)
}

/// Reports that this node stays out of the cluster, which refuses its data.
fn removed(facts: &Facts, _: &Rises) -> Option<Problem> {
    let standoff = facts.cluster.as_ref()?.standoff.as_ref()?;
    let problem = Problem::new(Severity::Critical, "forgotten", standoff.title())
        .effect("What clients write to this node does not reach the cluster.")
        .advice(standoff.advice());
    Some(problem)
}

/// Reports that this node has given up its keys. A node with a disk says so until an operator has
/// deleted the files.
fn set_aside(facts: &Facts, _: &Rises) -> Option<Problem> {
    let gave_up_ms = facts.cluster.as_ref()?.gave_up_ms;
    let is_recent = |at_ms| !facts.has_disk && facts.now_ms.since(at_ms) < GAVE_UP_MS;
    let advice = match facts.folders_aside.last() {
        Some(folder) => {
            format!("Compare {} with the cluster, and then delete it.", folder.display())
        }
        None if gave_up_ms.is_some_and(is_recent) => {
            "The node has no disk, so these writes are lost.".to_owned()
        }
        None => return None,
    };
    let title =
        "This node has set its data aside and joined empty: it was removed, or had old data";
    let problem = Problem::new(Severity::Warning, "data-set-aside", title)
        .effect("What only this node had counted is missing from the cluster.")
        .advice(advice);
    Some(problem)
}

/// The worst problem of a peer, as it has reported it.
struct Reported<'f> {
    peer: &'f PeerStatus,
    worst: &'f WorstProblem,
    remedy: Option<&'f Remedy>,
}

/// The problems that other nodes have reported.
fn peer_problems(facts: &Facts, _: &Rises) -> Option<Problem> {
    let peers = peers(facts);
    // A peer announces that it is loading sooner than its health report says so.
    let serving = peers.iter().filter(|peer| !is_away(peer) && peer.service != Service::Loading);
    let reported = serving.filter_map(|peer| {
        let report = facts.reports.get(&peer.node)?;
        let remedy = report.details.as_ref().and_then(|details| details.remedy.as_ref());
        let reported = Reported { peer, worst: report.problem.as_ref()?, remedy };
        remedy.is_none_or(|remedy| remedy.kind != "loading").then_some(reported)
    });
    let reported: Vec<Reported<'_>> = reported.collect();
    let since_ms = reported.iter().map(|it| it.worst.since_ms).min()?;
    let first = reported.iter().min_by_key(|it| !it.worst.is_critical)?;
    let (severity, concerned) = match first.worst.is_critical {
        true => (Severity::Critical, "Clients of that node are affected."),
        false => (Severity::Warning, "Its clients notice little so far."),
    };
    let mut lines = reported.iter().map(|it| format!("{}: {}", name(it.peer), it.worst.title));
    let (title, effect) = match reported.len() {
        1 => (lines.next()?, first.remedy.map_or(concerned, |it| &it.effect).to_owned()),
        count => {
            let title = format!("{count} of {} other nodes have problems", peers.len());
            (title, format!("{}.", lines.collect::<Vec<_>>().join(". ")))
        }
    };
    let problem = Problem::new(severity, "peer-troubled", title).effect(effect).since(since_ms);
    Some(match first.remedy {
        Some(Remedy { advice, command, docs, .. }) => {
            Problem { command: command.clone(), ..problem }
                .advice(format!("On {}: {advice}", name(first.peer)))
                .docs(docs.clone())
        }
        None => problem.advice("The dashboard there, or GET /problems, says what to do."),
    })
}

fn loading_peers(facts: &Facts, _: &Rises) -> Option<Problem> {
    let peers = peers(facts);
    let is_loading = |peer: &&PeerStatus| peer.is_reached() && peer.service == Service::Loading;
    let loading: Vec<&PeerStatus> = peers.iter().filter(is_loading).collect();
    let verb = if loading.len() == 1 { "is" } else { "are" };
    let title = format!("{} {verb} loading data", names(&loading, peers.len()));
    let problem = Problem::new(Severity::Warning, "peer-loading", title)
        .effect(format!("Clients there get LOADING errors.{}", listed(&loading, peers.len())))
        .advice("Wait. `headcount status` on such a node says how far it has come.")
        .after(RECONNECT_MS);
    (!loading.is_empty()).then_some(problem)
}

fn lagging(facts: &Facts, _: &Rises) -> Option<Problem> {
    let peers = peers(facts);
    let is_late = |peer: &&PeerStatus| !is_away(peer) && facts.lag_ms(peer.node) > LAG_MS;
    let late: Vec<&PeerStatus> = peers.iter().filter(is_late).collect();
    let (who, lag_ms) = match late.iter().map(|peer| facts.lag_ms(peer.node)).max() {
        Some(lag_ms) => (names(&late, peers.len()), lag_ms),
        None => ("this node".to_owned(), facts.lag_ms(facts.cluster.as_ref()?.node)),
    };
    if lag_ms <= LAG_MS {
        return None;
    }
    let title = format!("Writes reach {who} {} late", time(lag_ms));
    Some(
        Problem::new(Severity::Warning, "peer-lags", title)
            .effect(format!("Clients there see older counts.{}", listed(&late, peers.len())))
            .advice("Look for a busy CPU, a slow disk or a slow network there.")
            .command("INFO replication")
            .since(facts.now_ms.saturating_sub(lag_ms)),
    )
}

fn clocks(facts: &Facts, _: &Rises) -> Option<Problem> {
    let peers = peers(facts);
    let limit_ms = u64::from(facts.config.cluster_clocks.warning_ms);
    // The connection is closed and made again as long as writes are refused.
    let is_refused = |peer: &PeerStatus| {
        peer.stamps_refused && peer.last_contact_ms.is_some_and(|silent_ms| silent_ms < RECENT_MS)
    };
    let is_off =
        |peer: &&PeerStatus| is_refused(peer) || !is_away(peer) && peer.clocks_differ_ms > limit_ms;
    let off: Vec<&PeerStatus> = peers.iter().filter(is_off).collect();
    let most_ms = off.iter().map(|peer| peer.clocks_differ_ms).max()?;
    let (names, most) = (names(&off, peers.len()), time(most_ms));
    let title = match off.len() {
        _ if most_ms <= limit_ms => format!("The clock of {names} was far ahead"),
        1 => format!("The clocks of this node and {names} differ by {most}"),
        _ => format!("Clocks differ from {names} by up to {most}"),
    };
    let (severity, effect) = match off.iter().any(|peer| is_refused(peer)) {
        true => (Severity::Critical, "Writes from there wait until the clocks agree."),
        false => (Severity::Warning, "Keys expire early or late, and the later SET may lose."),
    };
    Some(
        Problem::new(severity, "clocks-differ", title)
            .effect(format!("{effect}{}", listed(&off, peers.len())))
            .advice("Set the clocks by NTP on all machines.")
            .command("timedatectl")
            // Nodes that have just met accept each other's writes once they have compared clocks.
            .after(RECONNECT_MS),
    )
}

fn views(facts: &Facts, _: &Rises) -> Option<Problem> {
    let disagrees = facts.cluster.as_ref().is_some_and(|status| !status.view_agreed);
    // While a node is away, it cannot agree.
    let is_known = peers(facts).iter().any(is_away);
    let problem = Problem::new(
        Severity::Warning,
        "views-differ",
        "The nodes do not agree on who is a member",
    )
    .effect("Counts are right, but deleted keys keep taking memory.")
    .advice("Compare the members that each node knows, and remove those that are gone.")
    .command("CLUSTER NODES")
    .after(AGREEMENT_MS);
    (disagrees && !is_known).then_some(problem)
}

fn no_quorum(facts: &Facts, rises: &Rises) -> Option<Problem> {
    let stats = facts.consensus.as_ref()?;
    let reached = stats.members.iter().filter(|voter| voter.is_reachable).count();
    let needed = stats.read_quorum.max(stats.write_quorum);
    let failed = rises.recent(Event::NoQuorum, RECENT_MS, facts.now_ms);
    if stats.voters == 0 || reached >= needed && failed.is_none() {
        return None;
    }
    let title = match reached >= needed {
        true => "Linearizable keys have failed: too few voters answered in time".to_owned(),
        false => format!(
            "Linearizable keys are unavailable: {reached} of {} voters are reachable, {needed} are needed",
            stats.voters
        ),
    };
    let problem = Problem::new(Severity::Critical, "no-quorum", title)
        .effect("Commands on these keys get NOQUORUM errors. All other keys work.")
        .advice("See which voters are missing, and start them.")
        .command("CLUSTER VOTER LIST")
        .after(RECONNECT_MS);
    Some(match failed {
        Some(failed) => problem.since(failed.first_ms),
        None => problem,
    })
}

fn missing_voters(facts: &Facts, _: &Rises) -> Option<Problem> {
    let stats = facts.consensus.as_ref()?;
    if stats.voters > 0 || stats.missing.is_empty() {
        return None;
    }
    let missing = stats.missing.join(", ");
    Some(
        Problem::new(
            Severity::Critical,
            "voters-missing",
            "Linearizable keys wait for their first voters",
        )
        .effect("Commands on these keys get NOQUORUM errors until all voters have met once.")
        .advice(format!("Start these voters: {missing}."))
        .command("INFO linearizable")
        .after(RECONNECT_MS),
    )
}

/// CLUSTER FORGET leaves the voters of linearizable keys as they are, and ends all other reports
/// that the node is down.
fn removed_voter(facts: &Facts, _: &Rises) -> Option<Problem> {
    let (stats, status) = facts.consensus.as_ref().zip(facts.cluster.as_ref())?;
    let absent = stats.members.iter().filter(|voter| !voter.is_reachable);
    let mut addresses = absent.map(|voter| String::from_utf8_lossy(&voter.address));
    let address = addresses.find(|it| status.peers.iter().all(|peer| peer.address != *it))?;
    let title = format!("The voter at {address} is no member of the cluster");
    let problem = Problem::new(Severity::Warning, "voters-missing", title)
        .effect("It counts as a failed voter, so linearizable keys survive one failure less.")
        .advice("Make another node a voter by CLUSTER VOTER ADD, if there is one. Then run:")
        .command(format!("CLUSTER VOTER REMOVE {address}"))
        .docs("operate/voters.md#change-the-voters");
    Some(problem.after(RECONNECT_MS))
}

fn voter_log(facts: &Facts, _: &Rises) -> Option<Problem> {
    let has_failed = facts.consensus.as_ref().is_some_and(|stats| stats.has_failed);
    let problem = Problem::new(
        Severity::Critical,
        "voter-log-fails",
        "This node no longer votes: it cannot write the log of linearizable keys",
    )
    .effect("If a majority of the voters fails, linearizable keys are unavailable.")
    .advice("Free or repair the disk, then restart this node.")
    .command(format!("df -h {}", facts.config.dir.display()));
    has_failed.then_some(problem)
}

fn foreign_voters(facts: &Facts, _: &Rises) -> Option<Problem> {
    let foreign = &facts.consensus.as_ref()?.foreign_peers;
    let problem = Problem::new(
        Severity::Warning,
        "voters-differ",
        format!("{} has other settings for linearizable keys", foreign.first()?),
    )
    .effect("The two nodes cannot serve these keys together.")
    .advice("Give all nodes the same linearizable-prefix and linearizable-voters.")
    .command("CONFIG GET linearizable-*")
    .after(RECONNECT_MS);
    Some(problem)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use headcount_base::{NodeId, UnixMs};
    use headcount_replication::{ClientAddress, Health, HealthReport, NodeStatistics, Status};

    pub(crate) fn peer(node: u32) -> PeerStatus {
        PeerStatus {
            group: "main".to_owned(),
            node: NodeId::new(node),
            address: format!("10.0.0.{node}:8001"),
            health: Health::Alive,
            clients: ClientAddress::default(),
            service: Service::Since(1),
            out_age_ms: Some(1),
            in_age_ms: Some(1),
            last_contact_ms: Some(12),
            unconfirmed_batches: 0,
            unconfirmed_deltas: 0,
            lag_ms: 3,
            data_age_ms: 6,
            clock_offset_ms: Some(1),
            clocks_differ_ms: 0,
            stamps_refused: false,
            place: Default::default(),
            round_trip_ms: None,
            relay: None,
            bytes_in: 4,
            bytes_out: 5,
            syncing: false,
        }
    }

    pub(crate) fn facts(peers: Vec<PeerStatus>) -> Facts {
        let status =
            Status { group: "main".to_owned(), peers, view_agreed: true, ..Status::default() };
        Facts { now_ms: UnixMs::new(100_000), cluster: Some(status), ..Facts::healthy() }
    }

    fn found(facts: &Facts) -> Vec<Problem> {
        let rises = Rises::default();
        CHECKS.iter().filter_map(|check| check(facts, &rises)).collect()
    }

    #[test]
    fn a_removed_node_says_for_whom_it_waits() {
        let status = Status {
            standoff: Some(headcount_replication::Standoff::Awaits(vec![
                NodeId::new(7),
                NodeId::new(8),
            ])),
            ..Status::default()
        };
        let problems = found(&Facts { cluster: Some(status), ..Facts::healthy() });
        assert_eq!(problems[0].kind, "forgotten");
        assert!(problems[0].title.ends_with("waits for 00000007, 00000008"), "{problems:?}");
    }

    #[test]
    fn problems_of_other_nodes_are_told_here() {
        let mut facts = facts(vec![peer(1), peer(2), peer(3)]);
        let problem = |is_critical| {
            let title = "Memory is full".to_owned();
            Some(WorstProblem { is_critical, title, since_ms: UnixMs::new(50_000) })
        };
        facts.reports.insert(NodeId::new(1), HealthReport::default());
        assert!(found(&facts).is_empty());
        facts.reports.insert(
            NodeId::new(2),
            HealthReport { problem: problem(false), ..HealthReport::default() },
        );
        let problems = found(&facts);
        assert_eq!(problems[0].title, "10.0.0.2:8001 (00000002): Memory is full");
        assert_eq!(
            (problems[0].severity, problems[0].since_ms),
            (Severity::Warning, UnixMs::new(50_000))
        );
        facts.reports.insert(
            NodeId::new(3),
            HealthReport { problem: problem(true), ..HealthReport::default() },
        );
        let problems = found(&facts);
        assert_eq!(problems[0].title, "2 of 3 other nodes have problems");
        assert_eq!((problems.len(), problems[0].severity), (1, Severity::Critical));
    }

    #[test]
    fn the_lag_that_other_nodes_see_counts_too() {
        for (late, title) in [(2, "10.0.0.2:8001 (00000002)"), (0, "this node")] {
            let mut facts = facts(vec![peer(1), peer(2)]);
            facts.details.insert(
                NodeId::new(1),
                NodeStatistics {
                    lags_ms: [(NodeId::new(late), 9_000)].into(),
                    ..NodeStatistics::default()
                },
            );
            assert_eq!(found(&facts)[0].title, format!("Writes reach {title} 9 s late"));
        }
    }

    #[test]
    fn lag_and_clocks_are_measured() {
        let problems = found(&facts(vec![
            PeerStatus { lag_ms: 7_500, ..peer(1) },
            PeerStatus { clocks_differ_ms: 700, ..peer(2) },
            PeerStatus { clocks_differ_ms: 3_600_001, health: Health::Down, ..peer(3) },
        ]));
        let titles: Vec<_> = problems.iter().map(|problem| &problem.title).collect();
        assert_eq!(
            titles,
            [
                "The clocks of this node and 10.0.0.2:8001 (00000002) differ by 700 ms",
                "Writes reach 10.0.0.1:8001 (00000001) 7 s late"
            ]
        );
    }

    #[test]
    fn refused_writes_are_told_while_they_wait() {
        let refused = PeerStatus { stamps_refused: true, ..peer(1) };
        let problems = found(&facts(vec![refused.clone(), peer(2)]));
        assert_eq!(
            (problems[0].kind.clone(), problems[0].severity),
            ("clocks-differ".into(), Severity::Critical)
        );
        let gone = PeerStatus { last_contact_ms: Some(600_000), ..refused };
        assert!(found(&facts(vec![gone, peer(2)])).is_empty());
        let mut facts = facts(vec![peer(1), peer(2)]);
        facts.cluster.as_mut().expect("a cluster").refused_stamps = 1;
        assert!(found(&facts).is_empty(), "they were accepted since");
    }
}
