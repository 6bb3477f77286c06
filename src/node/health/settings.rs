//! Nodes disagree on users or on directives, so what a client gets depends on the node that a load
//! balancer has chosen.

use super::away::is_away;
use super::board::Check;
use super::facts::Facts;
use super::rises::Rises;
use super::text::{name, prefix_words, some_of};
use super::{Problem, Severity};
use headcount_replication::{PeerStatus, SharedSettings, UserDigest, UserDigests};
use std::collections::BTreeSet;

pub(crate) const CHECKS: &[Check] = &[directives, users];

/// Time that a change of all nodes has to show in their health reports.
const AGREEMENT_MS: u64 = 3_000;
/// Age of a connection at which a peer without a health report is taken for an earlier release.
const UNREPORTED_MS: u64 = 20_000;
/// Silence after which a missing health report says nothing about a peer's release.
const SILENT_MS: u64 = 3_000;
const DOCS: &str = "monitoring.md#nodes-that-disagree";

/// A directive that has to be the same on all nodes.
struct SharedDirective {
    name: &'static str,
    /// Returns the value as an argument of CONFIG SET.
    value: fn(&SharedSettings) -> String,
}

const DIRECTIVES: [SharedDirective; 2] = [
    SharedDirective { name: "primary-prefix", value: |it| prefix_words(&it.primary_prefixes) },
    SharedDirective {
        name: "single-server-view",
        value: |it| if it.single_server_view { "yes" } else { "no" }.to_owned(),
    },
];

/// A node, and its settings unless it runs an earlier release.
struct Compared<'f> {
    name: String,
    settings: Option<&'f SharedSettings>,
}

/// This node, and then the peers that answer and whose settings are known.
fn nodes(facts: &Facts) -> Option<Vec<Compared<'_>>> {
    let status = facts.cluster.as_ref()?;
    let own = Compared {
        name: format!("{} ({:08x})", status.address, status.node),
        settings: Some(facts.reports.get(&status.node)?.settings.as_ref()?),
    };
    let never_reports = |peer: &PeerStatus| {
        peer.out_age_ms.is_some_and(|age_ms| age_ms >= UNREPORTED_MS)
            && peer.last_contact_ms.is_some_and(|silent_ms| silent_ms < SILENT_MS)
    };
    let peers = status.peers.iter().filter(|peer| !is_away(peer)).filter_map(|peer| {
        let report = facts.reports.get(&peer.node);
        let settings = report.and_then(|report| report.settings.as_ref());
        (report.is_some() || never_reports(peer)).then(|| Compared { name: name(peer), settings })
    });
    Some([own].into_iter().chain(peers).collect())
}

fn directives(facts: &Facts, _: &Rises) -> Option<Problem> {
    let (nodes, unset) = (nodes(facts)?, SharedSettings::default());
    let (mut names, mut sentences, mut arguments) = (Vec::new(), Vec::new(), Vec::new());
    for SharedDirective { name, value } in DIRECTIVES {
        let value_of = |node: &Compared<'_>| value(node.settings.unwrap_or(&unset));
        let having =
            |it: &str| nodes.iter().filter(|node| value_of(node) == it).collect::<Vec<_>>();
        let values: BTreeSet<String> = nodes.iter().map(value_of).collect();
        if values.len() < 2 {
            continue;
        }
        let places = values.iter().map(|it| {
            format!("{it} on {}", some_of(having(it).iter().map(|node| node.name.clone())))
        });
        sentences.push(format!("{name} is {}.", places.collect::<Vec<_>>().join("; ")));
        // All nodes advise the same: the most common value that somebody has set.
        let advised = values.iter().max_by_key(|it| (**it != value(&unset), having(it).len()))?;
        arguments.push(format!("{name} {advised}"));
        names.push(name);
    }
    if names.is_empty() {
        return None;
    }
    let earlier =
        some_of(nodes.iter().filter(|it| it.settings.is_none()).map(|it| it.name.clone()));
    let upgrade = match earlier.is_empty() {
        true => String::new(),
        false => format!("Upgrade {earlier}: earlier releases do not have these directives. "),
    };
    let title = format!("The nodes disagree on {}", names.join(" and "));
    Some(
        Problem::new(Severity::Warning, "settings-differ", title)
            .effect(format!("What clients get depends on their node. {}", sentences.join(" ")))
            .advice(format!("{upgrade}Set one value on all nodes, and in their configuration."))
            .command(format!("CLUSTER EACH CONFIG SET {}", arguments.join(" ")))
            .docs(DOCS)
            .after(AGREEMENT_MS),
    )
}

