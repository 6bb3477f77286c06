//! The payload of one key, as DUMP returns it and RESTORE takes it. docs/design/backup.md describes
//! every byte.

use super::vector::{VersionVector, raise};
use headcount_base::codec::Malformed;
use headcount_base::{NodeId, Replica, Stamp, UnixMs};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{DecodedState, Delta, Key};
use thiserror::Error;

const MAGIC: &[u8; 4] = b"HCKY";
/// The version that is written. Higher versions are refused.
const VERSION: u8 = 1;
const CHECKSUM_BYTES: usize = 4;

/// The whole state of a key, and its origin. The state is a [`Key`] or a [`DecodedState`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Payload<S = Key> {
    /// The wall clock when the state was read, in Unix milliseconds.
    pub read_ms: UnixMs,
    pub origin: PayloadOrigin,
    pub state: S,
}

impl Default for Payload {
    fn default() -> Payload {
        Payload {
            read_ms: UnixMs::default(),
            origin: PayloadOrigin::default(),
            state: Key::default(),
        }
    }
}

impl<S> Payload<S> {
    /// Converts the state to another form.
    pub fn map<T>(self, convert: impl FnOnce(S) -> T) -> Payload<T> {
        Payload { read_ms: self.read_ms, origin: self.origin, state: convert(self.state) }
    }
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
        let mut bytes = Vec::new();
        self.encoder()(&Delta::Key(&self.state), &mut bytes);
        bytes
    }

    /// Returns a function that encodes the payload of another whole state with the same time and
    /// origin, and replaces the contents of a buffer by it. The origin is encoded only once.
    pub fn encoder(&self) -> impl FnMut(&Delta<'_>, &mut Vec<u8>) + use<> {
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
        let origin_end = encoder.checkpoint();
        move |state, bytes| {
            encoder.roll_back(&origin_end);
            encoder.delta(state);
            bytes.clear();
            bytes.reserve(MAGIC.len() + 1 + encoder.len() + CHECKSUM_BYTES);
            bytes.extend_from_slice(MAGIC);
            bytes.push(VERSION);
            bytes.extend_from_slice(encoder.as_bytes());
            let checksum = crc32c::crc32c(bytes);
            bytes.extend_from_slice(&checksum.to_le_bytes());
        }
    }

    /// Decodes what [`Payload::encode`] has encoded.
    ///
    /// # Errors
    /// The bytes are damaged, or this version cannot read them.
    pub fn decode(bytes: &[u8]) -> Result<Payload, PayloadError> {
        read(open(bytes)?, Decoder::key)
    }

    /// As [`Payload::decode`], but builds no [`Key`] for the common shapes.
    ///
    /// # Errors
    /// The bytes are damaged, or this version cannot read them.
    pub fn decode_shape(bytes: &[u8]) -> Result<Payload<DecodedState<'_>>, PayloadError> {
        read(open(bytes)?, Decoder::state)
    }

    /// As [`Payload::decode_shape`], but leaves the origin encoded.
    ///
    /// # Errors
    /// The bytes are damaged, or this version cannot read them.
    pub fn decode_state(bytes: &[u8]) -> Result<(PayloadHead<'_>, DecodedState<'_>), PayloadError> {
        let body = open(bytes)?;
        let mut decoder = Decoder::new(body)?;
        for _vector in 0..2 {
            (0..decoder.varint()?).try_for_each(|_| read_batch(&mut decoder).map(drop))?;
        }
        (0..decoder.varint()?).try_for_each(|_| read_member(&mut decoder).map(drop))?;
        let encoded = &body[..body.len() - decoder.bytes_left()];
        let state = decoder.state()?;
        Ok((PayloadHead { read_ms: close(&decoder)?, encoded }, state))
    }
}

/// The time and the origin of a payload, which the payloads of one backup have in common.
#[derive(Clone, Copy, Debug)]
pub struct PayloadHead<'a> {
    pub read_ms: UnixMs,
    pub encoded: &'a [u8],
}

impl PayloadHead<'_> {
    /// Returns the payload without its state.
    pub fn decode(self) -> Result<Payload<()>, PayloadError> {
        read(self.encoded, |_| Ok(()))
    }
}

fn read<'a, S>(
    body: &'a [u8],
    read_state: impl FnOnce(&mut Decoder<'a>) -> Result<S, Malformed>,
) -> Result<Payload<S>, PayloadError> {
    let mut decoder = Decoder::new(body)?;
    let (holds, may) = (read_vector(&mut decoder)?, read_vector(&mut decoder)?);
    let met = (0..decoder.varint()?).map(|_| read_member(&mut decoder));
    let origin = PayloadOrigin { holds, may, met: met.collect::<Result<_, _>>()? };
    let state = read_state(&mut decoder)?;
    Ok(Payload { read_ms: close(&decoder)?, origin, state })
}

/// Verifies the checksum and the version, and returns what they enclose.
fn open(bytes: &[u8]) -> Result<&[u8], PayloadError> {
    let (checked, checksum) =
        bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or(PayloadError::NotOurs)?;
    let after_magic = checked.strip_prefix(MAGIC).ok_or(PayloadError::NotOurs)?;
    if crc32c::crc32c(checked) != u32::from_le_bytes(*checksum) {
        return Err(PayloadError::NotOurs);
    }
    match after_magic {
        [VERSION, body @ ..] => Ok(body),
        [version, ..] if *version > VERSION => Err(PayloadError::Newer { version: *version }),
        _ => Err(PayloadError::NotOurs),
    }
}

/// Verifies that nothing follows the state, and returns the time at which it was read.
fn close(decoder: &Decoder<'_>) -> Result<UnixMs, Malformed> {
    match decoder.is_empty() {
        true => Ok(UnixMs::new(decoder.base_ms())),
        false => Err(Malformed("bytes after the key")),
    }
}

fn read_vector(decoder: &mut Decoder<'_>) -> Result<VersionVector, Malformed> {
    let mut vector = VersionVector::new();
    for _ in 0..decoder.varint()? {
        let (batch_log, seq) = read_batch(decoder)?;
        raise(&mut vector, batch_log, seq);
    }
    Ok(vector)
}

fn read_batch(decoder: &mut Decoder<'_>) -> Result<(Replica, u64), Malformed> {
    Ok((decoder.replica()?, decoder.varint()?))
}

fn read_member(decoder: &mut Decoder<'_>) -> Result<(NodeId, u64), Malformed> {
    let node = u32::try_from(decoder.varint()?).map_err(|_| Malformed("a node id"))?;
    Ok((NodeId::new(node), decoder.varint()?))
}
