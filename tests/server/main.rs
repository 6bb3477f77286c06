//! One server as a real process, as clients and operators see it.

use headcount_testkit as support;
use headcount_testkit::{seeds, shrinking};

mod commands;
mod config;
mod differential;
mod durability;
mod http;
mod lanes;
mod manual;
mod memory;
mod process;
mod security;
mod tools;
mod topology;
mod transcripts;
