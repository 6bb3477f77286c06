//! Many real nodes form a cluster and divide the keys. The benchmark `many-nodes` has their cost.

use std::thread::sleep;
use std::time::Duration;

use crate::clients::{ask, connect, try_ask};
use crate::support::{Server, eventually, free_port, program};

const GROUPS: usize = 10;
const NODES: usize = 3 * GROUPS;
const KEYS: usize = 1_000;

/// Starts a node with a log. It dials the cluster port `seed`, and its own is returned.
fn start(node: usize, seed: Option<u16>) -> (u16, Server) {
    let group = if node < 3 { "main".to_owned() } else { format!("g{}", node / 3) };
    let port = free_port();
    let (text, own) = (port.to_string(), format!("127.0.0.1:{port}"));
    let seed = seed.map(|port| format!("127.0.0.1:{port}"));
    let mut flags = vec!["--cluster-port", &text, "--cluster-announce", &own];
    flags.extend(["--cluster-group", &group, "--appendonly", "yes", "--logfile", "log"]);
    flags.extend(seed.iter().flat_map(|seed| ["--cluster-peer", seed]));
    (port, Server::headcount_from(&program(), &flags))
}

/// Gives each group an equal share of the slots.
fn divide_slots(servers: &[Server]) {
    let (mut client, share) = (connect(&servers[0]), 16_384 / GROUPS);
    for group in 1..GROUPS {
        let id: String = ask(&mut connect(&servers[3 * group]), "CLUSTER MYID");
        let (first, last) = (group * share, (group + 1) * share - 1);
        let request = format!("CLUSTER MIGRATESLOTS SLOTSRANGE {first} {last} NODE {id}");
        eventually("the slots can be moved", || try_ask::<()>(&mut client, &request).is_ok());
    }
    eventually("the slots have moved", || {
        sleep(Duration::from_millis(100));
        let moves: Vec<redis::Value> = ask(&mut client, "CLUSTER GETSLOTMIGRATIONS");
        let text = format!("{moves:?}");
        !text.contains("copying") && !text.contains("handing-over")
    });
}

#[test]
#[ignore = "needs an optimised build"]
fn thirty_nodes_in_ten_groups_serve_all_keys() {
    let (seed, first) = start(0, None);
    let others = (1..NODES).map(|node| start(node, Some(seed)).1);
    let servers: Vec<Server> = [first].into_iter().chain(others).collect();
    for server in &servers {
        let mut client = connect(server);
        eventually("the nodes are connected to each other", || {
            sleep(Duration::from_millis(50));
            let info: String = ask(&mut client, "INFO replication");
            info.matches(",link=up,").count() == NODES - 1
        });
    }
    divide_slots(&servers);
    let mut client = connect(&servers[0]);
    (0..KEYS).for_each(|key| assert_eq!(ask::<i64>(&mut client, &format!("INCR key:{key}")), 1));
    for (node, server) in servers.iter().enumerate() {
        let mut client = connect(server);
        for key in (node..KEYS).step_by(NODES) {
            eventually("any node reads the key", || {
                ask::<Option<i64>>(&mut client, &format!("GET key:{key}")) == Some(1)
            });
        }
    }
}
