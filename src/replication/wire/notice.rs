//! A notice says whether a node serves clients, and where they reach it. The other nodes need to
//! know, because cluster clients ask any node for the addresses of all.
//!
//! A node sends its peers a notice whenever either fact changes, and as the first frame on each new
//! connection. Notices travel as packets of the failure detector: releases that do not know notices
//! drop a packet that they cannot read, while an unknown message would make them close the
//! connection.

use super::frame::EncodedFrame;
use super::greeting::ClientAddress;
use super::message::ControlMessage;
use headcount_crdt::Kind;
use serde::{Deserialize, Serialize};

/// The prefix of a gossip packet with a notice. A packet of the failure detector cannot begin with
/// these bytes: its first field is a node id, a 32-bit varint whose fifth byte is below 16.
const MARK: [u8; 5] = [0xff; 5];

/// Number of data types that this release knows.
pub(crate) const TYPES: u8 = Kind::ALL.len() as u8;
/// Number of data types in the releases that do not announce that number.
pub(crate) const FIRST_TYPES: u8 = 5;

/// This release requests an acknowledgement when somebody waits for one (see `ack_request`).
const REQUESTS_ACKS: bool = true;
/// This release knows `EmptyBatches`, and needs few version reports of other groups.
const IS_QUIET: bool = true;
/// This release answers the bids of a new primary (see `standing`).
const CONSENTS: bool = true;

/// Whether a node serves clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Service {
    /// The node is loading its data.
    #[default]
    Loading,
    /// The node has served clients since this Unix time in milliseconds, by its own clock.
    Since(u64),
    /// The node is shutting down.
    Ending,
}

/// Whether and where a node serves clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Notice {
    pub(crate) service: Service,
    pub(crate) clients: ClientAddress,
}

impl Notice {
    pub(crate) fn to_frame(&self) -> EncodedFrame {
        // Serialising plain structures into memory cannot fail.
        let notice = (self, self.clients.tls_port, TYPES, REQUESTS_ACKS, IS_QUIET, CONSENTS);
        let notice = postcard::to_stdvec(&notice).unwrap_or_default();
        ControlMessage::Gossip([&MARK[..], &notice].concat()).to_frame()
    }

    /// Decodes the notice in a gossip packet; `None` if the packet has none. The first releases do
    /// not send the port for TLS, and later ones may append fields.
    pub(crate) fn read(packet: &[u8]) -> Option<Notice> {
        let notice = packet.strip_prefix(&MARK)?;
        let (mut notice, appended) = postcard::take_from_bytes::<Notice>(notice).ok()?;
        notice.clients.tls_port = postcard::take_from_bytes(appended).map_or(0, |(port, _)| port);
        Some(notice)
    }

    /// Reads from a notice how many data types its sender knows.
    pub(crate) fn types(packet: &[u8]) -> u8 {
        let notice = packet.strip_prefix(&MARK).unwrap_or_default();
        let notice = postcard::take_from_bytes::<(Notice, u16, u8)>(notice);
        notice.map_or(FIRST_TYPES, |((_, _, types), _)| types)
    }

    /// Reads from a notice whether its sender requests the acknowledgements that it needs at once.
    pub(crate) fn requests_acks(packet: &[u8]) -> bool {
        let notice = packet.strip_prefix(&MARK).unwrap_or_default();
        let notice = postcard::take_from_bytes::<(Notice, u16, u8, bool)>(notice);
        notice.is_ok_and(|((.., requests_acks), _)| requests_acks)
    }

    /// Reads from a notice whether its sender knows the quiet protocol between groups.
    pub(crate) fn is_quiet(packet: &[u8]) -> bool {
        let notice = packet.strip_prefix(&MARK).unwrap_or_default();
        let notice = postcard::take_from_bytes::<(Notice, u16, u8, bool, bool)>(notice);
        notice.is_ok_and(|((.., is_quiet), _)| is_quiet)
    }

    /// Reads from a notice whether its sender answers the bids of a new primary.
    pub(crate) fn consents(packet: &[u8]) -> bool {
        let notice = packet.strip_prefix(&MARK).unwrap_or_default();
        let notice = postcard::take_from_bytes::<(Notice, u16, u8, bool, bool, bool)>(notice);
        notice.is_ok_and(|((.., consents), _)| consents)
    }
}
