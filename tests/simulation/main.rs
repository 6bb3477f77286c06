//! Whole clusters in virtual time: the code that ships, random commands, every fault of networks
//! and machines, and an oracle that knows the right results.

use headcount_testkit::{engines, faulty_storage, linearizability, random, seeds, shrinking};

mod simulator;

mod absence;
mod add_wins;
mod ageing;
mod allowances;
mod applications;
mod catching_up;
mod confirmed;
mod convergence;
mod counts;
mod deadlines;
mod deletions;
mod delivery;
mod flushing;
mod healing;
mod heartbeats;
mod kills;
mod life;
mod many_groups;
mod members;
mod moves;
mod oracle_itself;
mod order;
mod primary;
mod rare_limits;
mod rare_races;
mod rare_returns;
mod recording;
mod regions;
mod removal;
mod repeated_starts;
mod replay;
mod restarts;
mod stamps;
mod synced;
mod together;
mod types;

mod consensus_simulation;
mod paxos;
mod paxos_model;

#[cfg(debug_assertions)]
mod consensus_planted;
#[cfg(debug_assertions)]
mod paxos_planted;
#[cfg(debug_assertions)]
mod planted;
#[cfg(debug_assertions)]
mod planted_halves;
#[cfg(debug_assertions)]
mod planted_rules;

/// It wraps mimalloc, because the simulators spend a fifth of their time in the system's allocator.
#[global_allocator]
static ALLOCATOR: simulator::memory::AccountingAllocator = simulator::memory::AccountingAllocator;
