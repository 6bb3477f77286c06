//! The writes whose cost is measured, each as Headcount's users send it and as those of Redis do.

use crate::tools::limiter;
use crate::tools::load::Request;
use crate::tools::server::Server;
use std::io;
use std::time::{SystemTime, UNIX_EPOCH};

/// A kind of write.
pub struct Workload {
    pub name: &'static str,
    /// Explains the workload below the table of results.
    pub description: &'static str,
    /// Number of keys or members, of which each request writes one.
    pub items: usize,
    /// Returns the request for a server, of which it may ask what it is.
    pub request: fn(&Server) -> io::Result<Request>,
}

pub const WORKLOADS: [Workload; 8] = [
    Workload { name: "incr-100k", description: "INCR of 100k keys", items: 100_000, request: incr },
    Workload { name: "incr-1m", description: "INCR of 1M keys", items: 1_000_000, request: incr },
    Workload {
        name: "large-set",
        description: "heartbeats in one set of 100k members: SADDEX, and in Redis ZADD with the time",
        items: 100_000,
        request: |server| Ok(heartbeat(server, "online")),
    },
    Workload {
        name: "small-sets",
        description: "the same in 10k sets of 10 members",
        items: 100_000,
        request: |server| Ok(heartbeat(server, "room:KKKKK").with("KKKKK", key_of)),
    },
    Workload {
        name: "sessions",
        description: "SET with EX of 100k keys, with 100 random digits",
        items: 100_000,
        request: session,
    },
    Workload {
        name: "hincrby",
        description: "HINCRBY in 10k hashes of 10 fields",
        items: 100_000,
        request: hincrby,
    },
    Workload {
        name: "limit",
        description: "LIMIT on 10k keys, and in Redis a script with a sliding window; all requests pass",
        items: 10_000,
        request: |server| limiter::decision(server, "100000"),
    },
    Workload {
        name: "xadd",
        description: "XADD of two fields to 100 streams",
        items: 10_000,
        request: xadd,
    },
];

/// Number of items in a small collection.
const MEMBERS: usize = 10;

/// Returns the number of the small collection that has this item.
fn key_of(item: usize) -> usize {
    item / MEMBERS
}

fn incr(_: &Server) -> io::Result<Request> {
    Ok(Request::new(&["INCR", "counter:#"]))
}

fn heartbeat(server: &Server, key: &str) -> Request {
    const NOW_MS: &str = "TTTTTTTTTTTTT";
    let request = match server.info("headcount_version") {
        Ok(_) => Request::new(&["SADDEX", key, "3600", "user:UUUUUUUU"]),
        Err(_) => Request::new(&["ZADD", key, NOW_MS, "user:UUUUUUUU"]).with(NOW_MS, now_ms),
    };
    request.with("UUUUUUUU", |item| item)
}

fn now_ms(_item: usize) -> usize {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as usize
}

fn session(_: &Server) -> io::Result<Request> {
    const RANDOM: &str = "RRRRRRRRRR";
    let request = Request::new(&["SET", "session:#", &RANDOM.repeat(10), "EX", "1800"]);
    Ok(request.with(RANDOM, |_| rand::random_range(..usize::MAX)))
}

fn hincrby(_: &Server) -> io::Result<Request> {
    let request = Request::new(&["HINCRBY", "stats:KKKKK", "fieldF", "1"]);
    Ok(request.with("KKKKK", key_of).with("F", |item| item % MEMBERS))
}

fn xadd(_: &Server) -> io::Result<Request> {
    let request = Request::new(&["XADD", "events:KKK", "*", "user", "UUUUUU", "action", "click"]);
    Ok(request.with("KKK", |item| item % 100).with("UUUUUU", |item| item))
}
