//! Settings of the idempotency tokens of ONCE: their number, retention time and replies.

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Once {
    pub retention_s: u32,
    pub tokens_max: u64,
    pub replies_max_bytes: u64,
}

impl Default for Once {
    fn default() -> Once {
        Once { retention_s: 86_400, tokens_max: 1_000_000, replies_max_bytes: 64 << 20 }
    }
}
