//! Finds the keys and the timeout of XREAD and XREADGROUP.

use crate::Args;
use std::ops::Range;

/// Returns the indexes of the keys: those after STREAMS, of which the second half are ids.
pub(crate) fn positions(args: Args<'_>) -> Range<usize> {
    let streams = options(args).find(|at| args[*at].eq_ignore_ascii_case(b"streams"));
    streams.map_or(0..0, |at| at + 1..at + 1 + (args.len() - at - 1) / 2)
}

/// Returns the indexes of the arguments that follow the option BLOCK. The last one counts.
pub(crate) fn timeouts(args: Args<'_>) -> impl Iterator<Item = usize> {
    options(args).filter(move |at| args[*at].eq_ignore_ascii_case(b"block")).map(|at| at + 1)
}

/// Returns the indexes of the names of the options, up to STREAMS.
fn options(args: Args<'_>) -> impl Iterator<Item = usize> {
    let next = move |at: &usize| match args.get(*at)?.to_ascii_lowercase().as_slice() {
        b"streams" => None,
        b"block" | b"count" => Some(at + 2),
        b"group" => Some(at + 3),
        _ => Some(at + 1),
    };
    std::iter::successors(Some(1), next).take_while(move |at| *at < args.len())
}
