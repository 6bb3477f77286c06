//! The clusters that earlier releases have stored open whole, when all their nodes start with this
//! build. `tests/fixtures/released/README.md` describes them.

use std::fmt::Display;
use std::net::UdpSocket;
use std::time::{Duration, UNIX_EPOCH};

use headcount_needs::needs;
use redis::{Connection, Value};
use tempfile::TempDir;

use crate::clients::{connect, try_ask};
use crate::support::{Server, eventually, released, reserve_stored_port};

/// These flags keep events and history from ageing out of the fixtures.
const RETENTION: [&str; 4] =
    ["--events-retention", "2000000000", "--history-retention", "1500 840 20000"];

/// The running nodes of a fixture.
struct StoredCluster {
    nodes: Vec<Server>,
    _folder: TempDir,
    _ports: Vec<UdpSocket>,
}

impl StoredCluster {
    /// Starts one node for each of `groups`, on the cluster ports that the files name.
    fn start(
        release: &str,
        archive: &str,
        first_port: u16,
        groups: &[&str],
        start_node: impl Fn(&[&str]) -> Server,
    ) -> Self {
        let folder = TempDir::new().expect("a folder");
        released::unpack(release, archive, folder.path());
        let ports = (first_port..).take(groups.len()).map(reserve_stored_port).collect();
        let start = |(node, group): (u16, &&str)| {
            let dir = folder.path().join(format!("n{node}")).display().to_string();
            let port = (first_port + node).to_string();
            let own = ["--dir", &dir, "--cluster-port", &port, "--cluster-group", group];
            start_node(&[&own[..], &["--appendonly", "yes"], &RETENTION].concat())
        };
        let nodes = (0..).zip(groups).map(start).collect();
        StoredCluster { nodes, _folder: folder, _ports: ports }
    }

    /// Connects to each node, once it reaches all others.
    fn clients(&self) -> impl Iterator<Item = Connection> {
        self.nodes.iter().map(|node| {
            let mut client = connect(node);
            eventually("the nodes are connected", || {
                let info = reply(&mut client, "INFO replication");
                info.matches(",link=up,").count() == self.nodes.len() - 1
            });
            client
        })
    }
}

fn flatten(value: Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.into_iter().flat_map(flatten).collect(),
        Value::Nil => vec!["nil".to_owned()],
        other => vec![redis::from_redis_value(other).expect("a string")],
    }
}

/// Returns the words of a reply, or its error. They are sorted if the command has no order.
fn reply(client: &mut Connection, command: &str) -> String {
    let mut words = try_ask(client, command).map_or_else(|error| vec![error.to_string()], flatten);
    if ["KEYS", "SMEMBERS"].iter().any(|name| command.starts_with(name)) {
        words.sort_by(|one, other| (one.len(), one).cmp(&(other.len(), other)));
    }
    words.join(" ")
}

fn expect(client: &mut Connection, command: &str, words: &str) {
    let mut last = String::new();
    eventually(&format!("{command} gives {words:.200}"), || {
        let now = reply(client, command);
        if now != words && now != last {
            eprintln!("{command} gives {now:.200}");
        }
        last = now;
        last == words
    });
}

fn joined(words: impl Iterator<Item = impl Display>) -> String {
    words.map(|word| word.to_string()).collect::<Vec<_>>().join(" ")
}

/// Half of the keys were written before the move of their slots, and half after it.
#[needs("xz")]
#[test]
fn two_groups_have_their_slots_and_keys() {
    // The entries 1-1 and 20-1 are deleted.
    let entries = joined(
        (1..130).filter(|n| *n != 19).map(|n| format!("{}-1 n {n} text {}", n + 1, "v".repeat(n))),
    );
    for release in ["4b6f60f", "795faf8", "b9284da"] {
        eprintln!("release {release}");
        let groups = ["main", "main", "b", "b"];
        let cluster = StoredCluster::start(release, "groups", 17_970, &groups, Server::headcount);
        for client in &mut cluster.clients().collect::<Vec<_>>() {
            let slots: Vec<Vec<Value>> = try_ask(client, "CLUSTER SLOTS").expect("slots");
            let ranges = slots.iter().flat_map(|it| flatten(Value::Array(it[..2].to_vec())));
            assert_eq!(joined(ranges), "0 8191 8192 16383");
            for key in (0..12).flat_map(|n| [format!("before:t{n}"), format!("after:t{n}")]) {
                expect(client, &format!("GET count:{key}"), "41");
                expect(client, &format!("GEOHASH geo:{key} a b"), "u33d8vmddt0 u09tvkz5yg0");
                expect(client, &format!("SMEMBERS online:{key}"), "ann bob");
                expect(client, &format!("XRANGE stream:{key} - +"), &entries);
                expect(client, &format!("XPENDING stream:{key} g"), "6 1-1 7-1 ann 6");
                let limit = reply(client, &format!("LIMIT limit:{key} 100 60 BY 0"));
                assert_eq!(limit.split(' ').nth(1), Some("88"), "{limit}");
            }
        }
    }
}

