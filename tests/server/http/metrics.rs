//! The problems in `/metrics`, and the agreement of code, metrics, alerts and manual.
//! `tests/packaging/alerts` checks that each kind of problem fires its alert.

use super::{ROOT, get, request, server};
use crate::support::certificates::Authority;
use crate::support::{Server, eventually, free_port, show};
use headcount_client::Reply;
use std::collections::BTreeSet;
use std::fs;

fn read(path: &str) -> String {
    fs::read_to_string(format!("{ROOT}/{path}")).expect(path)
}

/// Returns the name after each occurrence of `start`.
fn names_after<'t>(text: &'t str, start: &str) -> BTreeSet<&'t str> {
    let is_end = |it: char| !it.is_ascii_alphanumeric() && !"_-".contains(it);
    text.split(start).skip(1).filter_map(|rest| rest.split(is_end).next()).collect()
}

/// Returns the words in backticks in the first column of the tables that begin with `head`.
fn first_column<'t>(page: &'t str, head: &str) -> BTreeSet<&'t str> {
    let tables = page.split("\n\n").filter(|block| block.starts_with(head));
    let rows = tables.flat_map(|table| table.lines().skip(2));
    let cells = rows.filter_map(|row| row.split('|').nth(1));
    cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect()
}

#[track_caller]
fn assert_same(one: &BTreeSet<&str>, other: &BTreeSet<&str>) {
    let differing = one ^ other;
    assert!(differing.is_empty() && !one.is_empty(), "only one list has {differing:?}");
}

#[test]
fn code_and_metrics_have_the_same_kinds_of_problems() {
    let files = glob::glob(&format!("{ROOT}/src/node/**/*.rs")).expect("a pattern").flatten();
    let code: String = files.map(|path| fs::read_to_string(path).expect("a file")).collect();
    let kinds = code.split("Problem::new(").skip(1).filter_map(|it| it.split('"').nth(1)).collect();
    let (_server, port) = server(&[]);
    assert_same(&kinds, &names_after(&get(port, "/metrics").2, "headcount_problem{kind=\""));
}

/// Returns two nodes with all features that add metrics or fields, and the first one's HTTP port.
fn nodes_with_all_features(authority: &Authority) -> ([Server; 2], u16) {
    let peers = free_port();
    let shared = format!("--linearizable-voters 127.0.0.1:{peers} --linearizable-prefix id:");
    let tls = format!("--tls-port {} {}", free_port(), authority.flags().join(" "));
    let flags = format!("--cluster-port {peers} {shared} --appendonly yes {tls}");
    let (first, port) = server(&Vec::from_iter(flags.split(' ')));
    eventually("it has loaded", || show(&first.connect().call(&["SET", "id:1", "1"])) == "OK");
    let own = free_port();
    let flags =
        format!("--cluster-port {own} --cluster-peer 127.0.0.1:{peers} {shared} --appendonly yes");
    let (second, _) = server(&Vec::from_iter(flags.split(' ')));
    eventually("the nodes have met", || first.info("peer0").is_some());
    ([first, second], port)
}

fn info_fields(server: &Server) -> BTreeSet<String> {
    let Ok(Reply::Bulk(text)) = server.connect().call(&["INFO"]) else { panic!("a text") };
    let text = String::from_utf8_lossy(&text);
    text.lines().filter_map(|line| Some(line.split_once(':')?.0.to_owned())).collect()
}

#[test]
fn the_reference_has_all_metrics_and_alerts() {
    let authority = Authority::new();
    let (_nodes, port) = nodes_with_all_features(&authority);
    let rules = read("packaging/monitoring/alerts.yml");
    let scraped = get(port, "/metrics").2;
    let metrics = names_after(&scraped, "# TYPE headcount_");
    let page = read("docs/reference/metrics.md");
    let cells = page.lines().filter_map(|row| row.split('|').nth(2)).collect::<String>();
    assert_same(&metrics, &names_after(&cells, "`headcount_"));
    assert_eq!(&names_after(&rules, "headcount_") - &metrics, BTreeSet::new());
    let page = read("docs/reference/problems.md");
    assert_same(&names_after(&rules, "alert: Headcount"), &first_column(&page, "| alert |"));
}

/// Redis lacks the fields that only a node of a cluster has, and those of our own features.
#[test]
fn the_reference_has_all_fields_that_redis_lacks() {
    let authority = Authority::new();
    let ([node, _peer], _) = nodes_with_all_features(&authority);
    let tls =
        format!("--appendonly yes --tls-port {} {}", free_port(), authority.flags().join(" "));
    let (alone, _) = server(&Vec::from_iter(tls.split(' ')));
    let (mut fields, common) = (info_fields(&node), info_fields(&alone));
    let is_own =
        |it: &str| ["headcount_", "events_", "recording_"].iter().any(|own| it.starts_with(own));
    fields.retain(|field| is_own(field) || !common.contains(field));
    for line in ["peer0", "group0"] {
        assert!(fields.remove(line));
        let parts = node.info(line).expect(line);
        fields.extend(parts.split(',').filter_map(|part| Some(part.split_once('=')?.0.to_owned())));
    }
    // These lines are Redis's own: for a replica, for a database with keys, and for a request that
    // came during the start.
    fields.retain(|field| !["slave0", "db0", "errorstat_LOADING"].contains(&field.as_str()));
    let page = read("docs/reference/metrics.md");
    let documented = first_column(&page, "| INFO field |");
    let missing = Vec::from_iter(fields.iter().filter(|it| !documented.contains(it.as_str())));
    assert!(fields.len() > 100 && missing.is_empty(), "of {}: {missing:?}", fields.len());
}

fn await_problem(port: u16, kind: &str, severity: u8) {
    let sample = format!("\nheadcount_problem{{kind=\"{kind}\"}} {severity}\n");
    eventually(&sample, || get(port, "/metrics").2.contains(&sample));
}

#[test]
fn the_metric_of_a_problem_is_its_severity() {
    let (server, port) = server(&["--appendonly", "no", "--save", "", "--maxmemory", "1"]);
    await_problem(port, "memory-only", 1);
    await_problem(port, "memory-full", 3);
    assert_eq!(show(&server.connect().call(&["CONFIG", "SET", "maxmemory", "0"])), "OK");
    await_problem(port, "memory-full", 0);
}

#[test]
fn a_script_that_blocks_the_server_does_not_hide_its_problem() {
    let peers = free_port();
    let flags = format!(
        "--busy-reply-threshold 10 --cluster-port {peers} --cluster-announce 127.0.0.1:{peers} \
         --cluster-node-id 1 --user ann on >secret +get"
    );
    let (server, port) = server(&Vec::from_iter(flags.split(' ')));
    let mut client = server.connect();
    client.send(&[&["EVAL", "redis.call('GET', 'a') while true do end", "0"]]).expect("a server");
    await_problem(port, "busy-script", 3);
    let identity =
        format!(r#"node_info{{node_id="00000001",address="127.0.0.1:{peers}",group="main"}} 1"#);
    assert!(get(port, "/metrics").2.contains(&identity));
    assert!(get(port, "/problems").2.contains("busy-script"));
    for line in ["GET /metrics", "GET /problems"] {
        assert_eq!(request(port, line, &["Authorization: Bearer ann:secret"], "").0, 403);
        assert_eq!(request(port, line, &["Authorization: Bearer ann:wrong"], "").0, 401);
    }
}
