//! Compares Headcount with Redis and Valkey: CPU time per request, memory per key, and how
//! long single commands keep other clients waiting. All servers write a log, except where memory is
//! measured, for which they have their default settings.
//!
//! `cargo bench --bench against_redis` takes 40 minutes and prints the results. The variable
//! `REDIS_SERVER` names the programs to compare with, separated like the directories in PATH;
//! without it, that is the redis-server in PATH. With `-- --quick` the benchmark only checks that
//! it works. `-- "INCR key:# 100k"` measures only the rows that begin with this text, `-- online`
//! only the count of online users, and `-- transactions` only the cost of MULTI. `-- speed`,
//! `-- limits`, `-- memory` and `-- stalls` measure one part. docs/benchmarks/running.md has the
//! other options.
//!
//! All servers run all the time and take turns with the same load. This process generates the load,
//! and its own CPU time is not counted. The floor of `speed` is a server within this process, so a
//! build that optimises this process less than the servers overstates the floor.

mod floor;
mod limits;
mod memory;
mod online;
mod sides;
mod speed;
mod stalls;
mod transactions;

use headcount_bench_support as tools;
use sides::Sides;
use speed::Effort;
use std::error::Error;
use std::io;
use std::time::Duration;
use tools::{load, machine, profile, short};

/// Size of a run.
struct Extent {
    effort: Effort,
    memory_elements: usize,
    /// Time between the last write and the measurement of memory.
    memory_rest: Duration,
}

const FULL: Extent = Extent {
    effort: Effort { rounds: 7, round_ms: 400 },
    memory_elements: 1_000_000,
    memory_rest: Duration::from_secs(15),
};
const QUICK: Extent = Extent {
    effort: Effort { rounds: 2, round_ms: 20 },
    memory_elements: 20_000,
    memory_rest: Duration::from_millis(200),
};

/// A part's name, and the function that measures it.
type Part = (&'static str, fn(&Sides, &Extent) -> Result<String, Box<dyn Error>>);
const PARTS: [Part; 4] = [
    ("speed", measure_speed),
    ("limits", measure_limits),
    ("memory", measure_memory),
    ("stalls", measure_stalls),
];

fn main() -> Result<(), Box<dyn Error>> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let extent = if words.iter().any(|word| word == "--quick") { QUICK } else { FULL };
    let filter = words.into_iter().find(|word| !word.starts_with('-'));
    let sides = match Sides::start() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            println!("skipped: no redis-server in PATH to compare with");
            return Ok(());
        }
        started => started?,
    };
    if let Some(Err(error)) = sides.servers.first().map(tools::server::Server::cpu_ns) {
        println!("skipped: this system does not tell a process's CPU time: {error}");
        return Ok(());
    }
    let is_part = |filter: &str| PARTS.iter().any(|(name, _)| *name == filter);
    match filter.as_deref() {
        Some("online") => println!("{}", online::compare(&sides, &extent.effort)?),
        Some("transactions") => println!("{}", transactions::compare(&sides, &extent.effort)?),
        Some(row) if !is_part(row) => {
            println!("{}", speed::compare(&sides, &extent.effort, Some(row))?);
        }
        part => {
            for (_, measure) in
                PARTS.iter().filter(|(name, _)| part.is_none_or(|part| part == *name))
            {
                println!("\n{}", measure(&sides, &extent)?);
            }
        }
    }
    Ok(())
}

/// Returns the heading of a part, with the command, the versions, the machine and the build.
fn introduction(title: &str, part: &str, sides: &Sides) -> io::Result<String> {
    let versions = sides.names()?.join(", ");
    let (machine, build) = (machine::describe(), profile::describe());
    let settings = if part == "memory" { "their default settings" } else { "`appendonly yes`" };
    Ok(format!(
        "## {title}\n\n`cargo bench --bench against_redis -- {part}`: {versions}, all with {settings}.  \n{machine}. {build}\n\n"
    ))
}

fn measure_speed(sides: &Sides, extent: &Extent) -> Result<String, Box<dyn Error>> {
    let speed = speed::compare(sides, &extent.effort, None)?;
    let online = online::compare(sides, &extent.effort)?;
    let transactions = transactions::compare(sides, &extent.effort)?;
    Ok(format!(
        "{}User and system time of the server process per command, all threads, over {} connections; the servers took \
         turns {} times. Times are medians; the ratio is that to the better peer in each turn: the median (least–most). \
         `#` is one of so many numbers at random, all there before. The floor is the ratio of a program that only reads, \
         counts the requests and answers `:1` to each.\n\n\
         {speed}\n\
         ### Online users\n\n\
         For each heartbeat of one of 100k users, with the number of users online after it, 16 at a time: SADDEX and \
         SCARD in Headcount; ZADD, ZREMRANGEBYSCORE and ZCARD in the others.\n\n{online}\n\
         ### Transactions\n\n\
         The same per command, with MULTI before so many and EXEC after them, in turn with the bare commands. The ratio \
         is that of each turn.\n\n{transactions}",
        introduction("CPU time per request", "speed", sides)?,
        load::CONNECTIONS,
        extent.effort.rounds,
    ))
}

fn measure_limits(sides: &Sides, extent: &Extent) -> Result<String, Box<dyn Error>> {
    Ok(format!(
        "{}CPU time per decision on a limit for a minute, with a pipeline of 16: LIMIT in Headcount, and in the \
         others a script that keeps a sliding window in a sorted set. Medians of {} turns; the ratio is that to the \
         better peer. INCR is Headcount's, on as many keys.\n\n{}",
        introduction("Limits", "limits", sides)?,
        extent.effort.rounds,
        limits::compare(sides, &extent.effort)?,
    ))
}

fn measure_memory(sides: &Sides, extent: &Extent) -> Result<String, Box<dyn Error>> {
    Ok(format!(
        "{}Bytes per key or member by which the process grew, as **`used_memory` / resident / peak**: what INFO reports and \
         what the operating system has given the process (RSS), both {} s after the last write, and the most that it has \
         given it. {} of each, in new processes, names such as `key:000000000001`, written as fast as the server takes \
         them. By default Headcount writes a log, and the others only snapshots, whose child processes are not counted. \
         Each ratio is that to the better peer.\n\n{}",
        introduction("Memory", "memory", sides)?,
        extent.memory_rest.as_secs_f64(),
        short(extent.memory_elements),
        memory::compare(extent.memory_elements, extent.memory_rest)?,
    ))
}

fn measure_stalls(sides: &Sides, extent: &Extent) -> Result<String, Box<dyn Error>> {
    Ok(format!(
        "{}Longest time that another client waited for a GET of another key while the command ran and half a second \
         afterwards. Medians of three new servers.\n\n{}",
        introduction("Stalls", "stalls", sides)?,
        stalls::compare(extent.memory_elements)?,
    ))
}
