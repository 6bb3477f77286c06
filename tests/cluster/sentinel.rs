//! Every node answers Sentinel clients, and tells its subscribers when the primary has changed.

use crate::clients::{ask, tell, try_ask};
use crate::nodes::Cluster;
use crate::support::certificates::Authority;
use crate::support::{Server, eventually, free_port, patience, print};
use headcount_client::{Client, Reply};
use redis::Connection;
use std::collections::HashMap;

fn words(reply: std::io::Result<Reply>) -> String {
    match reply.expect("a reply") {
        Reply::Array(items) => items.iter().map(print::text).collect::<Vec<_>>().join(" "),
        reply => panic!("no array: {reply:?}"),
    }
}

fn primary(client: &mut Client) -> String {
    words(client.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "shop"]))
}

/// Returns one field of each instance that a subcommand lists.
fn listed(connection: &mut Connection, subcommand: &str, field: &str) -> Vec<String> {
    let all: Vec<HashMap<String, String>> = ask(connection, &format!("SENTINEL {subcommand}"));
    all.iter().map(|instance| instance[field].clone()).collect()
}

#[test]
fn subscribers_learn_the_new_primary_with_the_ports_of_their_kind() {
    let (authority, tls_ports) = (Authority::new(), [free_port(), free_port()]);
    let flags = authority.flags();
    let mut cluster = Cluster::planned(&flags.iter().map(String::as_str).collect::<Vec<_>>());
    let first = cluster.network.address(0).to_string();
    for (node, port) in tls_ports.iter().enumerate() {
        let more = ["--cluster-peer", &first, "--cluster-node-timeout", "60000"];
        let own = ["--report-replica-role", "yes", "--tls-port", &port.to_string()];
        cluster.run_with(node, &[more, own].concat());
        cluster.connect(node);
    }
    let ports = [0, 1].map(|node| cluster.server(node).address().port());
    let tls = authority.client(Some("server")).config().expect("certificates");
    let secure = Client::connect(("127.0.0.1", tls_ports[1])).expect("a connection");
    let mut secure = secure.start_tls("localhost", tls).expect("a handshake");
    secure.set_timeout(Some(patience())).expect("a timeout");
    let (mut plain, mut asking) = (cluster.server(1).connect(), cluster.connect(1));
    cluster.wait_for_links();
    let address = |port: u16| format!("127.0.0.1 {port}");
    assert_eq!(primary(&mut plain), address(ports[0]));
    assert_eq!(primary(&mut secure), address(tls_ports[0]));
    assert_eq!(listed(&mut asking, "REPLICAS shop", "name"), [format!("127.0.0.1:{}", ports[1])]);
    assert_eq!(listed(&mut asking, "SENTINELS shop", "port"), [ports[0].to_string()]);
    plain.call(&["SUBSCRIBE", "+switch-master"]).expect("a confirmation");
    secure.call(&["PSUBSCRIBE", "*"]).expect("a confirmation");

    cluster.kill(0);
    for name in ["mymaster", "shop"] {
        let [old, new] = ports.map(address);
        assert_eq!(words(plain.receive()), format!("message +switch-master {name} {old} {new}"));
        let [old, new] = tls_ports.map(address);
        let switch = format!("pmessage * +switch-master {name} {old} {new}");
        assert_eq!(words(secure.receive()), switch);
        let replica = format!("slave 127.0.0.1:{} {old} @ {name} {new}", tls_ports[0]);
        assert_eq!(words(secure.receive()), format!("pmessage * +slave {replica}"));
    }
    assert_eq!(listed(&mut asking, "SLAVES shop", "flags"), ["s_down,slave,disconnected"]);
    assert_eq!(listed(&mut asking, "MASTERS", "flags"), ["master", "master"]);
}

#[test]
fn a_publisher_cannot_redirect_sentinel_clients() {
    let cluster = Cluster::start(2);
    let mut subscribers = [0, 1].map(|node| cluster.server(node).connect());
    for subscriber in &mut subscribers {
        subscriber.call(&["PSUBSCRIBE", "*"]).expect("a confirmation");
    }
    let mut publisher = cluster.server(0).connect();
    let script = "return redis.call('PUBLISH', ARGV[1], ARGV[2])";
    for command in [&["PUBLISH"][..], &["SPUBLISH"], &["EVAL", script, "0"]] {
        for channel in ["+switch-master", "+slave", "-sdown"] {
            let forged = [command, &[channel, "mymaster 127.0.0.1 1 127.0.0.1 2"]].concat();
            let reply = print::redis_cli(&publisher.call(&forged).expect("a reply"));
            assert!(reply.contains("ERR this channel is reserved"), "{forged:?}: {reply}");
        }
    }
    publisher.call(&["PUBLISH", "+15550100", "hello"]).expect("a reply");
    for subscriber in &mut subscribers {
        assert_eq!(words(subscriber.receive()), "pmessage * +15550100 hello");
    }
}

#[test]
fn all_groups_name_one_primary() {
    let mut cluster = Cluster::start(1);
    let first = cluster.network.address(0).to_string();
    cluster.run_with(1, &["--cluster-peer", &first, "--cluster-group", "b"]);
    let addresses = [0, 1].map(|at| format!("127.0.0.1 {}", cluster.server(at).address().port()));
    let mut clients = [0, 1].map(|node| cluster.server(node).connect());
    for client in &mut clients {
        eventually("the group with slot 0 has the primary", || primary(client) == addresses[0]);
    }
    assert!(listed(&mut cluster.connect(1), "REPLICAS shop", "name").is_empty());
    cluster.kill(0);
    eventually("the next group has it", || primary(&mut clients[1]) == addresses[1]);
}

#[test]
fn a_single_node_lists_the_configured_names_and_the_latest_others() {
    let server = Server::headcount(&["--sentinel-master-name", "jobs"]);
    let (mut client, mut asking) = (server.connect(), crate::clients::connect(&server));
    assert_eq!(primary(&mut client), format!("127.0.0.1 {}", server.address().port()));
    for ignored in ["jobs a 1 b 2", "", &"x".repeat(257)] {
        client.call(&["SENTINEL", "MASTER", ignored]).expect("a reply");
    }
    assert_eq!(listed(&mut asking, "MASTERS", "name"), ["jobs", "shop"]);
    for number in 10..99 {
        assert!(listed(&mut asking, &format!("SENTINELS n{number}"), "name").is_empty());
    }
    let names = listed(&mut asking, "MASTERS", "name");
    assert_eq!((names.len(), &*names[0], &*names[1]), (65, "jobs", "n35"));

    tell(&mut asking, &["ACL SETUSER default -@dangerous +sentinel|master", "SENTINEL MASTER a"]);
    let refusal = try_ask::<redis::Value>(&mut asking, "SENTINEL MASTERS").expect_err("a refusal");
    assert_eq!(refusal.code(), Some("NOPERM"));
}
