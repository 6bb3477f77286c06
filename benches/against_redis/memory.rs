//! Measures the server's memory per key or member.

use super::tools::load::{Load, Numbers, Request};
use super::tools::server::Server;
use super::tools::{process, selection, short, table};
use std::time::Duration;
use std::{io, thread};

/// A kind of data with which a server is filled.
struct Case {
    name: &'static str,
    words: &'static [&'static str],
    /// How often the command is sent for each number.
    times: usize,
    /// Command that is sent after these, with the same number.
    then: Option<&'static [&'static str]>,
}

impl Case {
    const fn new(name: &'static str, words: &'static [&'static str]) -> Case {
        Case { name, words, times: 1, then: None }
    }

    const fn times(self, times: usize) -> Case {
        Case { times, ..self }
    }

    const fn then(self, words: &'static [&'static str]) -> Case {
        Case { then: Some(words), ..self }
    }

    fn request(&self) -> Request {
        let more = std::iter::repeat_n(self.words, self.times - 1).chain(self.then);
        more.fold(Request::new(self.words), Request::and)
    }
}

const SESSION: &[&str] = &["SET", "key:#", "abcdefghijklmnop", "EX", "1800"];
const NUMBER: &[&str] = &["SET", "key:#", "1000000"];
const LIST: &[&str] = &["RPUSH", "l:#", "a", "b", "c", "d", "e"];
const COUNTS: &[&str] = &["HSET", "h:#", "f1", "1", "f2", "2", "f3", "3", "f4", "4", "f5", "5"];
const FIELDS: &[&str] =
    &["HSET", "h:#", "f1", "v1", "f2", "v2", "f3", "v3", "f4", "v4", "f5", "v5"];
const MORE_FIELDS: &[&str] = &[
    "HSET", "h:#", "f1", "v1", "f2", "v2", "f3", "v3", "f4", "v4", "f5", "v5", "f6", "v6", "f7",
    "v7", "f8", "v8", "f9", "v9", "f10", "v10",
];
const SCORES: &[&str] =
    &["ZADD", "z:#", "1", "a", "20", "b", "300", "c", "4000", "d", "50000", "e"];
const MORE_SCORES: &[&str] = &[
    "ZADD", "z:#", "1", "a", "20", "b", "300", "c", "4000", "d", "50000", "e", "6", "f", "70", "g",
    "800", "h", "9000", "i", "10000", "j",
];
const TEXTS: &[&str] = &["SADD", "s:#", "alpha", "bravo", "charlie", "delta", "echo"];
const ELEMENTS: &[&str] = &["PFADD", "p:#", "a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];

const ENTRY: &[&str] =
    &["XADD", "stream", "*", "sensor", "7", "temperature", "21.5", "state", "ok"];
const ENTRY_OF_MANY: &[&str] =
    &["XADD", "stream:#", "*", "sensor", "7", "temperature", "21.5", "state", "ok"];

const CASES: &[Case] = &[
    Case::new("counters at 1 (Redis shares small integers)", &["INCR", "key:#"]),
    Case::new("counters beyond 10,000", &["INCRBY", "key:#", "1000000"]),
    Case::new("numbers after INCRBYFLOAT", NUMBER).then(&["INCRBYFLOAT", "key:#", "0.5"]),
    Case::new("strings of 16 bytes", &["SET", "key:#", "abcdefghijklmnop"]),
    Case::new("strings of 16 bytes with an expiry time", SESSION),
    Case::new("hashes of 5 fields", FIELDS),
    Case::new("hashes of 5 numbers after HINCRBY", COUNTS).then(&["HINCRBY", "h:#", "f1", "1"]),
    Case::new("hashes of 10 fields", MORE_FIELDS),
    Case::new("sets of 5 integers", &["SADD", "s:#", "1", "20", "300", "4000", "50000"]),
    Case::new("sets of 5 texts", TEXTS),
    Case::new("sorted sets of 5 members", SCORES),
    Case::new("sorted sets of 5 after ZINCRBY", SCORES).then(&["ZINCRBY", "z:#", "1", "a"]),
    Case::new("sorted sets of 10 members", MORE_SCORES),
    Case::new("lists of 5 elements", LIST),
    Case::new("lists of 5 after LSET", LIST).then(&["LSET", "l:#", "1", "x"]),
    Case::new("streams of 10 entries", ENTRY_OF_MANY).times(10),
    Case::new("HyperLogLogs of 10 elements", ELEMENTS),
    Case::new("members of one set", &["SADD", "set", "member:#"]),
    Case::new("members of one sorted set", &["ZADD", "scores", "#", "member:#"]),
    Case::new("fields of one hash", &["HSET", "hash", "field:#", "value"]),
    Case::new("elements of one list", &["RPUSH", "list", "element:#"]),
    Case::new("entries of one stream", ENTRY),
];

/// Bytes per element: `used_memory`, resident memory, and the peak of resident memory.
type Growth = [f64; 3];

/// Fills new servers with `count` elements, for each kind of data, and measures each server `rest`
/// after its last write. Returns a table of the results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(count: usize, rest: Duration) -> io::Result<String> {
    selection::check(&CASES.iter().map(|case| case.name.to_owned()).collect::<Vec<_>>())?;
    let (mut head, mut rows) = (Vec::new(), Vec::new());
    for case in CASES.iter().filter(|case| selection::is_selected(case.name)) {
        let servers = Server::all_with_defaults()?;
        let growths = measure(&servers, &case.request(), count, rest)?;
        let (ours, peers) = growths.split_last().ok_or(io::ErrorKind::InvalidInput)?;
        let best = |at: usize| peers.iter().map(|peer| peer[at]).fold(f64::INFINITY, f64::min);
        let mut row = vec![format!("{} {}", short(count), case.name)];
        row.extend(growths.iter().map(|growth| growth.map(|it| format!("{it:.0}")).join(" / ")));
        row.push([0, 1, 2].map(|at| format!("{:.2}", ours[at] / best(at))).join(" / "));
        println!("{}", row.join("  "));
        rows.push(row);
        let names = servers.iter().map(Server::version).collect::<io::Result<_>>()?;
        head = [vec!["filled with".to_owned()], names, vec!["ratio".to_owned()]].concat();
    }
    Ok(table(&head, &rows))
}

/// Fills one server after the other. Each rests while the next ones are filled.
fn measure(
    servers: &[Server],
    request: &Request,
    count: usize,
    rest: Duration,
) -> io::Result<Vec<Growth>> {
    let load = |requests| Load { request, numbers: Numbers::RISING, pipeline: 64, requests };
    thread::scope(|scope| {
        let mut resting = Vec::new();
        for server in servers {
            // This load allocates the memory that the connections need, so that it is part of both
            // measurements and cancels out.
            load(1).run(&[server.address()])?;
            let (used, resident) = (server.used_bytes()?, server.resident_bytes()?);
            load(count).run(&[server.address()])?;
            resting.push(scope.spawn(move || {
                // Allocators return unused memory to the system with a delay.
                thread::sleep(rest);
                let each = |before: u64, after: u64| (after as f64 - before as f64) / count as f64;
                Ok([
                    each(used, server.used_bytes()?),
                    each(resident, server.resident_bytes()?),
                    each(resident, process::peak_bytes(server.pid())?),
                ])
            }));
        }
        let ended = resting.into_iter().map(thread::ScopedJoinHandle::join);
        ended.map(|growth| growth.map_err(|_| io::Error::other("a thread panicked"))?).collect()
    })
}
