//! Expiry of members.

use super::layout::table::MemberRef;
use super::location::MemberLocation;
use super::{Collection, Index, Member, Structured, Tombstone, Value};
use crate::Tombstones;
use headcount_base::Name;

/// Expired members are removed one by one up to this fraction of the collection (1/32), or up to
/// `ONE_BY_ONE_MIN` if that is more. One pass over all members removes any further ones.
const ONE_BY_ONE_PART: usize = 32;
const ONE_BY_ONE_MIN: usize = 256;

impl<V: Value> Collection<V> {
    /// Removes the members that have expired at `now_ms` and returns their number.
    ///
    /// A member that is renewed again and again costs an amortised O(log n) for each of its
    /// time-to-live periods, however often it is renewed within one.
    pub fn purge_expired(&mut self, now_ms: u64, tombstones: Tombstones) -> usize {
        self.purge_all(now_ms, tombstones, &mut |_| {})
    }

    /// Like [`Collection::purge_expired`], and passes the members' names to `visit`.
    pub(super) fn purge_all(
        &mut self,
        now_ms: u64,
        tombstones: Tombstones,
        visit: &mut dyn FnMut(&[u8]),
    ) -> usize {
        // Removing a single member costs up to three cache misses. Once this many have expired
        // together, a pass over all members is cheaper, and still costs O(1) for each expired one.
        let most = (self.members.len() / ONE_BY_ONE_PART).max(ONE_BY_ONE_MIN);
        let expired = self.purge_one_by_one(now_ms, tombstones, most, visit);
        if self.next_expiry_ms().is_none_or(|expires_at_ms| expires_at_ms > now_ms) {
            return expired;
        }
        expired + self.purge_in_one_pass(now_ms, tombstones, visit)
    }

    /// Like [`Collection::purge_expired`], but examines at most `max` members, so expired ones may
    /// remain.
    pub(super) fn purge_one_by_one(
        &mut self,
        now_ms: u64,
        tombstones: Tombstones,
        max: usize,
        visit: &mut dyn FnMut(&[u8]),
    ) -> usize {
        let mut expired = 0;
        for _ in 0..max {
            let Some(hash) = self.expiry_queue.pop_expired(now_ms) else { break };
            let location = self.members.locate_hash(hash);
            let Some(member) = self.members.at(&location) else { continue };
            let Some(deadline) = member.deadline_ms() else { continue };
            if deadline > now_ms {
                self.expiry_queue.note(deadline, hash);
            } else {
                let name = Name::from_slice(member.name());
                if let Some(member) = self.take_member(&MemberLocation::InTable(location), &name)
                    && leaves_tombstone(&member)
                {
                    self.add_tombstone(&name, member, tombstones);
                }
                visit(&name);
                expired += 1;
            }
        }
        expired
    }

    /// Brings back the members that had expired by a clock which was set back since.
    pub(super) fn restore_unexpired(&mut self, now_ms: u64) {
        let early = self.tombstones.iter().filter(|(_, it)| it.member.expires_after(now_ms));
        for name in early.map(|(name, _)| Name::from_slice(name)).collect::<Vec<_>>() {
            if let Some(Tombstone { member, gc_cycle }) = self.tombstones.remove(&name) {
                self.add_member_or_tombstone(&name, member, gc_cycle);
            }
        }
    }

    /// Removes all expired members in one pass.
    fn purge_in_one_pass(
        &mut self,
        now_ms: u64,
        tombstones: Tombstones,
        visit: &mut dyn FnMut(&[u8]),
    ) -> usize {
        let is_expired =
            |member: MemberRef<'_, V>| member.deadline_ms().is_some_and(|at_ms| at_ms <= now_ms);
        let mut expired = 0;
        self.members.extract(is_expired, |name, member| {
            visit(&name);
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
            if let Tombstones::Keep(gc_cycle) = tombstones
                && leaves_tombstone(&member)
            {
                self.tombstones.insert(&name, &Tombstone { member, gc_cycle });
            }
        });
        self.rebuild_expiry_queue();
        self.tidy_after_removal();
        expired
    }
}

/// Whether a member is kept when it expires. One with a dead dot always is, because the addition
/// that was removed may still arrive, with a later deadline.
fn leaves_tombstone<V: Value>(member: &Member<V>) -> bool {
    V::LEAVES_TOMBSTONES || member.is_partly_reset()
}
