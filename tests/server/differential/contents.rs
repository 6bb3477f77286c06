//! Reads all data of a server, with commands that Redis can be asked, too.

use std::collections::BTreeSet;

use headcount_client::{Client, Reply};

use super::Command;
use super::replies::members;
use crate::support::words;
use crate::topology::ask;

/// The databases that the random commands use.
pub const DATABASES: [&str; 3] = ["0", "1", "2"];

/// Returns the names of the keys that a server itself has in a database, which it selects.
pub fn names(client: &mut Client, db: &str) -> BTreeSet<Vec<u8>> {
    ask(client, &["SELECT", db]);
    members(&ask(client, &["KEYS", "*"])).into_iter().collect()
}

/// Returns the command that asks for the type of a key.
pub fn type_of(key: &[u8]) -> Command {
    on_key("TYPE", key)
}

/// Returns the commands that read all of a key, given the reply to TYPE.
pub fn reads(key: &[u8], kind: &Reply) -> Vec<Command> {
    let Reply::Simple(kind) = kind else { return Vec::new() };
    let values: &[&str] = match &kind[..] {
        b"string" => &["GET"],
        b"list" => &["LRANGE 0 -1"],
        b"set" => &["SMEMBERS"],
        b"hash" => &["HGETALL"],
        b"zset" => &["ZRANGE 0 -1 WITHSCORES"],
        b"stream" => &["XRANGE - +", "XPENDING g", "XPENDING h"],
        _ => return Vec::new(),
    };
    values.iter().chain(&["PEXPIRETIME"]).map(|line| on_key(line, key)).collect()
}

fn on_key(line: &str, key: &[u8]) -> Command {
    let mut command = words::split(line);
    command.insert(1, key.to_vec());
    command
}
