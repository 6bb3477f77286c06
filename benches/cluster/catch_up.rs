//! Measures what it costs a node to catch up with many keys or one huge one, while clients write.

use super::Extent;
use super::group::Group;
use super::poll::until;
use super::tools::load::{Load, Numbers, Request, numbered};
use super::tools::{median, process, short, table};
use headcount_client::{Client, Reply};
use rustix::process::{Pid, Signal, kill_process};
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

/// The pause between two writes of a client.
const PAUSE: Duration = Duration::from_millis(2);
/// The time after which the others have closed their connections to a paused node.
const AWAY: Duration = Duration::from_secs(3);
const PATIENCE: Duration = Duration::from_secs(300);
const STEP: Duration = Duration::from_millis(100);

/// What the clients of the first two nodes have done, and their longest waits in microseconds.
#[derive(Default)]
struct Clients {
    writes: AtomicU64,
    write_us: AtomicU64,
    replication_us: AtomicU64,
    is_over: AtomicBool,
}

impl Clients {
    /// Writes one item after the other, and waits each time until another node has it.
    fn run(&self, address: SocketAddr, command: &[&str], items: usize) -> io::Result<()> {
        let mut client = Client::connect(address)?;
        while !self.is_over.load(Relaxed) {
            let item = self.writes.fetch_add(1, Relaxed) as usize * 7_919 % items;
            let write: Vec<String> = command.iter().map(|word| numbered(word, item)).collect();
            let wait = ["WAIT", "1", "0"].map(str::to_owned).to_vec();
            for (words, longest_us) in [(write, &self.write_us), (wait, &self.replication_us)] {
                let began = Instant::now();
                client.call(&words)?;
                longest_us.fetch_max(began.elapsed().as_micros() as u64, Relaxed);
            }
            sleep(PAUSE);
        }
        Ok(())
    }

    fn take_waits_ms(&self) -> [f64; 2] {
        [&self.write_us, &self.replication_us].map(|us| us.swap(0, Relaxed) as f64 / 1e3)
    }
}

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error, or if the nodes do not converge.
pub fn measure(extent: &Extent) -> io::Result<String> {
    let (keys, members) = (10 * extent.keys, 3 * extent.keys);
    let mut rows = rows_of(&format!("{} keys", short(keys)), &["INCR", "key:#"], keys, extent)?;
    let name = format!("{} members", short(members));
    rows.extend(rows_of(&name, &["ZINCRBY", "board", "1", "user:#"], members, extent)?);
    let head = ["", "s", "missed, MB", "sent, MB", "write, ms", "replication, ms", "peak memory"];
    Ok(format!(
        "## Catching up\n\nTwo nodes without a log have counters, or one sorted set. A client on each \
         writes to them every {PAUSE:?}, and then calls WAIT 1. As soon as both have all data, \
         a third node joins. Later it is paused \
         while a hundredth of the data changes. The columns are: the time until it has everything and no node \
         compares any more; the size of the batches that it has missed; what all nodes have sent in that time, \
         without the usual cost of the clients' writes; the longest write and the longest WAIT; and the \
         highest ratio of a node's peak resident memory to that before, or for the new node to that afterwards. The \
         join is one run, and the returns are medians of {} runs.\n\n{}",
        extent.repeats,
        table(&head, &rows)
    ))
}

fn rows_of(
    name: &str,
    command: &[&str],
    items: usize,
    extent: &Extent,
) -> io::Result<Vec<Vec<String>>> {
    let (mut group, request) = (Group::nodes_behind_proxies(2, &[])?, Request::new(command));
    Load { request: &request, numbers: Numbers::RISING, pipeline: 64, requests: items }
        .run(&group.writers())?;
    // The load outruns replication, and the first WAIT would measure its backlog.
    until(PATIENCE, STEP, || Ok(group.sum_of_peers("unconfirmed_batches")? == 0))?;
    let (clients, writers) = (&Clients::default(), group.writers());
    let row = |case: &str, runs: &[[f64; 6]]| -> Vec<String> {
        let column = |at: usize| median(&runs.iter().map(|run| run[at]).collect::<Vec<_>>());
        let figures = [1, 1, 1, 0, 0, 2]
            .into_iter()
            .enumerate()
            .map(|(at, digits)| format!("{:.digits$}", column(at)));
        println!("{name}, {case}: {runs:.2?}");
        [format!("{name}, {case}")].into_iter().chain(figures).collect()
    };
    let mut cases = || -> io::Result<_> {
        let joins =
            |group: &mut Group| group.join_behind_proxy(&[]).and_then(|()| group.wait_for_links());
        let mut rows = vec![row("a new node", &[catch_up(&mut group, clients, 0, joins)?])];
        for (case, window) in [("within the window", "64mb"), ("beyond it", "1mb")] {
            group.call_all(&["CONFIG", "SET", "cluster-window", window])?;
            let runs = (0..extent.repeats).map(|first| {
                let numbers = Numbers::Every { first, step: 100 };
                let missed = miss(
                    &group,
                    &Load { request: &request, numbers, pipeline: 8, requests: items / 100 },
                )?;
                catch_up(&mut group, clients, missed, |group| signal(group, Signal::CONT))
            });
            rows.push(row(case, &runs.collect::<io::Result<Vec<_>>>()?));
        }
        Ok(rows)
    };
    let rows = scope(|scope| {
        let threads: Vec<_> =
            writers.iter().map(|it| scope.spawn(|| clients.run(*it, command, items))).collect();
        let rows = cases();
        clients.is_over.store(true, Relaxed);
        threads.into_iter().flat_map(|it| it.join()).collect::<io::Result<()>>().and(rows)
    })?;
    group.settle()?;
    expect_same_items(&group, command, items).map(|()| rows)
}

