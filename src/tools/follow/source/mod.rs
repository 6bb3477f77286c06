//! The connections to the source: the Redis or Valkey server that is followed.

pub mod identity;
pub mod monitor;
pub mod replica_link;
