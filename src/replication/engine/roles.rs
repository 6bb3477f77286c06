//! The state from which this node's role in its group follows: primary, follower or voter.

use super::roster::Review;
use crate::quorum::Quorum;
use crate::roster::{Election, Roster};
use crate::service::{PrimaryRole, Succession};
use crate::settings::PrimarySettings;
use crate::wire::VersionVector;
use std::sync::Arc;

/// Which node is the primary, and how far a change of the primary has come.
#[derive(Default)]
pub struct Roles {
    pub(super) settings: PrimarySettings,
    pub(super) roster: Roster,
    pub(super) review: Review,
    pub(super) election: Election,
    pub(super) succession: Succession,
    pub(super) quorum: Quorum,
    /// Set by CLUSTER LEAVE: the batches that this node held then, which a peer has to confirm.
    pub(super) leaving: Option<VersionVector>,
}

impl Roles {
    /// Returns a handle by which commands learn which node is the primary of this node's group.
    pub fn primary_role(&self) -> &Arc<PrimaryRole> {
        self.succession.published()
    }

    /// Whether any commands have to run on the primary.
    pub fn wants_primary(&self) -> bool {
        self.succession.is_wanted
    }

    /// Whether this node can confirm the probes of a primary.
    pub fn has_vote(&self) -> bool {
        self.quorum.follower.is_some()
    }

    /// Which members are alive, and which are the primaries.
    pub fn roster(&self) -> &Roster {
        &self.roster
    }
}
