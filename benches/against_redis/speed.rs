//! Measures the server's CPU time per request.

use super::floor::Floor;
use super::sides::{Costs, Sides};
use super::tools::load::{Load, Numbers, Request};
use super::tools::server::Server;
use super::tools::{median, short, table};
use std::io;
use std::net::SocketAddr;

type Words = &'static [&'static str];

const INCR: Words = &["INCR", "key:#"];
const GET: Words = &["GET", "key:#"];
const SET: Words = &["SET", "key:#", "abc"];
const SET_LONG: Words = &["SETRANGE", "key:#", "16383", "x"];
const SET_NUMBER: Words = &["SET", "key:#", "100"];
const INCRBYFLOAT: Words = &["INCRBYFLOAT", "key:#", "0.5"];
const SADD_TO_ONE: Words = &["SADD", "set", "member:#"];
const SADD_TO_MANY: Words = &["SADD", "set:#", "member"];

// The keys of one request differ in what follows the number.
const MGET: Words = &["MGET", "#:0", "#:1", "#:2", "#:3", "#:4", "#:5", "#:6", "#:7", "#:8", "#:9"];
const MSET: Words = &[
    "MSET", "#:0", "a", "#:1", "b", "#:2", "c", "#:3", "d", "#:4", "e", "#:5", "f", "#:6", "g",
    "#:7", "h", "#:8", "i", "#:9", "j",
];

const SESSION: Words =
    &["HSET", "hash:#", "f1", "v1", "f2", "v2", "f3", "v3", "f4", "v4", "f5", "v5"];
const HINCRBY: Words = &["HINCRBY", "hash:#", "visits", "1"];
const SCORES: Words = &["ZADD", "board:#", "1", "a", "2", "b", "3", "c", "4", "d", "5", "e"];
const ZINCRBY: Words = &["ZINCRBY", "board:#", "1", "c"];
const PFADD: Words = &["PFADD", "log:#", "a", "b", "c"];
const PFCOUNT: Words = &["PFCOUNT", "log:#"];
const RPUSH: Words = &["RPUSH", "list:#", "a", "b", "c"];
const LPUSH: Words = &["LPUSH", "list:#", "d"];
const RPOP: Words = &["RPOP", "list:#"];
const ROTATE: Words = &["RPOPLPUSH", "list:#", "list:#"];
const GROUP: Words = &["XGROUP", "CREATE", "stream:#", "workers", "$", "MKSTREAM"];
const XADD: Words =
    &["XADD", "stream:#", "MAXLEN", "~", "1000", "*", "sensor", "7", "temperature", "21.5"];
const XREADGROUP: Words =
    &["XREADGROUP", "GROUP", "workers", "one", "COUNT", "1", "STREAMS", "stream:#", ">"];

/// A rate limiter.
const LIMITER: &str = "local n = redis.call('INCR', KEYS[1]) \
    if n == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end return n";
/// The SHA-1 of the text of `LIMITER`.
const LIMITER_DIGEST: &str = "2ff4a3e24772cc6d522d80ca1ef9ca17a73cb574";
const LIMIT_BY_TEXT: Words = &["EVAL", LIMITER, "1", "key:#", "3600"];
const LIMIT_BY_DIGEST: Words = &["EVALSHA", LIMITER_DIGEST, "1", "key:#", "3600"];

/// A row of the table: one command, or two in turn, with one pipeline length.
pub struct Case {
    name: &'static str,
    commands: &'static [Words],
    /// Command that fills the servers before the measurement.
    fill: Words,
    /// Number of distinct numbers that replace `#`.
    numbers: usize,
    pipeline: usize,
}

impl Case {
    const fn new(name: &'static str, fill: Words, commands: &'static [Words]) -> Case {
        Case { name, commands, fill, numbers: 100_000, pipeline: 16 }
    }

    const fn incr(numbers: usize, pipeline: usize) -> Case {
        Case::new("INCR key:#", INCR, &[INCR]).numbers(numbers).pipeline(pipeline)
    }

    const fn numbers(self, numbers: usize) -> Case {
        Case { numbers, ..self }
    }

    const fn pipeline(self, pipeline: usize) -> Case {
        Case { pipeline, ..self }
    }

    /// Returns the first columns of the row.
    fn title(&self) -> [String; 3] {
        [self.name.to_owned(), short(self.numbers), self.pipeline.to_string()]
    }

    fn is_incr(&self) -> bool {
        self.commands == [INCR]
    }
}

