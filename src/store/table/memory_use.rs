//! How much of `maxmemory` is left. The server measures that, so that what a node keeps for other
//! nodes can give way before clients are refused.

use parking_lot::Mutex;

/// The limit of memory, and what counts towards it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryUse {
    pub used_bytes: u64,
    pub max_bytes: u64,
}

/// The memory that counts towards `maxmemory`. It leaves out what waits for the disk or for peers,
/// which eviction cannot reduce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CountedMemory {
    pub bytes: u64,
    /// False if the measurement is a moment old, so that an eviction would not lower it.
    pub is_current: bool,
}

impl MemoryUse {
    pub fn free_bytes(self) -> u64 {
        self.max_bytes.saturating_sub(self.used_bytes)
    }
}

/// The latest measurement; `None` if memory is not limited.
#[derive(Debug, Default)]
pub struct MemoryGauge(Mutex<Option<MemoryUse>>);

impl MemoryGauge {
    pub fn set(&self, measured: Option<MemoryUse>) {
        *self.0.lock() = measured;
    }

    pub fn get(&self) -> Option<MemoryUse> {
        *self.0.lock()
    }
}
