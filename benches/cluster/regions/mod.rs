//! Measures nodes in three regions: their traffic and lag beside those of Redis with a replica in
//! each far region, the latency of commands, and how far a limit is overrun.

mod deployment;
mod forwarding;
mod lag;
pub mod latency;
pub mod limit;
pub mod map;
mod requests;
mod traffic;

use super::Extent;
use std::io;

/// Returns the sections on traffic, lag and forwarding.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let sections = [traffic::compare, lag::compare, forwarding::compare];
    let sections = sections.iter().map(|measure| measure(extent));
    Ok(sections.collect::<io::Result<Vec<_>>>()?.join("\n"))
}
