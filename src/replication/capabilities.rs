//! What a node can do, beyond what every release can. Each node announces that in its notice.
//!
//! `PeerState::knows` asks about one peer, and
//! [`MemberCapabilities::lacking`](crate::MemberCapabilities::lacking) about all members. Both take
//! a [`Capability`], or a data type: a node closes the connection if it receives an unknown type.

use headcount_crdt::Kind;

/// A part of the peer protocol that not every node knows. The positions are stored on disk, so a
/// new one comes last.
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
    /// The node tells the offer of a deadline from an incarnation that can be written to.
    DeadlineOffers,
    /// The node reads the origins of strings (SET with XX) and the rules of scores (ZADD with GT).
    ConditionalWrites,
    /// The node reads when the deadline of a member was set, and the offers of such deadlines.
    MemberDeadlines,
    /// The node reads frames that are compressed against earlier ones.
    ShortFrames,
    /// The node compares by sketches, and sends and takes states in pages.
    Transfers,
    /// The node holds a batch back until it has the multi-key commands that the batch needs.
    HeldBatches,
    /// The node answers the questions of SYNCED.
    Synced,
    /// The node lists its linearizable keys for a backup, and restores such keys.
    LinearizableBackups,
    /// The node finds the tokens of ONCE in pages.
    TokenPages,
    /// The node derives the hours and days of a history from its minutes.
    LoneMinutes,
    /// The node reads bundles of frames.
    Bundles,
    /// The node opens tunnels, carries those of others, and accepts connections through them.
    Tunnels,
    /// The node cancels the repeated increments of ONCE in periods that are shorter than a day.
    ShortPeriods,
}

impl Capability {
    /// The capabilities that have a flag in the notice, in the order of the flags. A new one comes
    /// last. `compat::with_implied` derives those that have no flag.
    pub(crate) const FLAGS: &[Capability] = &[
        Capability::AckRequests,
        Capability::QuietGroups,
        Capability::Consent,
        Capability::DeadlineOffers,
        Capability::ConditionalWrites,
        Capability::MemberDeadlines,
        Capability::ShortFrames,
        Capability::Transfers,
        Capability::HeldBatches,
        Capability::Synced,
        Capability::LinearizableBackups,
        Capability::TokenPages,
        Capability::LoneMinutes,
        Capability::Bundles,
        Capability::Tunnels,
        Capability::ShortPeriods,
    ];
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
    /// just because a member is away.
    pub(crate) const PRESUMED: Capabilities = Capabilities::of_types(u8::MAX)
        .with(Capability::Forwarding, true)
        .with(Capability::LinearizableBackups, true);

    /// What a peer keeps when it restarts. Besides what is presumed, these are encodings of data:
    /// a node cannot go back to a release that lacks them. Each boot has to announce the rest.
    pub(crate) const LASTING: Capabilities = Capabilities::PRESUMED
        .with(Capability::DeadlineOffers, true)
        .with(Capability::ConditionalWrites, true)
        .with(Capability::MemberDeadlines, true)
        .with(Capability::HeldBatches, true)
        .with(Capability::TokenPages, true)
        .with(Capability::LoneMinutes, true)
        .with(Capability::ShortPeriods, true);

    /// The lasting capabilities that are not presumed, as they are stored on disk.
    pub(crate) fn to_stored(self) -> u64 {
        self.named & Capabilities::LASTING.named & !Capabilities::PRESUMED.named
    }

    /// Adds what [`Capabilities::to_stored`] has returned.
    pub(crate) fn with_stored(self, stored: u64) -> Capabilities {
        Capabilities { named: self.named | stored & Capabilities::LASTING.named, ..self }
    }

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
