//! Memory use of the server, for INFO and MEMORY STATS.

use crate::Node;
use headcount_store::allocator;
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// A sample of the resident memory is used for this long, as in Redis, unless the allocated memory
/// changes by this much. Asking the system takes longer than all the rest of INFO.
const SAMPLE_LIFETIME: Duration = Duration::from_millis(100);
const SAMPLE_CHANGE_BYTES: u64 = 1 << 20;

static LAST_SAMPLE: Mutex<Option<ResidentSample>> = Mutex::new(None);

#[derive(Clone, Copy)]
struct ResidentSample {
    taken_at: Instant,
    used_bytes: u64,
    resident_bytes: u64,
}

/// The resident memory of the process, which has now allocated `used_bytes`.
fn sample_resident_bytes(used_bytes: u64) -> u64 {
    let is_recent = |sample: &ResidentSample| {
        sample.taken_at.elapsed() < SAMPLE_LIFETIME
            && sample.used_bytes.abs_diff(used_bytes) < SAMPLE_CHANGE_BYTES
    };
    if let Some(sample) = LAST_SAMPLE.lock().filter(is_recent) {
        return sample.resident_bytes;
    }
    let (taken_at, resident_bytes) = (Instant::now(), headcount_system::resident_bytes());
    *LAST_SAMPLE.lock() = Some(ResidentSample { taken_at, used_bytes, resident_bytes });
    resident_bytes
}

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
        let (clients, used_bytes) = (self.clients.all(), allocator::used_bytes());
        MemoryStats {
            used_bytes,
            peak_bytes: allocator::peak_bytes(),
            startup_bytes: self.startup_bytes,
            resident_bytes: sample_resident_bytes(used_bytes),
            clients_bytes: clients.iter().map(|client| client.memory_bytes() as u64).sum(),
        }
    }

    /// Returns unused memory of the allocator to the system (MEMORY PURGE).
    pub fn purge_memory(&self) {
        allocator::purge();
        *LAST_SAMPLE.lock() = None;
    }
}
