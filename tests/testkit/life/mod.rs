//! The life of a cluster of three nodes: what applications ask of it, what happens to it meanwhile,
//! and what that costs. The benchmark runs it on processes, and the simulator in virtual time; each
//! implements [`Cluster`]. benches/cluster/life/mod.rs describes the method.

mod absences;
mod balancer;
mod cluster;
mod lag;
mod phases;
mod report;
mod run;
mod workloads;

pub use absences::{ABSENCES, Absence};
pub use cluster::{Answer, Cluster, Command, Fault, NODES, Reply, Usage};
pub use report::{Measure, PhaseReport, Statistic, Wrong};
pub use run::{Size, run, run_absence, run_with_broken_link};
pub use workloads::{MIXED, WORKLOADS, Workload};
