//! The version of the protocol between peers, which each node announces in its notice.
//!
//! Releases before 0.5.0 have the same handshake, but send a shorter notice or none. So a node
//! refuses a peer whose view arrives without a notice of version 15 or later. That peer stays a
//! member, and is admitted once it has restarted with a later release.

/// Decides what a node may send. A node holds back what an older peer would misread, until that
/// peer is upgraded. docs/design/messages.md lists the versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ProtocolVersion(pub(super) u8);

impl ProtocolVersion {
    /// The version of 0.5.0. A peer with a lower one is refused.
    pub(crate) const OLDEST: ProtocolVersion = ProtocolVersion(15);
    /// The version of 0.6.0, and of this node.
    pub(crate) const CURRENT: ProtocolVersion = ProtocolVersion(16);

    /// Returns the number that is stored on disk, which is 0 for the oldest version.
    pub(crate) fn to_stored(self) -> u64 {
        if self > ProtocolVersion::OLDEST { self.0.into() } else { 0 }
    }

    /// Decodes a stored version. In its place 0.5.0 has stored flags: 0, or at least 64.
    pub(crate) fn from_stored(stored: u64) -> ProtocolVersion {
        let number = if stored < 64 { stored as u8 } else { 0 };
        ProtocolVersion(number).max(ProtocolVersion::OLDEST)
    }
}

impl Default for ProtocolVersion {
    /// Returns the version that a peer has until it has announced one.
    fn default() -> ProtocolVersion {
        ProtocolVersion::OLDEST
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_flags_are_not_taken_for_a_version() {
        for version in [ProtocolVersion::OLDEST, ProtocolVersion::CURRENT] {
            assert_eq!(ProtocolVersion::from_stored(version.to_stored()), version);
        }
        for flags in [0x40, 0xc9c0] {
            assert_eq!(ProtocolVersion::from_stored(flags), ProtocolVersion::OLDEST);
        }
    }
}
