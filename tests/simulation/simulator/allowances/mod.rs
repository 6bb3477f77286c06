//! The oracle's tolerance. An *allowance* lets a check accept a result that breaks a promise within
//! a documented limit. `docs/design/oracle.md` says what the oracle does not know.
//!
//! # Counting
//!
//! A check that has passed is repeated with fewer allowances, and the smallest set with which it
//! still passes is counted. So a crash counts as `LostWrites` only if a write is really missing.
//! These commands print the counts, and fail if no run has needed an allowance:
//!
//! ```text
//! export HEADCOUNT_SIMULATION_CENSUS=$(mktemp)
//! HEADCOUNT_SEEDS=250 cargo simulate -- --skip paxos --skip consensus
//! cargo simulate -- --ignored --nocapture each_allowance_is_needed
//! ```
//!
//! Remove an allowance that nothing needs. For a rare one, keep a schedule in
//! `tests/simulation/rare_limits.rs`. This command finds such a schedule, and shrinks it:
//!
//! ```text
//! HEADCOUNT_SIMULATION_WITHOUT=StaysOut HEADCOUNT_SEEDS=250 cargo simulate removal::
//! ```
//!
//! `Open` and `ManyOutcomes` count whether or not the result has made use of them. A write is open
//! unless its fate is certain. It must be there if a node that still runs had its batch, or stored
//! its key as its own node did. It must be absent if it was neither sent nor written to a disk. The
//! rate of `Open` is the mean share of open writes in a run. A key with `ManyOutcomes` fails if
//! none of its first 500,000 combinations fits.
//!
//! # Budgets
//!
//! Each allowance has three budgets: its uses in a run without faults, its uses in a run with
//! faults, and the runs in a thousand that need it. Joins, moves and removals count as faults.
//! Delays, clock offsets, a small window, staggered starts and repeated disk writes do not.
//!
//! The first two budgets fail a seed. The third fails the test if chance would exceed the budget by
//! that much less than once in a million times. So it gets tighter with more seeds: a budget of 50
//! fails at 8 of 12 runs, and at 35 of 250. It is set by the test that needs the allowance most.
//!
//! Lower a budget when a limit becomes rarer, and raise it only when you have understood the
//! schedule. Planted defects run without budgets, so that a check has to find each.

mod budget;
pub mod census;
mod table;
mod tolerance;

pub use budget::{Series, Usage};
pub use table::{Allowance, Cause};
pub use tolerance::Tolerance;
