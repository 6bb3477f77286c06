//! Settings of the idempotency tokens of ONCE: their number, memory and retention time.

use crate::Config;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Once {
    pub retention_s: u32,
    pub tokens_max: u64,
    /// See [`Config::tokens_limit_bytes`].
    pub tokens_max_bytes: u64,
}

impl Default for Once {
    fn default() -> Once {
        Once { retention_s: 86_400, tokens_max: 1_000_000_000, tokens_max_bytes: 1 << 30 }
    }
}

impl Config {
    /// The memory that tokens may take. They are never evicted, so they get half of `maxmemory` at
    /// most.
    pub fn tokens_limit_bytes(&self) -> u64 {
        let limits = [self.once.tokens_max_bytes, self.maxmemory_bytes.div_ceil(2)];
        limits.into_iter().filter(|bytes| *bytes != 0).min().unwrap_or(u64::MAX)
    }
}
