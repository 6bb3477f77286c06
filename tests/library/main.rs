//! Tests of the outer crates within one process, of the tables that the reference pages are
//! generated from, and of the rules on layers and prose.

mod command_docs;
mod command_line;
mod command_table;
mod configuration;
mod docs;
mod generated;
mod layers;
mod lua;
mod prose;
mod slow_disk;
