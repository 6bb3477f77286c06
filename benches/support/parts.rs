//! Runs a benchmark part by part. Each part has its own place in a document.

use super::document::{self, Document};
use super::server::Server;
use super::{machine, profile};
use std::error::Error;
use std::fmt::Write;
use std::io;

/// A part's name, and the function that measures it and returns the text of the results.
pub type Part<E> = (&'static str, fn(&E) -> io::Result<String>);

/// Runs a benchmark that compares with redis-server, or skips it if redis-server is not installed.
/// See [`run_all`].
///
/// # Errors
/// Fails in the same cases as [`run_all`].
pub fn run<E>(
    bench: &str,
    document: &Document,
    extents: (E, E),
    parts: &[Part<E>],
) -> Result<(), Box<dyn Error>> {
    if let Some(why) = why_not()? {
        println!("skipped: {why}");
        return Ok(());
    }
    run_all(bench, document, extents, parts)
}

/// Runs the parts named on the command line, or all parts if none is named, and stores the results
/// in the document. With `--quick`, or with HEADCOUNT_BENCH_SHORT in the environment, the runs are
/// short and nothing is stored. See [`document::takes_results`] for the other cases.
///
/// # Errors
/// Fails if a part fails or the document cannot be written.
pub fn run_all<E>(
    bench: &str,
    document: &Document,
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
        let text = format!("{}\n{}", measure(&extent)?, under(bench, name)?);
        println!("\n{text}");
        if !is_quick && document::takes_results() {
            document::put_part(document, name, &text)?;
        }
    }
    Ok(())
}

/// Returns the reason why the benchmark cannot run on this machine, if there is one.
fn why_not() -> io::Result<Option<String>> {
    match Server::redis() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Ok(Some("no redis-server in PATH to compare with".to_owned()))
        }
        Err(error) => Err(error),
        Ok(redis) => Ok(redis
            .cpu_ns()
            .err()
            .map(|error| format!("this system does not tell a process's CPU time: {error}"))),
    }
}

/// Returns the line below a part's tables, with the command, the date, the machine and the build.
pub fn under(bench: &str, name: &str) -> Result<String, std::fmt::Error> {
    let mut text = String::new();
    write!(text, "`cargo bench --bench {bench} -- {name}`, {}.", machine::today())?;
    write!(text, " {}. {}", machine::describe(), profile::describe())?;
    Ok(text)
}
