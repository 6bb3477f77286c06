//! What several families of commands use: parsers of common options, deadlines, blocking pops,
//! encodings and scripts.

pub mod client_line;
pub mod cluster_members;
pub mod direct;
pub mod encoding;
pub mod hll_registers;
pub mod key_deadline;
pub mod known_types;
pub mod linearizable_command;
pub mod lua;
pub mod member_cursor;
pub mod member_deadline;
pub mod popping;
pub mod random_count;
pub mod scan_options;
pub mod script_lookup;
pub mod script_refusals;
pub mod sort_options;
pub mod stream_keys;
pub mod time_unit;