const CASES: &[Case] = &[
    Case::incr(100_000, 1),
    Case::incr(100_000, 16),
    Case::incr(100_000, 64),
    Case::incr(1, 16),
    Case::incr(1, 64),
    Case::incr(1_000_000, 16),
    Case::incr(1_000_000, 64),
    Case::new("GET key:#", SET, &[GET]).pipeline(1),
    Case::new("GET key:#", SET, &[GET]).numbers(1_000_000),
    Case::new("GET key:# of 16 kB", SET_LONG, &[GET]).numbers(1_000).pipeline(4),
    Case::new("SET key:# abc", SET, &[SET]),
    Case::new("MGET of 10 keys", MSET, &[MGET]),
    Case::new("MSET of 10 keys", MSET, &[MSET]),
    Case::new("INCRBYFLOAT after SET", SET_NUMBER, &[INCRBYFLOAT]),
    Case::new("SADD set member:#", SADD_TO_ONE, &[SADD_TO_ONE]),
    Case::new("SADD set:# member", SADD_TO_MANY, &[SADD_TO_MANY]).numbers(1_000_000),
    Case::new("HSET of 5 fields", SESSION, &[SESSION]),
    Case::new("HINCRBY after HSET", SESSION, &[HINCRBY]),
    Case::new("ZINCRBY after ZADD", SCORES, &[ZINCRBY]),
    Case::new("LPUSH, RPOP", RPUSH, &[LPUSH, RPOP]),
    Case::new("RPOPLPUSH", RPUSH, &[ROTATE]),
    Case::new("XADD with MAXLEN ~", GROUP, &[XADD]).numbers(1),
    Case::new("XADD, XREADGROUP", GROUP, &[XADD, XREADGROUP]).numbers(1),
    Case::new("PFCOUNT", PFADD, &[PFCOUNT]),
    Case::new("EVALSHA rate limiter", LIMIT_BY_TEXT, &[LIMIT_BY_DIGEST]),
    Case::new("EVAL rate limiter", LIMIT_BY_TEXT, &[LIMIT_BY_TEXT]),
];

/// Duration of the measurements.
pub struct Effort {
    pub rounds: usize,
    /// Approximate time for which each server runs in a round, in milliseconds.
    pub round_ms: usize,
}

/// Runs those of the cases whose rows begin with `filter`, or all without one. Returns the table of
/// results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(sides: &Sides, effort: &Effort, filter: Option<&str>) -> io::Result<String> {
    let floor = Floor::start()?;
    let mut rows = Vec::new();
    let wanted = |case: &&Case| case.title().join(" ").starts_with(filter.unwrap_or_default());
    for case in CASES.iter().filter(wanted) {
        let (costs, floor) = run(case, sides, &floor, effort)?;
        let mut row = Vec::from(case.title());
        row.extend(costs.columns());
        row.push(floor.map_or_else(String::new, |ratio| format!("{ratio:.2}")));
        println!("{}", row.join("  "));
        rows.push(row);
    }
    let head = head(sides, &["command", "numbers", "pipeline"], &["floor"])?;
    Ok(table(&head, &rows))
}

/// Returns the names of the columns, of which those of [`Costs::columns`] are in the middle.
///
/// # Errors
/// Fails if a server does not respond.
pub fn head(sides: &Sides, before: &[&str], after: &[&str]) -> io::Result<Vec<String>> {
    let times = sides.names()?.into_iter().map(|name| format!("{name}, µs"));
    let [before, after] = [before, after].map(|names| names.iter().map(|name| (*name).to_owned()));
    Ok(before.chain(times).chain(["ratio".to_owned()]).chain(after).collect())
}

/// Runs a case. Returns the CPU time per command in µs, and for INCR the ratio of the floor.
fn run(
    case: &Case,
    sides: &Sides,
    floor: &Floor,
    effort: &Effort,
) -> io::Result<(Costs, Option<f64>)> {
    let fill = Request::new(case.fill);
    for server in &sides.servers {
        server.call(&["FLUSHALL"])?;
        let (numbers, requests) = (Numbers::RISING, case.numbers);
        Load { request: &fill, numbers, pipeline: 64, requests }.run(&[server.address()])?;
    }
    let (first, others) = case.commands.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let request = others.iter().fold(Request::new(first), |request, words| request.and(words));
    // This estimates the throughput from the pipeline length, so that all cases take about the same
    // time.
    let requests_per_ms = 120 * case.pipeline * 20 / (case.pipeline + 19);
    let requests = requests_per_ms * effort.round_ms / case.commands.len();
    let load = |round: usize| {
        let numbers = Numbers::Below { bound: case.numbers, seed: round as u64 };
        Load { request: &request, numbers, pipeline: case.pipeline, requests }
    };
    let each = |us: f64| us / case.commands.len() as f64;
    let costs =
        sides.take_turns(effort.rounds, |round, server| cost_us(server, &load(round)).map(each))?;
    if !case.is_incr() {
        return Ok((costs, None));
    }
    let floors = (0..effort.rounds)
        .map(|round| cost_of(&load(round), floor.address, || floor.cpu_ns()))
        .collect::<io::Result<Vec<f64>>>()?;
    let ratio = median(&costs.ratios(&floors));
    Ok((costs, Some(ratio)))
}

/// Runs a load and returns the server's CPU time per request in µs.
pub fn cost_us(server: &Server, load: &Load<'_>) -> io::Result<f64> {
    cost_of(load, server.address(), || server.cpu_ns())
}

fn cost_of(
    load: &Load<'_>,
    address: SocketAddr,
    cpu_ns: impl Fn() -> io::Result<u64>,
) -> io::Result<f64> {
    let before_ns = cpu_ns()?;
    load.run(&[address])?;
    let used_ns = cpu_ns()? - before_ns;
    Ok(used_ns as f64 / 1_000.0 / load.requests as f64)
}
