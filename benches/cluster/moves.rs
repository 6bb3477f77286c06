//! Moves keys from one node to another while a client counts, by CLUSTER MIGRATESLOTS in Headcount
//! and in Valkey.

use super::Extent;
use super::group::Group;
use super::poll::{PATIENCE, until};
use super::tools::load::{Load, Numbers, Request};
use super::tools::server::Server;
use super::tools::{median, short, table};
use headcount_base::KEY_SLOTS;
use headcount_client::{Client, Reply};
use headcount_testkit::free_port;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

/// All slots but the last. A primary of Valkey that loses all of its slots becomes a replica.
const MOVED: Range<usize> = 0..KEY_SLOTS - 1;
/// Poll interval while keys move.
const STEP: Duration = Duration::from_millis(10);
/// Time for which requests are timed without a move, and after one.
const CALM: Duration = Duration::from_secs(2);
/// Time between two requests of the client.
const PAUSE: Duration = Duration::from_micros(200);

/// What moves, and the request that writes it.
const CASES: [(&str, &[&str]); 3] = [
    ("counters", &["INCR", "key:#"]),
    ("hashes of 3 fields", &["HSET", "h:#", "f1", "v1", "f2", "v2", "f3", "v3"]),
    ("members of one set", &["SADD", "set", "member:#"]),
];

/// Two servers, of which the first has all slots.
enum Pair {
    Headcount(Group),
    Valkey([Server; 2]),
}

/// The measurements of one move.
struct Measurements {
    seconds: f64,
    calm_ms: f64,
    slowest_ms: f64,
    mib: f64,
}

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error, or if an increment is lost.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let mut rows = Vec::new();
    for (name, words) in CASES {
        for start in [Pair::valkey, Pair::headcount] {
            let (mut version, mut all) = (String::new(), Vec::new());
            for _ in 0..extent.repeats {
                let Some(pair) = start()? else { break };
                version = pair.servers()[0].version()?;
                all.push(pair.measure(&Request::new(words), extent.keys)?);
            }
            if all.is_empty() {
                continue;
            }
            let middle =
                |of: fn(&Measurements) -> f64| median(&all.iter().map(of).collect::<Vec<_>>());
            let mut row = vec![format!("{} {name}", short(extent.keys)), version];
            row.push(format!("{:.2}", middle(|it| it.seconds)));
            let others = [middle(|it| it.calm_ms), middle(|it| it.slowest_ms), middle(|it| it.mib)];
            row.extend(others.map(|figure| format!("{figure:.1}")));
            println!("{}", row.join("  "));
            rows.push(row);
        }
    }
    let head =
        ["moved", "server", "s", "slowest before, ms", "slowest in the move, ms", "MiB sent"];
    Ok(format!(
        "## Moving keys\n\nCLUSTER MIGRATESLOTS gives all slots but one to a second node. Meanwhile a client increments \
         counters in these slots, one every 0.2 ms, and follows MOVED; afterwards their sum is checked. The slowest \
         request is that from the command until two seconds after the move, in which the first node drops its keys, \
         beside that of two seconds before. Medians of {} moves. Valkey is measured if `REDIS_SERVER` names version 9 \
         or later.\n\n{}",
        extent.repeats,
        table(&head, &rows)
    ))
}

/// Moves slots from one server to another, and waits until that is over.
///
/// # Errors
/// Fails if the server refuses, or the move fails or takes too long.
pub fn give(from: &Server, to: &Server, slots: Range<usize>) -> io::Result<()> {
    let id = text(to.call(&["CLUSTER", "MYID"])?)?;
    let (first, last) = (slots.start.to_string(), (slots.end - 1).to_string());
    text(from.call(&["CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", &first, &last, "NODE", &id])?)?;
    let mut client = Client::connect(from.address())?;
    until(PATIENCE, STEP, || {
        let Reply::Array(moves) = client.call(&["CLUSTER", "GETSLOTMIGRATIONS"])? else {
            return Err(io::Error::other("no list of moves"));
        };
        let success = Reply::Bulk(b"success".to_vec());
        let is_over = |it: &Reply| matches!(it, Reply::Array(fields) if fields.contains(&success));
        Ok(!moves.is_empty() && moves.iter().all(is_over))
    })
}

fn text(reply: Reply) -> io::Result<String> {
    match reply {
        Reply::Simple(text) | Reply::Bulk(text) | Reply::Verbatim(text) => {
            Ok(String::from_utf8_lossy(&text).into_owned())
        }
        Reply::Error(text) => Err(io::Error::other(String::from_utf8_lossy(&text).into_owned())),
        other => Err(io::Error::other(format!("unexpected reply: {other:?}"))),
    }
}

impl Pair {
    fn headcount() -> io::Result<Option<Pair>> {
        let flags =
            ["main", "b"].map(|group| ["--cluster-enabled", "yes", "--cluster-group", group]);
        Ok(Some(Pair::Headcount(Group::nodes_with(&[&flags[0], &flags[1]])?)))
    }

