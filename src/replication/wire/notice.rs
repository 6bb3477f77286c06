//! A notice says whether a node serves clients, and where they reach it. The other nodes need to
//! know, because cluster clients ask any node for the addresses of all.
//!
//! A node sends its peers a notice whenever either fact changes, and as the first frame on each new
//! connection. The notice also has the capabilities of the node, and its region.

use super::candidacy::Candidacy;
use super::greeting::ClientAddress;
use super::packet_body::{Fields, PacketBody, append};
use super::place::Place;
use crate::capabilities::{Capabilities, Capability};
use crate::compat;
use headcount_crdt::Kind;
use serde::{Deserialize, Serialize};

/// The byte between the flags and the candidacy. No flag has this value.
const END_OF_FLAGS: u8 = 2;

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

/// Whether and where a node serves clients, and what it can do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub(crate) service: Service,
    pub(crate) clients: ClientAddress,
    pub(crate) capabilities: Capabilities,
    pub(crate) candidacy: Option<Candidacy>,
    /// This and the next field follow the candidacy, unless the node has no labels.
    pub(crate) place: Place,
    /// Whether the node is loading, and pulls its data from another region.
    pub(crate) fetches_from_afar: bool,
}

impl Default for Notice {
    /// Returns the notice with which this node starts.
    fn default() -> Notice {
        let capabilities = announced(Kind::ALL.len() as u8, || true);
        Notice {
            service: Service::Loading,
            clients: ClientAddress::default(),
            capabilities,
            candidacy: None,
            place: Place::default(),
            fetches_from_afar: false,
        }
    }
}

/// Returns the capabilities of a node whose notice has this number of data types, and these flags.
fn announced(types: u8, mut next_flag: impl FnMut() -> bool) -> Capabilities {
    let add = |known: Capabilities, flag: &Capability| known.with(*flag, next_flag());
    compat::with_implied(Capability::FLAGS.iter().fold(Capabilities::of_types(types), add))
}

impl PacketBody<'_> for Notice {
    fn append_to(&self, packet: Vec<u8>) -> Vec<u8> {
        let Notice { service, clients, capabilities, candidacy, place, fetches_from_afar } = self;
        let mut packet =
            append(packet, &(service, clients, clients.tls_port, capabilities.types()));
        packet.extend(Capability::FLAGS.iter().map(|flag| u8::from(capabilities.contains(*flag))));
        match candidacy {
            None => packet,
            Some(it) if *place == Place::default() => append(packet, &(END_OF_FLAGS, it)),
            Some(it) => append(packet, &(END_OF_FLAGS, it, place, fetches_from_afar)),
        }
    }

    fn read_from(mut fields: Fields<'_>) -> Option<Notice> {
        let (service, clients) = fields.take()?;
        let clients = ClientAddress { tls_port: fields.take().unwrap_or(0), ..clients };
        let types = fields.take().unwrap_or(compat::UNANNOUNCED_TYPES);
        let rest = fields.0.splitn(2, |byte| *byte == END_OF_FLAGS).nth(1);
        let mut rest = Fields(rest.unwrap_or_default());
        let candidacy = rest.take();
        let (place, fetches_from_afar) = rest.take().unwrap_or_default();
        let capabilities = announced(types, || fields.take().unwrap_or(false));
        Some(Notice { service, clients, capabilities, candidacy, place, fetches_from_afar })
    }
}
