//! Measures how long one command keeps other clients waiting, beside Redis and Valkey.
//!
//! `cargo bench --bench stalls` prints the results. docs/benchmarks/running.md has the options.

use headcount_bench_support::load::{Load, Numbers, Request};
use headcount_bench_support::server::Server;
use headcount_bench_support::{median, parts, short, table};
use headcount_client::Client;
use std::error::Error;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

/// The largest number of elements, in a full run and in a quick one.
const EXTENTS: (usize, usize) = (1_000_000, 20_000);
/// Every server writes a log, as they do where counts matter.
const LOG: [&str; 2] = ["--appendonly", "yes"];
/// Number of times that each command is measured, on new servers.
const ROUNDS: usize = 3;
/// Time from the last write to the command, in which the servers finish writing their logs.
const REST: Duration = Duration::from_secs(2);
/// Time for which the other client goes on asking after the command was answered.
const AFTERMATH: Duration = Duration::from_millis(500);

/// A command that concerns much data, and the request by which the data is written.
struct Case {
    data: &'static [&'static str],
    /// Number of elements, as a fraction of the largest, but at least one.
    part: f64,
    command: &'static [&'static str],
}

const CASES: &[Case] = &[
    Case { data: &["INCR", "key:#"], part: 1.0, command: &["FLUSHALL"] },
    Case { data: &["HSET", "hash", "field:#", "value"], part: 0.5, command: &["UNLINK", "hash"] },
    Case { data: &["SADD", "set", "member:#"], part: 0.2, command: &["DEL", "set"] },
    Case { data: &["SADD", "set", "member:#"], part: 0.2, command: &["RENAME", "set", "other"] },
    Case { data: &["SADD", "set", "member:#"], part: 0.2, command: &["SWAPDB", "0", "1"] },
    Case {
        data: &["RPUSH", "list", "element:#"],
        part: 0.2,
        command: &["LTRIM", "list", "0", "9"],
    },
    Case { data: &["SADD", "set", "member:#"], part: 0.2, command: &["COPY", "set", "other"] },
    Case {
        data: &["RPUSH", "list", "#"],
        part: 0.02,
        command: &["SORT", "list", "BY", "weight:*"],
    },
    // All keys have expired before the command.
    Case { data: &["SET", "key:#", "1", "PX", "1"], part: 0.2, command: &["KEYS", "*"] },
    Case {
        data: &["SETRANGE", "text", "30000000", "end"],
        part: 0.0,
        command: &["APPEND", "text", "more"],
    },
    Case {
        data: &["SETRANGE", "text", "30000000", "end"],
        part: 0.0,
        command: &["SETRANGE", "text", "5000", "other"],
    },
];

fn main() -> Result<(), Box<dyn Error>> {
    let part: parts::Part<usize> = ("stalls", compare);
    parts::run("stalls", EXTENTS, &[part])
}

/// Runs each command on new servers, and returns a table of the longest waits.
fn compare(most: &usize) -> io::Result<String> {
    let (mut head, mut rows) = (Vec::new(), Vec::new());
    for case in CASES {
        let count = ((*most as f64 * case.part) as usize).max(1);
        let mut waits = Vec::new();
        for _ in 0..ROUNDS {
            let mut servers = Server::peers_with(&LOG)?;
            servers.push(Server::headcount_with(&LOG)?);
            waits.resize(servers.len(), Vec::new());
            head = ["command", "after"].map(str::to_owned).to_vec();
            for (waits, server) in waits.iter_mut().zip(&servers) {
                waits.push(longest_wait(server, case, count)?);
                head.push(format!("{}, ms", server.version()?));
            }
        }
        let mut row =
            vec![case.command.join(" "), format!("{} times {}", short(count), case.data.join(" "))];
        row.extend(waits.iter().map(|waits| format!("{:.1}", median(waits))));
        println!("{}", row.join("  "));
        rows.push(row);
    }
    Ok(format!(
        "## Stalls\n\nLongest time that another client waited for a GET of another key while the \
         command ran and half a second afterwards. Medians of {ROUNDS} new servers.\n\n{}",
        table(&head, &rows)
    ))
}

/// Returns the longest time in milliseconds that another client waits for a GET of another key.
fn longest_wait(server: &Server, case: &Case, count: usize) -> io::Result<f64> {
    let request = Request::new(case.data);
    let load = Load { request: &request, numbers: Numbers::RISING, pipeline: 64, requests: count };
    load.run(&[server.address()])?;
    let is_over = &AtomicBool::new(false);
    let mut other = Client::connect(server.address())?;
    let mut client = Client::connect(server.address())?;
    thread::sleep(REST);
    thread::scope(|scope| {
        let waiting = scope.spawn(move || -> io::Result<Duration> {
            let mut longest = Duration::ZERO;
            while !is_over.load(Relaxed) {
                let asked = Instant::now();
                other.call(&["GET", "another"])?;
                longest = longest.max(asked.elapsed());
                thread::sleep(Duration::from_micros(200));
            }
            Ok(longest)
        });
        let answered = client.call(case.command);
        thread::sleep(AFTERMATH);
        is_over.store(true, Relaxed);
        let longest = waiting.join().map_err(|_| io::Error::other("a client panicked"))??;
        answered.map(|_| longest.as_secs_f64() * 1_000.0)
    })
}
