//! The connections to the source: the Redis or Valkey server that is followed.

pub(crate) mod identity;
pub(crate) mod monitor;
pub(crate) mod replica_link;
