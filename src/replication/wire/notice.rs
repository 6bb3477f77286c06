//! Whether a node answers clients, and where they reach it. The other nodes need to know, because
//! cluster clients ask any node for the addresses of all.
//!
//! A node sends its peers a notice whenever one of the two changes, and first of all on each new
//! connection. Notices travel as packets of the failure detector: releases that do not know notices
//! drop a packet that they cannot read, while an unknown message would make them close the
//! connection.

use super::frame::SealedFrame;
use super::greeting::ClientAddress;
use super::message::ControlMessage;
use headcount_crdt::Kind;
use serde::{Deserialize, Serialize};

/// No packet of the failure detector begins with these bytes: its first field is a node id, a
/// 32-bit number in postcard's variable-length form, whose fifth byte is below 16.
const MARK: [u8; 5] = [0xff; 5];

/// Number of data types that this release knows.
pub const TYPES: u8 = Kind::ALL.len() as u8;
/// Number of data types that releases know which do not say so.
pub const FIRST_TYPES: u8 = 5;

/// Whether a node answers clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Service {
    /// The node is loading its data.
    #[default]
    Loading,
    /// The node has answered clients since this Unix time in milliseconds, by its own clock.
    Since(u64),
    /// The node is shutting down.
    Ending,
}

/// What the peers of a node have to know about its clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    pub service: Service,
    pub clients: ClientAddress,
}

impl Notice {
    pub fn to_frame(&self) -> SealedFrame {
        // Serialising plain structures into memory cannot fail.
        let notice = (self, self.clients.tls_port, TYPES);
        let notice = postcard::to_stdvec(&notice).unwrap_or_default();
        ControlMessage::Gossip([&MARK[..], &notice].concat()).to_frame()
    }

    /// Reads a notice; `None` if the packet is one of the failure detector. The first releases do
    /// not send the port for TLS, and later ones may append fields.
    pub fn read(packet: &[u8]) -> Option<Notice> {
        let notice = packet.strip_prefix(&MARK)?;
        let (mut notice, appended) = postcard::take_from_bytes::<Notice>(notice).ok()?;
        notice.clients.tls_port = postcard::take_from_bytes(appended).map_or(0, |(port, _)| port);
        Some(notice)
    }

    /// Reads from a notice how many data types its sender knows.
    pub fn types(packet: &[u8]) -> u8 {
        let notice = packet.strip_prefix(&MARK).unwrap_or_default();
        let notice = postcard::take_from_bytes::<(Notice, u16, u8)>(notice);
        notice.map_or(FIRST_TYPES, |((_, _, types), _)| types)
    }
}
