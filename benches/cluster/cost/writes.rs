//! Measures the CPU time and the network traffic of a workload under each kind of load.

use super::turns::{Meter, Turns};
use super::workloads::Workload;
use super::{LOG, start_sides};
use crate::Extent;
use crate::group::Group;
use crate::poll::PATIENCE;
use crate::tools::load::{CONNECTIONS, Load, Numbers, Request};
use crate::tools::median;
use crate::tools::replies::ReplyCounter;
use crate::tools::selection::is_selected;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Requests per second of the paced load.
pub const PACED_PER_S: usize = 2_000;
pub const PIPELINE: usize = 16;
/// New nodes rest for this many turns, in which they compare their data for the second time.
const TURNS_AFTER_START: u32 = 4;

/// How requests are sent.
#[derive(Clone, Copy)]
pub enum Sending {
    /// As fast as possible, in pipelines.
    Pipelined,
    /// As fast as possible, one at a time on each connection.
    Single,
    /// One at a time at even intervals, to all sides at once.
    Paced,
}

impl Sending {
    pub const ALL: [Sending; 3] = [Sending::Pipelined, Sending::Single, Sending::Paced];

    /// Returns the name of the row that has this load of a workload.
    pub fn row_name(self, workload: &Workload) -> String {
        let load = match self {
            Sending::Pipelined => "pipelined",
            Sending::Single => "single",
            Sending::Paced => "paced",
        };
        format!("{}/{load}", workload.name)
    }

    /// Returns the number of requests in a turn.
    fn requests(self, extent: &Extent) -> usize {
        match self {
            Sending::Pipelined => 24 * extent.turn_ms,
            Sending::Single => 6 * extent.turn_ms,
            // A turn of a full run takes 2 s.
            Sending::Paced => PACED_PER_S * extent.turn_ms / 750,
        }
    }
}

/// A group of servers, and the request by which it takes the workload.
struct Side {
    group: Group,
    request: Request,
}

/// Fills new servers, and returns a row for each of the workload's selected loads.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn rows(workload: &Workload, extent: &Extent) -> io::Result<Vec<Vec<String>>> {
    let mut loads = Vec::from(Sending::ALL);
    loads.retain(|sending| is_selected(&sending.row_name(workload)));
    if loads.is_empty() {
        return Ok(Vec::new());
    }
    let items = workload.items.min(extent.keys);
    let [redis, nodes] = start_sides()?;
    let alone = Group::alone(false, &LOG)?;
    sleep(Duration::from_millis(extent.turn_ms as u64) * TURNS_AFTER_START);
    let fill = |group| fill(group, workload, items);
    let sides = [fill(redis)?, fill(nodes)?, fill(alone)?];
    let mut rows = Vec::new();
    for sending in loads {
        let (cpu_us, wire_bytes) = measure(&sides, sending, items, extent)?;
        let mut row = vec![sending.row_name(workload)];
        row.extend(cpu_us.columns());
        row.push(format!("{:.2}", cpu_us.ratio_of_sums()));
        row.push(format!("{:.2}", median(&cpu_us.ratios(2))));
        row.extend(wire_bytes.medians().map(|bytes| format!("{bytes:.0}")));
        println!("{}", row.join("  "));
        rows.push(row);
    }
    Ok(rows)
}

/// Has each server that takes writes write each item, as happens behind a load balancer.
fn fill(group: Group, workload: &Workload, items: usize) -> io::Result<Side> {
    let request = (workload.request)(&group.servers[0])?;
    for writer in group.writers() {
        Load { request: &request, numbers: Numbers::RISING, pipeline: 64, requests: items }
            .run(&[writer])?;
        group.confirm()?;
    }
    // A comparison that has begun during these writes pulls nearly all keys.
    group.wait_for_comparisons()?;
    Ok(Side { group, request })
}

/// Returns the CPU time in µs and the bytes between the servers, both per request. A side's turn
/// is counted until its next one begins, so that work which it defers is not left out.
fn measure(
    sides: &[Side; 3],
    sending: Sending,
    items: usize,
    extent: &Extent,
) -> io::Result<(Turns, Turns)> {
    let requests = sending.requests(extent);
    let groups = sides.each_ref().map(|side| &side.group);
    let mut cpu_us = Meter::start(&groups, Group::cpu_ns)?;
    let mut wire_bytes = Meter::start(&groups, Group::wire_bytes)?;
    for turn in 0..extent.turns {
        // Each load has its own seeds, or it would find the keys of the one before in the cache.
        let seed = (sending as usize * extent.turns + turn) as u64;
        if let Sending::Paced = sending {
            pace(sides, items, requests, seed)?;
        } else {
            let pipeline = if let Sending::Pipelined = sending { PIPELINE } else { 1 };
            let numbers = Numbers::Below { bound: items, seed };
            // The order rotates, so that no side benefits from it.
            for Side { group, request } in sides.iter().cycle().skip(turn).take(sides.len()) {
                Load { request, numbers, pipeline, requests }.run(&group.writers())?;
                group.confirm()?;
            }
        }
        cpu_us.end_turn(1_000.0 * requests as f64)?;
        wire_bytes.end_turn(requests as f64)?;
    }
    Ok((cpu_us.turns, wire_bytes.turns))
}

/// Sends each request to all sides, at even intervals. The replies are read at the end, so that a
/// slow side does not delay the others' requests.
fn pace(sides: &[Side], items: usize, requests: usize, seed: u64) -> io::Result<()> {
    let mut streams =
        sides.iter().map(|side| connect(&side.group)).collect::<io::Result<Vec<_>>>()?;
    let (mut random, mut output) = (SmallRng::seed_from_u64(seed), Vec::new());
    let start = Instant::now();
    for nth in 0..requests {
        let send_at = Duration::from_secs_f64(nth as f64 / PACED_PER_S as f64);
        sleep(send_at.saturating_sub(start.elapsed()));
        let item = random.random_range(0..items);
        for (side, streams) in sides.iter().zip(&mut streams) {
            output.clear();
            side.request.write(item, &mut output);
            streams[nth % CONNECTIONS].write_all(&output)?;
        }
    }
    for (side, streams) in sides.iter().zip(&mut streams) {
        for (first, stream) in streams.iter_mut().enumerate() {
            read_replies(stream, (first..requests).step_by(CONNECTIONS).count())?;
        }
        side.group.confirm()?;
    }
    Ok(())
}

fn connect(group: &Group) -> io::Result<Vec<TcpStream>> {
    let writers = group.writers().into_iter().cycle().take(CONNECTIONS);
    let connected = writers.map(|writer| {
        let stream = TcpStream::connect(writer)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        Ok(stream)
    });
    connected.collect()
}

fn read_replies(stream: &mut TcpStream, count: usize) -> io::Result<()> {
    let (mut replies, mut input) = (ReplyCounter::new(count), [0; 4096]);
    while !replies.all_arrived() {
        match stream.read(&mut input)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            len => replies.take(&input[..len])?,
        }
    }
    Ok(())
}
