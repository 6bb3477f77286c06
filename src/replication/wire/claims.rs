//! The fingerprints of a node's claims, by which its peers notice conflicts.
//!
//! They travel as packets of the failure detector, as notices do (see `notice`): releases that do
//! not know them drop a packet that they cannot read.

use super::frame::EncodedFrame;
use super::message::ControlMessage;

/// The prefix of a gossip packet with fingerprints. No other packet begins with these bytes.
const MARK: [u8; 5] = [0xff, 0xff, 0xff, 0xff, 0xc1];

/// Encodes fingerprints as a frame; `None` if there are none.
pub(crate) fn frame(fingerprints: &[u64]) -> Option<EncodedFrame> {
    let bytes = fingerprints.iter().flat_map(|fingerprint| fingerprint.to_le_bytes());
    let packet = || ControlMessage::Gossip(MARK.into_iter().chain(bytes).collect()).to_frame();
    (!fingerprints.is_empty()).then(packet)
}

/// Decodes the fingerprints in a gossip packet; `None` if the packet is of another kind.
pub(crate) fn read(packet: &[u8]) -> Option<Vec<u64>> {
    let (fingerprints, _) = packet.strip_prefix(&MARK)?.as_chunks();
    Some(fingerprints.iter().copied().map(u64::from_le_bytes).collect())
}
