//! The ids by which clients are known under `single-server-view`.

use super::{ClientHandle, Clients};
use std::sync::atomic::Ordering::Relaxed;

impl ClientHandle {
    /// The id under which CLIENT TRACKING records the client's reads and writes. For the proxy of a
    /// tracking client, it is the id of that client.
    #[inline]
    pub fn tracking_id(&self) -> u64 {
        self.tracking_id.load(Relaxed)
    }

    /// Makes this proxy stand for the tracking client with this id; 0 is none.
    pub fn track_for(&self, id: u64) {
        self.tracking_id.store(if id == 0 { self.id } else { id }, Relaxed);
    }
}

impl Clients {
    pub(crate) fn last_id(&self) -> u64 {
        self.last_id.load(Relaxed)
    }

    /// Leaves out the next `count` ids, and returns the last one that was issued.
    pub(crate) fn skip_ids(&self, count: u64) -> u64 {
        self.last_id.fetch_add(count, Relaxed)
    }
}
