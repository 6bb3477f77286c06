//! Measures a decision of LIMIT, beside an INCR and beside the script that is usual in Redis.

use super::sides::Sides;
use super::speed::{Effort, cost_us};
use super::tools::load::{Load, Numbers, Request};
use super::tools::server::Server;
use super::tools::{median, short, spread, table};
use headcount_client::Reply;
use std::io;

const PIPELINE: usize = 16;

/// A sliding window as rate limiters keep it in Redis: a sorted set with the times of the requests
/// that have passed.
const SCRIPT: &str = "local time = redis.call('TIME') local now = time[1] * 1000000 + time[2] \
    redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - ARGV[2] * 1000000) \
    local used = redis.call('ZCARD', KEYS[1]) if used >= tonumber(ARGV[1]) then return 0 end \
    redis.call('ZADD', KEYS[1], now, now .. ':' .. used) \
    redis.call('EXPIRE', KEYS[1], ARGV[2]) return 1";

/// What becomes of the requests, the number of limits, and their maximum.
const CASES: [(&str, usize, &str); 3] =
    [("pass", 100_000, "100"), ("pass", 1, "100000000"), ("are refused", 100_000, "1")];

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(sides: &Sides, effort: &Effort) -> io::Result<String> {
    let headcount = sides.servers.last().ok_or(io::ErrorKind::NotFound)?;
    let mut rows = Vec::new();
    for (outcome, keys, max) in CASES {
        let load = |request, round: usize| {
            let numbers = Numbers::Below { bound: keys, seed: round as u64 };
            Load { request, numbers, pipeline: PIPELINE, requests: 250 * effort.round_ms }
        };
        let incr = Request::new(&["INCR", "counter:#"]);
        let decisions = sides.servers.iter().map(|server| decision(server, max));
        let decisions = decisions.collect::<io::Result<Vec<_>>>()?;
        let of = |server: &Server| {
            &decisions[sides.servers.iter().take_while(|it| it.pid() != server.pid()).count()]
        };
        for server in &sides.servers {
            server.call(&["FLUSHALL"])?;
            fill(server, of(server), keys)?;
        }
        fill(headcount, &incr, keys)?;
        let mut increments = Vec::new();
        let costs = sides.take_turns(effort.rounds, |round, server| {
            if server.pid() == headcount.pid() {
                increments.push(cost_us(server, &load(&incr, round))?);
            }
            cost_us(server, &load(of(server), round))
        })?;
        let ours = costs.0.last().into_iter().flatten();
        let by_incr: Vec<f64> = ours.zip(&increments).map(|(limit, incr)| limit / incr).collect();
        let mut row = vec![outcome.to_owned(), short(keys)];
        row.extend(costs.columns());
        row.extend([format!("{:.3}", median(&increments)), spread(&by_incr)]);
        println!("{}", row.join("  "));
        rows.push(row);
    }
    let head = super::speed::head(sides, &["requests", "limits"], &["INCR, µs", "LIMIT / INCR"])?;
    Ok(table(&head, &rows))
}

/// The request that decides on a limit of `max` a minute.
fn decision(server: &Server, max: &str) -> io::Result<Request> {
    if server.info("headcount_version").is_ok() {
        return Ok(Request::new(&["LIMIT", "limit:#", max, "60"]));
    }
    let Reply::Bulk(digest) = server.call(&["SCRIPT", "LOAD", SCRIPT])? else {
        return Err(io::Error::other("the script was not loaded"));
    };
    Ok(Request::new(&["EVALSHA", &String::from_utf8_lossy(&digest), "1", "limit:#", max, "60"]))
}

fn fill(server: &Server, request: &Request, keys: usize) -> io::Result<()> {
    Load { request, numbers: Numbers::RISING, pipeline: 64, requests: keys }
        .run(&[server.address()])
}
