//! The proposer of each range of key slots, for INFO.

use super::{PeerId, Router};
use crate::settings::Now;
use crate::{Ballot, Range};

/// Where the proposer of a range runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposerLocation {
    /// On this node.
    Here,
    Peer(PeerId),
    /// On a node that this one cannot reach, or has never met.
    Unreachable,
}

/// The proposer of a range: the highest ballot that this node knows for it, and where the process
/// of that ballot runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RangeProposer {
    pub ballot: Ballot,
    pub location: ProposerLocation,
}

impl Router {
    /// The proposer of each range; `None` if no ballot is known for it.
    pub fn proposers(&self, now: Now) -> Vec<Option<RangeProposer>> {
        let Some(engine) = &self.engine else { return Vec::new() };
        let proposer = |range| {
            let ballot = engine.ballot(range);
            (ballot != Ballot::NONE)
                .then(|| RangeProposer { ballot, location: self.locate(ballot, now) })
        };
        Range::all().map(proposer).collect()
    }

    fn locate(&self, ballot: Ballot, now: Now) -> ProposerLocation {
        let node = ballot.process.node;
        if node == self.me.process.node {
            return ProposerLocation::Here;
        }
        let peer = self.peers.find(node).filter(|peer| self.peers.is_alive(*peer, now.elapsed_ms));
        peer.map_or(ProposerLocation::Unreachable, ProposerLocation::Peer)
    }
}
