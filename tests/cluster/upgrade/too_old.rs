//! Nodes and servers of a release before 0.5.0 are refused by name.

use std::process::Stdio;

use headcount_needs::needs;
use tempfile::TempDir;

use super::run;
use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::support::{eventually, program};
use crate::tools::backups::try_run;

#[needs("release-too-old")]
#[test]
fn an_upgraded_node_refuses_its_peer_until_that_is_upgraded_too() {
    let folders = [(); 2].map(|()| TempDir::new().expect("a folder"));
    let dirs = folders.each_ref().map(|it| ["--dir", it.path().to_str().expect("UTF-8")]);
    let mut cluster = Cluster::planned(&["--appendonly", "yes"]);
    (0..2).for_each(|node| run(&mut cluster, node, true, &dirs[node]));
    tell(&mut cluster.connect(0), &["INCR views", "WAIT 1 0"]);
    cluster.stop(1);
    cluster.program = program();
    cluster.run_with(1, &dirs[1]);
    eventually("the old node is named", || {
        let log = std::fs::read_to_string(folders[1].path().join("log")).expect("a log");
        log.lines().any(|line| {
            line.contains("Cannot connect")
                && line.contains("node 00000001 runs a release before 0.5.0")
        })
    });
    (0..2).for_each(|node| tell(&mut cluster.connect(node), &["INCR views"]));
    assert!(!cluster.peer(1, 0).contains(",link=up,"));
    cluster.stop(0);
    run(&mut cluster, 0, false, &dirs[0]);
    cluster.converge();
    assert_eq!(ask::<u64>(&mut cluster.connect(1), "GET views"), 3);
}

#[needs("release-too-old")]
#[test]
fn subcommands_refuse_an_old_server() {
    let mut cluster = Cluster::planned(&[]);
    run(&mut cluster, 0, true, &[]);
    for subcommand in ["status", "dump", "rebalance"] {
        let output = try_run(cluster.server(0), &[subcommand], Stdio::null(), Stdio::piped());
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains("release before 0.5.0"), "{output:?}");
    }
}
