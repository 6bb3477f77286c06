//! Tracks the epochs in which a restarted node with a log may write again.
//!
//! A replica's counter cell merges by maximum, so a node may keep counting in an epoch only if it
//! has everything that any node has of it. After a crash that is not certain: peers may have
//! received writes that the disk has lost. An epoch therefore becomes *open* before the node
//! connects with peers in it. It is closed by a clean stop or, in a later boot, once all members
//! have reported how much of it they have and this node durably has all of that. A node starts in a
//! closed epoch if it has one, so the state of a key does not grow with the number of restarts.
//!
//! The disk may also have been replaced by an older copy, so the members are asked before a node
//! writes in a closed epoch: see [`EpochProposal`](super::EpochProposal).
//!
//! A node without a `cluster-port` continues in its epoch, which was never open. A member that is
//! started without its `cluster-port` takes a fresh epoch first, because it cannot ask the other
//! members whether its directory is an old copy.

use headcount_base::Stamp;
use serde::{Deserialize, Serialize};

/// The epochs of one incarnation of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Epochs {
    /// The epochs in the order in which the node last began to write in them. The last one is the
    /// current one.
    known: Vec<Epoch>,
    /// How often this incarnation of the node was started.
    pub(crate) starts: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Epoch {
    epoch: u32,
    /// Whether peers may have batches of this epoch that this node lacks.
    is_open: bool,
    /// Whether the epoch is abandoned. No later boot writes in an abandoned epoch, and it stays
    /// open. In an epoch that is not open, this flag records a clean stop of a member.
    is_abandoned: bool,
    /// Only 0.5.0 and earlier releases have stored other numbers than 0.
    unused: (u64, Stamp),
}

impl Epoch {
    fn new(epoch: u32, is_open: bool) -> Epoch {
        Epoch { epoch, is_open, is_abandoned: false, unused: Default::default() }
    }
}

impl Epochs {
    /// Creates the epochs of a new node incarnation, which begins by writing in `epoch`.
    pub(crate) fn begin(epoch: u32, is_open: bool, starts: u64) -> Epochs {
        Epochs { known: vec![Epoch::new(epoch, is_open)], starts }
    }

    /// Whether `other` has the same epochs in the same states.
    pub(crate) fn are_like(&self, other: &Epochs) -> bool {
        let flags = |epoch: &Epoch| (epoch.epoch, epoch.is_open, epoch.is_abandoned);
        let (mine, others) = (self.known.iter().map(flags), other.known.iter().map(flags));
        self.starts == other.starts && mine.eq(others)
    }

    /// Returns these epochs with one more start counted. The epoch of a clean stop is closed only
    /// if the node `can_ask` the members, because the directory may be a copy.
    pub(crate) fn started_again(mut self, can_ask: bool) -> Epochs {
        if let Some(stopped) = self.known.last_mut().filter(|it| !it.is_open && it.is_abandoned) {
            (stopped.is_open, stopped.is_abandoned) = (!can_ask, !can_ask);
        }
        Epochs { starts: self.starts + 1, ..self }
    }

    /// Returns the latest epoch if it is closed, so that no other node can have more of it.
    pub(crate) fn unheard(&self) -> Option<u32> {
        self.known.last().filter(|last| !last.is_open && !last.is_abandoned).map(|last| last.epoch)
    }

    /// Returns a closed epoch, which a later boot may write in again.
    pub(crate) fn closed(&self) -> Option<u32> {
        self.known.iter().find(|known| !known.is_open).map(|known| known.epoch)
    }

    /// Makes `epoch` the current one.
    pub(crate) fn take(&mut self, epoch: u32, is_open: bool) {
        self.drop(epoch);
        self.known.push(Epoch::new(epoch, is_open));
    }

    pub(crate) fn drop(&mut self, epoch: u32) {
        self.known.retain(|known| known.epoch != epoch);
    }

    /// Opens or closes an epoch. An abandoned epoch stays open.
    pub(crate) fn set_open(&mut self, epoch: u32, is_open: bool) {
        for known in self.known.iter_mut().filter(|known| known.epoch == epoch) {
            known.is_open = is_open || known.is_abandoned;
        }
    }

    /// Whether an epoch is open, so peers may have batches of it that this node lacks.
    pub(crate) fn is_open(&self, epoch: u32) -> bool {
        self.known.iter().any(|known| known.epoch == epoch && known.is_open)
    }

    /// Closes an epoch of an earlier boot if this node durably has all that any member has of it
    /// (`has_all`). Drops an abandoned epoch once all members have as much of it as this node
    /// (`all_have`).
    pub(crate) fn review(&mut self, epoch: u32, has_all: bool, all_have: bool) {
        // A closed epoch is opened again if a member has received more of it from a backup.
        self.set_open(epoch, !has_all);
        self.known.retain(|known| known.epoch != epoch || !known.is_abandoned || !all_have);
    }

    /// Planted defect: the node ignores that peers may have more of an epoch.
    pub(crate) fn close_all(&mut self) {
        self.known.iter_mut().for_each(|known| known.is_open = false);
    }

    /// Number of epochs.
    pub(crate) fn count(&self) -> usize {
        self.known.len()
    }

    /// Abandons all open epochs, because a former member may have batches of them and cannot be
    /// asked.
    pub(crate) fn abandon_open(&mut self) {
        self.known.iter_mut().for_each(|known| known.is_abandoned |= known.is_open);
    }

    /// Abandons an epoch, so that its counts can be folded.
    pub(crate) fn abandon(&mut self, epoch: u32) {
        for known in self.known.iter_mut().filter(|known| known.epoch == epoch) {
            (known.is_open, known.is_abandoned) = (true, true);
        }
    }

    /// Closes the current epoch, even an abandoned one, because the node has all of it.
    pub(crate) fn close_current(&mut self) {
        if let Some(current) = self.known.last_mut() {
            (current.is_open, current.is_abandoned) = (false, true);
        }
    }

    /// Iterates over all epochs, the latest first.
    pub(crate) fn latest_first(&self) -> impl Iterator<Item = u32> {
        self.known.iter().rev().map(|known| known.epoch)
    }

    /// Iterates over all epochs but `epoch`, the latest first.
    pub(crate) fn others_than(&self, epoch: u32) -> impl Iterator<Item = u32> {
        self.latest_first().filter(move |other| *other != epoch)
    }
}
