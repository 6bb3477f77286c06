//! Checks that the tables of commands, problems, metrics and INFO fields in docs/reference match
//! their sources. `UPDATE_EXPECT=1 cargo test --test library docs` rewrites them.

use crate::generated::check_part;
use headcount_command::{registry, table::reference};
use headcount_http::{GROUP_ROWS, METRIC_SECTIONS, MetricRow, PEER_ROWS};
use headcount_node::health::{PROBLEM_KINDS, ProblemKind};
use std::collections::BTreeSet;

#[test]
fn commands_are_documented_from_the_table() {
    check_part("docs/reference/commands.md", &reference::markdown());
}

#[test]
fn every_command_is_in_the_reference() {
    let text = reference::markdown();
    let lists = text.lines().filter_map(|line| Some(line.split_once(":** ")?.1));
    let items = lists.flat_map(|list| list.split(", "));
    let listed: BTreeSet<&str> =
        items.filter_map(|item| item.trim_start_matches('[').split([']', '†']).next()).collect();
    let commands = registry::all().iter().filter(|entry| entry.command.subcommands.is_empty());
    let names = commands.map(|entry| entry.full_name.replace('|', " ").to_ascii_uppercase());
    let missing: Vec<String> = names.filter(|name| !listed.contains(name.as_str())).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn problems_are_documented_from_their_kinds() {
    let rows: String = PROBLEM_KINDS.iter().map(problem_row).collect();
    let table = format!("\n| kind | severity | meaning | alert |\n|---|---|---|---|\n{rows}");
    check_part("docs/reference/problems.md", &table);
}

fn problem_row(ProblemKind { name, severities, alert, docs, meaning }: &ProblemKind) -> String {
    let severities = Vec::from_iter(severities.iter().map(|it| format!("{it:?}").to_lowercase()));
    format!("| [`{name}`](../{docs}) | {} | {meaning} | {alert} |\n", severities.join(", "))
}

#[test]
fn metrics_and_fields_are_documented_from_their_rows() {
    let lines = [("Peers", PEER_ROWS), ("Groups", GROUP_ROWS)];
    let sections = METRIC_SECTIONS.iter().chain(&lines).map(|(title, rows)| {
        let shared = rows.chunk_by(|one, next| !one.metric.is_empty() && one.metric == next.metric);
        let rows: String = shared.map(metric_row).collect();
        format!("\n## {title}\n\n| INFO field | metric | meaning |\n|---|---|---|\n{rows}")
    });
    check_part("docs/reference/metrics.md", &sections.collect::<String>());
}

/// Returns one line of the table for all rows that share a metric.
fn metric_row(rows: &[MetricRow]) -> String {
    let list = |part: fn(&MetricRow) -> &'static str| {
        let parts = rows.iter().map(part).filter(|part| !part.is_empty());
        Vec::from_iter(parts.map(|part| format!("`{part}`"))).join(", ")
    };
    let MetricRow { metric, labels, help, .. } = rows[0];
    let metric = match (metric, labels) {
        ("", _) => String::new(),
        (_, []) => format!("`{metric}`"),
        _ => format!("`{metric}{{{}}}`", labels.join(",")),
    };
    let values = match list(|row| row.label_value) {
        none if none.is_empty() => none,
        values => format!(" The label is one of {values}."),
    };
    format!("| {} | {metric} | {help}{values} |\n", list(|row| row.field))
}
