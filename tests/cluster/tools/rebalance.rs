//! `headcount rebalance` warns of the commands that will fail once the keys are spread.

use std::process::Command;

use crate::clients::tell;
use crate::groups;
use crate::nodes::Cluster;
use crate::support::{eventually, program};

const PLAN: &str = "main  16,384 slots -> 8,192\nb          0 slots -> 8,192\n";

/// Runs the subcommand, which has to succeed. Returns its output and its warnings.
fn rebalance(cluster: &Cluster, flags: &[&str]) -> (String, String) {
    let mut command = Command::new(program());
    command.args(["rebalance", "--port", &cluster.server(0).port.to_string()]).args(flags);
    let output = command.env_remove("REDISCLI_AUTH").output().expect("the program to run");
    assert!(output.status.success(), "{output:?}");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr))
}

/// Returns the number that the warning has for a command.
fn count<'w>(warning: &'w str, command: &str) -> Option<&'w str> {
    let mut lines = warning.lines().map(str::split_whitespace);
    lines.find_map(|mut words| (words.next()? == command).then(|| words.next())?)
}

#[test]
fn cross_slot_commands_of_all_nodes_are_named() {
    let cluster = groups::start(&["main", "main", "b"]);
    tell(&mut cluster.connect(0), &["SUNION {a}1 {a}2", "MGET a b"]);
    assert_eq!(rebalance(&cluster, &["--dry-run"]), (PLAN.to_owned(), String::new()));

    tell(&mut cluster.connect(0), &["SUNION a b"]);
    tell(
        &mut cluster.connect(1),
        &["SUNION a b", "SUNION a c", "MULTI", "INCR a", "INCR b", "EXEC"],
    );
    for flags in [&["--dry-run"][..], &[]] {
        let (output, warning) = rebalance(&cluster, flags);
        let end = if flags.is_empty() { "All keys have moved\n" } else { "" };
        assert_eq!(output, format!("{PLAN}{end}"));
        let counts = ["SUNION", "EXEC", "MGET"].map(|command| count(&warning, command));
        assert_eq!(counts, [Some("3"), Some("1"), None], "{warning}");
        assert!(warning.contains("CROSSSLOT") && warning.contains("hash tag"), "{warning}");
    }
}

#[test]
fn nodes_that_cannot_be_asked_are_named() {
    let mut cluster = groups::start_with(&["main", "main"], &["--cluster-secret", "a"]);
    let first = cluster.network.address(0).to_string();
    cluster.run_with(
        2,
        &["--cluster-peer", &first, "--cluster-group", "b", "--requirepass", "secret"],
    );
    eventually("the node has joined", || cluster.peer(0, 2).contains(",link=up,"));
    cluster.kill(1);
    let (output, warning) = rebalance(&cluster, &["--dry-run"]);
    assert_eq!(output, PLAN);
    assert!(warning.contains("node 00000002 could not be asked"), "{warning}");
    let refused = warning.lines().find(|line| line.contains("node 00000003 could not be asked"));
    assert!(refused.is_some_and(|line| line.contains("needs a password")), "{warning}");
}
