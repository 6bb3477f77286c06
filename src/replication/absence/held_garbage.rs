//! How much memory this node spends on members that lag, and how much it may spend.

use crate::caller::Now;
use crate::settings::ReplicationSettings;
use headcount_base::MonoMs;
use headcount_store::{GarbageMeter, Keyspace, MemoryUse};

/// The growth is measured over this time, or up to twice as long.
const GROWTH_MS: u64 = 15_000;

/// The garbage beyond which a node collects without the absent members.
pub(crate) fn budget_bytes(settings: &ReplicationSettings, memory: Option<MemoryUse>) -> u64 {
    let room = memory.map_or(u64::MAX, |it| (it.free_bytes() / 4).max(it.max_bytes / 128));
    settings.garbage_budget_bytes.min(room)
}

/// The size of the batches that may be kept. They do not count towards `maxmemory`, and a node
/// without any could not replicate.
pub(crate) fn window_bytes(settings: &ReplicationSettings, memory: Option<MemoryUse>) -> usize {
    let room = |it: MemoryUse| (it.free_bytes() / 2).max(it.max_bytes / 16).max(1 << 20);
    let room = memory.and_then(|it| usize::try_from(room(it)).ok());
    settings.window_bytes.min(room.unwrap_or(usize::MAX))
}

/// The size of the garbage while it waits for a member.
#[derive(Debug, Default)]
pub(crate) struct HeldGarbage {
    meter: GarbageMeter,
    bytes: u64,
    /// Two earlier sizes, each after its monotonic time.
    earlier: Option<[(MonoMs, u64); 2]>,
    full_in_ms: Option<u64>,
    is_tight: bool,
    /// The smallest size since growth was last taken.
    lowest_bytes: u64,
}

impl HeldGarbage {
    /// Measures the garbage. The node has `other_bytes` of it outside of the store.
    pub(crate) fn measure(&mut self, keyspace: &Keyspace, other_bytes: usize, now: Now) {
        self.bytes = self.meter.measure(keyspace) + other_bytes as u64;
        let [older, newer] = self.earlier.get_or_insert([(now.mono_ms, self.bytes); 2]);
        if now.mono_ms >= newer.0 + GROWTH_MS {
            *older = std::mem::replace(newer, (now.mono_ms, self.bytes));
        }
        let (took_ms, grown) = (now.mono_ms.since(older.0), self.bytes.saturating_sub(older.1));
        let free_bytes = keyspace.memory.get().map(MemoryUse::free_bytes);
        self.full_in_ms = free_bytes.and_then(|it| match it {
            0 => Some(0),
            _ => it.saturating_mul(took_ms).checked_div(grown),
        });
        self.is_tight = free_bytes.is_some_and(|it| it < self.bytes);
        self.lowest_bytes = self.lowest_bytes.min(self.bytes);
    }

    /// Whether as much garbage again would not fit.
    pub(crate) fn is_tight(&self) -> bool {
        self.is_tight
    }

    /// Returns true each time that the garbage has grown by more than `step_bytes`.
    pub(crate) fn take_growth(&mut self, step_bytes: u64) -> bool {
        let has_grown = self.bytes - self.lowest_bytes > step_bytes;
        if has_grown {
            self.lowest_bytes = self.bytes;
        }
        has_grown
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// When the garbage will have filled `maxmemory`, if it goes on growing as it has.
    pub(crate) fn full_in_ms(&self) -> Option<u64> {
        self.full_in_ms
    }

    /// Whether clients will soon be refused, and dropping the garbage would help.
    pub(crate) fn is_critical(&self, memory: Option<MemoryUse>) -> bool {
        memory.is_some_and(|it| {
            self.bytes > it.max_bytes / 16
                && it.free_bytes() < (self.bytes / 2).min(it.max_bytes / 8)
        })
    }
}
