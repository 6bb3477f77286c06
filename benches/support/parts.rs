//! Runs a benchmark part by part, and prints the results of each part as Markdown.

use super::server::Server;
use super::{machine, profile};
use std::error::Error;
use std::io;

/// A part's name, and the function that measures it and returns the text of the results.
pub type Part<E> = (&'static str, fn(&E) -> io::Result<String>);

/// Runs a benchmark that compares with redis-server, or skips it if redis-server is not installed.
/// See [`run_all`].
///
/// # Errors
/// Fails if redis-server does not start or a part fails.
pub fn run<E>(bench: &str, extents: (E, E), parts: &[Part<E>]) -> Result<(), Box<dyn Error>> {
    let redis = match Server::redis() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            println!("skipped: no redis-server in PATH to compare with");
            return Ok(());
        }
        started => started?,
    };
    if let Err(error) = redis.cpu_ns() {
        println!("skipped: this system does not tell a process's CPU time: {error}");
        return Ok(());
    }
    println!("redis-server is {}.", redis.version()?);
    drop(redis);
    run_all(bench, extents, parts)
}

/// Runs the parts named on the command line, or all parts if none is named. Each part's results
/// are printed with the command, the date, the machine and the build. With `--quick`, or with
/// HEADCOUNT_BENCH_SHORT in the environment, the runs are short.
///
/// # Errors
/// Fails if a part fails.
pub fn run_all<E>(
    bench: &str,
    (full, quick): (E, E),
    parts: &[Part<E>],
) -> Result<(), Box<dyn Error>> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let is_quick = words.iter().any(|word| word == "--quick")
        || std::env::var_os("HEADCOUNT_BENCH_SHORT").is_some();
    let extent = if is_quick { quick } else { full };
    let wanted: Vec<_> = words.iter().filter(|word| !word.starts_with('-')).collect();
    for (name, measure) in parts {
        if !wanted.is_empty() && !wanted.iter().any(|word| word == name) {
            continue;
        }
        println!("\n{}", measure(&extent)?);
        let (date, machine, build) = (machine::today(), machine::describe(), profile::describe());
        println!("`cargo bench --bench {bench} -- {name}`, {date}. {machine}. {build}");
    }
    Ok(())
}
