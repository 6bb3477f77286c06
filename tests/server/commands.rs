//! What transcripts cannot show of commands: several clients, large values, and costs.

mod blocking;
mod damaged_dumps;
mod digest;
mod dump;
mod events;
mod functions;
mod hyperloglog;
mod info;
mod key_expiry;
mod large_replies;
mod once;
mod pausing;
mod pubsub;
mod recording;
mod rename;
mod script_isolation;
mod scripts;
mod set_counts;
mod spop;
mod streams;
mod tracking;
mod transactions;
mod wrappers;
