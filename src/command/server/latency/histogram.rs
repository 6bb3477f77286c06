//! LATENCY HISTOGRAM: the distribution of each command's execution times.

use super::super::{ADMINISTRATION, BASE};
use crate::registry::{self, CommandEntry};
use crate::table::Command;
use crate::{Args, Call, CommandError};
use headcount_base::{LATENCY_BUCKETS, Latencies};
use headcount_node::stats::CommandTotals;

pub(crate) const HISTOGRAM: Command = Command {
    name: "histogram",
    flags: ADMINISTRATION,
    since: "7.0.0",
    summary: "Shows how many calls of each command finished within each power of two of \
              microseconds.",
    complexity: "O(N) for N commands in the reply",
    syntax: "[command [command ...]]",
    tips: &["nondeterministic_output", "request_policy:all_nodes", "response_policy:special"],
    run: histogram,
    ..BASE
};

fn histogram(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let entries = wanted(call.args.from(2));
    let commands = call.node.stats.some_commands(entries.iter().map(|entry| entry.index));
    let measured: Vec<(&CommandEntry, &CommandTotals)> = entries
        .into_iter()
        .zip(&commands)
        .filter(|(_, totals)| totals.latencies.count() > 0)
        .collect();
    call.reply.map(measured.len());
    for (entry, totals) in measured {
        let steps = cumulative(&totals.latencies.0);
        call.reply.bulk(entry.full_name.as_bytes());
        call.reply.map(2);
        call.reply.bulk(b"calls");
        call.reply.integer(totals.latencies.count().cast_signed());
        call.reply.bulk(b"histogram_usec");
        call.reply.map(steps.len());
        for (bound_us, count) in steps {
            call.reply.integer(bound_us.cast_signed());
            call.reply.integer(count.cast_signed());
        }
    }
    Ok(())
}

/// Returns the named commands with their subcommands, or all commands if none is named. Unknown
/// names are ignored.
fn wanted(names: Args<'_>) -> Vec<&'static CommandEntry> {
    if names.is_empty() {
        return registry::all().iter().collect();
    }
    let named = names.iter().filter_map(registry::find_full);
    named.flat_map(|entry| std::iter::once(entry).chain(entry.subcommands())).collect()
}

/// Returns the upper bound in microseconds of each bucket that is not empty, with the cumulative
/// number of calls.
fn cumulative(latencies: &[u64; LATENCY_BUCKETS]) -> Vec<(u64, u64)> {
    let mut steps: Vec<(u64, u64)> = Vec::new();
    let mut sum = 0;
    for (bucket, count) in latencies.iter().enumerate().filter(|(_, count)| **count > 0) {
        sum += count;
        let bound_us = Latencies::bound_us(bucket);
        match steps.last_mut() {
            Some(last) if last.0 == bound_us => last.1 = sum,
            _ => steps.push((bound_us, sum)),
        }
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;

    // These bounds are in the documentation of LATENCY HISTOGRAM.
    #[test]
    fn bounds_are_those_of_redis() {
        let bounds: Vec<u64> = (8..=20).map(Latencies::bound_us).collect();
        assert_eq!(bounds, [1, 1, 1, 2, 4, 8, 16, 33, 66, 132, 264, 528, 1056]);
    }

    #[test]
    fn counts_add_up() {
        let mut latencies = [0; LATENCY_BUCKETS];
        (latencies[3], latencies[9], latencies[12], latencies[14]) = (5, 1, 2, 1);
        assert_eq!(cumulative(&latencies), [(1, 6), (4, 8), (16, 9)]);
    }
}
