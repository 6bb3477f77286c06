//! Each kind of problem fires one alert: the one that docs/reference/problems.md names.

use super::{ExtraSeries, State, case, check};
use crate::ROOT;
use headcount_needs::needs;
use headcount_node::health::{PROBLEM_KINDS, ProblemKind};

impl State {
    fn with(
        mut self,
        node: usize,
        name: &'static str,
        labels: &str,
        values: &'static str,
    ) -> State {
        self.extra.push(ExtraSeries { node, name, labels: labels.to_owned(), values });
        self
    }

    fn with_problem(self, node: usize, kind: &str, severity: &'static str) -> State {
        self.with(node, "headcount_problem", &format!(r#"kind="{kind}""#), severity)
    }
}

/// Returns what other metrics show while node 0 reports a problem. It concerns the group `main`.
fn cause_of(kind: &str) -> State {
    let healthy = State::default;
    let with = |name, values| healthy().with(0, name, "", values);
    let nearly = |used, limit| with(used, "95").with(0, limit, "", "100");
    match kind {
        "group-down" => State { cut_off: &[0, 1, 2], ..healthy() },
        "data-lost" => State { empty_group: Some("main"), ..healthy() },
        "single-copy" => State { removed: &[1, 2], ..healthy() },
        "peer-stopped" => State { dead: &[1], ..healthy() },
        "peer-away" | "peer-silent" => State { cut_off: &[1], ..healthy() },
        "peer-replaced" => State { dead: &[1], drops_targets: true, ..healthy() },
        "link-down" | "link-one-way" => State { broken_link: Some([0, 1]), ..healthy() },
        "peer-lags" => {
            healthy().with(0, "headcount_peer_lag_seconds", r#"peer="n1",address="a1""#, "20")
        }
        "peer-loading" => healthy().with(1, "headcount_loading", "", "1"),
        "peer-troubled" => healthy().with_problem(1, "disk-slow", "2"),
        "move-stalled" => with("headcount_cluster_slots_moving", "100"),
        "views-differ" => with("headcount_cluster_view_agreed", "0"),
        "clocks-differ" => with("headcount_cluster_clocks_off", "1"),
        "primary-no-quorum" => with("headcount_primary_lacks_quorum", "1"),
        "loading" => with("headcount_loading", "1"),
        "log-fails" => with("headcount_log_last_write_success", "0"),
        "voter-log-fails" => with("headcount_linearizable_log_failed", "1"),
        "backup-fails" => with("headcount_backup_last_success", "0"),
        "certificate" => with("headcount_tls_certificate_expiry_timestamp_seconds", "86400"),
        "clients-refused" => with("headcount_connections_rejected_total", "0+1"),
        "clients-nearly-refused" => nearly("headcount_clients_connected", "headcount_clients_max"),
        "memory-nearly-full" => nearly("headcount_memory_used_bytes", "headcount_memory_max_bytes"),
        _ => healthy(),
    }
}

/// Returns an alert as [`case`] takes it, with the severity and the scope that the reference names
/// for a problem that is a warning.
fn documented_alert(page: &str, alert: &str) -> Option<String> {
    page.lines().find_map(|row| {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        let [_, name, severity, scope, ..] = cells[..] else { return None };
        let severity = if severity == "critical" { severity } else { "warning" };
        let group = if scope == "cluster" { "" } else { " main" };
        (name == format!("`{alert}`")).then(|| format!("{alert} {severity}{group}"))
    })
}

#[needs("promtool")]
#[test]
fn every_kind_of_problem_fires_its_alert() {
    let page =
        std::fs::read_to_string(format!("{ROOT}/docs/reference/problems.md")).expect("a page");
    let cases = PROBLEM_KINDS.iter().map(|ProblemKind { name: kind, alert, .. }| {
        let alert = documented_alert(&page, alert).unwrap_or_else(|| panic!("{kind} has no alert"));
        case(kind, &cause_of(kind).with_problem(0, kind, "2"), &[&alert])
    });
    check(&cases.collect::<Vec<_>>());
}

#[needs("promtool")]
#[test]
fn an_alert_has_the_worst_severity_of_a_lasting_problem() {
    let with = |kind, severity| State::default().with_problem(0, kind, severity);
    let absent =
        PROBLEM_KINDS.iter().fold(State::default(), |it, kind| it.with_problem(0, kind.name, "0"));
    let on_two_nodes = with("garbage-held", "2").with_problem(3, "garbage-held", "3");
    let in_two_metrics = with("memory-full", "3").with(0, "headcount_writes_refused", "", "1");
    check(&[
        case("no problem", &absent, &[]),
        case("a moment", &with("no-quorum", "3 0").with_problem(0, "disk-slow", "2 0"), &[]),
        case("a hint", &with("memory-only", "1"), &["NodeProblem info main"]),
        case("on two nodes", &on_two_nodes, &["ClusterProblem critical"]),
        case("in two metrics", &in_two_metrics, &["RefusesWrites critical main"]),
    ]);
}
