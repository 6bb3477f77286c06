//! Admits nodes to the membership view, and removes members.

use super::Membership;
use crate::batch_logs::BatchLogs;
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::peers::{PeerEffect, PeerTable};
use crate::status::Health;
use crate::wire::message::VersionReport;
use crate::wire::{MemberState, Packet, ViewEntry};
use headcount_base::NodeId;
use std::collections::BTreeSet;

/// How long a member has to be away before it is removed because another node runs at its address.
/// A member that has moved to another address connects sooner.
const REPLACED_AFTER_MS: u64 = 60_000;
/// An absent member is removed this long after a new node has taken its place among the *electors*,
/// the nodes whose majority may remove members.
const DISPLACED_AFTER_MS: u64 = 7 * 24 * 3_600_000;

impl Membership {
    /// Merges entries into the membership view.
    pub(crate) fn admit(&mut self, entries: &[ViewEntry], now: Now) -> Effects {
        let mut effects = Effects::default();
        if entries.iter().filter(|entry| self.merge_entry(entry, &mut effects, now)).count() > 0 {
            effects.push(Effect::ViewChanged);
        }
        effects
    }

    /// Returns whether the view has changed.
    fn merge_entry(&mut self, entry: &ViewEntry, effects: &mut Effects, now: Now) -> bool {
        let node = entry.node;
        if node == self.settings().node {
            return self.view.raise_removed(node, entry.removed);
        }
        let before = self.view.get(node).cloned();
        let is_changed = self.view.merge(entry);
        let Some(after) = self.view.get(node).filter(|_| is_changed) else { return false };
        // A former member may have batches of this node's open epochs that this node lacks. It can
        // no longer be asked for them, so these epochs must never be reused (R1).
        if !after.is_member() || after.removed > before.as_ref().map_or(0, |it| it.removed) {
            self.identity.abandon_open_epochs();
        }
        let (before, after) = (before.map(Box::new), Box::new(after.clone()));
        effects.push(Effect::EntryMerged { before, after, now });
        true
    }

    /// Ends the membership of a node that has left or is being removed. There are no effects if the
    /// node was no member.
    pub(crate) fn remove(&mut self, node: NodeId, state: MemberState) -> Effects {
        let mut effects = Effects::default();
        let incarnation = self.view.get(node).map_or(0, |entry| entry.incarnation);
        if node != self.settings().node && self.view.set_state(node, state) {
            self.identity.abandon_open_epochs();
            let why = if state == MemberState::Left { "has left" } else { "is removed" };
            effects.push(Effect::MemberRemoved { node, incarnation, why });
            effects.push(Effect::ViewChanged);
        }
        effects
    }

    /// Advances the failure detector. At a heartbeat it also does what would be due before the next
    /// one, so that an idle node wakes only once.
    pub(crate) fn advance_detector(&mut self, is_heartbeat: bool, now: Now) -> Effects {
        self.detector.tick(now);
        if is_heartbeat {
            self.detector.run_ahead(self.settings().heartbeat_ms(), now);
        }
        self.follow_detector(now)
    }

    /// Handles a packet of a peer's failure detector.
    pub(crate) fn receive_for_detector(&mut self, packet: &[u8], now: Now) -> Effects {
        self.detector.receive(packet, now);
        self.follow_detector(now)
    }

    /// Sends the packets of the failure detector, and admits the members that it has discovered.
    pub(super) fn follow_detector(&mut self, now: Now) -> Effects {
        let (mut effects, (packets, discovered)) = (Effects::default(), self.detector.take());
        for (node, packet) in packets {
            effects.push(PeerEffect::SendIfRoom(node, Packet::Detector(&packet).to_frame()));
        }
        for id in discovered {
            let entry = ViewEntry::member(id.node, id.incarnation, &id.address);
            effects.append(self.admit(&[entry], now));
        }
        effects
    }

    /// Learns from a peer's version report which nodes are the electors, whose majority may remove
    /// members.
    pub(crate) fn learn_electorate(&mut self, report: &VersionReport) {
        let electorate = &report.departures.departures.electorate;
        self.view.merge_departures(electorate, &report.displaced_minutes.0);
    }

    /// Records the current members as those that last agreed on the view, once each of them has
    /// sent a version report that names this node's view.
    pub(crate) fn review_agreement(&mut self, peers: &PeerTable, logs: &BatchLogs) {
        if !self.view.is_quorum() && self.reports(peers, logs).agreed() {
            self.view.note_agreed();
        }
    }

    /// Lets new members take the places of absent ones among the electors, whose majority may
    /// remove members.
    pub(crate) fn review_electorate(&mut self, peers: &PeerTable, now: Now) {
        self.view.count_displaced_time(now.mono_ms);
        let report_of = |node| peers.get(&node).filter(|it| it.is_up())?.departure_report();
        self.view.review_electorate(|node| Some(&report_of(node)?.departures.electorate));
    }

    /// Removes each absent member for which one of these is true, provided that this node is on the
    /// side of a partition that may remove members:
    ///
    /// - Another node runs at the member's address.
    /// - A new node has taken the member's place among the electors, `DISPLACED_AFTER_MS` ago or
    ///   more.
    /// - The member has been away for longer than `node-forget-after`.
    pub(crate) fn remove_missing(&mut self, peers: &PeerTable, now: Now) -> Effects {
        let mut effects = Effects::default();
        let up = peers.iter().filter(|(_, peer)| peer.is_up()).map(|(node, _)| *node);
        let here: BTreeSet<NodeId> = up.chain([self.settings().node]).collect();
        for (node, is_replaced) in self.view.missing(&here) {
            let is_down = self.detector.health(node) != Some(Health::Alive);
            let Some(peer) = peers.get(&node).filter(|_| is_down) else { continue };
            let away_ms = peer.away_ms(now);
            let is_displaced = self.view.displaced_ms(node) >= DISPLACED_AFTER_MS;
            let why = if is_replaced && away_ms > REPLACED_AFTER_MS {
                format!("is down: another node runs at its address {}", peer.address())
            } else if is_displaced && away_ms > REPLACED_AFTER_MS {
                "is down: a new node has taken its place".to_owned()
            } else if away_ms > self.settings().forget_after_ms {
                format!("was away for {away_ms} ms (node-forget-after)")
            } else {
                continue;
            };
            tracing::warn!("Removed node {node:08x}, which {why}");
            effects.append(self.remove(node, MemberState::Removed));
        }
        effects
    }
}
