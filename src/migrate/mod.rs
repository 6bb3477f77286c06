//! Moving from a running Redis or Valkey to Headcount, client by client, and back.
//!
//! `follow` copies the data and then applies every change, as a replica of that server does.
//! `compare` finds keys that differ. For the way back, `back` keeps Redis up to date from
//! Headcount, and `export` writes a file that Redis loads.

mod applier;
mod back;
mod back_pass;
mod changes;
mod compare;
mod content;
mod edits;
mod effects;
mod error;
mod export;
mod field_expiry;
mod folder;
mod follow;
mod full_copy;
mod handover;
mod history;
mod left_out;
mod list_ends;
mod observer;
mod own_slots;
mod position;
mod rdb_writer;
mod receiver;
mod redis_writer;
mod resume;
mod segment;
mod source;
mod stopping;
mod stream_parts;
mod touch;
mod whole_keys;

pub use back::back;
pub use compare::compare;
pub use error::MigrateError;
pub use export::{export, save_rdb};
pub use follow::follow;
