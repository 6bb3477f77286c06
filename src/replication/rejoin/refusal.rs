//! Refuses forgotten incarnations of nodes. The refusal has what such a node needs to rejoin.
//!
//! A member is forgotten if it was away for too long, or by CLUSTER FORGET. The members then
//! collect tombstones without it. So no member may let in a node that would bring back deleted
//! data: neither the old incarnation itself, nor a node that met it on the other side of a network
//! partition and that the members which forgot it had never heard of.

use crate::peers::{Peer, Peers};
use crate::versions::VersionReports;
use crate::wire::{Awaiting, Away, Forgotten, Greeting, KnownStream, Refusal, Standing};
use headcount_base::Replica;
#[cfg(debug_assertions)]
use headcount_base::planted;
use std::cmp::Ordering;

/// Maximum number of former members that a refusal names beside all members: it has to fit in a
/// handshake.
const BRIEF_MAX: usize = 1_000;

/// Checks whether a node may be a peer.
///
/// # Errors
/// Returns what to answer to the node.
pub fn check(reports: VersionReports<'_>, peer: &Greeting) -> Result<(), Refusal> {
    let VersionReports { identity, view, peers, .. } = reports;
    if peer.node == identity.settings().node {
        // A process on a copy of this node's directory has the same id, but another run.
        return Err(if peer.run == identity.run() { Refusal::Myself } else { Refusal::SameId });
    }
    let Some(known) = view.get(peer.node) else {
        return check_newcomer(reports, peer);
    };
    match known.incarnation.cmp(&peer.incarnation) {
        Ordering::Less => check_newcomer(reports, peer),
        Ordering::Equal if known.standing == Standing::Member => match peer.is_outdated {
            true => Err(forgotten(reports, peer)),
            false if peer.run.is_outdated_by(known.run) => Err(Refusal::Outdated),
            false if had_more(peers, peer) => Err(Refusal::Outdated),
            false => Ok(()),
        },
        Ordering::Equal => Err(forgotten(reports, peer)),
        Ordering::Greater => {
            let is_there = peers.get(&peer.node).is_some_and(Peer::is_connected);
            Err(if is_there { Refusal::Superseded } else { forgotten(reports, peer) })
        }
    }
}

/// Whether an earlier run of the peer had reported more durable records than this run began with.
fn had_more(peers: &Peers, peer: &Greeting) -> bool {
    #[cfg(debug_assertions)]
    if planted::is(planted::Bug::RunNotAsked) {
        return false;
    }
    peers.get(&peer.node).is_some_and(|known| known.had_more_than(peer))
}

/// Refuses an unknown incarnation of a node if it has met one that was forgotten.
fn check_newcomer(reports: VersionReports<'_>, peer: &Greeting) -> Result<(), Refusal> {
    let is_forgotten = |(node, incarnation): &(u32, u64)| {
        reports.view.get(*node).is_some_and(|entry| entry.forgotten >= *incarnation)
    };
    match peer.met.iter().any(is_forgotten) {
        true => Err(forgotten(reports, peer)),
        false => Ok(()),
    }
}

/// Builds the refusal of an incarnation that is not a member, with what the members have of its
/// streams.
fn forgotten(reports: VersionReports<'_>, peer: &Greeting) -> Refusal {
    let VersionReports { identity, versions, view, .. } = reports;
    let known = view.get(peer.node);
    let epochs = peer.epochs.iter().copied().chain([peer.epoch]);
    let streams: Vec<Replica> = epochs.map(|epoch| Replica { node: peer.node, epoch }).collect();
    let has_all = |stream: &Replica| versions.held(*stream) >= reports.furthest(*stream);
    let knows = |(node, incarnation): &(u32, u64)| {
        view.get(*node).is_some_and(|entry| entry.incarnation >= *incarnation)
    };
    let latest = known.map_or(0, |entry| entry.incarnation);
    // The refused node may rejoin once all members know that it is out, this node has all that
    // they have of its streams, and every node that it has met is known here.
    let is_out = latest > peer.incarnation || known.is_some_and(|entry| !entry.is_member());
    let away = reports.away_without(peer.node);
    let settled =
        is_out && away.is_some() && streams.iter().all(has_all) && peer.met.iter().all(knows);
    let refusal = Forgotten {
        by: identity.settings().node,
        incarnation: peer.incarnation,
        latest,
        settled,
        streams: streams.into_iter().map(|stream| known_stream(reports, stream)).collect(),
        members: view.brief(BRIEF_MAX),
    };
    let away = away.into_iter().flatten();
    let away: Vec<Away> = away.map(|node| describe_away(reports, node, peer)).collect();
    match away.is_empty() {
        true => Refusal::Forgotten(Box::new(refusal)),
        false => Refusal::Awaiting(Box::new(Awaiting { refusal, away })),
    }
}

/// Describes a member that is away. Only earlier releases read more than its id.
fn describe_away(reports: VersionReports<'_>, node: u32, refused: &Greeting) -> Away {
    let run = reports.peers.get(&node).map(Peer::run).unwrap_or_default();
    Away { node, run, last_connection: reports.last_connection(refused.node, refused.run, node) }
}

fn known_stream(reports: VersionReports<'_>, stream: Replica) -> KnownStream {
    let upto = reports.furthest(stream);
    let held = reports.held_at_end(stream).map_or(upto, |held| held.min(upto));
    KnownStream { epoch: stream.epoch, held, upto }
}
