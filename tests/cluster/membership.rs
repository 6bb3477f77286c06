//! Nodes that join, stop, stay away, leave or are removed.

mod absence;
mod leaving;
mod loading;
mod many_nodes;
mod members;
pub mod old_copies;
mod set_aside;
mod stopping;
