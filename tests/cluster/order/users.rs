//! A change of users or passwords holds on all nodes.

use std::fs;
use std::time::{Duration, Instant};

use headcount_client::Client;
use tempfile::TempDir;

use super::faults::cut_off;
use super::{await_voters, start};
use crate::forwarding::{assert_error, await_online, call, pipeline, reply, send};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;

const SECRET: [&str; 2] = ["--cluster-secret", "only the nodes have it"];
const FILE: &str = "user ann on >old ~* +@all\nuser bob on >old ~* +@all\n";

fn logs_in(cluster: &Cluster, node: usize, login: &str) -> bool {
    call(&mut cluster.server(node).connect(), &format!("AUTH {login}")) == "OK"
}

fn nodes_that_admit(cluster: &Cluster, login: &str) -> usize {
    cluster.running().filter(|node| logs_in(cluster, *node, login)).count()
}

/// Starts three nodes, each with an ACL file of its own in the folder.
fn start_with_files(folder: &TempDir) -> Cluster {
    let mut cluster = Cluster::by_default(&[&SECRET[..], &["--appendonly", "yes"]].concat());
    let first = cluster.network.address(0).to_string();
    for node in 0..3 {
        let path = folder.path().join(node.to_string());
        fs::write(&path, FILE).expect("a file");
        cluster.run_with(node, &["--cluster-peer", &first, "--aclfile", &path.to_string_lossy()]);
        cluster.connect(node);
    }
    await_voters(&cluster, 3);
    cluster
}

fn restart_all(cluster: &mut Cluster) {
    (0..3).for_each(|node| cluster.restart(node));
    await_voters(cluster, 3);
}

#[test]
fn a_change_holds_on_every_node_once_it_is_answered() {
    let cluster = start(3, &SECRET);
    let admin = &mut cluster.server(1).connect();
    assert_eq!(call(admin, "ACL SETUSER ann on >first ~* &* +@all"), "OK");
    assert_eq!(nodes_that_admit(&cluster, "ann first"), 3);
    let ann: &mut Client = &mut cluster.server(2).connect();
    pipeline(ann, &["AUTH ann first", "SUBSCRIBE news"]);
    assert_eq!(call(&mut cluster.server(0).connect(), "ACL SETUSER ann >second <first"), "OK");
    assert_eq!(["ann first", "ann second"].map(|it| nodes_that_admit(&cluster, it)), [0, 3]);
    assert_eq!(call(admin, "ACL DELUSER ann"), "(integer) 1");
    assert_eq!(nodes_that_admit(&cluster, "ann second"), 0);
    assert_eq!(reply(ann), "(closed)");
    assert_eq!(call(admin, "CONFIG SET requirepass sesame"), "OK");
    for node in 0..3 {
        assert_error(&call(&mut cluster.server(node).connect_early(), "GET a"), "NOAUTH");
    }
}

#[test]
fn a_node_that_was_cut_off_refuses_changes_and_ends_revoked_logins() {
    let cluster = start_with_files(&TempDir::new().expect("a folder"));
    cut_off(&cluster, 2);
    assert_error(&call(&mut cluster.server(2).connect(), "ACL DELUSER ann"), "NOQUORUM");
    assert_eq!(call(&mut cluster.server(0).connect(), "ACL SETUSER bob >new <old"), "OK");
    let thief = &mut cluster.server(2).connect();
    assert_eq!(call(thief, "AUTH bob old"), "OK");
    await_online(cluster.heal());
    eventually("the connection is closed", || call(thief, "PING") == "(closed)");
    assert_eq!(
        ["bob old", "bob new", "ann old"].map(|it| nodes_that_admit(&cluster, it)),
        [0, 3, 3]
    );
}

