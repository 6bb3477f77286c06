//! Nodes disagree on users or on directives, so what a client gets depends on the node that a load
//! balancer has chosen. Or a directive looks like a mistake.

use super::away::is_away;
use super::board::Check;
use super::facts::Facts;
use super::rises::{Event, Rises};
use super::text::{name, prefix_words, some_of};
use super::{Problem, Severity};
use headcount_config::Config;
use headcount_replication::{SharedSettings, UserDigest, UserDigests};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

pub(crate) const CHECKS: &[Check] = &[directives, users, doubtful_prefixes, cluster_clients];

/// Time that a change of all nodes has to show in their health reports.
const AGREEMENT_MS: u64 = 3_000;
/// Time for which the requests of a cluster client are reported as a problem.
const RECENT_MS: u64 = 600_000;

/// The values that a health report leaves out. Reports of 0.5.0 leave out `primary-quorum no`.
static UNREPORTED: LazyLock<Vec<(&str, String)>> = LazyLock::new(|| {
    let mut config = Config::default();
    config.one_address.rules.quorum = false;
    named_directives(&config).collect()
});

/// The shared directives that health reports list by name.
fn named_directives(config: &Config) -> impl Iterator<Item = (&'static str, String)> + use<> {
    let quorum = if config.one_address.rules.quorum { "yes" } else { "no" };
    let local = prefix_words(config.one_address.levels.local.iter()).trim_matches('"').to_owned();
    let of_primary = [("primary-quorum", quorum.to_owned()), ("local-prefix", local)];
    config.recording_directives().into_iter().chain(of_primary)
}

/// Those of them that this node's health report lists.
pub(super) fn changed_directives(config: &Config) -> BTreeMap<String, String> {
    let changed = named_directives(config).filter(|it| !UNREPORTED.contains(it));
    changed.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// The directives that have to be the same on all nodes, with their values as arguments of CONFIG
/// SET.
fn shared_directives(settings: &SharedSettings) -> Vec<(&'static str, String)> {
    let single_server = if settings.single_server_view { "yes" } else { "no" };
    let recording = UNREPORTED.iter().map(|(name, default)| {
        (*name, format!("\"{}\"", settings.recording.get(*name).unwrap_or(default)))
    });
    let primary = ("primary-prefix", prefix_words(&settings.primary_prefixes));
    [primary, ("single-server-view", single_server.to_owned())]
        .into_iter()
        .chain(recording)
        .collect()
}

/// A node, and its settings.
struct Compared<'f> {
    name: String,
    settings: &'f SharedSettings,
    directives: Vec<(&'static str, String)>,
}

impl<'f> Compared<'f> {
    fn new(name: String, settings: &'f SharedSettings) -> Compared<'f> {
        let directives = shared_directives(settings);
        Compared { name, settings, directives }
    }
}

/// This node, and then the peers that answer and whose settings are known.
fn nodes(facts: &Facts) -> Option<Vec<Compared<'_>>> {
    let status = facts.cluster.as_ref()?;
    let own = Compared::new(
        format!("{} ({:08x})", status.address, status.node),
        facts.reports.get(&status.node)?.settings.as_ref()?,
    );
    let peers = status.peers.iter().filter(|peer| !is_away(peer)).filter_map(|peer| {
        Some(Compared::new(name(peer), facts.reports.get(&peer.node)?.settings.as_ref()?))
    });
    Some([own].into_iter().chain(peers).collect())
}

fn directives(facts: &Facts, _: &Rises) -> Option<Problem> {
    let (nodes, unset) = (nodes(facts)?, SharedSettings::default());
    let (mut names, mut sentences, mut arguments) = (Vec::new(), Vec::new(), Vec::new());
    for (at, (name, default)) in shared_directives(&unset).into_iter().enumerate() {
        let value_of = |node: &Compared<'_>| node.directives[at].1.clone();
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
        let advised = values.iter().max_by_key(|it| (**it != default, having(it).len()))?;
        arguments.push(format!("{name} {advised}"));
        names.push(name);
    }
    if names.is_empty() {
        return None;
    }
    let title = format!("The nodes disagree on {}", names.join(" and "));
    Some(
        Problem::new(Severity::Warning, "settings-differ", title)
            .effect(format!("What clients get depends on their node. {}", sentences.join(" ")))
            .advice("Set one value on all nodes, and in their configuration.")
            .command(format!("CLUSTER EACH CONFIG SET {}", arguments.join(" ")))
            .after(AGREEMENT_MS),
    )
}

fn users(facts: &Facts, _: &Rises) -> Option<Problem> {
    let nodes = nodes(facts)?;
    let (own, peers) = nodes.split_first()?;
    let mine = own.settings.users.as_ref()?;
    let differing = peers.iter().filter_map(|peer| {
        let theirs = peer.settings.users.as_ref().filter(|theirs| *theirs != mine)?;
        Some(format!("{} {}", peer.name, some_of(differences(mine, theirs).into_iter())))
    });
    let differing: Vec<String> = differing.collect();
    let problem = Problem::new(Severity::Warning, "users-differ", "The nodes disagree on users")
        .effect(format!(
            "A client may be refused on one node and admitted on another. Compared with {}: {}.",
            own.name,
            differing.join("; ")
        ))
        .advice("Compare ACL LIST. Set these users again, and make the nodes' files agree.")
        .command("ACL SETUSER <user> reset <rules>")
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

fn doubtful_prefixes(facts: &Facts, _: &Rises) -> Option<Problem> {
    let title = facts.config.doubtful_prefixes().into_iter().next()?;
    let problem = Problem::new(Severity::Hint, "prefix-doubtful", title)
        .effect("It selects only the keys that begin with exactly these characters.")
        .advice("Unless that is meant, name the beginnings of the keys instead, such as room:")
        .command("CONFIG GET *-prefix");
    Some(problem)
}

fn cluster_clients(facts: &Facts, rises: &Rises) -> Option<Problem> {
    rises.recent(Event::SlotsAsked, RECENT_MS, facts.now_ms)?;
    let sums = rises.recent(Event::ClusterWideSum, RECENT_MS, facts.now_ms)?;
    let title = "Cluster clients seem to use a node with single-server-view";
    let problem = Problem::new(Severity::Hint, "view-mismatch", title)
        .effect(
            "This node answers PUBSUB NUMSUB, DBSIZE, KEYS and SCAN for the whole cluster. A \
             cluster client adds up the replies of the nodes, and so gets too much.",
        )
        .advice("If the clients are cluster clients, set cluster-enabled yes on all nodes.")
        .since(sums.first_ms);
    facts.config.has_single_server_view().then_some(problem)
}
