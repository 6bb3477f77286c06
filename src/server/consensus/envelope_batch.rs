//! Batches envelopes into frames: all envelopes for one peer are sent in a single frame, because
//! each frame costs the sender and the receiver a wakeup.

use headcount_base::codec::{Malformed, Reader, put_bytes};
use headcount_node::Consensus;
use headcount_paxos::envelope::Envelope;
use headcount_paxos::router::PeerId;
use headcount_paxos::wire::{decode_envelope, encode_envelope};

/// A frame that has reached this length is sent without waiting for the rest of the batch.
const FRAME_BYTES: usize = 1 << 20;

/// Encoded envelopes that have not been sent yet.
#[derive(Default)]
pub(crate) struct EnvelopeBatch {
    /// One frame per peer; `None` means all peers.
    frames: Vec<(Option<PeerId>, Vec<u8>)>,
}

impl EnvelopeBatch {
    pub(crate) fn add(&mut self, to: Option<PeerId>, envelope: &Envelope, consensus: &Consensus) {
        let at = self.frames.iter().position(|(other, _)| *other == to).unwrap_or_else(|| {
            self.frames.push((to, Vec::new()));
            self.frames.len() - 1
        });
        let (_, frame) = &mut self.frames[at];
        put_bytes(frame, &encode_envelope(envelope));
        if frame.len() >= FRAME_BYTES {
            consensus.send(to, std::mem::take(frame));
        }
    }

    pub(crate) fn send(&mut self, consensus: &Consensus) {
        for (to, frame) in self.frames.drain(..).filter(|(_, frame)| !frame.is_empty()) {
            consensus.send(to, frame);
        }
    }
}

/// Decodes the envelopes of a frame and passes each of them to `read`. Fails if an envelope is
/// malformed. The ones before it have been delivered.
pub(crate) fn open(frame: &[u8], mut read: impl FnMut(Envelope)) -> Result<(), Malformed> {
    let mut envelopes = Reader::new(frame);
    while !envelopes.is_empty() {
        read(decode_envelope(envelopes.bytes()?)?);
    }
    Ok(())
}
