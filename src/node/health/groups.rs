//! Problems of groups of nodes, and of the moves between them.

use super::away::{RECONNECT_MS, is_away, successor_group};
use super::board::Check;
use super::facts::Facts;
use super::moves::Stall;
use super::rises::Rises;
use super::text::{grouped, name};
use super::{Problem, Severity};
use headcount_base::{FIRST_GROUP, KEY_SLOTS};
use headcount_replication::{GroupStatus, Status};

/// Checks whose problems come before those of single nodes.
pub(crate) const OUTAGES: &[Check] = &[data_lost, group_down];
pub(crate) const CHECKS: &[Check] = &[single_copy, pair, only_node, stalled_move];

/// Formats the names of groups, as in `group 'a'` or `the groups 'a', 'b'`.
pub(super) fn named(groups: &[GroupStatus<'_>]) -> String {
    let names: Vec<String> = groups.iter().map(|group| format!("'{}'", group.name)).collect();
    format!("{} {}", if names.len() == 1 { "group" } else { "the groups" }, names.join(", "))
}

/// Returns the share of all key slots that these groups have.
fn percent(groups: &[GroupStatus<'_>]) -> usize {
    (100 * groups.iter().map(|group| group.slots).sum::<usize>()).div_ceil(KEY_SLOTS)
}

/// Returns the command that restores the keys of these groups.
fn restore(groups: &[GroupStatus<'_>]) -> String {
    let options: Vec<String> = groups.iter().map(|it| format!("--group {}", it.name)).collect();
    format!("headcount restore BACKUP {}", options.join(" "))
}

fn data_lost(facts: &Facts, _: &Rises) -> Option<Problem> {
    let status = facts.cluster.as_ref()?;
    let groups = status.groups_lost();
    let since_ms = groups.iter().filter_map(|group| status.losses.get(group.name)).min()?;
    let title = format!("The data of {} is lost", named(&groups));
    let problem = Problem::new(Severity::Critical, "data-lost", title)
        .effect(format!(
            "Nodes that have started empty answer for {} % of the key slots. Earlier keys are \
             missing there, and counters have begun again at 0.",
            percent(&groups)
        ))
        .advice(
            "If a former node still has its dir, start it. Otherwise restore a backup from before \
             the loss, which keeps what was counted since:",
        )
        .command(restore(&groups));
    Some(problem.since(*since_ms))
}

fn group_down(facts: &Facts, _: &Rises) -> Option<Problem> {
    // A node that stays out reaches no group, however healthy that is.
    let groups = facts.cluster.as_ref().filter(|it| it.standoff.is_none())?.groups_down();
    let first = groups.first()?.name;
    let title = format!("No node of {} can be reached", named(&groups));
    let percent = percent(&groups);
    let (whose, group) = if groups.len() == 1 { ("its", first) } else { ("each group's", "NAME") };
    let problem = Problem::new(Severity::Critical, "group-down", title)
        .effect(format!(
            "Commands on {percent} % of the key slots fail with CLUSTERDOWN or UNAVAILABLE."
        ))
        .advice(format!(
            "Start one of {whose} nodes again. If their data is lost, start an empty node with \
             `cluster-group {group}`, and run:"
        ))
        .command(restore(&groups));
    Some(problem.after(RECONNECT_MS))
}

/// Number of nodes of a group that run, as far as this node knows.
fn copies(status: &Status, group: &str) -> usize {
    let peers = status.peers.iter().filter(|peer| peer.group == group && !is_away(peer));
    peers.count() + usize::from(status.group == group)
}

fn single_copy(facts: &Facts, _: &Rises) -> Option<Problem> {
    // A node that is cut off from all others knows nothing of their copies.
    let status = facts.cluster.as_ref().filter(|it| !it.peers.iter().all(is_away))?;
    let mut groups = status.groups();
    groups.retain(|group| group.slots + group.arriving > 0 && copies(status, group.name) == 1);
    let title = match groups.len() {
        0 => return None,
        1 => format!("Only one node has the keys of {}", named(&groups)),
        _ => format!("Only one node each has the keys of {}", named(&groups)),
    };
    let advice: Vec<String> = groups.iter().map(|it| second_copy(status, it.name)).collect();
    let problem = Problem::new(Severity::Warning, "single-copy", title)
        .effect("If that node fails, its keys are unavailable. If its disk fails, they are lost.")
        .advice(advice.join(" "));
    Some(problem.after(RECONNECT_MS))
}

/// Says how a group gets a second node.
fn second_copy(status: &Status, group: &str) -> String {
    let directive = format!("`cluster-group {group}`");
    let mut away = status.peers.iter().filter(|peer| peer.group == group && is_away(peer));
    // A node that was replaced within its group is not missing.
    let away = away.find(|old| successor_group(status, old) != Some(group));
    match (away, away.and_then(|old| successor_group(status, old))) {
        (Some(old), Some(joined)) => format!(
            "The new node at {} has joined '{joined}' instead. Stop it, empty its dir, and start it \
             with {directive}.",
            old.address
        ),
        (Some(old), None) => {
            format!("Start {} again, or a new node with {directive}.", name(old))
        }
        (None, _) if group == FIRST_GROUP => format!("Start another node with {directive}."),
        (None, _) => format!(
            "Start another node with {directive}. A node that was started without this has joined \
             '{FIRST_GROUP}': stop it, and empty its dir first."
        ),
    }
}

/// A cluster of one node has a single copy, too, but no more risk than a server without peers.
fn pair(facts: &Facts, _: &Rises) -> Option<Problem> {
    let needs_majority = facts.config.one_address.rules.quorum && facts.levels.need_primary();
    let mut groups = facts.cluster.as_ref().filter(|_| needs_majority)?.groups();
    let members = |name: &str| facts.members().filter(|member| member.group == name).count();
    groups.retain(|group| group.slots > 0 && members(group.name) == 2);
    let first = groups.first()?.name;
    let title = format!("There are only two nodes in {}", named(&groups));
    let problem = Problem::new(Severity::Warning, "group-of-two", title)
        .effect(
            "If one of the two fails, the other has no majority. It then counts, reads and \
             updates, but refuses decisions, such as SET NX, pops and scripts.",
        )
        .advice(format!("Start a third node with `cluster-group {first}`."));
    Some(problem.after(RECONNECT_MS))
}

fn only_node(facts: &Facts, _: &Rises) -> Option<Problem> {
    let status = facts.cluster.as_ref().filter(|it| it.peers.is_empty() && !facts.is_isolated)?;
    let problem = Problem::new(Severity::Hint, "only-node", "The cluster has no other node")
        .effect("If this node fails, its keys are unavailable.")
        .advice(format!(
            "Start another node with `cluster-peer {}` and `cluster-group {}`.",
            status.address, status.group
        ));
    Some(problem.after(RECONNECT_MS))
}

fn stalled_move(facts: &Facts, _: &Rises) -> Option<Problem> {
    let stall = facts.stall.as_ref()?;
    let slots: u64 = facts.moves.iter().map(|it| it.slots).sum();
    let title = format!("The move of {} key slots has stalled", grouped(slots));
    let problem = Problem::new(Severity::Warning, "move-stalled", title)
        .effect(format!(
            "It waits for {}. Until it ends, both groups hold its keys, and deleted keys keep taking \
             memory.",
            stall.cause()
        ))
        .after(RECONNECT_MS);
    let status = facts.cluster.as_ref()?;
    let is_source = |group: &GroupStatus<'_>| facts.moves.iter().any(|it| it.from == group.name);
    let lacks_keys = status.groups_down().iter().chain(&status.groups_lost()).any(is_source);
    Some(match stall {
        // Without the lost nodes the move would end, and the new group would refuse the backup.
        Stall::Away(_) if lacks_keys => problem
            .advice(
                "Start the nodes that are away. If the old group has lost its data, cancel the move \
                 before you remove any node, and move slots only after the restore:",
            )
            .command("CLUSTER CANCELSLOTMIGRATIONS")
            .docs("operate/recovery.md#a-group-is-lost"),
        Stall::Away(_) => problem.advice(
            "A move needs every node. Start those that are away, or remove those that are gone for \
             good by CLUSTER FORGET. It then goes on by itself.",
        ),
        Stall::Idle { since_ms, .. } => problem
            .advice("Look for a failing disk or a blocked connection there. This lists all that it waits for:")
            .command("CLUSTER GETSLOTMIGRATIONS")
            .since(*since_ms),
    })
}

#[cfg(test)]
mod tests {
    use super::super::away::tests::down;
    use super::super::moves::{Tracker, tests::moving};
    use super::super::peers::tests::{facts, peer};
    use super::*;
    use headcount_base::UnixMs;
    use headcount_replication::{PeerStatus, Service, Standoff};

    /// Returns the problems of outages, copies and moves. The groups of these tests are pairs.
    fn found(facts: &Facts) -> Vec<Problem> {
        let all = OUTAGES.iter().chain(CHECKS).filter_map(|check| check(facts, &Rises::default()));
        all.filter(|problem| problem.kind != "group-of-two").collect()
    }

    /// Returns the facts of a node of `main`, from which `b` has taken 100 slots.
    fn divided(peers: Vec<PeerStatus>) -> Facts {
        let mut facts = moving(100, [0, 0]);
        let status = facts.cluster.as_mut().expect("a cluster");
        (0..2).for_each(|_| status.slot_map.step());
        status.peers = peers;
        facts
    }

    fn in_b(peer: PeerStatus) -> PeerStatus {
        PeerStatus { group: "b".to_owned(), ..peer }
    }

    #[test]
    fn a_group_is_down_once_all_of_its_nodes_are() {
        assert!(found(&divided(vec![in_b(peer(1)), in_b(peer(2)), peer(3)])).is_empty());
        let problem = found(&divided(vec![in_b(down(1)), in_b(down(2)), peer(3)])).remove(0);
        assert_eq!(problem.title, "No node of group 'b' can be reached");
        assert!(problem.effect.starts_with("Commands on 1 % of the key slots fail"), "{problem:?}");
        assert!(problem.advice.contains("`cluster-group b`"), "{problem:?}");
        assert_eq!(problem.command.as_deref(), Some("headcount restore BACKUP --group b"));
    }

    #[test]
    fn a_node_that_stays_out_advises_no_restore_of_other_groups() {
        let mut facts = divided(vec![in_b(down(1))]);
        facts.cluster.as_mut().expect("a cluster").standoff = Some(Standoff::OnlyCopy);
        assert!(group_down(&facts, &Rises::default()).is_none());
    }

    #[test]
    fn data_is_lost_once_an_empty_node_answers_for_slots() {
        let lost = |peer: PeerStatus| {
            let group = peer.group.clone();
            let mut facts = divided(vec![peer]);
            facts.cluster.as_mut().expect("a cluster").losses.insert(group, UnixMs::new(7_000));
            data_lost(&facts, &Rises::default())
        };
        let problem = lost(in_b(peer(1))).expect("a problem");
        assert_eq!(
            (&*problem.title, problem.since_ms),
            ("The data of group 'b' is lost", UnixMs::new(7_000))
        );
        assert_eq!(problem.command.as_deref(), Some("headcount restore BACKUP --group b"));
        assert!(lost(in_b(PeerStatus { service: Service::Loading, ..peer(1) })).is_none());
        assert!(lost(PeerStatus { group: "drained".to_owned(), ..peer(1) }).is_none());
    }

    #[test]
    fn a_single_copy_names_the_group_that_a_new_node_needs() {
        let replacement = PeerStatus { address: peer(2).address, ..peer(4) };
        for (others, advice) in [
            (vec![], "Start another node with `cluster-group b`. A node that was started without"),
            (vec![in_b(down(2))], "Start 10.0.0.2:8001 (00000002) again, or a new node with"),
            (vec![in_b(down(2)), replacement], "The new node at 10.0.0.2:8001 has joined 'main'"),
        ] {
            let problems = found(&divided([vec![in_b(peer(1)), peer(3)], others].concat()));
            assert_eq!(problems.len(), 1, "{problems:?}");
            assert_eq!(problems[0].title, "Only one node has the keys of group 'b'");
            assert!(problems[0].advice.starts_with(advice), "{problems:?}");
            assert!(problems[0].advice.contains("`cluster-group b`"), "{problems:?}");
        }
    }

    #[test]
    fn only_groups_with_keys_need_copies() {
        assert!(found(&facts(vec![peer(1), in_b(peer(2))])).is_empty());
        assert!(found(&facts(vec![down(1), down(2)])).is_empty(), "the others may have copies");
        assert_eq!(found(&facts(vec![]))[0].severity, Severity::Hint);
    }

    #[test]
    fn a_move_from_a_lost_group_has_to_be_cancelled() {
        let command = |lost: &str| {
            let mut facts = moving(100, [0, 0]);
            let status = facts.cluster.as_mut().expect("a cluster");
            (status.peers[2], status.service) = (down(3), Service::Since(1));
            status.losses.insert(lost.to_owned(), UnixMs::new(1));
            (facts.moves, facts.stall) = Tracker::default().follow(&facts);
            stalled_move(&facts, &Rises::default()).expect("a problem").command
        };
        assert_eq!(command("main").as_deref(), Some("CLUSTER CANCELSLOTMIGRATIONS"));
        assert_eq!(command("b"), None);
    }

    #[test]
    fn a_move_stalls_without_any_one_member() {
        let effect = |change: fn(&mut Vec<PeerStatus>)| {
            let mut facts = moving(100, [0, 0]);
            change(&mut facts.cluster.as_mut().expect("a cluster").peers);
            (facts.moves, facts.stall) = Tracker::default().follow(&facts);
            stalled_move(&facts, &Rises::default()).map(|problem| problem.effect)
        };
        assert_eq!(effect(|_| {}), None);
        let away = effect(|peers| peers[2] = down(3)).expect("a problem");
        assert!(away.starts_with("It waits for 10.0.0.3:8001 (00000003)."), "{away}");
    }
}
