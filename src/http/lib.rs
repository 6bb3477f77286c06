//! The HTTP server: counters and online users as JSON, health checks, metrics and the dashboard.
//!
//! It runs on two threads of its own, which `thread` explains. Each request is a client of this
//! server. `internal_connection` is its connection, `access` checks each request, and `routes`
//! lists the paths.
#![warn(unreachable_pub)]

mod accepted;
mod access;
mod count;
mod counters;
mod counts;
mod error;
mod events;
mod hand_over;
mod health;
mod history;
mod hot_keys;
mod increments;
mod inputs;
mod internal_connection;
mod json;
mod key_history;
mod keys;
mod limits;
mod listener;
mod load;
mod members;
mod metrics;
mod monitor;
mod nodes;
mod online;
mod overview;
mod pages;
mod parameters;
mod permits;
mod problems;
mod recorded;
mod routes;
mod slow_log;
mod thread;

pub use internal_connection::{Connect, RequestClient};
pub use metrics::row::Row as MetricRow;
pub use metrics::table::{GROUP_ROWS, PEER_ROWS, SECTIONS as METRIC_SECTIONS};
pub use permits::CONNECTIONS_MAX;
pub use thread::{HttpError, HttpThread};
