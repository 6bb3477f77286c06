//! Connects the stored fences (`absence::StoredFences`) with the journal and with peers.

use super::ReplicationEngine;
use crate::absence::{Side, page_of};
use crate::caller::Now;
use crate::journal::Journal;
use crate::wire::{MemberState, NamesMessage, NamesPage, Packet};
use headcount_base::{NodeId, is_planted};

/// A record group gets no further page of old names once it has this size.
const LOGGED_BYTES_MAX: usize = 16 << 20;

impl ReplicationEngine {
    /// Ends all fences that lack a node. Returns whether data may be exchanged with that node now,
    /// because no crash can bring one of those fences back.
    #[inline]
    pub(super) fn may_meet(&mut self, node: NodeId) -> bool {
        if self.absence.stored.lacks(node) && !is_planted!(FenceOutlivesContact) {
            self.absence.stored.note_contact(node);
        }
        self.end_side_without(node);
        !self.journal.iter().flat_map(Journal::fenced_off).any(|it| it == node)
            || is_planted!(FenceOutlivesContact)
    }

    /// Whether the log still has a fence that has ended.
    pub(super) fn awaits_end_of_fence(&self) -> bool {
        let mut fenced_off = self.journal.iter().flat_map(Journal::fenced_off);
        fenced_off.any(|node| !self.absence.stored.lacks(node))
    }

    /// Gives up the stored fences if a backup is being merged, whose names any member may know.
    pub(super) fn give_up_fences_for_backup(&mut self, now: Now) {
        if self.collector.record().is_merging(now) {
            self.absence.stored.clear();
        }
    }

    /// Reviews the stored fences and the visits after a change of the entry of a member, which had
    /// this `incarnation`. Call this while the member's last report is still known.
    pub(super) fn note_changed_member(&mut self, node: NodeId, incarnation: u64) {
        let same = self.view.get(node).filter(|entry| entry.incarnation == incarnation);
        let last = match same.map(|entry| entry.state) {
            Some(MemberState::Member) => return,
            Some(MemberState::Left) => {
                self.absence.visits.note_left(node);
                self.reports().of(node).and_then(|it| it.fences.0.clone())
            }
            _ => None,
        };
        self.absence.stored.note_removed(node, &last.unwrap_or_default());
    }

    /// Adds some of the old names that the log lacks to the next record group.
    pub(super) fn log_old_names(&mut self) {
        let Some(journal) = &mut self.journal else { return };
        // A snapshot replaces this record group, too.
        if std::mem::take(&mut journal.is_snapshot_next) {
            return self.absence.stored.log_again();
        }
        while journal.bytes() < LOGGED_BYTES_MAX
            && let Some(page) = self.absence.stored.take_unlogged()
        {
            journal.old_names(&page);
        }
    }

    pub(super) fn receive_old_names(&mut self, node: NodeId, message: NamesMessage) {
        match message {
            NamesMessage::Question(id, first) => {
                let page = match self.absence.stored.names(id) {
                    Some(names) => page_of(names, id, first),
                    None => NamesPage { id, first, lists: Vec::new() },
                };
                if let Some(peer) = self.peers.get_mut(&node) {
                    peer.send_if_room(Packet::OldNames(NamesMessage::Answer(page)).to_frame());
                }
            }
            NamesMessage::Answer(page) => {
                if let Some(noting) = self.absence.side.as_mut().and_then(Side::noting) {
                    noting.receive(page);
                }
            }
        }
        self.ticks.wake_soon();
    }
}
