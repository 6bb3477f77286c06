//! When and how often keys were used.

use crate::forms::AccessError;
use crate::key::KeyRef;
use crate::scope::Keys;

/// Reads and sets when and how often keys were used.
#[derive(Clone, Copy)]
pub struct KeyUsage<'a, 'k> {
    pub(super) keys: &'a Keys<'k>,
}

impl KeyUsage<'_, '_> {
    /// Records an access; returns false if there is no such key.
    pub fn touch(self, key: KeyRef<'_>) -> Result<bool, AccessError> {
        Ok(self.keys.entry_touched(key)?.is_some())
    }

    /// Milliseconds since the key was last accessed, rounded down to a multiple of 100.
    pub fn idle_ms(self, key: KeyRef<'_>) -> Result<Option<u64>, AccessError> {
        let now = self.keys.keyspace.access_clock.time(self.keys.now_ms);
        Ok(self.keys.entry(key)?.map(|entry| u64::from(entry.usage.idle_tenths(now)) * 100))
    }

    /// How often the key is used, as the logarithmic counter of the LFU policies.
    pub fn frequency(self, key: KeyRef<'_>) -> Result<Option<u8>, AccessError> {
        let now = self.keys.keyspace.access_clock.time(self.keys.now_ms);
        Ok(self.keys.entry(key)?.map(|entry| entry.usage.frequency(now)))
    }

    /// Sets the key's LFU counter (RESTORE … FREQ). Has no effect without an LFU policy.
    pub fn set_frequency(self, key: KeyRef<'_>, frequency: u8) -> Result<(), AccessError> {
        let now = self.keys.keyspace.access_clock.time(self.keys.now_ms);
        self.keys.entry(key)?.iter().for_each(|entry| entry.usage.set_frequency(frequency, now));
        Ok(())
    }

    /// Sets how many milliseconds ago the key was last used (RESTORE … IDLETIME), but no earlier
    /// than five years before the node started. Has no effect under an LFU policy.
    pub fn set_idle(self, key: KeyRef<'_>, idle_ms: u64) -> Result<(), AccessError> {
        let then = self.keys.keyspace.access_clock.time(self.keys.now_ms.saturating_sub(idle_ms));
        self.keys.entry(key)?.iter().for_each(|entry| entry.usage.set_time(then));
        Ok(())
    }
}
