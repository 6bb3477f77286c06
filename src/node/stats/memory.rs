//! Memory use of the server, for INFO and MEMORY STATS.

use crate::Node;
use headcount_store::allocator;

/// Memory use at one moment, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemoryStats {
    /// Memory that is allocated now.
    pub used_bytes: u64,
    /// The highest value that `used_bytes` has had.
    pub peak_bytes: u64,
    /// The value of `used_bytes` before the first client connected.
    pub startup_bytes: u64,
    /// Resident set size of the process.
    pub resident_bytes: u64,
    /// Memory of all clients, which is a part of `used_bytes`.
    pub clients_bytes: u64,
}

impl Node {
    pub fn memory(&self) -> MemoryStats {
        let clients = self.clients.all();
        MemoryStats {
            used_bytes: allocator::used_bytes(),
            peak_bytes: allocator::peak_bytes(),
            startup_bytes: self.startup_bytes,
            resident_bytes: headcount_system::resident_bytes(),
            clients_bytes: clients.iter().map(|client| client.memory_bytes() as u64).sum(),
        }
    }

    /// Returns unused memory of the allocator to the system (MEMORY PURGE).
    pub fn purge_memory(&self) {
        allocator::purge();
    }
}
