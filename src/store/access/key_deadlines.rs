//! Reads and writes the deadlines of keys.

use super::data_type::DataType;
use crate::forms::{AccessError, DeadlineWriter, Entry, with_data_type};
use crate::key::KeyRef;
use crate::scope::{Keys, Notice, Written};
use headcount_crdt::{Key, Write};

impl Keys<'_> {
    /// EXPIRE, PERSIST: sets or removes the deadline; one that has passed removes the key. Returns
    /// false if the key does not exist, or if its type takes no deadline.
    pub fn set_deadline(&mut self, key: KeyRef<'_>, at_ms: Option<u64>) -> bool {
        let notice =
            Notice { members: at_ms.is_some_and(|at_ms| at_ms <= self.now_ms), ..Notice::ALL };
        let set = |entry: &mut Entry, write: &Write| set_deadline(entry, write, at_ms);
        self.change_part(key, Written::Deadline, notice, set).unwrap_or(false)
    }

    /// Leaves the deadline of an EXPIRE that has found no key, for a write of another node that is
    /// still on its way. Users see no change. All members must know such offers.
    pub fn offer_deadline(&mut self, key: KeyRef<'_>, at_ms: u64) {
        if !self.keyspace.has_peers() || at_ms <= self.now_ms {
            return;
        }
        self.edit_offers(key, |whole, write| whole.offer_deadline(write, at_ms));
    }

    /// The deadline that a missing key would get from the offers that this node knows.
    pub fn offered_deadline(&mut self, key: KeyRef<'_>) -> Option<u64> {
        let (me, now_ms) = (self.keyspace.me(), self.now_ms);
        let entry = self.shard_mut(key).find(key.hash, key.name)?;
        match entry.key() {
            Some(whole) => whole.offered_ms(now_ms),
            None if entry.id().replica.is_for_deadlines() => {
                entry.deadline(me).at_ms().filter(|at_ms| *at_ms > now_ms)
            }
            None => None,
        }
    }

    /// Withdraws the offers for a missing key (PERSIST).
    pub fn withdraw_offers(&mut self, key: KeyRef<'_>) {
        if self.offered_deadline(key).is_some() {
            self.edit_offers(key, |whole, write| whole.withdraw_offers(write.now_ms));
        }
    }

    /// Edits a key, which need not exist, in a way that users do not see.
    pub(super) fn edit_offers(&mut self, key: KeyRef<'_>, edit: impl FnOnce(&mut Key, &Write)) {
        let notice = Notice { watchers: false, members: false, ..Notice::ALL };
        if self.shard_mut(key).find(key.hash, key.name).is_none() {
            self.insert(key, Entry::empty(key.name), notice);
        }
        self.change_part(key, Written::Deadline, notice, |entry, write| {
            entry.edit_key(write.replica(), write, |whole| edit(whole, write));
        });
    }

    /// The expiry time that TTL shows for a key without a deadline; `None` for most types.
    pub fn implied_deadline_ms(&self, key: KeyRef<'_>) -> Result<Option<u64>, AccessError> {
        let of_entry = |entry: &Entry| {
            let kind = entry.kind(self.now_ms)?;
            with_data_type!(kind, T => T::implied_deadline_ms(entry, self.now_ms))?
        };
        Ok(self.entry(key)?.and_then(of_entry))
    }
}

/// Sets or removes the deadline of an entry. Returns false if it is invisible, or if its type takes
/// no deadline.
pub(super) fn set_deadline(entry: &mut Entry, write: &Write, at_ms: Option<u64>) -> bool {
    if !entry.kind(write.now_ms).is_some_and(|kind| kind.rules().takes_deadline) {
        return false;
    }
    if entry.is_of_another() {
        entry.set_deadline_of(DeadlineWriter::Me, write.stamp(), at_ms);
    } else if entry.is_compact() {
        entry.writer = None;
        entry.set_deadline(write.stamp(), at_ms);
    } else {
        let mut whole = entry.take_key(write.replica());
        whole.set_deadline(write, at_ms);
        entry.set_key(whole, write.replica(), write.now_ms);
    }
    true
}
