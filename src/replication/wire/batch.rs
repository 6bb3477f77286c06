//! Frames that carry states of keys: batches, and states that a peer has asked for.

use super::frame::EncodedFrame;
use super::vector::VersionVector;
use crate::caller::InputFault;
use headcount_base::codec::Malformed;
use headcount_base::{Name, Stamp};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{DecodedState, Delta, Key};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// Maximum payload that a node reads. It has room for a full batch and one more state.
pub const FRAME_BYTES_MAX: usize = 1 << 30;
/// Maximum encoded length of a state. A longer one is sent and stored in [`parts`].
pub(crate) const STATE_BYTES_MAX: usize = if cfg!(test) { 4 << 20 } else { 900 << 20 };
/// Maximum length of a string, and of a request that writes. No string or member can be split, so
/// each has to fit into a part, together with its neighbours.
pub const WRITE_BYTES_MAX: usize = 768 << 20;
/// Approximate length of the members in a part.
const PART_BYTES: usize = 1 << 20;

/// A database, and the name of a key in it.
pub type DbKey = (u16, Name);

/// Header of a batch; the deltas follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchHead {
    pub epoch: u32,
    pub seq: u64,
    /// No stamp in the batch is later than this one.
    pub(crate) stamp: Stamp,
    pub deltas: u32,
}

/// Header of states that a peer has asked for; the states follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatesHead {
    pub round: u64,
    pub of: AnswerKind,
    /// Upper bound of the states: they contain nothing of later batches of any batch log.
    pub may: VersionVector,
    pub states: u32,
}

/// The kind of question that a frame of states answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AnswerKind {
    /// The encoding of [`AnswerKind::WHOLE`]. Nothing reads its field.
    Page { answered: u32 },
    /// The encoding of [`AnswerKind::PARTS`]. Nothing reads its field.
    Tombstones { next: Option<u32> },
    /// States that were requested by name. The first `answered` of the keys are answered.
    Named { answered: u32 },
}

/// The kinds of states that a reply follows, which says what they answer.
impl AnswerKind {
    /// States that close the causal gaps of their keys, at the latest when their transfer ends.
    pub const WHOLE: AnswerKind = AnswerKind::Page { answered: 0 };
    /// Tombstones, or other parts of states.
    pub const PARTS: AnswerKind = AnswerKind::Tombstones { next: None };
}

/// The state of a key as received from a peer.
#[derive(Debug)]
pub struct ReceivedState<'a> {
    pub(crate) db: u16,
    pub name: Cow<'a, [u8]>,
    pub state: DecodedState<'a>,
}

impl ReceivedState<'_> {
    pub(crate) fn key(&self) -> DbKey {
        (self.db, Name::from_slice(&self.name))
    }
}

/// Encodes the states of keys for a frame.
#[derive(Debug)]
pub struct Deltas {
    encoder: Encoder,
    count: u32,
}

impl Deltas {
    /// Starts a frame. Stamps close to `stamp` take fewer bytes.
    pub fn new(stamp: Stamp) -> Deltas {
        Deltas { encoder: Encoder::new(stamp), count: 0 }
    }

    /// Appends the state of a key. A state that is too large for peers is left out and logged:
    /// otherwise the connection would break at it again and again, and no other write would be
    /// replicated either.
    pub fn push(&mut self, db: u16, name: &[u8], state: &Key) {
        if !self.try_push(db, name, &Delta::Key(state)) {
            report_too_large(db);
        }
    }

    /// Appends a state or delta. Returns false if it is too large, so that the caller has to append
    /// its [`parts`] instead.
    #[must_use]
    #[inline]
    pub(crate) fn try_push(&mut self, db: u16, name: &[u8], delta: &Delta<'_>) -> bool {
        self.write_within(STATE_BYTES_MAX, db, name, |encoder| encoder.delta(delta)).is_ok()
    }

    /// Appends a state of at most `max_bytes`. If the state is longer, appends nothing and returns
    /// its length as the error.
    fn write_within(
        &mut self,
        max_bytes: usize,
        db: u16,
        name: &[u8],
        state: impl FnOnce(&mut Encoder),
    ) -> Result<(), usize> {
        let (before, from) = (self.encoder.checkpoint(), self.bytes());
        self.encoder.varint(u64::from(db));
        self.encoder.bytes(name);
        state(&mut self.encoder);
        let bytes = self.bytes() - from;
        if bytes > max_bytes {
            self.encoder.roll_back(&before);
            return Err(bytes);
        }
        self.count += 1;
        Ok(())
    }

