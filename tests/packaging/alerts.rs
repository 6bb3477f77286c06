//! Which alerts fire for a fault in a cluster of seven nodes and three groups. The tests generate
//! the series that Prometheus would scrape, and `promtool` evaluates the rules on them.

mod problems;

use crate::{ROOT, output_of};
use headcount_needs::needs;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::process::Command;
use tempfile::NamedTempFile;

/// The group of each node.
const GROUPS: [&str; 7] = ["main", "main", "main", "b", "b", "c", "c"];
/// Number of minutes before the fault, and with it.
const MINUTES: (usize, usize) = (2, 17);

/// The state of the cluster.
#[derive(Clone, Default)]
struct State {
    /// The nodes that have ended.
    dead: &'static [usize],
    /// Whether Prometheus drops the targets of these nodes, as it does for deleted pods.
    drops_targets: bool,
    /// The nodes that reach only each other. Prometheus reaches them.
    cut_off: &'static [usize],
    /// Two nodes that do not reach each other.
    broken_link: Option<[usize; 2]>,
    /// The nodes that are no members.
    removed: &'static [usize],
    /// The group that has no slots yet, and is getting some.
    new_group: Option<&'static str>,
    /// The group that has started again without its data.
    empty_group: Option<&'static str>,
    /// More metrics of each node, with their values in the notation of `promtool`, without a
    /// length.
    metrics: &'static [(&'static str, &'static str)],
    /// More series of single nodes.
    extra: Vec<ExtraSeries>,
}

/// A series of one node, which replaces the one that it would have otherwise.
#[derive(Clone)]
struct ExtraSeries {
    node: usize,
    name: &'static str,
    labels: String,
    values: &'static str,
}

impl State {
    fn members(&self) -> impl Iterator<Item = usize> {
        (0..GROUPS.len()).filter(|node| !self.removed.contains(node))
    }

    fn reaches(&self, node: usize, peer: usize) -> bool {
        !self.dead.contains(&peer)
            && self.cut_off.contains(&node) == self.cut_off.contains(&peer)
            && self.broken_link.is_none_or(|link| link != [node, peer] && link != [peer, node])
    }

