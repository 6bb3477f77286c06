//! Ties name the keys of a batch or an answer that multi-key commands have changed, so that
//! receivers can keep these changes atomic (see `atomic_writes`).

use super::batch::{DbKey, ReceivedState};
use super::frame::EncodedFrame;
use super::packet::Packet;
use super::packet_body::{Fields, PacketBody, append};
use super::vector::VersionVector;
use serde::{Deserialize, Serialize};

/// Maximum number of keys that the ties of a batch name. Beyond it, as after FLUSHALL, the batch
/// has none.
pub(crate) const TIED_MAX: usize = 10_000;
/// The number that the ties of an answer have in place of a batch's. Batches begin with 1, so
/// these ties never apply to a batch.
pub(crate) const OF_ANSWER: u64 = 0;

/// Which keys of a batch were changed by multi-key commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ties {
    /// Number of the batch, or [`OF_ANSWER`].
    seq: u64,
    /// Positions of the keys in the batch.
    positions: Vec<u32>,
    /// Upper bound of the states that the batch or answer forwards for other nodes.
    pub(crate) may: VersionVector,
    /// For each position, how many nodes have forwarded the state, including the sender. The list
    /// follows the other fields unless it is all zeros.
    #[serde(skip)]
    hops: Vec<u8>,
    /// The batches of other nodes with multi-key commands of which the states may show a part. The
    /// receiver holds the states back until it has these commands. This vector comes last, unless
    /// it is empty.
    #[serde(skip)]
    pub(crate) needs: VersionVector,
}

/// A state that was written atomically with others.
#[derive(Debug)]
pub(crate) struct Tied {
    pub(crate) key: DbKey,
    /// The position of the state in its frame.
    pub(crate) position: u32,
    /// How many nodes have forwarded the state since it was written or pulled.
    pub(crate) hops: u8,
    /// False once a batch of this node has named the frame of this state as needed.
    pub(crate) is_new: bool,
}

impl Ties {
    /// Ties the delta at a position of the batch.
    pub(crate) fn add(&mut self, position: u32, hops: u8) {
        self.positions.push(position);
        self.hops.push(hops);
    }

    /// Returns the frame that has to precede batch `seq`; `None` if there is nothing to announce.
    #[must_use]
    pub(crate) fn into_frame(mut self, seq: u64) -> Option<EncodedFrame> {
        if !(2..=TIED_MAX).contains(&self.positions.len()) {
            (self.positions, self.hops) = (Vec::new(), Vec::new());
        }
        self.shows_commands().then(|| Packet::Ties(Ties { seq, ..self }).to_frame())
    }

    /// Returns the frame that has to precede an answer; `None` if there are too many ties. Without
    /// that frame, all states of the answer count as tied.
    pub(crate) fn into_answer_frame(self) -> Option<EncodedFrame> {
        (self.positions.len() <= TIED_MAX)
            .then(|| Packet::Ties(Ties { seq: OF_ANSWER, ..self }).to_frame())
    }

    /// Whether the states have a multi-key command, or a part of one.
    pub(crate) fn shows_commands(&self) -> bool {
        self.positions.len() >= 2 || !self.needs.is_empty()
    }

    /// Whether these are the ties of batch `seq`.
    pub(crate) fn are_of(&self, seq: u64) -> bool {
        self.seq == seq
    }

    /// Iterates over the tied states of the frame.
    pub(crate) fn select(&self, states: &[ReceivedState<'_>]) -> impl Iterator<Item = Tied> {
        self.positions.iter().enumerate().filter_map(|(at, &position)| {
            let key = states.get(usize::try_from(position).ok()?)?.key();
            Some(Tied {
                key,
                position,
                hops: self.hops.get(at).copied().unwrap_or(0),
                is_new: true,
            })
        })
    }

    /// Ties all of so many states.
    pub(crate) fn all(count: u32) -> Ties {
        Ties { positions: (0..count).collect(), ..Ties::default() }
    }
}

impl PacketBody<'_> for Ties {
    fn append_to(&self, packet: Vec<u8>) -> Vec<u8> {
        let hops = if self.hops.iter().all(|hops| *hops == 0) { &[] } else { &self.hops[..] };
        match (hops.is_empty(), self.needs.is_empty()) {
            (true, true) => append(packet, self),
            (false, true) => append(packet, &(self, hops)),
            (_, false) => append(packet, &(self, hops, &self.needs)),
        }
    }

    fn read_from(mut fields: Fields<'_>) -> Option<Ties> {
        let ties = fields.take()?;
        let hops = fields.take().unwrap_or_default();
        Some(Ties { hops, needs: fields.take().unwrap_or_default(), ..ties })
    }
}
