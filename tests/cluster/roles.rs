//! Clients and operators see which node is the primary, and how often that has changed.

use crate::clients::tell;
use crate::commands::conflicts::await_problem;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, free_port, print, show};
use crate::tools::overview::{await_overview, get, node_of, status};
use headcount_client::Reply;

/// Starts nodes of which the first is the primary. The second has further flags.
fn start(count: usize, flags: &[&str], of_second: &[&str]) -> Cluster {
    let mut cluster = Cluster::planned(flags);
    let first = cluster.network.address(0).to_string();
    for node in 0..count {
        let more = if node == 1 { of_second } else { &[] };
        cluster.run_with(node, &[&["--cluster-peer", &first], more].concat());
        await_info(&cluster, node, "loading", "0");
        await_info(&cluster, node, "primary_node", "00000001");
    }
    cluster.wait_for_links();
    cluster
}

fn await_info(cluster: &Cluster, node: usize, field: &str, value: &str) {
    let is_met = || cluster.server(node).info(field).as_deref() == Some(value);
    eventually(&format!("node {node} has {field}:{value}"), is_met);
}

/// Returns the words of a reply, with brackets around arrays.
fn call(cluster: &Cluster, node: usize, command: &[&str]) -> String {
    fn flatten(reply: &Reply) -> String {
        match reply {
            Reply::Array(all) => format!("[{}]", Vec::from_iter(all.iter().map(flatten)).join(" ")),
            Reply::Integer(number) => format!(":{number}"),
            other => print::text(other).to_string(),
        }
    }
    flatten(&cluster.server(node).connect().call(command).expect("a reply"))
}

#[test]
fn only_the_primary_says_master_if_the_directive_is_set() {
    let mut cluster = start(2, &[], &["--replica-priority", "170"]);
    let [first, second] = [0, 1].map(|node| cluster.server(node).address().port());
    for node in 0..2 {
        assert_eq!(call(&cluster, node, &["ROLE"]), "[master :0 []]");
        assert!(call(&cluster, node, &["HELLO"]).contains("role master"));
        await_info(&cluster, node, "role", "master");
        tell(&mut cluster.connect(node), &["CONFIG SET report-replica-role yes"]);
    }
    let replica = format!("ip=127.0.0.1,port={second},state=online,offset=0,lag=0");
    await_info(&cluster, 0, "slave0", &replica);
    await_info(&cluster, 1, "master_link_status", "up");
    await_info(&cluster, 1, "slave_priority", "170");
    assert_eq!(call(&cluster, 0, &["ROLE"]), format!("[master :0 [[127.0.0.1 {second} 0]]]"));
    assert_eq!(call(&cluster, 1, &["ROLE"]), format!("[slave 127.0.0.1 :{first} connected :0]"));
    assert!(call(&cluster, 1, &["HELLO"]).contains("role replica"));
    assert!(!call(&cluster, 1, &["INFO"]).contains("role:master"));
    assert_eq!(call(&cluster, 1, &["INCR", "views"]), ":1");
    eventually("Sentinel shows the priority", || {
        call(&cluster, 0, &["SENTINEL", "REPLICAS", "shop"]).contains("slave-priority 170")
    });
    cluster.stop(0);
    eventually("the other one leads", || call(&cluster, 1, &["ROLE"]) == "[master :0 []]");
}

#[test]
fn a_loading_node_does_not_name_itself() {
    let mut cluster =
        Cluster::planned(&["--cluster-node-timeout", "600000", "--report-replica-role", "yes"]);
    cluster.run(1);
    let mut client = cluster.server(1).connect_early();
    let named = show(&client.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "shop"]));
    assert!(named.starts_with("(error) IDONTKNOW"), "{named}");
    assert!(show(&client.call(&["ROLE"])).starts_with("1) \"slave\"\n2) \"?\""));
}

#[test]
fn operators_see_a_failover() {
    let port = free_port();
    let mut cluster = start(2, &["--primary-prefix", "q:"], &["--http-port", &port.to_string()]);
    let await_shown = |path: &str, texts: &[&str]| {
        eventually(&format!("{path} has {texts:?}"), || {
            let page = get(port, path);
            texts.iter().all(|text| page.contains(text))
        });
    };
    await_info(&cluster, 0, "primary_followers", "1");
    await_shown("/metrics", &["\nheadcount_primary 0\n", "primary_failovers_total 0\n"]);
    await_overview(&cluster, 1, "the first leads", |it| node_of(it, 0)["is_primary"] == true);
    cluster.stop(0);
    await_info(&cluster, 1, "primary_failovers", "1");
    await_shown("/metrics", &["\nheadcount_primary 1\n", "primary_failovers_total 1\n"]);
    await_shown("/nodes", &[r#""is_primary":true"#, r#""primary":"00000002""#, r#""failovers":1"#]);
    let (_, screen) = status(&cluster, 1, &[]);
    let marked = Vec::from_iter(screen.lines().filter(|line| line.contains(", primary")));
    assert!(matches!(marked[..], [line] if line.contains("00000002")), "{screen}");
    assert!(screen.contains(", 1 failover "), "{screen}");
}

#[test]
fn a_node_without_a_majority_reports_a_problem_and_no_master() {
    let flags =
        "--primary-prefix q: --primary-quorum yes --report-replica-role yes --appendonly yes";
    let cluster = start(3, &Vec::from_iter(flags.split(' ')), &[]);
    await_info(&cluster, 0, "primary_voters", "00000001,00000002,00000003");
    cluster.between(&[0], &[1, 2], Way::Reset);
    await_problem(&cluster, 0, "primary-no-quorum", "1 of 3 voters, and 2 are needed");
    await_info(&cluster, 0, "primary_lacks_quorum", "1");
    await_info(&cluster, 0, "role", "slave");
    cluster.heal();
    await_info(&cluster, 0, "primary_lacks_quorum", "0");
}