/// Compares the items that the third node has missed, and those next to them.
fn expect_same_items(group: &Group, command: &[&str], items: usize) -> io::Result<()> {
    let read: &[&str] = if command.len() > 2 { &["ZMSCORE", command[1]] } else { &["MGET"] };
    let names = (0..items)
        .filter(|item| item % 100 < 4)
        .map(|item| numbered(command[command.len() - 1], item));
    for names in names.collect::<Vec<_>>().chunks(10_000) {
        let words: Vec<&str> =
            read.iter().copied().chain(names.iter().map(String::as_str)).collect();
        let [first, third]: [Reply; 2] =
            [group.servers[0].call(&words)?, group.servers[2].call(&words)?];
        if first != third {
            return Err(io::Error::other("the nodes differ"));
        }
    }
    Ok(())
}

fn signal(group: &Group, signal: Signal) -> io::Result<()> {
    let pid = Pid::from_raw(group.servers[2].pid() as i32).ok_or(io::ErrorKind::NotFound)?;
    Ok(kill_process(pid, signal)?)
}

fn bytes(group: &Group) -> u64 {
    group.proxies.iter().map(|proxy| proxy.bytes()).sum()
}

/// Pauses the third node and runs a load. Returns the bytes that the others have sent each other.
fn miss(group: &Group, load: &Load<'_>) -> io::Result<u64> {
    let others = || bytes(group) - group.proxies[2].bytes();
    signal(group, Signal::STOP)?;
    let before = others();
    sleep(AWAY);
    load.run(&group.writers()[..2])?;
    sleep(AWAY);
    Ok(others() - before)
}

/// Lets the third node `appear`, and returns the figures of the table.
fn catch_up(
    group: &mut Group,
    clients: &Clients,
    missed: u64,
    appear: impl FnOnce(&mut Group) -> io::Result<()>,
) -> io::Result<[f64; 6]> {
    let resident = |it: &super::tools::server::Server| {
        process::take_peak_bytes(it.pid()).and(it.resident_bytes())
    };
    let before = group.servers.iter().map(resident).collect::<io::Result<Vec<u64>>>()?;
    let totals = |group: &Group| [bytes(group), clients.writes.load(Relaxed)].map(|it| it as f64);
    let (began, first) = (Instant::now(), totals(group));
    clients.take_waits_ms();
    appear(group)?;
    let mut busy = Instant::now();
    until(PATIENCE, STEP, || {
        if group.sum_of_peers("syncing")? > 0 || group.sum_of_peers("lag_ms")? > 1_000 {
            busy = Instant::now();
        }
        Ok(busy.elapsed() > 2 * AWAY)
    })?;
    let (last, [write_ms, replication_ms], mut memory) =
        (totals(group), clients.take_waits_ms(), 0f64);
    for (at, server) in group.servers.iter().enumerate() {
        let usual = before.get(at).copied().map_or_else(|| server.resident_bytes(), Ok)?;
        memory = memory.max(process::peak_bytes(server.pid())? as f64 / usual as f64);
    }
    sleep(AWAY);
    let later = totals(group);
    let sent =
        last[0] - first[0] - (last[1] - first[1]) * (later[0] - last[0]) / (later[1] - last[1]);
    Ok([
        (busy - began).as_secs_f64(),
        missed as f64 / 1e6,
        sent / 1e6,
        write_ms,
        replication_ms,
        memory,
    ])
}
