//! A memory size, either absolute or as a percentage of another size.

use super::number::{Unit, parse_memory};

/// An amount of memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemoryAmount {
    Bytes(u64),
    /// A percentage of `maxmemory`. It means no limit if `maxmemory` is not set.
    Percent(u8),
}

impl MemoryAmount {
    /// Returns the size in bytes, where 0 means no limit. `whole_bytes` is the size to which a
    /// percentage refers.
    pub fn of(self, whole_bytes: u64) -> u64 {
        match self {
            MemoryAmount::Bytes(bytes) => bytes,
            MemoryAmount::Percent(percent) => {
                let bytes = u128::from(whole_bytes) * u128::from(percent) / 100;
                u64::try_from(bytes).unwrap_or(u64::MAX)
            }
        }
    }

    pub(super) fn text(self) -> String {
        match self {
            MemoryAmount::Bytes(bytes) => Unit::Memory.show(bytes.into()),
            MemoryAmount::Percent(percent) => format!("{percent}%"),
        }
    }

    /// Parses a size or a percentage. The error is Redis's message.
    pub(super) fn parse(text: &[u8]) -> Result<MemoryAmount, &'static str> {
        const NEITHER: &str = "argument must be a memory or percent value";
        let Some(percent) = text.strip_suffix(b"%") else {
            return parse_memory(text).map(MemoryAmount::Bytes).ok_or(NEITHER);
        };
        let percent = std::str::from_utf8(percent).ok().and_then(|text| text.parse::<u32>().ok());
        match percent.ok_or(NEITHER)? {
            percent @ 0..=100 => Ok(MemoryAmount::Percent(percent as u8)),
            _ => Err("percentage argument must be less or equal to 100"),
        }
    }
}
