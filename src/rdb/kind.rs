//! Types of values in an RDB file.

use std::fmt;

/// Type of a key's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    String,
    Set,
    SortedSet,
    Hash,
    /// A hash whose fields may expire (Redis 7.4 and later).
    TimedHash,
    /// A set whose members may expire (Redis 8.12, Valkey 10).
    TimedSet,
    List,
    Stream,
    /// A key of Headcount's LIMIT, which Redis lacks.
    Limit,
    /// A sparse array (Redis 8.8).
    Array,
    /// A compressed bitmap (Redis 8.12).
    Bitmap,
    /// The state of a rate limiter, in builds of Redis that support it.
    RateLimiter,
    /// A map from paths to hashes (Valkey 9.2).
    PathHash,
    /// A script that runs periodically (KeyDB).
    Cron,
    Module(ModuleName),
}

impl fmt::Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Kind::String => out.write_str("string"),
            Kind::Set => out.write_str("set"),
            Kind::SortedSet => out.write_str("sorted set"),
            Kind::Hash => out.write_str("hash"),
            Kind::TimedHash => out.write_str("hash with field TTLs"),
            Kind::TimedSet => out.write_str("set with member TTLs"),
            Kind::List => out.write_str("list"),
            Kind::Stream => out.write_str("stream"),
            Kind::Limit => out.write_str("limit"),
            Kind::Array => out.write_str("array"),
            Kind::Bitmap => out.write_str("roaring bitmap"),
            Kind::RateLimiter => out.write_str("rate limiter (GCRA)"),
            Kind::PathHash => out.write_str("path hash"),
            Kind::Cron => out.write_str("KeyDB cron job"),
            Kind::Module(name) => write!(out, "module type {name}"),
        }
    }
}

/// Name of a module's data type, such as `ReJSON-RL`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ModuleName([u8; 9]);

impl ModuleName {
    const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

    /// Decodes the name from a module id, which consists of nine characters of six bits and a
    /// version of ten bits.
    pub(crate) fn of(id: u64) -> ModuleName {
        let letter = |at: usize| {
            let six_bits = (id >> (58 - 6 * at)) & 0x3f;
            Self::LETTERS.get(six_bits as usize).copied().unwrap_or_default()
        };
        ModuleName(std::array::from_fn(letter))
    }
}

impl fmt::Display for ModuleName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.0.escape_ascii())
    }
}
