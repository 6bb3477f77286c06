//! What a node stores about its data, to judge peers and to be judged by them.
//!
//! An old copy of a directory is recognised by the stored confirmation, too. The boots that the
//! members have met would not be enough: after a stop of all nodes, no member would notice the
//! copy.

use crate::members::MembershipView;
use crate::versions::VersionReports;
use crate::wire::vector::{beyond, covers, join, raise};
use crate::wire::{Confirmation, Confirmed, Lineage, VersionVector, ViewEntry};
use headcount_base::{NodeId, Replica};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Number of origins that a node remembers. Each node that starts empty adds a later one, so the
/// oldest ones are those that matter.
const ORIGINS_MAX: usize = 8;
/// Maximum number of batch logs that a confirmation names in a handshake, which has a size limit.
const TOLD_BATCH_LOGS_MAX: usize = 1_000;

/// Where this node's data comes from, and what has been collected in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Provenance {
    /// The incarnation with which this node has last started empty.
    emptied: u64,
    /// The oldest origin (see [`Lineage::origins`]) of which this node may have any data.
    oldest: u64,
    /// The oldest origins of which it has all data.
    origins: Vec<u64>,
    pub(crate) confirmed: Confirmed,
    /// Whether the node has left its cluster with this data. Absent members do not know that.
    pub(crate) has_left: bool,
}

impl Provenance {
    /// The provenance of a node that starts empty.
    pub(crate) fn new(incarnation: u64) -> Provenance {
        Provenance {
            emptied: incarnation,
            oldest: incarnation,
            origins: vec![incarnation],
            ..Provenance::default()
        }
    }

    /// The provenance of data from 0.5.0, which is taken to come from all nodes in its view.
    pub(crate) fn presumed(incarnation: u64, view: &[ViewEntry]) -> Provenance {
        let mut provenance = Provenance::new(incarnation);
        provenance.note_fetched(&view.iter().map(|entry| entry.incarnation).collect::<Vec<_>>());
        provenance
    }

    /// Whether this is the default, which a record without a provenance has.
    pub(crate) fn is_unknown(&self) -> bool {
        self.origins.is_empty()
    }

    /// Records that a node of this group, which has the data of these origins, may send states.
    pub(crate) fn note_met(&mut self, origins: &[u64]) {
        self.oldest = origins.iter().copied().fold(self.oldest, u64::min);
    }

    /// Records that this node has all that a node of its group had.
    pub(crate) fn note_fetched(&mut self, origins: &[u64]) {
        self.note_met(origins);
        self.origins.extend(origins);
        self.origins.sort_unstable();
        self.origins.dedup();
        self.origins.truncate(ORIGINS_MAX);
    }

    /// Whether a node of this group has the keys of this one, apart from the latest writes.
    pub(super) fn is_kept_by(&self, other: &Lineage) -> bool {
        other.origins.contains(&self.oldest)
    }

    /// What this node tells in a handshake.
    pub(crate) fn lineage(&self, view: &MembershipView) -> Lineage {
        let mut groups: BTreeMap<String, Vec<NodeId>> = BTreeMap::new();
        for entry in view.members() {
            let group = view.slot_map().group_of(entry.node);
            groups.entry(group.to_owned()).or_default().push(entry.node);
        }
        let Confirmed { by_all, by_side } = &self.confirmed;
        let confirmed = Confirmed { by_all: shortened(by_all), by_side: shortened(by_side) };
        Lineage { groups, origins: self.origins.clone(), confirmed, joined_through: Vec::new() }
    }

    /// Whether this node may have data that was deleted in the `confirmed` batches.
    pub(crate) fn lacks(&self, own: VersionReports<'_>, confirmed: &Confirmed) -> bool {
        let VersionReports { view, versions, .. } = own;
        confirmed.is_lacked_by((view.me(), self.emptied), versions.holds(), versions.may(), view)
    }

    /// Whether this node, `me`, has confirmed batches that were not among those that it `held`.
    pub(super) fn has_lacked(&self, me: NodeId, held: &VersionVector, theirs: &Confirmed) -> bool {
        theirs.is_beyond((me, self.emptied), held)
    }

    /// Takes over what a node of this group has collected before this one, `me`, was a member, so
    /// that this node fetches nothing from a third one with old state. Returns false if that adds
    /// nothing.
    pub(crate) fn adopt(&mut self, me: NodeId, theirs: &Confirmed) -> bool {
        let (known, theirs) = (&mut self.confirmed.by_all, &theirs.by_all);
        let is_later = covers(&theirs.upto, &known.upto) && !covers(&known.upto, &theirs.upto);
        let adds = is_later && !theirs.names((me, self.emptied));
        if adds {
            known.clone_from(theirs);
        }
        adds
    }