    pub(crate) fn count(&self) -> u32 {
        self.count
    }

    /// Returns the encoded length so far.
    pub fn bytes(&self) -> usize {
        self.encoder.len()
    }

    /// Returns the states that were encoded so far.
    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.encoder.as_bytes()
    }

    pub(crate) fn capacity_bytes(&self) -> usize {
        self.encoder.capacity_bytes()
    }

    /// Returns the payload of the frame: `head` and the states.
    pub fn finish(self, head: &impl Serialize) -> Vec<u8> {
        // Serialising plain structures into memory cannot fail.
        let head = postcard::to_vec(head).unwrap_or_default();
        // Moving the states takes less time than allocating as much memory again.
        let mut payload = self.encoder.finish();
        payload.splice(0..0, head);
        payload
    }
}

/// Splits a state or delta that is too large for one frame. The parts have to be merged in their
/// order, and the caller has to begin another frame whenever one is full.
#[cold]
pub fn parts(delta: &Delta<'_>) -> Vec<Key> {
    if let Delta::Key(state) = delta {
        return state.split(PART_BYTES);
    }
    // The other shapes borrow from the store, and become a `Key` only by being decoded.
    let mut encoder = Encoder::new(Stamp::NEVER);
    encoder.delta(delta);
    let state = Decoder::new(&encoder.finish()).and_then(|mut decoder| decoder.key());
    state.map(|state| state.split(PART_BYTES)).unwrap_or_default()
}

/// Logs that a state, which cannot be split any further, was left out.
#[cold]
pub(crate) fn report_too_large(db: u16) {
    tracing::error!(
        "A part of a key in database {db} is left out, because it takes more than {STATE_BYTES_MAX} bytes"
    );
}

/// Buffers that are reused from batch to batch. Under load a batch takes megabytes, which the
/// kernel would otherwise have to zero each time.
#[derive(Debug, Default)]
pub struct BatchBuffers {
    states: Vec<u8>,
    compressed: Vec<u8>,
}

impl BatchBuffers {
    /// Starts a frame like [`Deltas::new`], in the reused buffer.
    pub(crate) fn begin(&mut self, stamp: Stamp) -> Deltas {
        Deltas { encoder: Encoder::reusing(stamp, std::mem::take(&mut self.states)), count: 0 }
    }

    /// Encodes the frame with `head` and the states.
    pub(crate) fn encode(
        &mut self,
        kind: u8,
        deltas: Deltas,
        head: &impl Serialize,
    ) -> EncodedFrame {
        self.states = deltas.finish(head);
        EncodedFrame::copied(kind, &self.states, &mut self.compressed)
    }

    pub(crate) fn free(&mut self) {
        *self = BatchBuffers::default();
    }

    /// Capacity of the buffers, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.states.capacity() + self.compressed.capacity()
    }
}

/// Encoded states of keys, as they follow the header of a frame.
#[derive(Clone, Copy, Debug)]
pub struct EncodedStates<'a> {
    pub bytes: &'a [u8],
    pub count: u32,
}

/// Decodes a whole batch, so that nothing of an invalid one is merged.
pub fn read_batch(payload: &[u8]) -> Result<(BatchHead, Vec<ReceivedState<'_>>), InputFault> {
    let (head, states) = split_batch(payload)?;
    Ok((head, states.read()?))
}

/// Splits a batch into its header and its states, which are not decoded.
pub fn split_batch(payload: &[u8]) -> Result<(BatchHead, EncodedStates<'_>), InputFault> {
    let (head, bytes) = take_head::<BatchHead>(payload)?;
    Ok((head, EncodedStates { bytes, count: head.deltas }))
}

/// Decodes the states that a peer has sent as an answer.
pub fn read_answer(payload: &[u8]) -> Result<(StatesHead, Vec<ReceivedState<'_>>), InputFault> {
    let (head, states) = split_answer(payload)?;
    Ok((head, states.read()?))
}

/// Splits an answer into its header and its states, which are not decoded.
pub(crate) fn split_answer(payload: &[u8]) -> Result<(StatesHead, EncodedStates<'_>), InputFault> {
    let (head, bytes) = take_head::<StatesHead>(payload)?;
    let count = head.states;
    Ok((head, EncodedStates { bytes, count }))
}

