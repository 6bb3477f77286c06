//! Clusters of real processes: what users can rely on while nodes are connected, while they are
//! not, and once they are again. The clients are those of the `redis` crate.
//!
//! - `nodes` starts and ends the nodes, with a proxy between every two that cuts, blocks or delays
//!   their connections; `clients` queries them; `agreement` compares them.
//! - Each other file tests one property. `faults::load` tests all at once, in a short run and in a
//!   long one.
//! - `faults::campaign` inflicts random faults for ten minutes, on request.
//! - `faults::namespaces` takes down real network links, where the machine allows this.

use headcount_testkit as support;
use headcount_testkit::proxy;

mod agreement;
mod clients;
mod nodes;

mod commands;
mod faults;
mod forwarding;
mod groups;
mod http;
mod linearizable;
mod membership;
mod order;
mod peers;
mod region_status;
mod regions;
mod roles;
mod sentinel;
mod synced;
mod tools;
mod upgrade;
mod view;
