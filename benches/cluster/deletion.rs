//! Measures the memory that large deletions take, and how long they hold up other clients.

use super::Extent;
use super::group::Group;
use super::poll::until;
use super::tools::load::{Load, Numbers, Request};
use super::tools::server::Server;
use super::tools::{process, short, table};
use headcount_client::{Client, Reply};
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant, SystemTime};

const PATIENCE: Duration = Duration::from_secs(600);
/// The pause between two reads of a client.
const PAUSE: Duration = Duration::from_millis(10);
const STEP: Duration = Duration::from_millis(500);
/// The number of writes after which the load waits for replication.
const WRITES_AT_ONCE: usize = 100_000;
/// The lowest rate at which keys are written before their common deadline, per second.
const RATE_MIN: usize = 80_000;

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error, or keeps deleted data.
pub fn measure(extent: &Extent) -> io::Result<String> {
    let (keys, members) = (10 * extent.keys, 3 * extent.keys);
    let mut rows = vec![expiry(keys)?];
    let (field, unlink) = (["HSET", "large", "user:#", "1"], ["UNLINK", "large"]);
    let cases: [(&[&str], usize, &str, &[&str]); 4] = [
        (&["FLUSHDB"], keys, "keys", &["SET", "key:#", "#"]),
        (&unlink, members, "fields", &field),
        (&unlink, members, "stream entries", &["XADD", "large", "*", "user", "#"]),
        (&["RENAME", "large", "other"], members, "fields", &field),
    ];
    for (command, count, items, write) in cases {
        let group = filled(write, count)?;
        let name = format!("{} of {} {items}", command[0], short(count));
        let delete = || call(&mut connect(group.servers[0].address())?, command);
        rows.push(row(name, &group, delete)?);
    }
    let head = ["", "s", "peak memory", "on the peers", "read, ms", "on the peers, ms"];
    Ok(format!(
        "## Large deletions\n\nOne of three nodes with a log gets all writes. The columns are: the time until no \
         node has a tombstone; the ratio of the peak resident memory to that before; and the longest GET of \
         a client that sends one every {PAUSE:?}. Each row is one run.\n\n{}",
        table(&head, &rows)
    ))
}

fn expiry(keys: usize) -> io::Result<Vec<String>> {
    let deadline = SystemTime::now() + Duration::from_secs(15 + (keys / RATE_MIN) as u64);
    let unix = deadline.duration_since(SystemTime::UNIX_EPOCH).map_err(io::Error::other)?;
    let group = filled(&["SET", "key:#", "1", "PXAT", &unix.as_millis().to_string()], keys)?;
    let left = (deadline - STEP).duration_since(SystemTime::now());
    sleep(left.map_err(|_| io::Error::other("the keys have expired before all were written"))?);
    row(format!("{} keys expire", short(keys)), &group, || {
        until(PATIENCE, STEP, || Ok(group.servers[0].call(&["DBSIZE"])? == Reply::Integer(1)))
            .map(drop)
    })
}

fn filled(write: &[&str], count: usize) -> io::Result<Group> {
    let (group, request) = (Group::nodes(3, &["--appendonly", "yes"])?, Request::new(write));
    for first in (0..count).step_by(WRITES_AT_ONCE) {
        let (numbers, requests) =
            (Numbers::Every { first, step: 1 }, WRITES_AT_ONCE.min(count - first));
        Load { request: &request, numbers, pipeline: 64, requests }.run(&group.writers()[..1])?;
        group.confirm()?;
    }
    // The allocator returns the buffers of the load meanwhile.
    sleep(8 * STEP);
    Ok(group)
}

fn row(
    name: String,
    group: &Group,
    delete: impl FnOnce() -> io::Result<()>,
) -> io::Result<Vec<String>> {
    let resident = |it: &Server| process::take_peak_bytes(it.pid()).and(it.resident_bytes());
    let before = group.servers.iter().map(resident).collect::<io::Result<Vec<u64>>>()?;
    let (began, is_over) = (Instant::now(), &AtomicBool::new(false));
    let reads_ms = scope(|scope| {
        let read = |address| scope.spawn(move || longest_read_ms(address, is_over));
        let threads: Vec<_> = group.writers().into_iter().map(read).collect();
        let is_collected = || Ok(group.sum_of("tombstones_waiting")? == 0);
        let ended = delete()
            .and_then(|()| group.confirm())
            .and_then(|()| until(PATIENCE, STEP, is_collected));
        is_over.store(true, Relaxed);
        ended.and(threads.into_iter().flat_map(|it| it.join()).collect::<io::Result<Vec<f64>>>())
    })?;
    let ratio =
        |(it, before): (&Server, u64)| Ok(process::peak_bytes(it.pid())? as f64 / before as f64);
    let peaks = group.servers.iter().zip(before).map(ratio).collect::<io::Result<Vec<f64>>>()?;
    let mut row = vec![name, began.elapsed().as_secs().to_string()];
    for (digits, all) in [(2, peaks), (0, reads_ms)] {
        row.extend([all[0], all[1].max(all[2])].map(|it| format!("{it:.digits$}")));
    }
    println!("{row:?}");
    Ok(row)
}

fn longest_read_ms(address: SocketAddr, is_over: &AtomicBool) -> io::Result<f64> {
    let (mut client, mut longest) = (connect(address)?, Duration::ZERO);
    for number in (0u64..).take_while(|_| !is_over.load(Relaxed)) {
        let began = Instant::now();
        call(&mut client, &["GET", &number.to_string()])?;
        longest = longest.max(began.elapsed());
        sleep(PAUSE);
    }
    Ok(longest.as_secs_f64() * 1e3)
}

fn connect(address: SocketAddr) -> io::Result<Client> {
    let mut client = Client::connect(address)?;
    client.set_timeout(Some(PATIENCE)).map(|()| client)
}

fn call(client: &mut Client, command: &[&str]) -> io::Result<()> {
    match client.call(command)? {
        error @ Reply::Error(_) => Err(io::Error::other(format!("{command:?}: {error:?}"))),
        _ => Ok(()),
    }
}
