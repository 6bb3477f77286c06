//! The limits of memory, and how a server keeps within them.

mod cgroups;
mod eviction;
mod freeing;
mod tombstones;
