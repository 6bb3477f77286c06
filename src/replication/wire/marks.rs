//! Names the keys of a batch that commands on several keys have changed, so that receivers can keep
//! them together (see `together`).
//!
//! Marks travel as packets of the failure detector, as notices do (see `notice`): releases that do
//! not know marks ignore them.

use super::batch::Received;
use super::frame::SealedFrame;
use super::message::Message;
use super::vector::VersionVector;
use serde::{Deserialize, Serialize};

/// No packet of the failure detector and no notice begins with these bytes.
const MARK: [u8; 5] = [0xfe; 5];
/// Maximum number of keys that the marks of a batch name. Beyond it, as after FLUSHALL, the batch
/// has none.
const MARKED_MAX: usize = 10_000;

/// Which keys of a batch were changed by commands on several keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    /// Number of the batch.
    seq: u64,
    /// Positions of the keys in the batch.
    positions: Vec<u32>,
    /// Upper bound of the states that the batch forwards for other nodes.
    pub may: VersionVector,
}

impl Marks {
    /// Marks the delta at a position of the batch.
    pub fn add(&mut self, position: u32) {
        self.positions.push(position);
    }

    /// Returns the frame that has to precede batch `seq`; `None` if there is nothing to announce.
    #[must_use]
    pub fn seal(mut self, seq: u64) -> Option<SealedFrame> {
        if !(2..=MARKED_MAX).contains(&self.positions.len()) {
            return None;
        }
        self.seq = seq;
        // Serialising plain structures into memory cannot fail.
        let marks = postcard::to_stdvec(&self).unwrap_or_default();
        Some(Message::Gossip([&MARK[..], &marks].concat()).seal())
    }

    /// Reads marks; `None` if the packet has none. Later releases may append fields.
    #[must_use]
    pub fn read(packet: &[u8]) -> Option<Marks> {
        let marks = packet.strip_prefix(&MARK)?;
        postcard::take_from_bytes(marks).ok().map(|(marks, _)| marks)
    }

    /// Whether these are the marks of batch `seq`.
    #[must_use]
    pub fn are_of(&self, seq: u64) -> bool {
        self.seq == seq
    }

    /// Takes the marked deltas out of the batch, but leaves their names.
    pub fn take_from(&self, batch: &mut [Received]) -> Vec<Received> {
        let taken = self.positions.iter().filter_map(|position| {
            batch.get_mut(usize::try_from(*position).ok()?).map(Received::take_state)
        });
        taken.collect()
    }
}
