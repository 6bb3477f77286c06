//! How nodes find and authenticate each other.

mod discovery;
mod port;
mod secret;
mod stale_names;
mod tls;
