//! What the tests of several crates share.

pub mod collecting;
pub mod commands;
pub mod cpu_time;
pub mod drains;
pub mod mesh;
