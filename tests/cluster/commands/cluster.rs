//! CLUSTER, WAIT, COUNTER.INFO and INFO replication on nodes with a cluster port.

use crate::support::topology::shown_ports;
use crate::support::{ALL_LOCAL, Server, eventually, free_port, print, show};
use headcount_client::{Client, Reply};
use std::time::{Duration, Instant};

/// Starts a node with this id that knows these peers. Returns it with its cluster port.
fn node(id: &str, peers: &[u16]) -> (Server, u16) {
    let port = free_port();
    let mut flags = vec!["--cluster-port".to_owned(), port.to_string()];
    flags.extend(["--cluster-node-id".to_owned(), id.to_owned()]);
    for peer in peers {
        flags.extend(["--cluster-peer".to_owned(), format!("127.0.0.1:{peer}")]);
    }
    let flags: Vec<&str> = flags.iter().map(String::as_str).chain(ALL_LOCAL).collect();
    (Server::headcount(&flags), port)
}

/// Starts two connected nodes, `a` and `b`.
fn two_nodes() -> (Server, Server) {
    let (first, port) = node("a", &[]);
    let (second, _) = node("b", &[port]);
    for server in [&first, &second] {
        eventually("they hear each other", || peer(server).contains(",health=alive,link=up,"));
    }
    (first, second)
}

/// Returns what INFO says about the only peer.
fn peer(server: &Server) -> String {
    server.info("peer0").unwrap_or_default()
}

fn call(client: &mut Client, words: &str) -> String {
    show(&client.call(&words.split(' ').collect::<Vec<_>>()))
}

/// Returns the reply to a command as text.
fn text(client: &mut Client, words: &str) -> String {
    print::text(&client.call(&words.split(' ').collect::<Vec<_>>()).expect("a reply"))
}

#[test]
fn a_node_without_peers_knows_itself() {
    let (server, port) = node("ab", &[]);
    let mut client = server.connect();
    let id = format!("{:0>40}", "ab");
    assert_eq!(text(&mut client, "CLUSTER MYID"), id);
    let line =
        format!("{id} 127.0.0.1:{}@{port} myself,master - 0 0 0 connected 0-16383\n", server.port);
    assert_eq!(text(&mut client, "CLUSTER NODES"), line);
    let info = text(&mut client, "CLUSTER INFO");
    assert!(info.starts_with("cluster_state:ok\r\ncluster_slots_assigned:16384\r\n"), "{info}");
    assert!(info.contains("\r\ncluster_known_nodes:1\r\n"), "{info}");
    assert_eq!(call(&mut client, "CLUSTER KEYSLOT somekey"), "(integer) 11058");
    assert_eq!(server.info("node_id").as_deref(), Some("000000ab"));
    assert_eq!(server.info("peers").as_deref(), Some("0"));
    assert_eq!(server.info("role").as_deref(), Some("master"));
    assert_eq!(server.info("cluster_enabled").as_deref(), Some("0"));
    assert_eq!(call(&mut client, "INCR a"), "(integer) 1");
    let begun = Instant::now();
    assert_eq!(call(&mut client, "WAIT 1 100"), "(integer) 0");
    assert!(begun.elapsed() >= Duration::from_millis(100));
}

#[test]
fn without_linearizable_keys_nobody_votes() {
    let (server, _) = node("ab", &[]);
    let mut client = server.connect();
    for (words, error) in [
        ("LIST", "there are no linearizable keys: linearizable-prefix is not set"),
        ("REMOVE 127.0.0.1:1", "there are no linearizable keys: linearizable-prefix is not set"),
        ("ADD x", "Invalid node address specified: x"),
        ("ADD", "unknown subcommand or wrong number of arguments for 'VOTER'. Try CLUSTER HELP."),
    ] {
        let answer = call(&mut client, &format!("CLUSTER VOTER {words}"));
        assert_eq!(answer, format!("(error) ERR {error}"), "{words}");
    }
}

