//! Rule R8: state that lacks something which the cluster has collected is never merged, and neither
//! is the state of a removed node. "Old state" in docs/design/replication.md has the argument.
//!
//! Both sides of a handshake judge by [`Admission::judge`]. Only the dialler acts on a verdict, by
//! [`Admission::decide`]. Each node dials every other one, so each gets the verdicts of all.
//!
//! These cases need further rules:
//!
//! - A node that stays out because it was removed connects with no new node. The new node may not
//!   have heard of the removal yet, and would merge the data.
//! - A new node that has met only removed nodes counts as removed. So a joining node names in each
//!   handshake the nodes that have admitted it, until all members have agreed on a view with it.
//! - A node that has given up its data refuses those of its former peers that its judge does not
//!   have as members, until it has joined. They may have been removed together with it, and it
//!   would fetch the same data again.
//! - A node that has refused a removed node within ten seconds does not give up its own data until
//!   that node is back, because that node may be giving up its data to this one.
//! - A new node takes over the confirmation of its peers, and closes its connections with a node
//!   whose report lacks that confirmation. Otherwise it would carry old state between them.
//! - Only a node's own group can replace its data. So a group that starts from old snapshots as a
//!   whole keeps its keys, but hands over no keys of slots that have moved away.
//! - An old copy that meets only an absent member merges into it, because that member cannot judge
//!   by what was collected behind a fence. Refusing the member afterwards would lose its counts.
//! - The files are set aside before the log records the empty start. A crash in between sets them
//!   aside twice, and loses nothing.

mod decision;
mod provenance;

pub(crate) use decision::{Decision, OwnData};
pub(crate) use provenance::Provenance;

use super::caller::Now;
use super::members::MembershipView;
use super::peers::PeerState;
use super::status::Standoff;
use super::versions::VersionReports;
use super::wire::{Greeting, Lineage, Objection, PeerRefusal, Verdict, VersionVector, ViewEntry};
use headcount_base::{MonoMs, NodeId, UnixMs, is_planted};
use std::collections::{BTreeMap, BTreeSet};

/// A standoff has ended if no verdict has repeated it for this long, which is several dials.
const STANDOFF_MS: u64 = 10_000;

/// Decides whose data may merge with that of this node.
#[derive(Debug)]
pub(crate) struct Admission {
    pub(crate) provenance: Provenance,
    /// The verdicts on this node that the next tick acts on, by their judges.
    verdicts: BTreeMap<NodeId, Verdict>,
    /// Why this node stays out, and when a verdict has last said so.
    standoff: Option<(Standoff, MonoMs)>,
    /// The incarnation of this node that a verdict has last called removed.
    removed: Option<u64>,
    /// When this boot has given up keys.
    pub(crate) gave_up_ms: Option<UnixMs>,
    /// Whether this boot was admitted although it lacked what another group has collected.
    pub(crate) lacks_in_other_groups: bool,
    /// What this node held at its start.
    pub(crate) loaded: VersionVector,
    /// The groups of which this boot has met a node.
    met_groups: BTreeSet<String>,
    /// The judges of this node's group that do not have its keys, and have not admitted it since.
    pub(crate) judges_without_keys: BTreeSet<NodeId>,
    /// The last removed node that this one has refused, and when. It may give up its data for that.
    refused: Option<(NodeId, MonoMs)>,
    /// The members with whom this node has shared the data that it gave up, and whom its judge does
    /// not have as members.
    pub(crate) former_peers: Vec<(NodeId, u64)>,
    /// The nodes that have admitted this one while it was joining, each with its incarnation.
    pub(crate) joined_through: BTreeMap<NodeId, u64>,
}

impl Admission {
    pub(crate) fn new(provenance: Provenance) -> Admission {
        Admission {
            provenance,
            verdicts: BTreeMap::new(),
            standoff: None,
            removed: None,
            gave_up_ms: None,
            lacks_in_other_groups: false,
            loaded: VersionVector::new(),
            met_groups: BTreeSet::new(),
            judges_without_keys: BTreeSet::new(),
            refused: None,
            former_peers: Vec::new(),
            joined_through: BTreeMap::new(),
        }
    }

    /// Checks whether a node may be a peer.
    pub(crate) fn judge(
        &self,
        own: VersionReports<'_>,
        peer: &Greeting,
    ) -> Result<(), PeerRefusal> {
        let VersionReports { identity, view, peers, .. } = own;
        if peer.node == identity.settings().node {
            // A process on a copy of this node's directory has the same id, but another boot id.
            let is_myself = peer.boot_id == identity.boot_id();
            return Err(if is_myself { PeerRefusal::Myself } else { PeerRefusal::SameId });
        }
        let (latest, known) =
            (view.get(peer.node).map_or(0, |it| it.incarnation), peers.get(&peer.node));
        if latest > peer.incarnation && known.is_some_and(PeerState::is_connected) {
            return Err(PeerRefusal::Superseded);
        }
        let had_more =
            latest == peer.incarnation && known.is_some_and(|known| known.had_more_than(peer));
        let objection = view
            .objection_to(&peer.entry())
            .or_else(|| has_only_met_removed(peer, view).then_some(Objection::Removed))
            .or((had_more || peer.is_outdated).then_some(Objection::Outdated));
        let judge_lacks = peer.lineage.as_ref().is_some_and(|it| self.lacks(own, peer.node, it));
        if objection.is_none() && !judge_lacks {
            return Ok(());
        }
        let is_connected =
            |it: &&ViewEntry| peers.get(&it.node).is_some_and(PeerState::is_connected);
        Err(PeerRefusal::Verdict(Box::new(Verdict {
            judge: identity.settings().node,
            incarnation: peer.incarnation,
            latest,
            objection,
            judge_lacks,
            members: view
                .others()
                .filter(is_connected)
                .cloned()
                .chain([identity.entry()])
                .collect(),
            lineage: self.provenance.lineage(view),
        })))
    }

