//! Expiry of members.

use super::packed::table::MemberRef;
use super::series::MemberLocation;
use super::{Collection, Index, Tombstone, Value};
use crate::Tombstones;
use headcount_base::Name;

/// Members expire one by one up to this fraction of the collection (1/32), and in any case up to
/// `ONE_BY_ONE_MIN`; if more are due, one pass over all members removes them.
const ONE_BY_ONE_PART: usize = 32;
const ONE_BY_ONE_MIN: usize = 256;

impl<V: Value> Collection<V> {
    /// Removes the members that have expired at `now_ms` and returns their number.
    ///
    /// The amortised cost is O(log n) for each heartbeat period of a member, however many
    /// heartbeats it sends.
    pub fn purge_expired(&mut self, now_ms: u64, tombstones: Tombstones) -> usize {
        // Removing a single member costs up to three cache misses. Once this many are due together,
        // a pass over all members is cheaper, and costs no more than a constant for each of them.
        let most = (self.members.len() / ONE_BY_ONE_PART).max(ONE_BY_ONE_MIN);
        let expired = self.purge_some_expired(now_ms, tombstones, most);
        if self.next_due_ms().is_none_or(|expires_at_ms| expires_at_ms > now_ms) {
            return expired;
        }
        expired + self.purge_in_one_pass(now_ms, tombstones)
    }

    /// Like [`Collection::purge_expired`], but examines at most `max` members, so more may be due
    /// afterwards.
    pub fn purge_some_expired(&mut self, now_ms: u64, tombstones: Tombstones, max: usize) -> usize {
        let tombstones = after_expiry::<V>(tombstones);
        let mut expired = 0;
        for _ in 0..max {
            let Some(hash) = self.expiry_queue.pop_due(now_ms) else { break };
            let location = self.members.locate_hash(hash);
            let Some(member) = self.members.at(&location) else { continue };
            let Some(deadline) = member.deadline_ms() else { continue };
            if deadline > now_ms {
                self.expiry_queue.note(deadline, hash);
            } else {
                let name = Name::from_slice(member.name());
                if let Some(member) = self.take_member(&MemberLocation::InTable(location), &name) {
                    self.add_tombstone(&name, member, tombstones);
                }
                expired += 1;
            }
        }
        expired
    }

    /// Removes all expired members in one pass.
    fn purge_in_one_pass(&mut self, now_ms: u64, tombstones: Tombstones) -> usize {
        let is_expired =
            |member: MemberRef<'_, V>| member.deadline_ms().is_some_and(|at_ms| at_ms <= now_ms);
        let mut expired = 0;
        self.members.extract(is_expired, |name, member| {
            expired += 1;
            self.index.remove_member(&name, &member.value);
            if !V::LEAVES_TOMBSTONES
                && let Some(at_ms) = member.deadline_ms()
            {
                self.index.remove_deadline(at_ms);
            }
            if let Some(tracking) = &mut self.tracking {
                tracking.remove_member(&name, &member);
            }
            if let Tombstones::Keep(gc_epoch) = after_expiry::<V>(tombstones) {
                self.tombstones.insert(name, Tombstone { member, gc_epoch });
            }
        });
        self.rebuild_expiry_queue();
        self.tidy_after_removal();
        expired
    }
}

/// What happens to the tombstones of members that expire.
pub(super) fn after_expiry<V: Value>(tombstones: Tombstones) -> Tombstones {
    if V::LEAVES_TOMBSTONES { tombstones } else { Tombstones::Drop }
}
