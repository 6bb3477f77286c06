//! Clusters of real processes: what users can rely on while nodes are connected, while they are
//! not, and once they are again. The clients are those of the `redis` crate.
//!
//! - `nodes` starts and ends the nodes, with a proxy between every two that cuts, blocks or delays
//!   their connections; `clients` queries them; `agreement` compares them.
//! - Each other file tests one property; `load` tests all at once, in a short run and in a long
//!   one.
//! - `campaign` inflicts random faults for ten minutes, on request.
//! - `namespaces` takes down real network links, where the machine allows this.

use headcount_testkit as support;
use headcount_testkit::proxy;

mod agreement;
mod clients;
mod nodes;

mod absence;
mod backups;
mod campaign;
mod channels;
mod clock_jump;
mod cluster_commands;
mod conflicts;
mod crashes;
mod cuts;
mod demo;
mod expiry;
mod external_writers;
mod forwarding;
mod functions;
mod groups;
mod heartbeats;
mod http;
mod leaving;
mod limits;
mod linearizable;
mod lists;
mod load;
mod loading;
mod many_nodes;
mod members;
mod namespaces;
mod old_copies;
mod once;
mod overview;
mod pairs;
mod pauses;
mod peer_nodes;
mod peer_port;
mod rebalance;
mod recording;
mod recovery;
mod region_status;
mod regions;
mod removals;
mod roles;
mod secret;
mod sentinel;
mod set_aside;
mod stale_names;
mod status;
mod stopping;
mod streams;
mod synced;
mod tls;
mod together;
mod upgrade;
mod view;
mod wait;
mod waiting;
