//! Decodes the lengths and strings of RDB files.

use super::error::{Damage, Problem};
use super::input::{ByteSource, RdbInput, Result};
use super::lzf;

/// Maximum length of a string in bytes, which is the default of `proto-max-bulk-len` in Redis and
/// Headcount.
pub(crate) const TEXT_BYTES_MAX: u64 = 512 << 20;

/// What precedes a string: its length, or the number of a special encoding.
enum LengthPrefix {
    Length(u64),
    Encoding(u8),
}

/// The form in which a string is stored, with its sizes.
enum StringHeader {
    Plain(u64),
    Integer(i64),
    Lzf { packed_bytes: u64, raw_bytes: u64 },
}

impl<S: ByteSource> RdbInput<S> {
    pub(crate) fn length(&mut self) -> Result<u64, S> {
        let offset = self.offset();
        match self.prefix()? {
            LengthPrefix::Length(length) => Ok(length),
            LengthPrefix::Encoding(_) => Err(Damage { offset, problem: Problem::Length }.into()),
        }
    }

    /// Reads a string into `into`, whose previous content is replaced.
    pub(crate) fn text(&mut self, into: &mut Vec<u8>) -> Result<(), S> {
        let offset = self.offset();
        let damage = |problem| Damage { offset, problem };
        into.clear();
        match self.head()? {
            StringHeader::Plain(len) if len <= TEXT_BYTES_MAX => self.append(len, into)?,
            StringHeader::Integer(value) => {
                into.extend_from_slice(itoa::Buffer::new().format(value).as_bytes());
            }
            StringHeader::Lzf { packed_bytes, raw_bytes }
                if packed_bytes.max(raw_bytes) <= TEXT_BYTES_MAX =>
            {
                let mut packed = std::mem::take(&mut self.packed);
                packed.clear();
                self.append(packed_bytes, &mut packed)?;
                lzf::decompress(&packed, raw_bytes as usize, into).ok_or(damage(Problem::Lzf))?;
                self.packed = packed;
            }
            StringHeader::Plain(_) | StringHeader::Lzf { .. } => {
                return Err(damage(Problem::TooLong).into());
            }
        }
        Ok(())
    }

    pub(crate) fn skip_text(&mut self) -> Result<(), S> {
        match self.head()? {
            StringHeader::Plain(len) => self.skip(len),
            StringHeader::Integer(_) => Ok(()),
            StringHeader::Lzf { packed_bytes, .. } => self.skip(packed_bytes),
        }
    }

    fn head(&mut self) -> Result<StringHeader, S> {
        let offset = self.offset();
        Ok(match self.prefix()? {
            LengthPrefix::Length(len) => StringHeader::Plain(len),
            LengthPrefix::Encoding(0) => {
                StringHeader::Integer(i8::from_le_bytes(self.array()?).into())
            }
            LengthPrefix::Encoding(1) => {
                StringHeader::Integer(i16::from_le_bytes(self.array()?).into())
            }
            LengthPrefix::Encoding(2) => {
                StringHeader::Integer(i32::from_le_bytes(self.array()?).into())
            }
            LengthPrefix::Encoding(3) => {
                StringHeader::Lzf { packed_bytes: self.length()?, raw_bytes: self.length()? }
            }
            LengthPrefix::Encoding(_) => {
                return Err(Damage { offset, problem: Problem::Text }.into());
            }
        })
    }

    /// Reads a length or string encoding. The upper two bits of the first byte decide what the
    /// other six mean.
    fn prefix(&mut self) -> Result<LengthPrefix, S> {
        let offset = self.offset();
        let first = self.byte()?;
        let low = first & 0x3f;
        Ok(match (first >> 6, first) {
            (0, _) => LengthPrefix::Length(low.into()),
            (1, _) => LengthPrefix::Length(u16::from_be_bytes([low, self.byte()?]).into()),
            (_, 0x80) => LengthPrefix::Length(u32::from_be_bytes(self.array()?).into()),
            (_, 0x81) => LengthPrefix::Length(u64::from_be_bytes(self.array()?)),
            (3, _) => LengthPrefix::Encoding(low),
            _ => return Err(Damage { offset, problem: Problem::Length }.into()),
        })
    }
}