#[test]
fn a_change_outlasts_restarts_until_the_files_are_edited() {
    let folder = TempDir::new().expect("a folder");
    let mut cluster = start_with_files(&folder);
    cluster.server(2).send_signal(rustix::process::Signal::TERM);
    eventually("the node has ended", || cluster.peer(0, 2).contains(",link=down,"));
    let changes = ["ACL DELUSER ann", "ACL SETUSER bob >new <old", "ACL SETUSER eve on >new"];
    assert_eq!(pipeline(&mut cluster.server(0).connect(), &changes), ["(integer) 1", "OK", "OK"]);
    cluster.start_again(2);
    let admitted = |cluster: &Cluster| {
        ["ann old", "bob old", "bob new", "bob edited", "eve new"]
            .map(|it| nodes_that_admit(cluster, it))
    };
    assert_eq!(admitted(&cluster), [0, 0, 3, 0, 3], "before the node serves");
    restart_all(&mut cluster);
    assert_eq!(admitted(&cluster), [0, 0, 3, 0, 3]);

    assert_eq!(call(&mut cluster.server(0).connect(), "CLUSTER EACH ACL SAVE"), "OK");
    for node in 0..3 {
        fs::write(folder.path().join(node.to_string()), "user bob on >edited").expect("a file");
    }
    restart_all(&mut cluster);
    assert_eq!(admitted(&cluster), [0, 0, 0, 3, 0]);

    fs::write(folder.path().join("1"), FILE).expect("a file");
    assert_eq!(call(&mut cluster.server(1).connect(), "ACL LOAD"), "OK");
    assert_eq!(admitted(&cluster), [3, 3, 0, 0, 0]);
}

#[test]
fn a_node_that_lags_does_not_bring_a_deleted_user_back() {
    let cluster = start_with_files(&TempDir::new().expect("a folder"));
    let [lagging, in_transaction] = &mut [2, 2].map(|node| cluster.server(node).connect());
    cluster.between(&[2], &[0, 1], Way::Silent);
    send(lagging, &["ACL SETUSER ann +get"]);
    send(in_transaction, &["MULTI", "ACL SETUSER ann +get", "EXEC"]);
    assert_eq!(call(&mut cluster.server(0).connect(), "ACL DELUSER ann"), "(integer) 1");
    assert_error(&reply(lagging), "NOQUORUM");
    let [.., exec] = [(); 3].map(|()| reply(in_transaction));
    assert!(exec.contains("EXECABORT") && exec.contains("NOQUORUM"), "{exec}");
    cluster.heal();
    eventually("the node takes changes", || call(lagging, "ACL SETUSER ann +get") == "OK");
    assert_eq!(nodes_that_admit(&cluster, "ann old"), 0);
    pipeline(in_transaction, &["MULTI", "ACL SETUSER ann on >new", "SET a 1", "EXEC"]);
    assert_eq!(nodes_that_admit(&cluster, "ann new"), 3);
}

#[test]
fn no_node_keeps_a_revoked_requirepass() {
    let folder = TempDir::new().expect("a folder");
    let cluster = start_with_files(&folder);
    let [first, second, away] = &mut [0, 1, 2].map(|node| cluster.server(node).connect());
    assert_eq!(call(first, "CONFIG SET requirepass old"), "OK");
    cluster.between(&[2], &[0, 1], Way::Reset);
    eventually("the password changes", || call(first, "CONFIG SET requirepass new") == "OK");
    assert_eq!(call(second, "CONFIG GET requirepass"), "1) \"requirepass\"\n2) \"new\"");
    assert_eq!(call(second, "ACL LOAD"), "OK");
    cluster.heal();
    eventually("the node refuses", || call(away, "ACL LOAD").contains("CONFIG SET requirepass"));
    for node in 0..3 {
        assert_eq!(call(&mut cluster.server(node).connect_early(), "AUTH new"), "OK");
    }
}

/// The returning node can get the revocation only from a node that has not written it.
#[test]
fn a_node_that_returns_does_not_bring_a_revoked_password_back() {
    let mut cluster = start_with_files(&TempDir::new().expect("a folder"));
    let returning = &mut cluster.server(2).connect();
    cut_off(&cluster, 2);
    assert_eq!(call(&mut cluster.server(0).connect(), "ACL SETUSER bob >new <old"), "OK");
    cluster.kill(0);
    cluster.heal();
    let end = Instant::now() + Duration::from_secs(60);
    // A pause between the attempts would let the node catch up by itself.
    while call(returning, "ACL SETUSER bob +get") != "OK" {
        assert!(Instant::now() < end, "the node takes no change");
    }
    assert_eq!(["bob old", "bob new"].map(|it| nodes_that_admit(&cluster, it)), [0, 2]);
}
