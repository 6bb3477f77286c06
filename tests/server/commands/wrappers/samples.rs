//! Reads `samples.txt`, and creates the keys of its requests.

use crate::support::words;
use headcount_command::Args;
use headcount_command::registry::{self, CommandEntry};
use headcount_resp::Words;
use std::sync::LazyLock;

pub type Request = Vec<Vec<u8>>;

/// The requests that create keys. The second word of each is the key.
const FIXTURES: &[&str] = &[
    "SET @string hello",
    "SET @number 5",
    "PFADD @hll a",
    "HSET @hash a 1",
    "RPUSH @list a b",
    "SADD @set a",
    "ZADD @sorted 1 a",
    "GEOADD @places 1 1 a",
    "XADD @stream 1-0 f v",
    "XADD @stream 2-0 f v",
];

/// The requests that give the stream a group with one pending entry.
const GROUP: [&str; 2] =
    ["XGROUP CREATE @stream g 0", "XREADGROUP GROUP g c COUNT 1 STREAMS @stream >"];

/// All keys have this hash tag, so that they are in one slot.
const TAG: &[u8] = b"{t}";

pub struct Sample {
    pub line: &'static str,
    pub request: Request,
    /// Whether the reply or the data depend on the time.
    pub varies: bool,
    /// Whether the request may fail without a wrapper.
    pub may_fail: bool,
}

pub fn all() -> Vec<Sample> {
    let lines = include_str!("samples.txt").lines();
    let sample = |line: &'static str| Sample {
        line,
        request: parse(line.trim_start_matches(['~', '!'])),
        varies: line.starts_with('~'),
        may_fail: line.starts_with('!'),
    };
    lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(sample).collect()
}

/// Splits a line into words, and gives its keys their names.
pub fn parse(line: &str) -> Request {
    let named =
        |word: Vec<u8>| word.strip_prefix(b"@").map_or(word.clone(), |it| [TAG, it].concat());
    words::split(line).into_iter().map(named).collect()
}

/// The keys of a request, as the sample marks them.
pub fn keys(request: &Request) -> Request {
    request.iter().filter(|word| word.starts_with(TAG)).cloned().collect()
}

pub fn entry(request: &Request) -> &'static CommandEntry {
    let words = Words::new(request.iter().map(Vec::as_slice));
    registry::named(Args::of(&words)).expect("a known command")
}

/// The requests that put keys into their first state.
pub fn reset(keys: &Request) -> Vec<Request> {
    let delete = [parse("DEL"), keys.clone()].concat();
    let mut requests = vec![delete.clone()];
    // MOVE refuses to replace what an earlier run has left in the other database.
    if keys[..] == parse("@string") {
        requests.extend([parse("SELECT 1"), delete, parse("SELECT 0")]);
    }
    static PARSED: LazyLock<Vec<Request>> =
        LazyLock::new(|| FIXTURES.iter().map(|line| parse(line)).collect());
    requests.extend(PARSED.iter().filter(|it| keys.contains(&it[1])).cloned());
    if keys.contains(&parse("@stream")[0]) {
        requests.extend(GROUP.map(parse));
    }
    requests
}
