//! Packets: the messages that a node may send without knowing whether its peer can read them.
//!
//! A node closes the connection if it receives an unknown kind of frame or control message, but its
//! failure detector drops what it cannot read. So packets travel as [`ControlMessage::Gossip`], as
//! those of the failure detector do, and begin with a *prefix* of five bytes. The detector's own
//! packets begin with a node id, which is a 32-bit varint. No prefix is one: its first four bytes
//! are at least 0x80, and its fifth is at least 0x10.
//!
//! A reader ignores what follows the fields that it knows, so new fields belong at the end.
//! docs/design/messages.md lists the packets.
//!
//! `Ties`, `SlotMap`, `Recorder` and `Quorum` concern keys, so they wait while a script runs. The
//! others are handled at once. The prefix `fbfbfbfbfb` is reserved: 0.5.0 sends it in place of
//! votes if there is no quorum.

#[cfg(test)]
mod tests;

use super::frame::{EncodedFrame, PeerFrame};
#[cfg(doc)]
use super::message::ControlMessage;
use super::message::{CONTROL_BYTES, KIND_CONTROL};
use super::packet_body::{Fields, PacketBody, append};
use super::{
    HealthReport, NamesMessage, Notice, QuorumMessage, RecorderMessage, SingleServerPacket,
    SyncedMessage, Ties,
};
use crate::slot_map::SlotMap;

/// The first byte of an encoded [`ControlMessage::Gossip`].
const GOSSIP: u8 = 3;

/// Defines [`Packet`] and its encoding from rows with a name, a [`PacketBody`] and a prefix.
macro_rules! packets {
    ($p:lifetime; $($(#[$doc:meta])* $name:ident($body:ty) = $prefix:expr,)*) => {
        /// The content of a [`ControlMessage::Gossip`].
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Packet<$p> {
            $($(#[$doc])* $name($body),)*
            /// A packet of the failure detector (SWIM), which has no prefix. Packets with an
            /// unknown prefix or a damaged body count as such, and the detector drops them.
            Detector(&$p [u8]),
        }

        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        enum PacketKind {
            $($name,)*
        }

        const PREFIXES: &[(PacketKind, [u8; 5])] = &[$((PacketKind::$name, $prefix),)*];

        impl<$p> Packet<$p> {
            fn read_body((kind, body): (PacketKind, Fields<$p>)) -> Option<Packet<$p>> {
                match kind {
                    $(PacketKind::$name => PacketBody::read_from(body).map(Packet::$name),)*
                }
            }

            fn to_bytes(&self) -> Vec<u8> {
                match self {
                    $(Packet::$name(body) => body.append_to(begin_packet($prefix)),)*
                    Packet::Detector(bytes) => bytes.to_vec(),
                }
            }
        }
    };
}

packets! { 'p;
    /// Whether and where the sender serves clients, and its protocol version.
    Notice(Notice) = [0xff; 5],
    /// Which keys of the next batch or answer were written atomically.
    Ties(Ties) = [0xfe; 5],
    /// The groups of the nodes and key slots, as the sender knows them.
    SlotMap(SlotMap) = [0xfd; 5],
    /// Asks the receiver to acknowledge the sender's batches at once, because somebody waits.
    AckRequest(()) = [0xfc; 5],
    /// Subscriptions, scripts and invalidations of `single-server-view`. It bypasses the engine.
    SingleServer(SingleServerPacket<'p>) = [0xfa; 5],
    /// A message of the recorder of events.
    Recorder(RecorderMessage) = [0xf9; 5],
    /// The sender's statistics, worst problem and shared settings.
    HealthReport(Box<HealthReport>) = [0xff, 0xff, 0xff, 0xff, 0xfe],
    /// The fingerprints of the sender's claims, by which the receiver notices conflicts.
    Claims(Vec<u64>) = [0xff, 0xff, 0xff, 0xff, 0xc1],
    /// A vote for a primary, or a probe or confirmation of `primary-quorum`.
    Quorum(QuorumMessage) = [0xf8; 5],
    /// Asks the receiver to become the primary of its group (FAILOVER).
    Appointment(()) = [0xf7; 5],
    /// A question or an answer of SYNCED.
    Synced(SyncedMessage) = [0xf6; 5],
    /// Says that the sender has not heard the receiver for a while.
    Unheard(()) = [0xf5; 5],
    /// Asks the receiver to sync its log at once, because WAITAOF, a move or CLUSTER LEAVE waits.
    DiskRequest(()) = [0xf4; 5],
    /// A question for the old names of a fence, or a page of them.
    OldNames(NamesMessage) = [0xf3; 5],
}

impl<'p> Packet<'p> {
    /// Decodes the content of a [`ControlMessage::Gossip`].
    pub fn read(bytes: &'p [u8]) -> Packet<'p> {
        split_prefix(bytes).and_then(Packet::read_body).unwrap_or(Packet::Detector(bytes))
    }

    /// Decodes a frame if it has a [`Packet::SingleServer`]. Of other packets, only the prefix is
    /// read.
    pub fn single_server_in(frame: &'p PeerFrame) -> Option<SingleServerPacket<'p>> {
        let gossip =
            frame.payload.strip_prefix(&[GOSSIP]).filter(|_| frame.kind == KIND_CONTROL)?;
        match split_prefix(postcard::from_bytes(gossip).ok()?)? {
            (PacketKind::SingleServer, body) => SingleServerPacket::read_from(body),
            _ => None,
        }
    }

    /// Encodes the packet as a frame.
    pub fn to_frame(&self) -> EncodedFrame {
        // Serde would copy the packet into the message byte by byte.
        let packet = self.to_bytes();
        let mut payload = append(Vec::with_capacity(packet.len() + 8), &(GOSSIP, packet.len()));
        payload.extend_from_slice(&packet);
        EncodedFrame::new(KIND_CONTROL, payload)
    }

    /// Whether the receiver has to handle the packet after the batches that were sent before it.
    pub(crate) fn follows_batches(&self) -> bool {
        matches!(
            self,
            Packet::Ties(_)
                | Packet::AckRequest(())
                | Packet::DiskRequest(())
                | Packet::Recorder(_)
                | Packet::Quorum(_)
                | Packet::Synced(SyncedMessage::Answer(_))
        )
    }

    /// Whether the packet concerns keys, and so has to wait for a running script.
    pub(crate) fn needs_keys(&self) -> bool {
        match self {
            Packet::SlotMap(_) | Packet::Recorder(_) | Packet::Ties(_) | Packet::Quorum(_) => true,
            Packet::Appointment(())
            | Packet::Unheard(())
            | Packet::DiskRequest(())
            | Packet::Notice(_)
            | Packet::AckRequest(())
            | Packet::Synced(_)
            | Packet::SingleServer(_)
            | Packet::HealthReport(_)
            | Packet::Claims(_)
            | Packet::OldNames(_)
            | Packet::Detector(_) => false,
        }
    }
}

fn begin_packet(prefix: [u8; 5]) -> Vec<u8> {
    let mut packet = Vec::with_capacity(CONTROL_BYTES);
    packet.extend_from_slice(&prefix);
    packet
}

fn split_prefix(bytes: &[u8]) -> Option<(PacketKind, Fields<'_>)> {
    let (first, body) = bytes.split_first_chunk::<5>()?;
    PREFIXES.iter().find(|(_, prefix)| prefix == first).map(|(kind, _)| (*kind, Fields(body)))
}