fn take_head<'a, H: Deserialize<'a>>(payload: &'a [u8]) -> Result<(H, &'a [u8]), InputFault> {
    postcard::take_from_bytes(payload)
        .map_err(|_| InputFault::Malformed("a frame without a header"))
}

impl<'a> EncodedStates<'a> {
    /// Decodes all states.
    pub(crate) fn read(self) -> Result<Vec<ReceivedState<'a>>, InputFault> {
        // The count is not trusted. Hardly any state is shorter than this, with its name.
        const USUAL_BYTES_MIN: usize = 16;
        let likely = (self.count as usize).min(self.bytes.len() / USUAL_BYTES_MIN);
        let mut received = Vec::with_capacity(likely);
        self.each(|db, name, decoder| read_next(&mut received, (db, name), decoder))?;
        Ok(received)
    }

    /// Decodes the states, and passes a few hundred at a time to `handle`.
    pub(crate) fn read_in_pieces(
        self,
        mut handle: impl FnMut(&[ReceivedState<'a>]),
    ) -> Result<(), InputFault> {
        const PIECE_LEN: usize = 256;
        let mut piece = Vec::with_capacity(PIECE_LEN);
        self.each(|db, name, decoder| {
            if piece.len() == PIECE_LEN {
                handle(&piece);
                piece.clear();
            }
            read_next(&mut piece, (db, name), decoder)
        })?;
        handle(&piece);
        Ok(())
    }

    /// Calls `read` with each key's database and name, and with the decoder, from which `read` has
    /// to decode the key's state. Fails if the bytes are not `count` states, or if `read` fails.
    pub(crate) fn each(
        self,
        mut read: impl FnMut(u16, &'a [u8], &mut Decoder<'a>) -> Result<(), Malformed>,
    ) -> Result<(), InputFault> {
        let mut decoder = Decoder::new(self.bytes)?;
        for _ in 0..self.count {
            let db = decoder.varint()?;
            let db = u16::try_from(db)
                .map_err(|_| InputFault::Malformed("a database number that is too large"))?;
            let name = decoder.bytes()?;
            read(db, name, &mut decoder)?;
        }
        if !decoder.is_empty() {
            return Err(InputFault::Malformed("bytes after the last state"));
        }
        Ok(())
    }
}

/// Decodes the state of a key, and appends it to `received`.
#[inline]
fn read_next<'a>(
    received: &mut Vec<ReceivedState<'a>>,
    (db, name): (u16, &'a [u8]),
    decoder: &mut Decoder<'a>,
) -> Result<(), Malformed> {
    received.push(ReceivedState { db, name: name.into(), state: DecodedState::default() });
    received.last_mut().map_or(Ok(()), |last| decoder.read_state(&mut last.state))
}

impl From<Malformed> for InputFault {
    fn from(malformed: Malformed) -> InputFault {
        InputFault::Malformed(malformed.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::Replica;
    use headcount_crdt::Deadline;
    use headcount_store::{ChangeHistory, KeyRef, Keyspace, Mode};

    #[test]
    fn a_state_that_is_too_large_leaves_no_trace() {
        let states =
            [(1, "small"), (2, "much, much, much, much, much, much, much too large"), (2, "other")]
                .map(|(node, text)| {
                    let me = Replica { node, epoch: 1 };
                    let store = Keyspace::new(1, me, ChangeHistory::Replicated, 0);
                    let key = KeyRef::new(0, b"key");
                    store.open(key, Mode::Exclusive, 9).set_string(
                        key,
                        text.as_bytes(),
                        Deadline::Clear,
                    );
                    store.states().get(0, b"key").expect("a state")
                });
        let mut deltas = Deltas::new(Stamp::at_ms(9));
        let pushed = states
            .each_ref()
            .map(|state| deltas.write_within(40, 0, b"key", |to| to.key(state)).is_ok());
        assert_eq!((pushed, deltas.count()), ([true, false, true], 2));
        let bytes = deltas.finish(&());
        let read = EncodedStates { bytes: &bytes, count: 2 }.read().expect("states");
        let read: Vec<Key> = read.into_iter().map(|it| it.state.into_key()).collect();
        assert_eq!(read, [states[0].clone(), states[2].clone()]);
    }
}
