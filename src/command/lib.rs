//! The commands.
//!
//! | folder | contents |
//! |---|---|
//! | `table` | describes the commands: the type of their rows, and what is derived from the rows |
//! | `request` | what is known of a request before it runs: its command, keys and permission |
//! | `dispatch` | runs requests: checks them, locks their keys, and calls the commands' functions |
//! | `shared` | what several families use |
//! | all others | the families: their rows in [`FAMILIES`], and the functions of their commands |
#![warn(unreachable_pub)]

mod after;
mod args;
pub mod blocking;
mod call;
mod dispatch;
mod error;
mod local_client;
pub mod request;
mod session;
pub mod shared;
pub mod table;

mod backup;
mod bitmap;
mod cluster;
mod connection;
mod hash;
mod history;
mod hyperloglog;
mod key;
mod limit;
mod list;
mod pubsub;
pub mod script;
mod sentinel;
pub mod server;
mod set;
mod sorted_set;
mod stream;
mod string;
mod transaction;

pub use after::{After, AwaitConfirmed, OtherNodes, VotersOutcome};
pub use args::Args;
pub(crate) use call::Call;
use dispatch::run_script;
pub use dispatch::{ABORTED_BECAUSE, Batch, Plan};
pub(crate) use error::CommandError;
pub use local_client::LocalClient;
pub use request::key_positions::find_keys;
pub use request::refusal::write_refusal;
pub use request::resolved::ResolvedRequest;
pub use request::script_request::{ScriptDone, ScriptRequest};
pub use request::{shared_users, users};
pub use sentinel::announce_primary;
pub use server::SHUTDOWN_REFUSED;
pub use session::{Counts, Drains, ReplyMode, Session};
pub use shared::member_deadline::LATEST_MS as LATEST_MEMBER_DEADLINE_MS;
pub(crate) use shared::script_refusals::busy_with;
pub use shared::script_refusals::{NOT_BUSY, busy};
pub(crate) use table::help::subcommand_refused;
pub use table::registry;

use table::Command;

/// The table rows of all commands, by family.
pub(crate) const FAMILIES: &[&[Command]] = &[
    backup::ROWS,
    bitmap::ROWS,
    cluster::ROWS,
    connection::ROWS,
    hash::ROWS,
    history::ROWS,
    hyperloglog::ROWS,
    key::ROWS,
    limit::ROWS,
    list::ROWS,
    pubsub::ROWS,
    script::ROWS,
    sentinel::ROWS,
    server::ROWS,
    set::ROWS,
    sorted_set::ROWS,
    sorted_set::geo::ROWS,
    sorted_set::range::ROWS,
    stream::ROWS,
    string::ROWS,
    transaction::ROWS,
];

const _: () = {
    let mut families = FAMILIES;
    while let [rows, rest @ ..] = families {
        table::check_routes(rows);
        families = rest;
    }
};