    /// Returns `None` if no program to compare with has CLUSTER MIGRATESLOTS.
    fn valkey() -> io::Result<Option<Pair>> {
        let start = || -> io::Result<Option<(Server, String)>> {
            let bus = free_port().to_string();
            let server =
                Server::valkey_with(&["--cluster-enabled", "yes", "--cluster-port", &bus])?;
            Ok(server.map(|server| (server, bus)))
        };
        let Some(((from, _), (to, bus))) = start()?.zip(start()?) else { return Ok(None) };
        text(from.call(&["CLUSTER", "ADDSLOTSRANGE", "0", &(KEY_SLOTS - 1).to_string()])?)?;
        let port = to.address().port().to_string();
        text(from.call(&["CLUSTER", "MEET", "127.0.0.1", &port, &bus])?)?;
        for server in [&from, &to] {
            until(PATIENCE, STEP, || {
                let info = text(server.call(&["CLUSTER", "INFO"])?)?;
                Ok(info.contains("cluster_state:ok") && info.contains("cluster_known_nodes:2"))
            })?;
        }
        Ok(Some(Pair::Valkey([from, to])))
    }

    fn servers(&self) -> &[Server] {
        match self {
            Pair::Headcount(group) => &group.servers,
            Pair::Valkey(servers) => servers,
        }
    }

    /// Returns the number of bytes that the servers have sent to each other.
    fn wire_bytes(&self) -> io::Result<u64> {
        match self {
            Pair::Headcount(group) => group.wire_bytes(),
            Pair::Valkey([from, _]) => {
                from.info("total_net_cluster_slot_export_bytes")?.parse().map_err(io::Error::other)
            }
        }
    }

    fn measure(&self, request: &Request, keys: usize) -> io::Result<Measurements> {
        let (from, to) = (&self.servers()[0], &self.servers()[1]);
        Load { request, numbers: Numbers::RISING, pipeline: 64, requests: keys }
            .run(&[from.address()])?;
        sleep(CALM);
        let mut counter = Counter { client: Client::connect(from.address())?, sent: 0 };
        let (calm_ms, ()) = counter.slowest_during(|| {
            sleep(CALM);
            Ok(())
        })?;
        let before = self.wire_bytes()?;
        let (slowest_ms, (seconds, bytes)) = counter.slowest_during(|| {
            let begun = Instant::now();
            give(from, to, MOVED)?;
            let measured = (begun.elapsed().as_secs_f64(), self.wire_bytes()? - before);
            sleep(CALM);
            Ok(measured)
        })?;
        counter.check_sum()?;
        Ok(Measurements { seconds, calm_ms, slowest_ms, mib: bytes as f64 / f64::from(1 << 20) })
    }
}

/// A cluster client that increments some counters in turn.
struct Counter {
    client: Client,
    sent: usize,
}

impl Counter {
    const KEYS: usize = 100;

    /// Counts until `work` has ended. Returns the time of the slowest request in milliseconds, and
    /// the result of `work`.
    fn slowest_during<R>(&mut self, work: impl FnOnce() -> io::Result<R>) -> io::Result<(f64, R)> {
        let is_over = &AtomicBool::new(false);
        thread::scope(|scope| {
            let counting = scope.spawn(move || -> io::Result<Duration> {
                let mut slowest = Duration::ZERO;
                while !is_over.load(Relaxed) {
                    let asked = Instant::now();
                    self.add(self.sent % Counter::KEYS, "1")?;
                    (slowest, self.sent) = (slowest.max(asked.elapsed()), self.sent + 1);
                    sleep(PAUSE);
                }
                Ok(slowest)
            });
            let result = work();
            is_over.store(true, Relaxed);
            let slowest =
                counting.join().map_err(|_| io::Error::other("the client panicked"))??;
            Ok((slowest.as_secs_f64() * 1_000.0, result?))
        })
    }

    /// Adds to a counter, wherever it is, and returns its value.
    fn add(&mut self, key: usize, amount: &str) -> io::Result<i64> {
        loop {
            match self.client.call(&["INCRBY", &format!("counted:{key}"), amount])? {
                Reply::Integer(value) => return Ok(value),
                Reply::Error(text) if text.starts_with(b"MOVED ") => {
                    let text = String::from_utf8_lossy(&text);
                    self.client = Client::connect(text.rsplit(' ').next().unwrap_or_default())?;
                }
                other => return Err(io::Error::other(text(other)?)),
            }
        }
    }

    fn check_sum(&mut self) -> io::Result<()> {
        let sum: i64 = (0..Counter::KEYS).map(|key| self.add(key, "0")).sum::<io::Result<_>>()?;
        match usize::try_from(sum) == Ok(self.sent) {
            true => Ok(()),
            false => Err(io::Error::other(format!("{} increments gave {sum}", self.sent))),
        }
    }
}