// The error texts are those of redis-server 7.0.15 in cluster mode.
#[test]
fn what_cannot_be_is_refused_as_in_redis() {
    let (server, _) = node("ab", &[]);
    let mut client = server.connect();
    let id = format!("{:0>40}", "ab");
    for (words, error) in [
        ("CLUSTER MEET a b", "Invalid TCP base port specified: b"),
        ("CLUSTER MEET 127.0.0.1 0", "Invalid node address specified: 127.0.0.1:0"),
        ("CLUSTER FORGET x", "Unknown node x"),
        ("CLUSTER FORGET 1", "Unknown node 1"),
        (&format!("CLUSTER FORGET {id}"), "I tried hard but I can't forget myself..."),
        ("CLUSTER FORGET ab", "I tried hard but I can't forget myself..."),
        ("CLUSTER RESET x", "syntax error"),
        ("CLUSTER NOSUCH", "unknown subcommand 'NOSUCH'. Try CLUSTER HELP."),
    ] {
        assert_eq!(call(&mut client, words), format!("(error) ERR {error}"), "{words}");
    }
    assert!(call(&mut client, "CLUSTER HELP").contains("MEET <ip> <port> [<bus-port>]"));
    for db in [0, 9] {
        call(&mut client, &format!("SELECT {db}"));
        call(&mut client, "SET k v");
        assert_eq!(
            call(&mut client, "CLUSTER RESET"),
            "(error) ERR CLUSTER RESET can't be called with master nodes containing keys"
        );
        call(&mut client, "DEL k");
    }
    assert_eq!(call(&mut client, "CLUSTER RESET"), "OK");
}

#[test]
fn a_reset_node_may_get_a_new_id() {
    let (server, _) = node("ab", &[]);
    let mut client = server.connect();
    let old = format!("{:0>40}", "ab");
    assert_eq!(text(&mut client, "CLUSTER MYID"), old);
    assert_eq!(call(&mut client, "CLUSTER RESET HARD"), "OK");
    eventually("it is another", || text(&mut client, "CLUSTER MYID") != old);
}

#[test]
fn nodes_that_meet_confirm_each_other_s_writes() {
    let (first, _) = node("a", &[]);
    let (second, port) = node("b", &[]);
    let mut client = first.connect();
    assert_eq!(call(&mut client, &format!("CLUSTER MEET 127.0.0.1 {port}")), "OK");
    eventually("they hear each other", || peer(&first).contains(",health=alive,link=up,"));
    assert!(peer(&first).starts_with("node=0000000b,"), "{}", peer(&first));
    for number in 1..=20 {
        assert_eq!(call(&mut client, "INCR a"), format!("(integer) {number}"));
        assert_eq!(call(&mut client, "WAIT 1 0"), "(integer) 1", "the other node has it");
        assert_eq!(call(&mut second.connect(), "GET a"), format!("\"{number}\""));
    }
    assert_eq!(call(&mut client, "WAIT 0 0"), "(integer) 1");
    let begun = Instant::now();
    assert_eq!(call(&mut client, "WAIT 2 100"), "(integer) 1", "there is no second one");
    assert!(begun.elapsed() >= Duration::from_millis(100));
    // A connection that has written nothing is confirmed by every peer at once.
    assert_eq!(call(&mut first.connect(), "WAIT 1 0"), "(integer) 1");
    let nodes = text(&mut client, "CLUSTER NODES");
    let line = nodes.lines().nth(1).expect("the other node").to_owned();
    let place = format!("127.0.0.1:{}@{port}", second.port);
    let (id, primary) = (format!("{:0>40}", "b"), format!("{:0>40}", "a"));
    assert!(line.starts_with(&format!("{id} {place} slave {primary} 0 1")), "{line}");
    assert!(line.ends_with(" 0 connected"), "{line}");
}

/// WAIT counts the peers that have the write in memory, and a peer that has ended confirms nothing
/// more.
#[test]
fn who_is_gone_confirms_nothing() {
    let (first, second) = two_nodes();
    let mut client = first.connect();
    call(&mut client, "INCR a");
    assert_eq!(call(&mut client, "WAIT 1 0"), "(integer) 1");
    drop(second);
    eventually("it is noticed", || !peer(&first).contains(",link=up,"));
    call(&mut client, "INCR a");
    assert_eq!(call(&mut client, "WAIT 1 50"), "(integer) 0");
    eventually("the lag is told", || {
        let peer = peer(&first);
        !peer.contains(",unconfirmed_deltas=0,") && !peer.contains(",lag_ms=0,")
    });
    // A peer that was removed is no longer counted.
    assert_eq!(call(&mut client, "CLUSTER FORGET b"), "OK");
    eventually("it is no member", || first.info("peers").as_deref() == Some("0"));
}

/// A pipeline continues as soon as the peer has confirmed.
#[test]
fn a_pipeline_waits_in_the_middle() {
    let (first, _second) = two_nodes();
    let mut client = first.connect();
    let commands: [&[&str]; 4] =
        [&["SET", "a", "1"], &["WAIT", "1", "0"], &["INCR", "a"], &["PING"]];
    client.send(&commands).expect("a pipeline");
    let replies: Vec<String> = commands.iter().map(|_| show(&client.receive())).collect();
    assert_eq!(replies, ["OK", "(integer) 1", "(integer) 2", "PONG"]);
}