    /// Records how much of what is `collected` the members hold. `absent` are the members outside
    /// of this node's fence, if it has one.
    pub(crate) fn review(
        &mut self,
        own: VersionReports<'_>,
        collected: &VersionVector,
        absent: &[NodeId],
    ) {
        let present = own.view.members().filter(|entry| !absent.contains(&entry.node));
        let nodes: Vec<_> = present.map(|entry| (entry.node, entry.incarnation)).collect();
        let Confirmed { by_all, by_side } = &mut self.confirmed;
        let (known, mut upto) = match absent.is_empty() {
            true => (&mut *by_all, collected.clone()),
            false => (&mut *by_side, beyond(collected, &by_all.upto)),
        };
        if known.nodes == nodes && covers(&known.upto, &upto) {
            return;
        }
        let holds_of = |(node, _): &(NodeId, u64)| match *node == own.view.me() {
            true => Some(own.certain()),
            false => own.of(*node).filter(|it| it.view == own.view.hash()).map(|it| &it.holds),
        };
        let Some(holds) = nodes.iter().map(holds_of).collect::<Option<Vec<_>>>() else { return };
        // What this node has adopted may have been lost since.
        if !covers(own.certain(), &known.upto) {
            known.upto.retain(|batch_log, seq| own.certain().get(batch_log) >= Some(seq));
        }
        if known.nodes != nodes && !holds.iter().all(|holds| covers(holds, &known.upto)) {
            return;
        }
        for holds in holds {
            if !covers(holds, &upto) {
                upto.retain(|batch_log, seq| holds.get(batch_log) >= Some(seq));
            }
        }
        join(&mut upto, &known.upto);
        *known = Confirmation { nodes, upto };
        if covers(&by_all.upto, &by_side.upto) {
            *by_side = Confirmation::default();
        }
    }
}

impl Confirmation {
    /// Whether this names a node in the given incarnation or a later one.
    fn names(&self, (node, since): (NodeId, u64)) -> bool {
        self.nodes.iter().any(|(named, incarnation)| *named == node && *incarnation >= since)
    }
}

impl Confirmed {
    /// Whether a node has confirmed more than it `holds`.
    fn is_beyond(&self, node: (NodeId, u64), holds: &VersionVector) -> bool {
        [&self.by_all, &self.by_side].iter().any(|it| it.names(node) && !covers(holds, &it.upto))
    }

    /// Whether a node of this group may have data that was deleted and collected in these batches.
    /// The node has kept its data since the given incarnation, and has these version vectors.
    pub(crate) fn is_lacked_by(
        &self,
        node: (NodeId, u64),
        holds: &VersionVector,
        may: &VersionVector,
        view: &MembershipView,
    ) -> bool {
        let by_all = &self.by_all;
        if self.is_beyond(node, holds) {
            return true;
        }
        // A node that was not asked may still be fetching. But each state that it has pulled from a
        // member has raised its upper bound to these batches, and it is sent only later batches.
        let last_of = |log: Replica| may.get(&log).max(holds.get(&log)).copied().unwrap_or(0);
        let is_old = |(log, seq): (&Replica, &u64)| {
            log.node_id() != node.0 && (1..=*seq).contains(&last_of(*log))
        };
        let lacks_bound = by_all.upto.iter().any(is_old)
            && by_all.upto.iter().any(|(log, seq)| last_of(*log) < *seq);
        // Only a round gives it the start of another node's batch log. A round with a member gives
        // it all of these batches, so with fewer it has fetched from a removed node.
        let is_peers =
            |log: &Replica| log.node_id() != node.0 && view.is_in_my_group(log.node_id());
        let of_peers = || by_all.upto.iter().filter(|(log, _)| is_peers(log));
        let lacks_round = of_peers().any(|(log, _)| holds.get(log) > Some(&0))
            && of_peers().any(|(log, seq)| holds.get(log).unwrap_or(&0) < seq);
        !by_all.names(node) && (lacks_bound || lacks_round)
    }
}

/// Leaves out batch logs that ended long ago, if there are too many. A node that lacks a part of a
/// confirmation lacks the whole, so a shortened one never refuses a node wrongly.
fn shortened(confirmation: &Confirmation) -> Confirmation {
    let mut recent = confirmation.upto.clone();
    let history = recent.take_history();
    let of_member =
        |(log, _): &(&Replica, &u64)| confirmation.nodes.iter().any(|it| it.0 == log.node_id());
    let (of_members, of_others): (Vec<_>, Vec<_>) = history.iter().partition(of_member);
    let mut upto = VersionVector::new();
    for (log, seq) in recent.iter().chain(of_members).chain(of_others).take(TOLD_BATCH_LOGS_MAX) {
        raise(&mut upto, *log, *seq);
    }
    Confirmation { nodes: confirmation.nodes.clone(), upto }
}