fn users(facts: &Facts, _: &Rises) -> Option<Problem> {
    let nodes = nodes(facts)?;
    let (own, peers) = nodes.split_first()?;
    let mine = own.settings?.users.as_ref()?;
    let differing = peers.iter().filter_map(|peer| {
        let theirs = peer.settings?.users.as_ref().filter(|theirs| *theirs != mine)?;
        Some(format!("{} {}", peer.name, some_of(differences(mine, theirs).into_iter())))
    });
    let differing: Vec<String> = differing.collect();
    let problem = Problem::new(Severity::Warning, "users-differ", "The nodes disagree on users")
        .effect(format!(
            "A client may be refused on one node and admitted on another. Compared with {}: {}.",
            own.name,
            differing.join("; ")
        ))
        .advice("Compare ACL LIST. Set these users on all nodes, and in their configuration.")
        .command("CLUSTER EACH ACL SETUSER <user> reset <rules>")
        .docs(DOCS)
        .after(AGREEMENT_MS);
    (!differing.is_empty()).then_some(problem)
}

/// Describes how a peer's users differ from this node's.
fn differences(mine: &UserDigests, theirs: &UserDigests) -> Vec<String> {
    let names_all = |users: &UserDigests| users.others == UserDigest::default();
    let names: BTreeSet<&Vec<u8>> = mine.named.keys().chain(theirs.named.keys()).collect();
    let named = names.into_iter().filter_map(|name| {
        let difference = match (mine.named.get(name), theirs.named.get(name)) {
            (Some(_), None) if names_all(theirs) => "lacks the user",
            (None, Some(_)) if names_all(mine) => "has the further user",
            (Some(one), Some(other)) => {
                match (one.passwords == other.passwords, one.permissions == other.permissions) {
                    (true, true) => return None,
                    (true, false) => "has other permissions for",
                    (false, true) => "has other passwords for",
                    (false, false) => "has other passwords and permissions for",
                }
            }
            _ => return None,
        };
        Some(format!("{difference} '{}'", name.escape_ascii()))
    });
    let mut differences: Vec<String> = named.collect();
    if differences.is_empty() || mine.others != theirs.others {
        differences.push("differs in users that are not compared by name".to_owned());
    }
    differences
}

#[cfg(test)]
mod tests {
    use super::super::peers::tests::{facts, peer};
    use super::*;
    use headcount_replication::HealthReport;

    #[test]
    fn an_earlier_release_disagrees_only_on_directives_that_are_set() {
        let found = |single_server_view| {
            let named = [(b"ann".to_vec(), UserDigest::default())].into();
            let users = Some(UserDigests { named, ..UserDigests::default() });
            let settings = Some(SharedSettings { single_server_view, users, ..Default::default() });
            let mut facts = facts(vec![peer(1)]);
            facts.reports.insert(0, HealthReport { settings, ..HealthReport::default() });
            facts.reports.insert(1, HealthReport::default());
            CHECKS.iter().filter_map(|check| check(&facts, &Rises::default())).collect::<Vec<_>>()
        };
        assert!(found(false).is_empty());
        let [problem] = &found(true)[..] else { panic!("one problem") };
        assert_eq!(problem.title, "The nodes disagree on single-server-view");
        assert!(problem.advice.starts_with(&format!("Upgrade {}", name(&peer(1)))));
    }
}
