//! The header at the beginning of every log segment and snapshot.

use super::error::DamageKind;
use headcount_base::codec::Reader;

/// Length of a header in bytes.
pub const HEADER_BYTES: usize = 44;
/// Format version of new files. Files with a higher version are refused.
pub(crate) const VERSION: u16 = 1;

/// Highest valid record number. Numbers begin at 1 and no node ever writes this many records, so a
/// higher number means that the header is damaged.
pub(crate) const NUMBER_MAX: u64 = 1 << 62;

/// File signature, the first bytes of a file.
pub(super) type Magic = [u8; 8];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileKind {
    Segment,
    Snapshot,
}

/// Identity of the node that wrote a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogIdentity {
    pub node: u32,
    pub incarnation: u64,
}

/// Decoded header of a segment or snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileHeader {
    pub identity: LogIdentity,
    /// For a segment, the number of its first record; all earlier records were durable when the
    /// segment was created. For a snapshot, the number of the first record that it does not cover.
    pub number: u64,
    /// Random number included in every checksum of the file, so that blocks left over from another
    /// file do not verify.
    pub salt: u64,
}

impl FileKind {
    fn magic(self) -> &'static Magic {
        match self {
            FileKind::Segment => b"HCLOGSEG",
            FileKind::Snapshot => b"HCSNAPSH",
        }
    }
}

impl FileHeader {
    pub fn encode(&self, kind: FileKind) -> Vec<u8> {
        self.encode_as(kind.magic())
    }

    pub(super) fn encode_as(&self, magic: &Magic) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_BYTES);
        bytes.extend_from_slice(magic);
        bytes.extend(VERSION.to_le_bytes());
        bytes.extend([0; 2]);
        bytes.extend(self.identity.node.to_le_bytes());
        bytes.extend(self.identity.incarnation.to_le_bytes());
        bytes.extend(self.number.to_le_bytes());
        bytes.extend(self.salt.to_le_bytes());
        let checksum = crc32c::crc32c(&bytes);
        bytes.extend(checksum.to_le_bytes());
        bytes
    }

    /// Decodes and verifies the header at the beginning of a file.
    pub(crate) fn read(kind: FileKind, bytes: &[u8]) -> Result<FileHeader, DamageKind> {
        FileHeader::read_as(kind.magic(), bytes)
    }

    pub(super) fn read_as(magic: &Magic, bytes: &[u8]) -> Result<FileHeader, DamageKind> {
        let mut reader = Reader::new(bytes);
        if reader.array().map_err(|_| DamageKind::CutShort)? != *magic {
            return Err(DamageKind::WrongMagic);
        }
        // The version is checked before the checksum, because a newer version may place all later
        // fields elsewhere.
        let version = u16::from_le_bytes(reader.array().map_err(|_| DamageKind::CutShort)?);
        if version > VERSION {
            return Err(DamageKind::NewerVersion { version });
        }
        let (checked, checksum) = bytes
            .get(..HEADER_BYTES)
            .and_then(|header| header.split_last_chunk())
            .ok_or(DamageKind::CutShort)?;
        if version != VERSION || crc32c::crc32c(checked) != u32::from_le_bytes(*checksum) {
            return Err(DamageKind::Header);
        }
        let header = FileHeader::fields(reader).map_err(|_| DamageKind::CutShort)?;
        let is_valid = (1..=NUMBER_MAX).contains(&header.number);
        if is_valid { Ok(header) } else { Err(DamageKind::Invalid) }
    }

    fn fields(mut reader: Reader<'_>) -> Result<FileHeader, headcount_base::codec::Malformed> {
        reader.array::<2>()?;
        let node = u32::from_le_bytes(reader.array()?);
        let incarnation = u64::from_le_bytes(reader.array()?);
        let number = u64::from_le_bytes(reader.array()?);
        let salt = u64::from_le_bytes(reader.array()?);
        Ok(FileHeader { identity: LogIdentity { node, incarnation }, number, salt })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: FileHeader = FileHeader {
        identity: LogIdentity { node: 7, incarnation: 1 << 40 },
        number: 42,
        salt: 0xABCD,
    };

    #[test]
    fn a_header_round_trips_and_every_flipped_bit_is_detected() {
        let bytes = HEADER.encode(FileKind::Segment);
        assert_eq!(bytes.len(), HEADER_BYTES);
        assert_eq!(FileHeader::read(FileKind::Segment, &bytes), Ok(HEADER));
        assert_eq!(FileHeader::read(FileKind::Snapshot, &bytes), Err(DamageKind::WrongMagic));
        for bit in 0..HEADER_BYTES * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(FileHeader::read(FileKind::Segment, &flipped).is_err(), "bit {bit}");
        }
        for len in 0..HEADER_BYTES {
            assert_eq!(
                FileHeader::read(FileKind::Segment, &bytes[..len]),
                Err(DamageKind::CutShort)
            );
        }
    }

    #[test]
    fn a_newer_version_is_refused_whatever_follows() {
        let mut bytes = HEADER.encode(FileKind::Snapshot);
        bytes[8..10].copy_from_slice(&2u16.to_le_bytes());
        let newer = Err(DamageKind::NewerVersion { version: 2 });
        assert_eq!(FileHeader::read(FileKind::Snapshot, &bytes), newer);
        assert_eq!(FileHeader::read(FileKind::Snapshot, &bytes[..10]), newer);
    }
}
