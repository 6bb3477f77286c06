//! When and how often keys were used, and reads that do not count as accesses.

use crate::forms::AccessError;
use crate::key::KeyRef;
use crate::scope::Keys;

impl Keys<'_> {
    /// Records an access; returns false if there is no such key.
    pub fn touch(&self, key: KeyRef<'_>) -> Result<bool, AccessError> {
        Ok(self.entry_touched(key)?.is_some())
    }

    /// Milliseconds since the key was last accessed, rounded down to a multiple of 100.
    pub fn idle_ms(&self, key: KeyRef<'_>) -> Result<Option<u64>, AccessError> {
        let now = self.keyspace.access_clock.time(self.now_ms);
        Ok(self.entry(key)?.map(|entry| u64::from(entry.usage.idle_tenths(now)) * 100))
    }

    /// How often the key is used, as the logarithmic counter of the LFU policies.
    pub fn frequency(&self, key: KeyRef<'_>) -> Result<Option<u8>, AccessError> {
        let now = self.keyspace.access_clock.time(self.now_ms);
        Ok(self.entry(key)?.map(|entry| entry.usage.frequency(now)))
    }

    /// Sets the key's LFU counter (RESTORE … FREQ). Has no effect without an LFU policy.
    pub fn set_frequency(&self, key: KeyRef<'_>, frequency: u8) -> Result<(), AccessError> {
        let now = self.keyspace.access_clock.time(self.now_ms);
        self.entry(key)?.iter().for_each(|entry| entry.usage.set_frequency(frequency, now));
        Ok(())
    }

    /// Sets how many milliseconds ago the key was last used (RESTORE … IDLETIME), but no earlier
    /// than five years before the node started. Has no effect under an LFU policy.
    pub fn set_idle(&self, key: KeyRef<'_>, idle_ms: u64) -> Result<(), AccessError> {
        let then = self.keyspace.access_clock.time(self.now_ms.saturating_sub(idle_ms));
        self.entry(key)?.iter().for_each(|entry| entry.usage.set_time(then));
        Ok(())
    }

    /// Runs `look` without counting accesses or missing keys. OBJECT inspects a value, and must not
    /// make it look recently used.
    pub fn without_touching<R>(&mut self, look: impl FnOnce(&Keys<'_>) -> R) -> R {
        let before = std::mem::replace(&mut self.author.no_touch, true);
        let result = look(self);
        self.author.no_touch = before;
        self.missed.borrow_mut().clear();
        result
    }

    /// Runs `look` so that it also sees expired keys that are not reclaimed yet. On a node with a
    /// log or peers, expired keys stay invisible.
    pub fn before_expiry<R>(&mut self, look: impl FnOnce(&mut Keys<'_>) -> R) -> R {
        let now_ms = self.now_ms;
        if !self.keyspace.history.keeps_invisible_entries() {
            self.now_ms = 0;
        }
        let result = look(self);
        self.now_ms = now_ms;
        result
    }
}
