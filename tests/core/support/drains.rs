//! Drains in the two forms that tests look at.

use headcount_crdt::{Delta, Key};
use headcount_store::{DrainExtent, DrainTarget, Keyspace};

/// A key as a drain for peers reports it.
pub struct DrainedState<'a> {
    pub db: u16,
    pub name: &'a [u8],
    pub state: &'a Key,
}

pub trait Drains {
    /// Drains some shards for peers.
    fn drain_extent(&self, extent: DrainExtent, now_ms: u64, sink: &mut dyn FnMut(DrainedState));

    /// Drains all shards for peers.
    fn drain_states(&self, now_ms: u64, sink: &mut dyn FnMut(DrainedState)) {
        self.drain_extent(DrainExtent::Whole, now_ms, sink);
    }

    /// Drains all shards for the log.
    fn drain_deltas(&self, sink: &mut dyn FnMut(u16, &[u8], &Delta<'_>));
}

impl Drains for Keyspace {
    fn drain_extent(&self, extent: DrainExtent, now_ms: u64, sink: &mut dyn FnMut(DrainedState)) {
        self.drain(DrainTarget::Peers { now_ms }, extent, &mut |drained| {
            let state = &drained.delta.to_key().expect("peers get states");
            sink(DrainedState { db: drained.db, name: drained.name, state });
        });
    }

    fn drain_deltas(&self, sink: &mut dyn FnMut(u16, &[u8], &Delta<'_>)) {
        self.drain(DrainTarget::Log, DrainExtent::Whole, &mut |it| sink(it.db, it.name, it.delta));
    }
}
