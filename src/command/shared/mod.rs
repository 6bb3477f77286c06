//! What several families of commands use: parsers of common options, deadlines, blocking pops,
//! encodings and scripts.

pub mod backup_page;
pub(crate) mod client_line;
pub(crate) mod cluster_members;
pub(crate) mod direct;
pub(crate) mod encoding;
pub(crate) mod failover;
pub(crate) mod hll_registers;
pub(crate) mod key_cursor;
pub(crate) mod key_deadline;
pub(crate) mod linearizable_command;
pub(crate) mod lua;
pub(crate) mod member_cursor;
pub(crate) mod member_deadline;
pub(crate) mod payload_checks;
pub(crate) mod popping;
pub(crate) mod races;
pub(crate) mod random_count;
pub(crate) mod recording;
pub(crate) mod role;
pub(crate) mod scan_options;
pub(crate) mod script_lookup;
pub(crate) mod script_refusals;
pub(crate) mod sort_options;
pub(crate) mod stored_deadlines;
pub(crate) mod stream_keys;
pub(crate) mod time_unit;