/// Returns the value of a field in a map reply.
fn field(map: &Reply, name: &str) -> Reply {
    let Reply::Array(items) = map else { panic!("no map: {map:?}") };
    let mut pairs = items.chunks(2);
    let found = pairs.find(|pair| pair[0] == Reply::Bulk(name.into()));
    found.unwrap_or_else(|| panic!("no {name} in {map:?}"))[1].clone()
}

#[test]
fn counter_info_tells_who_counted_what() {
    let (first, second) = two_nodes();
    let mut client = first.connect();
    call(&mut client, "SET a 100");
    assert_eq!(call(&mut client, "WAIT 1 0"), "(integer) 1");
    let mut other = second.connect();
    assert_eq!(call(&mut other, "DECRBY a 30"), "(integer) 70");
    assert_eq!(call(&mut other, "WAIT 1 0"), "(integer) 1");
    assert_eq!(call(&mut client, "INCRBY a 5"), "(integer) 75");
    assert_eq!(call(&mut client, "WAIT 1 0"), "(integer) 1");
    let report = client.call(&["COUNTER.INFO", "a"]).expect("a reply");
    assert_eq!(show(&Ok(field(&report, "value"))), "\"75\"");
    assert_eq!(show(&Ok(field(&report, "base"))), "\"100\"");
    let contributions = field(&report, "contributions");
    assert_eq!(show(&Ok(field(&contributions, "0000000a"))), "\"5\"");
    assert_eq!(show(&Ok(field(&contributions, "0000000b"))), "\"-30\"");
    assert_eq!(show(&Ok(field(&field(&report, "unconfirmed"), "0000000b"))), "\"0\"");
    assert!(matches!(field(&field(&report, "heard_ms"), "0000000b"), Reply::Integer(0..)));
    drop(second);
    eventually("it is noticed", || !peer(&first).contains(",link=up,"));
    assert_eq!(call(&mut client, "INCRBY a 7"), "(integer) 82");
    eventually("what it lacks is told", || {
        let report = client.call(&["COUNTER.INFO", "a"]).expect("a reply");
        show(&Ok(field(&field(&report, "unconfirmed"), "0000000b"))) == "\"7\""
    });
    assert_eq!(call(&mut client, "COUNTER.INFO nosuch"), "(nil)");
    call(&mut client, "SADD s x");
    let wrong_type = "(error) WRONGTYPE Operation against a key holding the wrong kind of value";
    assert_eq!(call(&mut client, "COUNTER.INFO s"), wrong_type);
    assert_eq!(call(&mut client, "SREM s x"), "(integer) 1");
    assert_eq!(call(&mut client, "COUNTER.INFO s"), "(nil)", "what is deleted is not there");
}

/// Client libraries query every primary and add up the results, so only one node may be shown as a
/// primary.
#[test]
fn cluster_clients_are_shown_one_primary_that_all_nodes_agree_on() {
    let (first, second) = two_nodes();
    let both = [first.port, second.port];
    for server in [&first, &second] {
        eventually("both are shown", || shown_ports(server) == both);
    }
    let mut client = second.connect();
    let (a, b) = (format!("{:0>40}", "a"), format!("{:0>40}", "b"));
    let shards = call(&mut client, "CLUSTER SHARDS");
    assert_eq!(shards.matches("\"master\"").count(), 1, "{shards}");
    assert_eq!(shards.matches("\"replica\"").count(), 1, "{shards}");
    assert_eq!(shards.matches("\"online\"").count(), 2, "{shards}");
    let replicas = call(&mut client, "CLUSTER REPLICAS a");
    assert!(replicas.contains(&format!("{b} 127.0.0.1:{}@", second.port)), "{replicas}");
    assert!(replicas.contains(&format!(" myself,slave {a} ")), "{replicas}");
    let error = "(error) ERR The specified node is not a master";
    assert_eq!(call(&mut client, "CLUSTER REPLICAS b"), error);
    let shard = text(&mut client, "CLUSTER MYSHARDID");
    assert_eq!(text(&mut first.connect(), "CLUSTER MYSHARDID"), shard);
    call(&mut client, "CONFIG SET cluster-announce-ip 127.0.0.1 cluster-announce-port 7");
    for server in [&first, &second] {
        eventually("all show its new address", || shown_ports(server) == [first.port, 7]);
    }
}

