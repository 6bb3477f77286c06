//! Measures nodes in three regions: their traffic and lag beside those of Redis with a replica in
//! each far region, the latency of commands, and how far a limit is overrun. The parts whose
//! names begin with `regions` take about 18 minutes together.
//!
//! Proxies between the servers add the delay, and allow 100 Mbit/s. They count TCP payload in both
//! directions, without IP and TCP headers. They lose no packets, and TCP's handshake and slow start
//! take no time. Servers of one region have no delay between them, and their bytes are not counted.
//!
//! Headcount's clients use the nodes of all regions in turn or at random, and are next to the node
//! that they use. All clients of Redis are next to its primary. That favours Redis: in a far
//! region, each command would take a round trip, and its bytes would cross between regions too.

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
