//! The health of the cluster as this node sees it: what is wrong, since when, and what to do, and
//! the statistics of all nodes. `headcount status`, `GET /problems` and the dashboard show it.
//!
//! Every second, and whenever somebody asks, `facts` measures the node. The checks in `service`,
//! `memory`, `disk`, `away`, `groups`, `peers`, `placement`, `tunnels`, `settings`, `conflicts`,
//! `recording` and `tokens` find the problems in these facts, and `board` remembers when each
//! began. `overview` combines them.
//!
//! No reader ever waits for another node, because each node sends its statistics and its worst
//! problem to its peers unasked: within a second of a change, and otherwise every five seconds.

mod away;
mod board;
mod conflicts;
mod disk;
mod facts;
mod garbage;
mod groups;
mod key_counts;
mod kinds;
mod memory;
mod moves;
mod not_synced;
mod overview;
mod peers;
mod placement;
mod problem;
mod recording;
mod regions;
mod rises;
mod service;
mod settings;
pub mod text;
mod tokens;
mod traffic;
mod tunnels;
mod users;

pub(crate) use board::Board;
pub use kinds::{PROBLEM_KINDS, ProblemKind};
pub use moves::{Move, MovePhase};
pub use not_synced::not_synced;
pub use overview::{ClusterTotals, GroupOverview, GroupState, NodeOverview, NodeState, Overview};
pub use problem::{Problem, Problems, Severity, Verdict};
pub use regions::{RegionLink, RegionOverview};
pub use tunnels::Tunnel;
