//! Which epochs a restarted node with a log may write in again.
//!
//! A replica's slot in a counter merges by maximum, so a node may continue counting in an epoch
//! only if it has everything that any node has of it: peers may have received what a crash then
//! took from the disk. An epoch is therefore *open* from before the node connects with peers in it
//! until, in a later run, all members have reported how much of it they have, and this node durably
//! has all of that. A start writes in a closed epoch if there is one, so the state per key does not
//! grow with the number of restarts.
//!
//! The disk may also have been replaced by an older copy, so the members are asked before a node
//! writes in a closed epoch: see [`EpochProposal`](super::EpochProposal).

use crate::outbound::ConfirmedPrefix;
use headcount_base::Stamp;
use serde::{Deserialize, Serialize};

/// The epochs of one incarnation of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epochs {
    /// In the order in which the node last began to write in them; the last one is written now.
    known: Vec<Epoch>,
    /// How often this incarnation of the node was started.
    pub starts: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Epoch {
    epoch: u32,
    /// Whether peers may have batches of this epoch that this node lacks.
    is_open: bool,
    /// Whether the epoch is abandoned. No later run writes in an abandoned epoch.
    is_abandoned: bool,
    /// How much of the epoch's stream all members had at some time.
    confirmed: ConfirmedPrefix,
}

impl Epoch {
    fn new(epoch: u32, is_open: bool) -> Epoch {
        Epoch { epoch, is_open, is_abandoned: false, confirmed: ConfirmedPrefix::default() }
    }
}

impl Epochs {
    /// Creates the epochs of a new node incarnation, which begins by writing in `epoch`.
    pub fn begin(epoch: u32, is_open: bool, starts: u64) -> Epochs {
        Epochs { known: vec![Epoch::new(epoch, is_open)], starts }
    }

    /// Whether `other` allows the same epochs to be written again.
    pub fn are_like(&self, other: &Epochs) -> bool {
        let flags = |epoch: &Epoch| (epoch.epoch, epoch.is_open, epoch.is_abandoned);
        let (mine, others) = (self.known.iter().map(flags), other.known.iter().map(flags));
        self.starts == other.starts && mine.eq(others)
    }

    /// Returns these epochs as the next run of the incarnation has them.
    pub fn started_again(self) -> Epochs {
        Epochs { starts: self.starts + 1, ..self }
    }

    /// Returns the epoch that was written last, if no other node can have received anything of it.
    pub fn unheard(&self) -> Option<u32> {
        self.known.last().filter(|last| !last.is_open).map(|last| last.epoch)
    }

    /// Returns a closed epoch, which a later run may write in again.
    pub fn closed(&self) -> Option<u32> {
        self.known.iter().find(|known| !known.is_open).map(|known| known.epoch)
    }

    /// Makes `epoch` the one that is written from now on.
    pub fn take(&mut self, epoch: u32, is_open: bool) {
        let confirmed = self.confirmed(epoch);
        self.drop(epoch);
        self.known.push(Epoch { confirmed, ..Epoch::new(epoch, is_open) });
    }

    pub fn drop(&mut self, epoch: u32) {
        self.known.retain(|known| known.epoch != epoch);
    }

    /// Opens or closes an epoch. An abandoned epoch stays open.
    pub fn set_open(&mut self, epoch: u32, is_open: bool) {
        for known in self.known.iter_mut().filter(|known| known.epoch == epoch) {
            known.is_open = is_open || known.is_abandoned;
        }
    }

    /// Whether an epoch is open, so peers may have batches of it that this node lacks.
    pub fn is_open(&self, epoch: u32) -> bool {
        self.known.iter().any(|known| known.epoch == epoch && known.is_open)
    }

    /// Reviews an epoch of an earlier run. `has_all` indicates whether this node durably has all
    /// that any member has of it. An abandoned epoch is dropped once `all_have` what this node has
    /// of it.
    pub fn review(&mut self, epoch: u32, has_all: bool, all_have: bool) {
        // A closed epoch is opened again if a member has received more of it from a backup.
        self.set_open(epoch, !has_all);
        self.known.retain(|known| known.epoch != epoch || !known.is_abandoned || !all_have);
    }

    /// Planted defect: the node forgets that peers may have more of an epoch.
    #[cfg(debug_assertions)]
    pub fn close_all(&mut self) {
        self.known.iter_mut().for_each(|known| known.is_open = false);
    }

    /// Number of epochs.
    pub fn count(&self) -> usize {
        self.known.len()
    }

    /// Abandons all open epochs. A node that has batches of them may no longer be a member, and so
    /// would not be asked how many.
    pub fn abandon_open(&mut self) {
        self.known.iter_mut().for_each(|known| known.is_abandoned |= known.is_open);
    }

    /// Returns how much of an epoch's stream all members had at some time.
    pub fn confirmed(&self, epoch: u32) -> ConfirmedPrefix {
        let known = self.known.iter().find(|known| known.epoch == epoch);
        known.map(|known| known.confirmed).unwrap_or_default()
    }

    /// Notes how much of an epoch's stream all members have had.
    pub fn note_confirmed(&mut self, epoch: u32, confirmed: ConfirmedPrefix) {
        let known = self.known.iter_mut().find(|known| known.epoch == epoch);
        known.into_iter().for_each(|known| known.confirmed = known.confirmed.max(confirmed));
    }

    /// Returns the latest stamp up to which all members had this node's writes, as far as is known.
    pub fn latest_confirmed(&self) -> Stamp {
        let confirmed = self.known.iter().map(|known| known.confirmed.upto(u64::MAX));
        confirmed.max().unwrap_or(Stamp::NEVER)
    }

    /// Iterates over all epochs but `epoch`, the latest first.
    pub fn others_than(&self, epoch: u32) -> impl Iterator<Item = u32> {
        let others = self.known.iter().rev().map(|known| known.epoch);
        others.filter(move |other| *other != epoch)
    }
}
