//! The data directory of a server of each release opens, and every reply is the same.
//!
//! All releases have stored the same keys, and `data.txt` has the replies of the first one.

use crate::durability::server::DurableServer;
use crate::support::released;
use headcount_needs::needs;
use rustix::process::Signal;
use std::fs;

const RELEASES: [&str; 5] = ["f80affc", "7d72417", "4b6f60f", "795faf8", "b9284da"];

/// Commands that are sent besides reading each key. Only the last two could change something, and
/// they are answered from what the release recorded.
const COMMANDS: &[&[&str]] = &[
    &["DBSIZE"],
    &["PFCOUNT", "hll:snap"],
    &["PFCOUNT", "hll:log"],
    &["PEXPIRETIME", "count:snap:1"],
    &["PEXPIRETIME", "count:log:1"],
    &["FUNCTION", "LIST", "WITHCODE"],
    &["GET", "exact:text:snap"],
    &["GET", "exact:text:log"],
    &["ONCE", "token-7", "INCRBY", "once:log", "7"],
    &["FCALL", "twice", "1", "count:log:1"],
];

/// Returns the lines that redis-cli shows for a list, without their numbers.
fn items(shown: &str) -> Vec<&str> {
    shown.lines().filter_map(|line| line.split_once(") ")).map(|(_, item)| item).collect()
}

/// Returns the type, content and deadline of every key in a database, by name.
fn contents(durable: &DurableServer, db: &str) -> String {
    let mut client = durable.connect();
    let mut ask = |command: &[&[u8]]| {
        crate::support::print::redis_cli(&client.call(command).expect("a reply"))
    };
    ask(&[b"SELECT", db.as_bytes()]);
    let mut text = String::new();
    for name in names(durable, db) {
        let kind = ask(&[b"TYPE", &name]);
        let shown = match kind.as_str() {
            "set" => items(&ask(&[b"SORT", &name, b"ALPHA"])).join(" "),
            "hash" => {
                let fields = ask(&[b"HGETALL", &name]);
                let mut fields: Vec<String> =
                    items(&fields).chunks(2).map(|pair| pair.join(" ")).collect();
                fields.sort();
                fields.join(" ")
            }
            "list" => items(&ask(&[b"LRANGE", &name, b"0", b"-1"])).join(" "),
            "zset" => items(&ask(&[b"ZRANGE", &name, b"0", b"-1", b"WITHSCORES"])).join(" "),
            _ => ask(&[b"GET", &name]),
        };
        let ends = ask(&[b"PEXPIRETIME", &name]);
        text += &format!("{db}/{} {kind} {shown} {ends}\n", name.escape_ascii());
    }
    text
}

fn names(durable: &DurableServer, db: &str) -> Vec<Vec<u8>> {
    let mut client = durable.connect();
    client.call(&["SELECT", db]).expect("a reply");
    let headcount_client::Reply::Array(names) = client.call(&["KEYS", "*"]).expect("a reply")
    else {
        panic!("KEYS answers names");
    };
    let name = |name| match name {
        headcount_client::Reply::Bulk(name) => name,
        other => panic!("no name: {other:?}"),
    };
    let mut names: Vec<Vec<u8>> = names.into_iter().map(name).collect();
    names.sort();
    names
}

fn answers(durable: &DurableServer) -> String {
    let mut text = contents(durable, "0") + &contents(durable, "3");
    for range in ["snap", "log"] {
        for at in 0..20 {
            let name = format!("exact:{range}:{at}");
            text += &format!("{name} {}\n", durable.ask(&["GET", &name]));
        }
    }
    for command in COMMANDS {
        text += &format!("{}: {}\n", command.join(" "), durable.ask(command));
    }
    text
}

#[needs("xz")]
#[test]
fn the_data_of_each_release_opens_whole() {
    RELEASES.into_iter().for_each(check_release);
}

fn check_release(release: &str) {
    let mut durable = DurableServer::new(&["--dir", "data", "--linearizable-prefix", "exact:"]);
    released::unpack(release, "data", durable.path());
    durable.start();
    let answers = answers(&durable);
    let expected = fs::read_to_string(released::path("data.txt")).expect("the replies");
    for (now, then) in answers.lines().zip(expected.lines()) {
        assert_eq!(now, then, "{release}");
    }
    assert_eq!(answers.len(), expected.len(), "{release}");
    // This build can also read what it appends to the old files.
    durable.ask(&["INCR", "count:log:0"]);
    assert!(durable.signal(Signal::TERM).success());
    durable.start();
    assert_eq!(durable.ask(&["GET", "count:log:0"]), "\"-2\"");
    assert_eq!(durable.ask(&["GET", "exact:log:3"]), "\"4\"");
}