    /// Whether this node lacks deletions that the node `of` has collected, and must therefore not
    /// exchange data with it. A node that has left may lack any.
    ///
    /// Only the node's own group can replace its data. So what another group has collected keeps
    /// the node out only until all of its own group have admitted it.
    fn lacks(&self, own: VersionReports<'_>, of: NodeId, lineage: &Lineage) -> bool {
        let (me, group) = (own.view.me(), lineage.members_of(&own.identity.settings().group));
        let has_admitted =
            |node: &NodeId| *node == me || own.peers.get(node).is_some_and(PeerState::is_up);
        let lacks = (group.contains(&of) || !group.iter().all(has_admitted))
            && self.provenance.lacks(own, &lineage.confirmed);
        (lacks || self.provenance.has_left) && !is_planted!(OldStateMerges)
    }

    /// Records whether this node has started with data that lacks what the group of a peer has
    /// collected. Its own group may have filled the gaps in its vectors since, without deleting
    /// anything in slots that have moved away.
    pub(crate) fn note_group_of(&mut self, own: VersionReports<'_>, peer: &Greeting) {
        let Some(Lineage { groups, confirmed, .. }) = &peer.lineage else { return };
        let group = groups.iter().find(|(_, members)| members.contains(&peer.node));
        // Until its first contact with this boot, a group has no confirmation from it.
        let is_first = group.is_some_and(|(name, _)| self.met_groups.insert(name.clone()));
        self.lacks_in_other_groups |= self.provenance.lacks(own, confirmed)
            || is_first && self.provenance.has_lacked(own.view.me(), &self.loaded, confirmed);
    }

    /// Records that this node has sent a verdict to the node `to`.
    pub(crate) fn note_judged(&mut self, to: NodeId, verdict: &Verdict, now: Now) {
        if verdict.objection == Some(Objection::Removed) {
            self.refused = Some((to, now.mono_ms));
        }
    }

    /// Keeps a verdict on this node for the next tick.
    pub(crate) fn note_verdict(&mut self, verdict: Verdict) {
        if verdict.objection == Some(Objection::Removed) {
            self.removed = Some(verdict.incarnation);
        }
        self.verdicts.insert(verdict.judge, verdict);
    }

    /// Treats the greeting of a node that has admitted this one as a verdict. This node has found
    /// that it lacks what that node has collected.
    pub(crate) fn note_lacking(&mut self, incarnation: u64, peer: Greeting) {
        let others = peer.met.iter().filter(|(node, _)| *node != peer.node);
        let others = others.map(|(node, incarnation)| ViewEntry::member(*node, *incarnation, ""));
        self.note_verdict(Verdict {
            judge: peer.node,
            incarnation,
            members: others.chain([peer.entry()]).collect(),
            lineage: peer.lineage.unwrap_or_default(),
            ..Verdict::default()
        });
    }

    pub(crate) fn take_verdict(&mut self) -> Option<Verdict> {
        self.verdicts.pop_first().map(|(_, verdict)| verdict)
    }

    /// Records why this node stays out, and logs it unless it was staying out already.
    pub(crate) fn note_standoff(&mut self, standoff: Standoff, now: Now) {
        let before = self.standoff(now);
        // A graver reason that is no longer given yields before it ends, so that no gap is shown.
        let is_old = |(_, at_ms): &(_, MonoMs)| now.mono_ms.since(*at_ms) >= STANDOFF_MS / 2;
        if before.is_none_or(|it| *it <= standoff) || self.standoff.as_ref().is_some_and(is_old) {
            if before != Some(&standoff) {
                tracing::error!("{}. {}", standoff.title(), standoff.advice());
            }
            self.standoff = Some((standoff, now.mono_ms));
        }
    }

    /// Whether this node, in its present `incarnation`, stays out because it was removed. A side
    /// that has removed the other side, too, may go on as a cluster of its own, and does not count.
    pub(crate) fn is_shut_out(&self, incarnation: u64, now: Now) -> bool {
        self.removed == Some(incarnation)
            && self.standoff(now).is_some_and(|it| !matches!(it, Standoff::Apart(_)))
    }

    pub(crate) fn end_standoff(&mut self) {
        self.standoff = None;
        self.judges_without_keys.clear();
    }

    /// Why this node stays out of the cluster, if it does.
    pub(crate) fn standoff(&self, now: Now) -> Option<&Standoff> {
        let (standoff, at_ms) = self.standoff.as_ref()?;
        (now.mono_ms.since(*at_ms) < STANDOFF_MS).then_some(standoff)
    }
}

/// Whether a node that is not in the `view` has joined through a removed node, and has met no
/// member. All that it has fetched is data of removed nodes, so it counts as removed itself.
fn has_only_met_removed(peer: &Greeting, view: &MembershipView) -> bool {
    let met = peer.lineage.iter().flat_map(|it| &it.joined_through);
    let mut known = met.filter(|(node, _)| view.get(*node).is_some()).peekable();
    let is_removed = |(node, incarnation): &(NodeId, u64)| {
        view.objection_to(&ViewEntry::member(*node, *incarnation, "")) == Some(Objection::Removed)
    };
    view.get(peer.node).is_none() && known.peek().is_some() && known.all(is_removed)
}