    /// Returns the series of all targets, each with its value.
    fn series(&self) -> BTreeMap<String, String> {
        let mut all = BTreeMap::new();
        for node in self.members() {
            let mut add = |name: &str, labels: &str, value: String| {
                all.insert(format!(r#"{name}{{job="pods",instance="i{node}",{labels}}}"#), value);
            };
            let is_dead = self.dead.contains(&node);
            if !(is_dead && self.drops_targets) {
                add("up", "", u8::from(!is_dead).to_string());
            }
            if !is_dead {
                self.scrape(node, |name, labels, value| add(name, labels, value.to_string()));
                self.metrics.iter().for_each(|(name, values)| add(name, "", (*values).to_owned()));
                for extra in self.extra.iter().filter(|extra| extra.node == node) {
                    add(extra.name, &extra.labels, extra.values.to_owned());
                }
            }
        }
        all
    }

    fn scrape(&self, node: usize, mut add: impl FnMut(&str, &str, usize)) {
        add("headcount_build_info", "", 1);
        add("headcount_node_info", &format!(r#"node_id="n{node}",group="{}""#, GROUPS[node]), 1);
        add("headcount_cluster_peers", "", self.members().count() - 1);
        let reaches_all = self.members().all(|peer| self.reaches(node, peer));
        add(
            "headcount_cluster_view_agreed",
            "",
            (reaches_all || self.broken_link.is_some()).into(),
        );
        for peer in self.members().filter(|peer| *peer != node) {
            let labels = format!(r#"peer="n{peer}",address="a{peer}""#);
            add("headcount_peer_info", &format!(r#"{labels},group="{}""#, GROUPS[peer]), 1);
            let is_reached = self.reaches(node, peer);
            add("headcount_peer_connected", &labels, is_reached.into());
            add("headcount_peer_alive", &labels, is_reached.into());
            add("headcount_peer_lag_seconds", &labels, if is_reached { 0 } else { 60 });
        }
        for group in ["main", "b", "c"] {
            let labels = format!(r#"group="{group}""#);
            let nodes = || self.members().filter(|member| GROUPS[*member] == group);
            add("headcount_group_nodes", &labels, nodes().count());
            let (slots, arriving) = if self.new_group == Some(group) { (0, 100) } else { (100, 0) };
            add("headcount_group_slots", &labels, slots);
            add("headcount_group_slots_arriving", &labels, arriving);
            add("headcount_group_data_lost", &labels, (self.empty_group == Some(group)).into());
            let reached = nodes().filter(|peer| self.reaches(node, *peer)).count();
            add("headcount_group_nodes_reachable", &labels, reached);
        }
    }
}

/// Returns a test for `promtool`: a healthy cluster gets into `state`, and exactly the `alerts`
/// fire at any time afterwards. Each is written as `Name severity group`, and has to fire once.
fn case(name: &str, state: &State, alerts: &[&str]) -> Value {
    let (before, after) = (State::default().series(), state.series());
    let mut input = Vec::new();
    for series in before.keys().chain(after.keys().filter(|it| !before.contains_key(*it))) {
        let first = before.get(series).map_or("_", String::as_str);
        let then = after.get(series).map_or("stale".to_owned(), |it| format!("{it}x{}", MINUTES.1));
        let values = format!("{}{then}", format!("{first} ").repeat(MINUTES.0));
        input.push(json!({ "series": series, "values": values }));
    }
    let sample = |alert: &&str| {
        let words: Vec<&str> = alert.split(' ').collect();
        let group = words.get(2).map(|group| format!(r#"group="{group}""#)).unwrap_or_default();
        let labels =
            format!(r#"{{alertname="Headcount{}",severity="{}",{group}}}"#, words[0], words[1]);
        json!({ "labels": labels, "value": 1 })
    };
    let fired =
        r#"count by (alertname, severity, group) (max_over_time(ALERTS{alertstate="firing"}[1h]))"#;
    let (samples, end) = (alerts.iter().map(sample).collect::<Vec<_>>(), MINUTES.0 + MINUTES.1);
    let check = json!({ "expr": fired, "eval_time": format!("{end}m"), "exp_samples": samples });
    json!({ "name": name, "interval": "1m", "input_series": input, "promql_expr_test": [check] })
}

fn check(cases: &[Value]) {
    let rules = format!("{ROOT}/packaging/monitoring/alerts.yml");
    let file = NamedTempFile::new().expect("a file");
    let tests = json!({ "rule_files": [rules], "evaluation_interval": "1m", "tests": cases });
    std::fs::write(&file, tests.to_string()).expect("a file");
    if let Err(output) =
        output_of(Command::new("promtool").args(["test", "rules"]).arg(file.path()))
    {
        panic!("{output}");
    }
}

#[needs("promtool")]
#[test]
fn one_fault_fires_one_alert() {
    let healthy = State::default;
    let dead = |dead| State { dead, ..healthy() };
    let deleted = |dead| State { dead, drops_targets: true, ..healthy() };
    let cut_off = |cut_off| State { cut_off, ..healthy() };
    let all_groups = ["GroupDown critical main", "GroupDown critical b", "GroupDown critical c"];
    check(&[
        case("no fault", &healthy(), &[]),
        case("a dead node", &dead(&[3]), &["Down warning b"]),
        case("a deleted pod", &deleted(&[3]), &["PeerAway warning b"]),
        case("a node that is cut off", &cut_off(&[0]), &["PeerAway warning main"]),
        case("a dead group", &dead(&[5, 6]), &["GroupDown critical c"]),
        case("a deleted group", &deleted(&[5, 6]), &["GroupDown critical c"]),
        case("a group that is cut off", &cut_off(&[5, 6]), &["GroupDown critical c"]),
        case(
            "a group and a node",
            &dead(&[0, 5, 6]),
            &["GroupDown critical c", "Down warning main"],
        ),
        case("all nodes", &dead(&[0, 1, 2, 3, 4, 5, 6]), &all_groups),
        case("lost data", &State { empty_group: Some("b"), ..healthy() }, &["DataLost critical b"]),
        case("a link", &State { broken_link: Some([0, 1]), ..healthy() }, &["LinksDown warning"]),
    ]);
}

#[needs("promtool")]
#[test]
fn a_group_with_a_single_copy_fires_one_alert() {
    let removed = |removed| State { removed, ..State::default() };
    check(&[
        case("two nodes remain", &removed(&[0]), &[]),
        case("one node remains", &removed(&[4]), &["SingleCopy warning b"]),
        case("that one dies", &State { dead: &[3], ..removed(&[4]) }, &["GroupDown critical b"]),
        case("no node remains", &removed(&[3, 4]), &["GroupDown critical b"]),
    ]);
}

#[needs("promtool")]
#[test]
fn a_move_fires_an_alert_only_if_it_stalls() {
    const MOVING: (&str, &str) = ("headcount_cluster_slots_moving", "100");
    const PULLED: &str = "headcount_cluster_keys_pulled_total";
    let moving = |metrics| State { metrics, new_group: Some("c"), ..State::default() };
    let copying = moving(&[MOVING, (PULLED, "0+1000")]);
    let idle = moving(&[MOVING, (PULLED, "5")]);
    let to_nobody = State { removed: &[5, 6], ..copying.clone() };
    let held_up = State { dead: &[3], ..copying.clone() };
    check(&[
        case("keys are copied", &copying, &[]),
        case("no keys are copied", &idle, &["MoveStalled warning"]),
        case("the new group has no node", &to_nobody, &["MoveStalled warning"]),
        case("a node is away", &held_up, &["MoveStalled warning", "Down warning b"]),
    ]);
}

#[needs("promtool")]
#[test]
fn limits_fire_an_alert_only_if_they_refuse_much() {
    const ALLOWED: (&str, &str) = ("headcount_limits_allowed_total", "0+100");
    const REFUSED: &str = "headcount_limits_refused_total";
    let with = |metrics| State { metrics, ..State::default() };
    let all_groups = ["LimitsRefuse info main", "LimitsRefuse info b", "LimitsRefuse info c"];
    check(&[
        case("a few", &with(&[ALLOWED, (REFUSED, "0+5")]), &[]),
        case("a third", &with(&[ALLOWED, (REFUSED, "0+50")]), &all_groups),
    ]);
}

#[needs("promtool")]
#[test]
fn the_primary_fires_alerts_only_where_it_is_needed() {
    const NEEDED: (&str, &str) = ("headcount_primary_needed", "1");
    const PRIMARY: (&str, &str) = ("headcount_primary", "1");
    const FAILOVERS: (&str, &str) = ("headcount_primary_failovers_total", "0+1");
    let with = |metrics| State { metrics, ..State::default() };
    let in_all_groups = |alert: &str, metrics| {
        let alerts = ["main", "b", "c"].map(|group| format!("{alert} {group}"));
        case(alert, &with(metrics), &alerts.each_ref().map(String::as_str))
    };
    check(&[
        case("not needed", &with(&[(NEEDED.0, "0"), PRIMARY, FAILOVERS]), &[]),
        case("a rolling restart", &with(&[NEEDED, (FAILOVERS.0, "0 1 2 3")]), &[]),
        in_all_groups("TwoPrimaries critical", &[NEEDED, PRIMARY]),
        in_all_groups("Failovers warning", &[NEEDED, FAILOVERS]),
        in_all_groups("PrimaryNoQuorum critical", &[("headcount_primary_lacks_quorum", "1")]),
    ]);
}
