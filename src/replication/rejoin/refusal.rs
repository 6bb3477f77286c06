//! Refuses removed incarnations of nodes. The refusal has what such a node needs to rejoin.
//!
//! A member is removed if it was away for too long, or by CLUSTER FORGET. The members then collect
//! tombstones without it, so they must not admit a node that could bring back deleted data. That is
//! the old incarnation itself, and any node that is new to them and has met that incarnation on the
//! other side of a network partition.

use crate::peers::{PeerState, PeerTable};
use crate::versions::VersionReports;
use crate::wire::{
    Awaiting, Away, Greeting, KnownBatchLog, MemberState, PeerRefusal, RemovalNotice,
};
use headcount_base::{NodeId, Replica, is_planted};
use std::cmp::Ordering;

/// Maximum number of former members that a refusal names in addition to all members. The refusal
/// has to fit in a handshake.
const BRIEF_MAX: usize = 1_000;

/// Checks whether a node may be a peer. A node that is refused has to be sent the reason.
pub(crate) fn check(reports: VersionReports<'_>, peer: &Greeting) -> Result<(), PeerRefusal> {
    let VersionReports { identity, view, peers, .. } = reports;
    if peer.node == identity.settings().node {
        // A process on a copy of this node's directory has the same id, but another boot id.
        return Err(if peer.boot_id == identity.boot_id() {
            PeerRefusal::Myself
        } else {
            PeerRefusal::SameId
        });
    }
    let Some(known) = view.get(peer.node) else {
        return check_newcomer(reports, peer);
    };
    match known.incarnation.cmp(&peer.incarnation) {
        Ordering::Less => check_newcomer(reports, peer),
        Ordering::Equal if known.state == MemberState::Member => match peer.is_outdated {
            true => Err(removed(reports, peer)),
            false if peer.boot_id.is_outdated_by(known.boot_id) => Err(PeerRefusal::Outdated),
            false if had_more(peers, peer) => Err(PeerRefusal::Outdated),
            false => Ok(()),
        },
        Ordering::Equal => Err(removed(reports, peer)),
        Ordering::Greater => {
            let is_connected = peers.get(&peer.node).is_some_and(PeerState::is_connected);
            Err(if is_connected { PeerRefusal::Superseded } else { removed(reports, peer) })
        }
    }
}

/// Whether an earlier boot of the peer had reported more durable records than its current boot
/// began with.
fn had_more(peers: &PeerTable, peer: &Greeting) -> bool {
    if is_planted!(RunNotAsked) {
        return false;
    }
    peers.get(&peer.node).is_some_and(|known| known.had_more_than(peer))
}

/// Refuses an unknown incarnation of a node if it has met one that was removed.
fn check_newcomer(reports: VersionReports<'_>, peer: &Greeting) -> Result<(), PeerRefusal> {
    let is_removed = |(node, incarnation): &(NodeId, u64)| {
        reports.view.get(*node).is_some_and(|entry| entry.removed >= *incarnation)
    };
    match peer.met.iter().any(is_removed) {
        true => Err(removed(reports, peer)),
        false => Ok(()),
    }
}

/// Builds the refusal of an incarnation that is not a member, with what the members have of its
/// batch logs.
fn removed(reports: VersionReports<'_>, peer: &Greeting) -> PeerRefusal {
    let VersionReports { identity, versions, view, .. } = reports;
    let known = view.get(peer.node);
    let epochs = peer.epochs.iter().copied().chain([peer.epoch]);
    let batch_logs: Vec<Replica> = epochs.map(|epoch| peer.node.in_epoch(epoch)).collect();
    let has_all = |batch_log: &Replica| versions.held(*batch_log) >= reports.furthest(*batch_log);
    let knows = |(node, incarnation): &(NodeId, u64)| {
        view.get(*node).is_some_and(|entry| entry.incarnation >= *incarnation)
    };
    let latest = known.map_or(0, |entry| entry.incarnation);
    // The refused node may rejoin once all members know that it is removed, this node has all that
    // they have of its batch logs, and every node that it has met is known here.
    let is_out = latest > peer.incarnation || known.is_some_and(|entry| !entry.is_member());
    let away = reports.away_without(peer.node);
    let settled =
        is_out && away.is_some() && batch_logs.iter().all(has_all) && peer.met.iter().all(knows);
    let refusal = RemovalNotice {
        by: identity.settings().node,
        incarnation: peer.incarnation,
        latest,
        settled,
        batch_logs: batch_logs
            .into_iter()
            .map(|batch_log| known_batch_log(reports, batch_log))
            .collect(),
        members: view.brief(BRIEF_MAX),
    };
    let away = away.into_iter().flatten();
    let away: Vec<Away> = away.map(|node| describe_away(reports, node, peer)).collect();
    match away.is_empty() {
        true => PeerRefusal::Removed(Box::new(refusal)),
        false => PeerRefusal::Awaiting(Box::new(Awaiting { refusal, away })),
    }
}

/// Describes a member that is away. Only 4b6f60f8 reads more than its id.
fn describe_away(reports: VersionReports<'_>, node: NodeId, refused: &Greeting) -> Away {
    let boot_id = reports.peers.get(&node).map(PeerState::boot_id).unwrap_or_default();
    Away {
        node,
        boot_id,
        last_connection: reports.last_connection(refused.node, refused.boot_id, node),
    }
}

fn known_batch_log(reports: VersionReports<'_>, batch_log: Replica) -> KnownBatchLog {
    let upto = reports.furthest(batch_log);
    let held = reports.held_at_end(batch_log).map_or(upto, |held| held.min(upto));
    KnownBatchLog { epoch: batch_log.epoch, held, upto }
}
