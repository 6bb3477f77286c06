//! Everything that a server contains, in a form in which two servers can be compared.

use super::commands::DATABASES;
use crate::differential::Command;
use crate::support::{against_both, print, show};
use crate::tools::migrate::ask;
use headcount_client::{Client, Reply};
use headcount_crdt::hll;
use std::collections::{BTreeMap, BTreeSet};

/// Every key of a server with its value and deadline, by database and name.
pub type Contents = BTreeMap<(&'static str, String), String>;

pub fn contents(client: &mut Client) -> Contents {
    let mut contents = Contents::new();
    for db in DATABASES {
        ask(client, &format!("SELECT {db}"));
        let names = client.call(&["KEYS", "*"]);
        let Ok(Reply::Array(names)) = names else { panic!("no keys: {}", show(&names)) };
        for name in names.iter().map(print::text) {
            let kind = show(&client.call(&["TYPE", &name]));
            let is_lacking = ["array", "vectorset"].contains(&kind.as_str());
            if !name.starts_with("headcount:follow:") && !is_lacking {
                contents.insert((db, name.clone()), content(client, &name, &kind));
            }
        }
    }
    contents
}

fn content(client: &mut Client, name: &str, kind: &str) -> String {
    let mut said = |words: &[&str]| client.call(words).expect("a reply");
    let value = match kind {
        "string" => said(&["GET", name]),
        "list" => said(&["LRANGE", name, "0", "-1"]),
        "set" => said(&["SMEMBERS", name]),
        "hash" => said(&["HGETALL", name]),
        "stream" => return stream(client, name),
        _ => said(&["ZRANGE", name, "0", "-1", "WITHSCORES"]),
    };
    let mut parts: Vec<String> = match &value {
        Reply::Array(items) if kind == "hash" => items.chunks(2).map(pair).collect(),
        Reply::Array(items) if kind == "zset" => items.chunks(2).map(scored).collect(),
        Reply::Array(items) => items.iter().map(print::redis_cli).collect(),
        Reply::Bulk(text) => vec![shown(text)],
        other => vec![print::redis_cli(other)],
    };
    if kind == "set" || kind == "hash" {
        parts.sort();
    }
    if let (Reply::Array(items), "hash") = (&value, kind) {
        let fields: Vec<String> = items.chunks(2).map(|pair| print::text(&pair[0])).collect();
        let count = fields.len().to_string();
        let mut ask = vec!["HPEXPIRETIME", name, "FIELDS", &count];
        ask.extend(fields.iter().map(String::as_str));
        // Redis 7.2 and older have no such deadlines.
        if let Reply::Array(ends) = said(&ask) {
            let ends = fields.iter().zip(ends).filter(|(_, end)| *end != Reply::Integer(-1));
            let ends: BTreeSet<String> =
                ends.map(|(name, end)| format!("{name} {end:?}")).collect();
            parts.extend(ends);
        }
    }
    // Redis 6.2 does not have this command, and tells nobody the exact time.
    let end = match said(&["PEXPIRETIME", name]) {
        Reply::Integer(at_ms) => format!(" until {at_ms}"),
        _ => String::new(),
    };
    format!("{kind}{end}: {}", parts.join(" "))
}

/// The entries of a stream, and what each group has delivered.
fn stream(client: &mut Client, name: &str) -> String {
    let mut said = |words: &[&str]| client.call(words).expect("a reply");
    let mut parts = vec![print::redis_cli(&said(&["XRANGE", name, "-", "+"]))];
    let groups = match said(&["XINFO", "GROUPS", name]) {
        Reply::Array(groups) => groups,
        // The stream has expired since its type was read. Keys of other types read as empty then.
        Reply::Error(text) if text[..] == *b"ERR no such key" => return "no stream".to_owned(),
        other => panic!("no groups in {name}: {other:?}"),
    };
    for group in groups {
        let Reply::Array(fields) = group else { panic!("no group") };
        // The name, the numbers of consumers and of pending entries, and the last one delivered.
        parts.extend(fields.iter().take(8).map(print::redis_cli));
        parts.push(print::redis_cli(&said(&["XPENDING", name, &print::text(&fields[1])])));
    }
    parts.join(" ")
}

/// Equal HyperLogLogs may have different representations and cached cardinalities.
fn shown(text: &[u8]) -> String {
    match hll::ranks(text) {
        Ok(ranks) => {
            let raised = (0..).zip(ranks.iter()).filter(|(_, rank): &(u16, _)| **rank > 0);
            format!("{:?}", raised.collect::<Vec<_>>())
        }
        Err(_) => print::quoted(text),
    }
}

fn pair(pair: &[Reply]) -> String {
    format!("{}={}", print::redis_cli(&pair[0]), print::redis_cli(&pair[1]))
}

/// Servers write equal scores in different forms.
fn scored(pair: &[Reply]) -> String {
    let score: f64 = print::text(&pair[1]).parse().expect("a score");
    format!("{}={}", print::redis_cli(&pair[0]), score + 0.0)
}

/// Returns the keys that differ, with what each server has.
pub fn differences(redis: &Contents, headcount: &Contents) -> String {
    let keys: BTreeSet<_> = redis.keys().chain(headcount.keys()).collect();
    let differing = keys.into_iter().filter(|key| redis.get(key) != headcount.get(key));
    let short = |content: Option<&String>| {
        content.map_or("(nothing)".to_owned(), |text| text.chars().take(1_000).collect())
    };
    let line = |key: &(&str, String)| {
        let (ours, theirs) = (short(headcount.get(key)), short(redis.get(key)));
        format!("{key:?}\n  redis:     {theirs}\n  headcount: {ours}\n")
    };
    differing.take(5).map(line).collect()
}

/// Formats commands as redis-cli takes them.
pub fn written_out(commands: &[Command]) -> String {
    let line = |command: &Command| {
        let words: Vec<String> = command.iter().map(|word| print::quoted(word)).collect();
        words.join(" ") + "\n"
    };
    commands.iter().map(line).collect()
}

/// A key can expire between the commands that read it.
#[test]
fn a_key_that_disappears_after_its_type_was_read_differs_from_what_it_was() {
    against_both(&[], |server| {
        let mut client = server.connect();
        for write in
            ["SET k v", "RPUSH k v", "SADD k v", "HSET k f v", "ZADD k 1 v", "XADD k 1-1 f v"]
        {
            ask(&mut client, write);
            let kind = ask(&mut client, "TYPE k");
            let before = content(&mut client, "k", &kind);
            ask(&mut client, "DEL k");
            assert_ne!(content(&mut client, "k", &kind), before);
        }
    });
}