/// The failure detector alone would take 20 seconds.
#[test]
fn a_dead_primary_is_followed_at_once_and_does_not_take_over_again() {
    let (first, port) = node("a", &[]);
    let (second, _) = node("b", &[port]);
    for server in [&first, &second] {
        eventually("both are shown", || shown_ports(server) == [first.port, second.port]);
        call(&mut server.connect(), "CONFIG SET cluster-node-timeout 60000");
    }
    drop(first);
    eventually("the other is the primary", || shown_ports(&second) == [second.port]);
    let shards = call(&mut second.connect(), "CLUSTER SHARDS");
    assert!(shards.contains("\"online\"") && shards.contains("\"fail\""), "{shards}");
    let address = peer(&second).split(',').nth(1).expect("an address").replace("addr=", "");
    let port = address.rsplit(':').next().expect("a port").to_owned();
    let flags = ["--cluster-port", &port, "--cluster-node-id", "a"];
    let back = Server::headcount(&[&flags[..], &ALL_LOCAL].concat());
    for server in [&back, &second] {
        eventually("it is a replica", || shown_ports(server) == [second.port, back.port]);
    }
}

#[test]
fn a_node_that_has_moved_is_shown_at_its_new_address() {
    let folder = tempfile::tempdir().expect("a folder");
    let dir = folder.path().to_string_lossy();
    let (first, seed) = node("a", &[]);
    let mut ports = [free_port(), free_port()].map(|port| format!("127.0.0.1:{port}"));
    // The later address sorts before the earlier one, so keeping the greater text would keep the
    // wrong address.
    ports.sort_unstable_by(|one, other| other.cmp(one));
    for address in ports {
        let port = address.trim_start_matches("127.0.0.1:");
        let seed = format!("127.0.0.1:{seed}");
        let flags = ["--cluster-port", port, "--cluster-peer", &seed, "--cluster-node-id", "b"];
        let moved =
            Server::headcount(&[&flags[..], &["--appendonly", "yes", "--dir", &dir]].concat());
        eventually("it is shown there", || {
            peer(&first).contains(&format!(",addr={address},health=alive,link=up,"))
        });
        let nodes = text(&mut first.connect(), "CLUSTER NODES");
        assert!(nodes.contains(&format!(":{}@{port} ", moved.port)), "{nodes}");
        assert_eq!(first.info("peers").as_deref(), Some("1"));
    }
}

#[test]
fn cluster_clients_find_what_they_ask_for() {
    let (server, _) = node("ab", &[]);
    let mut client = server.connect();
    for words in ["READONLY", "READWRITE", "ASKING"] {
        assert_eq!(call(&mut client, words), "OK");
    }
    assert_eq!(call(&mut client, "MSET {t}a 1 {t}b 2 other 3"), "OK");
    let slot = call(&mut client, "CLUSTER KEYSLOT t");
    let slot = slot.trim_start_matches("(integer) ");
    assert_eq!(call(&mut client, &format!("CLUSTER COUNTKEYSINSLOT {slot}")), "(integer) 2");
    let keys = call(&mut client, &format!("CLUSTER GETKEYSINSLOT {slot} 5"));
    assert!(keys.contains("\"{t}a\"") && keys.contains("\"{t}b\""), "{keys}");
    let one = call(&mut client, &format!("CLUSTER GETKEYSINSLOT {slot} 1"));
    assert_eq!(one.lines().count(), 1);
    assert_eq!(call(&mut client, "SELECT 1"), "OK");
    assert_eq!(call(&mut client, &format!("CLUSTER COUNTKEYSINSLOT {slot}")), "(integer) 0");
    assert_eq!(call(&mut client, "CLUSTER LINKS"), "(empty array)");
    assert_eq!(call(&mut client, "CLUSTER REPLICAS ab"), "(empty array)");
    assert_eq!(call(&mut client, "CLUSTER COUNT-FAILURE-REPORTS ab"), "(integer) 0");
    for (words, error) in [
        ("CLUSTER COUNTKEYSINSLOT 16384", "Invalid slot"),
        ("CLUSTER COUNTKEYSINSLOT -1", "Invalid slot"),
        ("CLUSTER COUNTKEYSINSLOT x", "value is not an integer or out of range"),
        ("CLUSTER GETKEYSINSLOT 0 -1", "Invalid slot or number of keys"),
        ("CLUSTER REPLICAS 1", "Unknown node 1"),
    ] {
        assert_eq!(call(&mut client, words), format!("(error) ERR {error}"), "{words}");
    }
}

#[test]
fn a_node_that_starts_from_its_disk_tells_where_clients_reach_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let (dir, port) = (folder.path().to_string_lossy(), free_port().to_string());
    let flags = ["--cluster-port", &port, "--appendonly", "yes", "--dir", &dir];
    for _ in 0..2 {
        let server = Server::headcount(&flags);
        assert_eq!(shown_ports(&server), [server.port], "also while it reads its log");
        assert_eq!(call(&mut server.connect(), "SET a 1"), "OK");
    }
}
