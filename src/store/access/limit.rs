//! Access to limits.

use super::data_type::DataType;
use super::digest::{Digest, mix_type, xor};
use super::members::{EditTarget, MembersEdit, Missing};
use crate::forms::{AccessError, Entry};
use crate::key::KeyRef;
use crate::scope::Keys;
use headcount_base::limit::{LimitAnswer, LimitRequest, LimitUsage, Reservation};
use headcount_crdt::{HeldAmounts, LimitHolder, MemberDeadline, Write};

/// A limit being changed.
pub(crate) type LimitEdit<'e> = MembersEdit<'e, HeldAmounts>;

/// The reservations of a limit, summed up by node and by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LimitReport {
    /// Each node's id and its total: what unnamed requests have taken on that node, and what the
    /// names hold that were last written there.
    pub nodes: Vec<(u32, u128)>,
    /// Each name, its reservation, and the node on which it was last written.
    pub names: Vec<(Vec<u8>, Reservation, u32)>,
}

impl Keys<'_> {
    /// How much of a limit is in use, and how much of it `name` holds.
    pub fn limit_usage(
        &self,
        key: KeyRef<'_>,
        name: Option<&[u8]>,
    ) -> Result<LimitUsage, AccessError> {
        let limit = self.members::<HeldAmounts>(key)?;
        Ok(limit.map(|limit| limit.usage(name, self.now_ms)).unwrap_or_default())
    }

    /// The reply to a request that has taken nothing. If `waits_for` is an amount, the reply says
    /// when that amount can be taken.
    pub fn refuse_from_limit(
        &self,
        key: KeyRef<'_>,
        request: &LimitRequest,
        usage: &LimitUsage,
        waits_for: Option<u64>,
    ) -> Result<LimitAnswer, AccessError> {
        let wait_ms = |amount| {
            let (limit, max, now_ms) =
                (self.members::<HeldAmounts>(key)?, request.max, self.now_ms);
            Ok(match limit {
                Some(limit) => limit.wait_ms(usage, amount, max, now_ms),
                None => usage.wait_ms(std::iter::empty(), amount, max, now_ms),
            })
        };
        let retry_ms = waits_for.map_or(Ok(Some(0)), wait_ms)?;
        Ok(usage.refused(request, self.now_ms, retry_ms))
    }

    /// Reserves the amount of a request that the limit allows. `usage` is the usage before the
    /// request.
    pub fn take_from_limit(
        &mut self,
        key: KeyRef<'_>,
        request: &LimitRequest,
        name: Option<&[u8]>,
        usage: &LimitUsage,
    ) -> Result<LimitAnswer, AccessError> {
        let now_ms = self.now_ms;
        let reservation =
            Reservation { expires_at_ms: request.expires_at_ms(now_ms), amount: request.amount };
        self.edit_members(key, Missing::Create, |limit: &mut LimitEdit<'_>| match name {
            Some(name) => limit.hold(name, reservation),
            None => limit.add(reservation),
        })?;
        Ok(usage.granted(request, now_ms))
    }

    /// The reservations of a limit by node and by name; `None` if there is no such key.
    pub fn limit_report(&self, key: KeyRef<'_>) -> Result<Option<LimitReport>, AccessError> {
        let Some(limit) = self.members::<HeldAmounts>(key)? else { return Ok(None) };
        let mut report = LimitReport::default();
        for name in limit.iter() {
            let Some(taken) = limit.all().get(name) else { continue };
            let live = taken.reservations().filter(|reservation| reservation.is_live(self.now_ms));
            let node = match LimitHolder::of(name) {
                Some(LimitHolder::Window { replica, .. }) => replica.node,
                Some(LimitHolder::Name(name)) => {
                    let node = taken.tag().replica.node;
                    live.clone().for_each(|held| report.names.push((name.to_vec(), held, node)));
                    node
                }
                None => continue,
            };
            let amount: u128 = live.map(|reservation| u128::from(reservation.amount)).sum();
            match report.nodes.iter_mut().find(|(known, _)| *known == node) {
                Some((_, sum)) => *sum += amount,
                None => report.nodes.push((node, amount)),
            }
        }
        report.nodes.retain(|(_, amount)| *amount > 0);
        report.nodes.sort_unstable();
        report.names.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        Ok(Some(report))
    }
}

impl LimitEdit<'_> {
    /// Adds the reservation of an unnamed request to this replica's window.
    fn add(&mut self, reservation: Reservation) {
        let Write { now_ms, tag, .. } = self.write;
        let known = self.view().window_with(reservation, &self.write);
        let (name, (buckets, expires_at_ms)) = known.unwrap_or_else(|| {
            let holder = LimitHolder::Window { replica: tag.replica, opened: tag.stamp };
            (holder.to_name(), HeldAmounts::added(&[], reservation, now_ms))
        });
        let deadline = MemberDeadline::Set(Some(expires_at_ms));
        let add = |taken: &mut HeldAmounts| taken.add(tag, reservation, now_ms);
        self.changed = true;
        match &mut self.target {
            EditTarget::Members(limit) => {
                if limit.overwrite(&self.write, &name, (&buckets, expires_at_ms)).is_none() {
                    limit.change(&self.write, &name, deadline, add);
                }
            }
            EditTarget::Whole(key) => _ = key.change_member(&self.write, &name, deadline, add),
        }
    }

    /// Replaces the reservation of a name. The name stays in the limit until the old reservation
    /// would have expired, because a node that missed this write could bring that one back.
    fn hold(&mut self, name: &[u8], reservation: Reservation) {
        let (name, tag) = (LimitHolder::Name(name).to_name(), self.write.tag);
        let expires_at_ms =
            self.view().deadline(&name).flatten().max(Some(reservation.expires_at_ms));
        self.change(&name, MemberDeadline::Set(expires_at_ms), |taken: &mut HeldAmounts| {
            *taken = HeldAmounts::by_name(tag, reservation);
        });
    }
}

impl DataType for HeldAmounts {
    fn mix_into(digest: &mut Digest, entry: &Entry, now_ms: u64) -> Option<()> {
        let limit = entry.members::<HeldAmounts>(now_ms).ok()??;
        mix_type(digest, 64);
        let limit = limit.all();
        let mut reservation = |of: &[u8], reservation: Reservation| {
            if reservation.is_live(now_ms) {
                let (expires_at_ms, amount) =
                    (reservation.expires_at_ms.to_be_bytes(), reservation.amount.to_be_bytes());
                xor(digest, &[of, &expires_at_ms, &amount].concat());
            }
        };
        limit.index().for_each_sum(|sum| reservation(b"", sum));
        for name in
            limit.iter().filter(|name| matches!(LimitHolder::of(name), Some(LimitHolder::Name(_))))
        {
            let held = limit.get(name).unwrap_or_default();
            held.reservations().for_each(|held| reservation(name, held));
        }
        Some(())
    }

    /// A limit expires with its last reservation.
    fn implied_deadline_ms(entry: &Entry, now_ms: u64) -> Option<u64> {
        entry.members::<HeldAmounts>(now_ms).ok()??.last_deadline_ms()
    }
}
