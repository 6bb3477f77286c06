//! What a node can do, beyond what every release can. Each node announces that in its notice.
//!
//! `PeerState::knows` asks about one peer, and
//! [`MemberCapabilities::lacking`](crate::MemberCapabilities::lacking) about all members. Both take
//! a [`Capability`], or a data type: a node closes the connection if it receives an unknown type.

use headcount_crdt::Kind;

/// A part of the peer protocol that not every node knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Capability {
    /// The node merges stamps that are far ahead, once the clock of their sender is right again.
    StampsAhead,
    /// The node executes requests that other nodes forward.
    Forwarding,
    /// The node marks the keys of all multi-key commands in its batches.
    BatchMarks,
    /// The node requests the acknowledgements that somebody waits for. Others may be delayed.
    AckRequests,
    /// The node reads `EmptyBatches`, and needs few version reports of other groups.
    QuietGroups,
    /// The node answers the bids of a new primary.
    Consent,
}

impl Capability {
    /// The capabilities that have a flag in the notice, in the order of the flags. A new one comes
    /// last. `compat::with_implied` derives those that have no flag.
    pub(crate) const FLAGS: &[Capability] =
        &[Capability::AckRequests, Capability::QuietGroups, Capability::Consent];
}

/// A set of capabilities and data types.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capabilities {
    /// A bit for each [`Capability`].
    named: u64,
    /// Number of data types, counted from the start of [`Kind::ALL`].
    types: u8,
}

impl Capabilities {
    /// What a peer is taken to know until it has said otherwise, so that clients are not refused
    /// just because a member is away. Everything else has to be announced by each boot of a peer.
    pub(crate) const PRESUMED: Capabilities =
        Capabilities::of_types(u8::MAX).with(Capability::Forwarding, true);

    /// Returns the set of the first `types` data types.
    pub(crate) const fn of_types(types: u8) -> Capabilities {
        Capabilities { named: 0, types }
    }

    /// Adds a capability if it `is_known`.
    pub(crate) const fn with(self, capability: Capability, is_known: bool) -> Capabilities {
        Capabilities { named: self.named | (is_known as u64) << capability as u8, ..self }
    }

    pub(crate) fn types(self) -> u8 {
        self.types
    }

    pub(crate) fn contains(self, needed: impl Into<Capabilities>) -> bool {
        let needed = needed.into();
        self.named & needed.named == needed.named && self.types >= needed.types
    }

    pub(crate) fn intersection(self, other: Capabilities) -> Capabilities {
        Capabilities { named: self.named & other.named, types: self.types.min(other.types) }
    }
}

impl From<Capability> for Capabilities {
    fn from(capability: Capability) -> Capabilities {
        Capabilities::of_types(0).with(capability, true)
    }
}

impl From<Kind> for Capabilities {
    fn from(kind: Kind) -> Capabilities {
        Capabilities::of_types(kind as u8 + 1)
    }
}