#[needs("xz")]
#[test]
fn events_history_and_repeated_commands_are_as_recorded() {
    let flags = ["--events-prefix", "room:", "--history-prefix", "views: room:"];
    for release in ["795faf8", "b9284da"] {
        eprintln!("release {release}");
        let start_node = |own: &[&str]| Server::headcount(&[own, &flags].concat());
        let cluster = StoredCluster::start(release, "recorded", 17_990, &["main"; 3], start_node);
        let expected = std::fs::read_to_string(released::path(&format!("{release}/recorded.txt")));
        let expected = expected.expect("the replies");
        for mut client in cluster.clients() {
            for line in expected.lines() {
                let (command, words) = line.split_once(" => ").expect("a command and its reply");
                expect(&mut client, command, words);
            }
        }
    }
}

/// The commands that read the `troubled` cluster, and the words of their replies.
fn troubled_keys() -> Vec<(String, String)> {
    let fixed = [
        ("DBSIZE", "612"),
        // These keys were deleted, and must not come back.
        ("KEYS gone:*", ""),
        ("EXISTS deleted-set", "0"),
        ("GET metered", "142"),
        ("GET taken", "2"),
        ("GET q:id", "19"),
        ("GET exact:invoice", "18"),
        ("BITCOUNT active", "2"),
        ("PFCOUNT visitors", "503"),
        ("HGETALL window", "n 4"),
        ("HPEXPIRETIME window FIELDS 1 n", "2699098566271"),
        ("PEXPIRETIME session:1", "2699098566260"),
        ("HLEN wide", "12000"),
        ("ZRANGE board 0 -1 WITHSCORES", "m0 9 m1 9 m2 9"),
        ("TS.RANGE views:a - 1799260199999 AGGREGATION sum 86400000", "1799087400000 18"),
    ];
    let named =
        |prefix, numbers: std::ops::Range<u32>| joined(numbers.map(|n| format!("{prefix}{n}")));
    // 100 of 500 sessions were deleted, 100 of 20,000 members removed, and the first job popped.
    let sessions = format!("{} {}", named("session:", 0..100), named("session:", 200..500));
    let counted = [
        ("KEYS session:*".to_owned(), sessions),
        ("SMEMBERS crowd".to_owned(), named("u", 100..20_000)),
        ("LRANGE q:jobs 0 -1".to_owned(), joined(1..300)),
        (format!("MGET {}", named("n:", 0..200)), joined([19; 200].iter())),
        (
            format!("HMGET wide {}", named("f", 0..12_000)),
            joined((0..12_000).map(|n| if n == 1 { 6 } else { n })),
        ),
    ];
    let fixed = fixed.map(|(command, words)| (command.to_owned(), words.to_owned()));
    fixed.into_iter().chain(counted).collect()
}

/// The files of the third node lack most of the later writes and deletions.
///
/// The nodes start an hour after they were stopped, whatever today's date is. `metered` has a count
/// that ONCE ran on two nodes, and that counts once only if they meet within the token's day.
#[needs("xz", "libfaketime")]
#[test]
fn all_nodes_of_a_troubled_cluster_have_its_keys_and_none_of_the_deleted_ones() {
    let flags = [
        ["--primary-prefix", "q:"],
        ["--primary-quorum", "yes"],
        ["--linearizable-prefix", "exact:"],
        ["--linearizable-voters", "127.0.0.1:17930 127.0.0.1:17931 127.0.0.1:17932"],
        ["--history-prefix", "views:"],
        ["--history-timezone", "Asia/Kolkata"],
    ];
    let stopped = UNIX_EPOCH + Duration::from_secs(1_799_098_632);
    let behind = (stopped + Duration::from_secs(3600)).elapsed().expect("a later date");
    let start_node =
        |own: &[&str]| Server::headcount_in_the_past(behind, &[own, &flags.concat()].concat());
    let cluster = StoredCluster::start("b9284da", "troubled", 17_930, &["main"; 3], start_node);
    let keys = troubled_keys();
    for mut client in cluster.clients() {
        keys.iter().for_each(|(command, words)| expect(&mut client, command, words));
    }
}
