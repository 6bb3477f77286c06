//! A notice says whether a node serves clients, and where they reach it. The other nodes need to
//! know, because cluster clients ask any node for the addresses of all.
//!
//! A node sends its peers a notice whenever either fact changes, and as the first frame on each new
//! connection. The notice also has the protocol version of the node, and its region.

use super::candidacy::{Candidacy, WithoutQuorum};
use super::greeting::ClientAddress;
use super::packet_body::{Fields, PacketBody, append};
use super::place::Place;
use super::protocol_version::ProtocolVersion;
use serde::{Deserialize, Serialize};

/// The number of data types, which 0.5.0 expects before the protocol version.
const DATA_TYPES: u8 = 7;
/// The protocol version is written as so many bytes. 0.5.0 takes each for the flag of one part of
/// the protocol, and avoids the parts whose flag is not 1. The byte at this position is 0: it says
/// that a node answers the bids of a new primary, for which a primary of 0.5.0 would wait in vain.
const ANSWERS_BIDS: u8 = 2;
/// The byte between the protocol version and the candidacy.
const END_OF_VERSION: u8 = 2;

/// Whether a node serves clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Service {
    /// The node is loading its data.
    #[default]
    Loading,
    /// The node serves clients. The number is its seniority: the Unix time in milliseconds at
    /// which it began, or more if a more senior node has that much.
    Since(u64),
    /// The node is shutting down.
    Ending,
}

/// Whether and where a node serves clients, and its protocol version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub(crate) service: Service,
    pub(crate) clients: ClientAddress,
    pub(crate) version: ProtocolVersion,
    /// `None` until this node has first chosen a primary. Its peers then get the default.
    pub(crate) candidacy: Option<Candidacy>,
    /// This and the next field follow the candidacy. A notice that has only defaults from here on
    /// ends before them.
    pub(crate) place: Place,
    /// Whether the node is loading, and pulls its data from another region.
    pub(crate) fetches_from_afar: bool,
}

impl Default for Notice {
    /// Returns the notice with which this node starts.
    fn default() -> Notice {
        Notice {
            service: Service::Loading,
            clients: ClientAddress::default(),
            version: ProtocolVersion::CURRENT,
            candidacy: None,
            place: Place::default(),
            fetches_from_afar: false,
        }
    }
}

impl PacketBody<'_> for Notice {
    fn append_to(&self, packet: Vec<u8>) -> Vec<u8> {
        let Notice { service, clients, version, candidacy, place, fetches_from_afar } = self;
        let mut packet = append(packet, &(service, clients, clients.tls_port, DATA_TYPES));
        packet.extend((0..version.0).map(|flag| u8::from(flag != ANSWERS_BIDS)));
        let candidacy = candidacy.unwrap_or_default();
        let packet = append(packet, &(END_OF_VERSION, candidacy));
        if candidacy.without_quorum != WithoutQuorum::default() {
            append(packet, &(place, fetches_from_afar, candidacy.without_quorum))
        } else if *place != Place::default() {
            append(packet, &(place, fetches_from_afar))
        } else {
            packet
        }
    }

    /// The notices of releases before 0.5.0 count as damaged.
    fn read_from(mut fields: Fields<'_>) -> Option<Notice> {
        let (service, clients, tls_port, _types): (_, _, _, u8) = fields.take()?;
        let clients = ClientAddress { tls_port, ..clients };
        let steps = fields.0.iter().take_while(|byte| **byte < END_OF_VERSION).count();
        let version = ProtocolVersion(steps.try_into().ok()?);
        let mut rest = Fields(fields.0[steps..].strip_prefix(&[END_OF_VERSION])?);
        let candidacy: Candidacy = rest.take()?;
        let (place, fetches_from_afar) = rest.take().unwrap_or_default();
        let without_quorum = rest.take().unwrap_or_default();
        let candidacy = Some(Candidacy { without_quorum, ..candidacy });
        let notice = Notice { service, clients, version, candidacy, place, fetches_from_afar };
        (version >= ProtocolVersion::OLDEST).then_some(notice)
    }
}
