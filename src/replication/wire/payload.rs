//! The payload of one key, as DUMP returns it and RESTORE takes it. docs/design/backup.md describes
//! every byte.

use super::vector::VersionVector;
use headcount_base::codec::Malformed;
use headcount_base::{NodeId, Stamp, UnixMs};
use headcount_crdt::Key;
use headcount_crdt::wire::{Decoder, Encoder};
use thiserror::Error;

const MAGIC: &[u8; 4] = b"HCKY";
/// The version that is written. Higher versions are refused.
const VERSION: u8 = 1;
const CHECKSUM_BYTES: usize = 4;

/// The whole state of a key, and its origin.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Payload {
    /// The wall clock when the state was read, in Unix milliseconds.
    pub read_ms: UnixMs,
    pub origin: PayloadOrigin,
    pub state: Key,
}

/// The version vectors and members of the node that wrote a payload. It is empty if that node had
/// neither peers nor a disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PayloadOrigin {
    /// For each replica, the batch up to which the state has all writes to the key.
    pub holds: VersionVector,
    /// Upper bound of the state, for those batch logs of which it may have more than `holds`.
    pub may: VersionVector,
    /// The node that wrote the payload and the other members, with their incarnations. The state
    /// may contain what only these have counted.
    pub met: Vec<(NodeId, u64)>,
}

/// Why bytes are not a payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum PayloadError {
    #[error("not written by Headcount, or damaged")]
    NotOurs,
    #[error("written by a newer version of Headcount (format {version}; this one reads {VERSION})")]
    Newer { version: u8 },
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

impl Payload {
    /// Encodes the payload.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_with(&self.state)
    }

    /// Encodes a payload of another state that has the same time and origin.
    pub fn encode_with(&self, state: &Key) -> Vec<u8> {
        let mut encoder = Encoder::new(Stamp::at(self.read_ms));
        for batch_logs in [&self.origin.holds, &self.origin.may] {
            encoder.varint(batch_logs.iter().count() as u64);
            for (batch_log, seq) in batch_logs.iter() {
                encoder.replica(*batch_log);
                encoder.varint(*seq);
            }
        }
        encoder.varint(self.origin.met.len() as u64);
        for (node, incarnation) in &self.origin.met {
            encoder.varint(u64::from(node.get()));
            encoder.varint(*incarnation);
        }
        encoder.key(state);
        let mut bytes = [&MAGIC[..], &[VERSION]].concat();
        bytes.extend(encoder.finish());
        let checksum = crc32c::crc32c(&bytes);
        bytes.extend(checksum.to_le_bytes());
        bytes
    }

    /// Decodes what [`Payload::encode`] has encoded.
    ///
    /// # Errors
    /// The bytes are damaged, or this version cannot read them.
    pub fn decode(bytes: &[u8]) -> Result<Payload, PayloadError> {
        let (checked, checksum) =
            bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or(PayloadError::NotOurs)?;
        let after_magic = checked.strip_prefix(MAGIC).ok_or(PayloadError::NotOurs)?;
        if crc32c::crc32c(checked) != u32::from_le_bytes(*checksum) {
            return Err(PayloadError::NotOurs);
        }
        match after_magic {
            [VERSION, body @ ..] => Ok(Payload::read(body)?),
            [version, ..] if *version > VERSION => Err(PayloadError::Newer { version: *version }),
            _ => Err(PayloadError::NotOurs),
        }
    }

    fn read(body: &[u8]) -> Result<Payload, Malformed> {
        let mut decoder = Decoder::new(body)?;
        let read_ms = decoder.base_ms();
        let (holds, may) = (read_vector(&mut decoder)?, read_vector(&mut decoder)?);
        let mut met = Vec::new();
        for _ in 0..decoder.varint()? {
            let node = u32::try_from(decoder.varint()?).map_err(|_| Malformed("a node id"))?;
            met.push((NodeId::new(node), decoder.varint()?));
        }
        let state = decoder.key()?;
        match decoder.is_empty() {
            true => Ok(Payload {
                read_ms: UnixMs::new(read_ms),
                origin: PayloadOrigin { holds, may, met },
                state,
            }),
            false => Err(Malformed("bytes after the key")),
        }
    }
}

fn read_vector(decoder: &mut Decoder<'_>) -> Result<VersionVector, Malformed> {
    (0..decoder.varint()?).map(|_| Ok((decoder.replica()?, decoder.varint()?))).collect()
}
