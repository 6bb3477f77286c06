//! A collection in the smaller of its two forms.

use super::counts::BUSY_PACKED_MAX;
use super::tracking::hash_of_resets;
use super::{
    Collection, Index, MemberCursor, MemberDeadline, Merged, Packed, Series, Structured, Value,
};
use crate::wire::Encoder;
use crate::{
    CollectedMembers, Collections, Due, FullMembers, Kind, Members, MembersDelta, Tombstones, Write,
};
use headcount_base::{Replica, SlimBox, Stamp, Tag, prefetch};

/// Dispatches a method that both forms have.
macro_rules! either {
    ($of:expr, $members:ident => $result:expr) => {
        match $of {
            Compact::Packed($members) => $result,
            Compact::Full($members) => $result,
        }
    };
}

/// A collection, packed as long as it is small.
#[derive(Clone, Debug)]
pub enum Compact<V: Value> {
    Packed(Packed<V>),
    Full(SlimBox<Collection<V>>),
}

/// The result of removing a member, and what the log has to record of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRemoval {
    /// The collection has no such member.
    Absent,
    Done,
    /// The member left no tombstone, and the log has to record its removal.
    Logged,
    /// The member left no tombstone, and the next delta is the whole collection. The log has to
    /// record the removal of the key before that.
    Rewritten,
}

impl<V: Value> Default for Compact<V> {
    fn default() -> Self {
        Compact::Packed(Packed::default())
    }
}

impl<V: Value> From<Box<Collection<V>>> for Compact<V> {
    fn from(full: Box<Collection<V>>) -> Compact<V> {
        Compact::Full(full.into())
    }
}

impl<V: Value> From<Compact<V>> for Collections {
    fn from(members: Compact<V>) -> Collections {
        members.into_full().into()
    }
}

impl<V: Value> Compact<V> {
    pub fn into_full(self) -> Box<Collection<V>> {
        match self {
            Compact::Packed(packed) => Box::new(packed.to_collection()),
            Compact::Full(full) => full.into_box(),
        }
    }

    /// Converts the collection into its full form, for changes that the packed form does not
    /// support.
    pub fn full_mut(&mut self) -> &mut Collection<V> {
        if let Compact::Packed(packed) = self {
            *self = Compact::Full(SlimBox::new(packed.to_collection()));
        }
        match self {
            Compact::Full(full) => full,
            Compact::Packed(_) => unreachable!("the collection was just unpacked"),
        }
    }

    /// Adds a member or changes its value, as [`Collection::change`] does. Returns true if the
    /// member is new.
    pub fn change(
        &mut self,
        write: &Write,
        name: &[u8],
        deadline: MemberDeadline,
        edit: impl FnOnce(&mut V),
    ) -> bool {
        match self {
            Compact::Packed(packed) if packed.takes(write) => {
                match packed.change(write, name, deadline, edit) {
                    Ok(is_new) => is_new,
                    Err(value) => {
                        self.full_mut().change(write, name, deadline, |known| *known = value)
                    }
                }
            }
            _ => self.full_mut().change(write, name, deadline, edit),
        }
    }

    /// Writes members with their deadlines, with the same result as [`Compact::change`] for each.
    /// An empty map is filled at once. `added` gets the name of each new member.
    pub fn change_all<'m, T>(
        &mut self,
        write: &Write,
        mut members: impl Iterator<Item = (&'m [u8], T, Option<u64>)>,
        edit: impl Fn(&mut V, &T),
        mut added: impl FnMut(&'m [u8]),
    ) {
        let first: Vec<_> = members.by_ref().take(V::PACKED_MAX + 1).collect();
        if let Compact::Packed(packed) = self
            && packed.add_first(write, &first, &edit).is_some()
        {
            return first.iter().for_each(|(name, ..)| added(name));
        }
        if V::IS_MAP && first.len() > V::PACKED_MAX {
            self.full_mut().members.reserve(first.len() + members.size_hint().0);
        }
        for (name, given, at_ms) in first.into_iter().chain(members) {
            if self.change(write, name, MemberDeadline::Set(at_ms), |value| edit(value, &given)) {
                added(name);
            }
        }
    }

    /// Prefetches all that a collection points to, so that the cache misses of a change overlap.
    #[inline]
    pub fn load_parts(&self) {
        if let Compact::Full(full) = self {
            full.tracking.as_deref().into_iter().for_each(prefetch);
            full.members.load();
            full.tombstones.load();
            full.index.load();
            full.series.load();
        }
    }

    /// Prefetches the causal context and the unsent names, after [`Compact::load_parts`].
    #[inline]
    pub fn load_seen(&self) {
        if let Compact::Full(full) = self {
            full.tracking.iter().for_each(|tracking| {
                tracking.seen.load();
                tracking.unsent.names().into_iter().for_each(prefetch);
            });
        }
    }

    /// Gives a member that this replica has written a value, which is packed as kind 0, and a
    /// deadline. Returns `None` if that needs [`Compact::change`], which has the same result.
    #[inline]
    pub fn overwrite(&mut self, write: &Write, name: &[u8], new: (&[u8], u64)) -> Option<()> {
        let Compact::Packed(packed) = self else { return None };
        packed.overwrite(write, name, new)
    }

    /// Removes a member. Returns true if it existed.
    pub fn remove(&mut self, name: &[u8], tombstones: Tombstones) -> bool {
        let in_place = match (&mut *self, tombstones) {
            (Compact::Packed(packed), Tombstones::Keep(gc_cycle)) => {
                packed.remove_observed(name, gc_cycle)
            }
            (Compact::Packed(packed), _) if !packed.has_resets() => Some(packed.remove(name)),
            _ => None,
        };
        in_place.unwrap_or_else(|| self.full_mut().remove(name, tombstones))
    }

    /// Removes a member on a node without peers. Streams, maps without deadlines and most packed
    /// collections keep no tombstone there, so the result says what the log has to record.
    pub fn remove_logged(&mut self, name: &[u8], tombstones: Tombstones) -> MemberRemoval {
        match self {
            Compact::Packed(packed) if !packed.has_resets() => packed.remove_logged(name),
            // A map with deadlines has tombstones in any case, so little would be saved.
            Compact::Full(full)
                if V::LOGS_REMOVALS || V::IS_MAP && full.next_expiry_ms().is_none() =>
            {
                if V::IS_MAP {
                    full.track(tombstones);
                }
                let location = full.locate(name);
                let removed = full.take_member(&location, name);
                removed.map_or(MemberRemoval::Absent, |_| MemberRemoval::Logged)
            }
            _ => match self.remove(name, tombstones) {
                true => MemberRemoval::Done,
                false => MemberRemoval::Absent,
            },
        }
    }

    pub fn contains(&self, name: &[u8]) -> bool {
        either!(self, members => members.contains(name))
    }

    /// The tag of the latest write of a live member.
    pub fn latest_tag(&self, name: &[u8]) -> Option<Tag> {
        either!(self, members => members.latest_tag(name))
    }

    /// Gives the collection the form that has an index, which it keeps if the index asks for that.
    pub fn build_index(&mut self) {
        self.full_mut();
    }

    /// The value and the deadline of a member whose increments can be removed without a tombstone,
    /// because the collection is packed and has none; `None` for any other member.
    pub fn removable_counts(&self, name: &[u8]) -> Option<(V, Option<u64>)> {
        let Compact::Packed(packed) = self else { return None };
        let is_removable = !packed.has_resets() && packed.value(name)?.is_counted();
        is_removable.then(|| packed.get(name).zip(packed.deadline_ms(name)))?
    }

    /// Runs `change` on the full form, and packs the collection again if possible.
    fn in_full<R>(&mut self, change: impl FnOnce(&mut Collection<V>) -> R) -> R {
        let result = change(self.full_mut());
        self.pack_if_clean();
        result
    }

    /// Packs a collection that has no tombstones. Finding out whether tombstones fit takes too long
    /// for every command and drain, so that waits for the next merge or garbage collection.
    pub(super) fn pack_if_clean(&mut self) {
        if matches!(self, Compact::Full(full) if !full.has_tombstones()) {
            self.shrink();
        }
    }
}

impl<V: Value> Members for Compact<V> {
    fn kind(&self) -> Kind {
        V::KIND
    }

    fn len(&self) -> usize {
        either!(self, members => members.len())
    }

    fn known_len(&self) -> usize {
        match self {
            Compact::Packed(packed) => packed.len() + packed.tombstone_counts().all,
            Compact::Full(full) => full.known_len(),
        }
    }

    fn as_full(&self) -> Option<&dyn FullMembers> {
        let Compact::Full(full) = self else { return None };
        Some(&**full)
    }

    fn created(&self) -> Stamp {
        match V::LEAVES_TOMBSTONES {
            true => either!(self, members => members.created()),
            false => Stamp::NEVER,
        }
    }

    fn digest(&self) -> u64 {
        either!(self, members => members.digest())
    }

    fn next_expiry_ms(&self) -> Option<u64> {
        either!(self, members => members.next_expiry_ms())
    }

    fn has_member_tombstones(&self) -> bool {
        match self {
            Compact::Packed(packed) => packed.tombstone_counts().all > 0,
            Compact::Full(full) => full.has_member_tombstones(),
        }
    }

    fn packed_reset_bytes(&self) -> usize {
        if let Compact::Packed(packed) = self { packed.reset_bytes() } else { 0 }
    }

    fn collect_in_place(&mut self, due: Due, whole: bool, max: usize) -> Option<CollectedMembers> {
        let Compact::Packed(packed) = self else { return None };
        packed.collect(due, whole, max)
    }

    fn delete_in_place(&mut self, tombstones: Tombstones) -> Option<()> {
        match (self, tombstones) {
            (Compact::Packed(packed), Tombstones::Keep(gc_cycle)) => packed.reset(gc_cycle),
            _ => None,
        }
    }

    fn tombstones_hash(&self) -> u64 {
        match self {
            Compact::Packed(packed) if !packed.has_resets() && !packed.is_empty() => 0,
            Compact::Packed(packed) => {
                hash_of_resets(packed.reset_digest(), packed.is_empty(), packed.reset_tags())
            }
            Compact::Full(full) => full.tombstones_hash(),
        }
    }

    fn heap_bytes(&self) -> usize {
        either!(self, members => members.heap_bytes())
    }

    fn load_members(&self, names: &mut dyn Iterator<Item = &[u8]>) {
        if let Compact::Full(full) = self {
            full.members.load_members(names);
        }
    }

    fn has_live_member(&self, now_ms: u64) -> bool {
        either!(self, members => members.has_live_member(now_ms))
    }

    fn purge_some_expired(
        &mut self,
        now_ms: u64,
        tombstones: Tombstones,
        max: usize,
        visit: &mut dyn FnMut(&[u8]),
    ) -> usize {
        let is_due = |next_ms: Option<u64>| next_ms.is_some_and(|at_ms| at_ms <= now_ms);
        if let Compact::Packed(packed) = self
            && is_due(packed.next_expiry_ms())
        {
            packed.renew_expiry();
        }
        if !is_due(self.next_expiry_ms()) {
            return 0;
        }
        match self {
            Compact::Packed(packed)
                if !V::LEAVES_TOMBSTONES
                    || tombstones == Tombstones::Drop && !packed.has_resets() =>
            {
                packed.drop_expired(now_ms, max, visit)
            }
            _ => self.in_full(|full| full.purge_some_expired(now_ms, tombstones, max, visit)),
        }
    }

    fn is_fully_expired(&self) -> bool {
        !V::LEAVES_TOMBSTONES
            && self.is_empty()
            && !matches!(self, Compact::Full(it) if !it.is_blank())
    }

    fn to_collections(&self) -> Collections {
        self.clone().into()
    }

    fn take_delta(&mut self, me: Replica) -> Collections {
        if let Compact::Packed(packed) = self
            && let Some(part) = packed.take_delta(me)
        {
            return Box::new(part).into();
        }
        Box::new(self.full_mut().take_delta(me)).into()
    }

    fn part_from(
        &self,
        cursor: Option<&MemberCursor>,
        count: usize,
    ) -> Option<(Collections, MemberCursor)> {
        let Compact::Full(full) = self else { return None };
        let (part, next) = Collection::part_from(full, cursor, count);
        Some((Box::new(part).into(), next))
    }

    fn take_part(&mut self, max: usize) -> Option<Collections> {
        let Compact::Full(full) = self else { return None };
        Some(Box::new(Collection::take_part(full, max)?).into())
    }

    fn part(&self, delta: &Collections) -> Collections {
        let Compact::Full(full) = self else { return self.to_collections().part(delta) };
        delta.get().map(|delta| Box::new(Collection::part(full, delta)).into()).unwrap_or_default()
    }

    fn shrink(&mut self) {
        let is_busy = |full: &Collection<V>| {
            full.len() > BUSY_PACKED_MAX
                && full.tracking.as_ref().is_some_and(|it| it.busy().is_some())
        };
        if let Compact::Full(full) = self
            && !is_busy(full)
            && let Some(packed) = Packed::of(full)
        {
            *self = Compact::Packed(packed);
        }
    }

    fn merge_delta(
        &mut self,
        delta: &MembersDelta<'_>,
        tombstones: Tombstones,
        has_peers: bool,
    ) -> Option<Merged> {
        Some(self.merge(V::delta_in(delta)?, tombstones, has_peers))
    }

    fn may_need_amendment(&self, delta: &MembersDelta<'_>) -> bool {
        V::delta_in(delta).is_some_and(|delta| Compact::may_need_amendment(self, delta))
    }

    fn begin_delta(&mut self, me: Replica, has_peers: bool) -> bool {
        match self {
            Compact::Packed(packed) => packed.begin_delta(me),
            Compact::Full(full) => full.begin_delta(me, has_peers),
        }
    }

    fn encode_delta(&self, out: &mut Encoder) {
        either!(self, members => members.encode_delta(out));
    }

    fn encode_all(&self, out: &mut Encoder) {
        match self {
            Compact::Packed(packed) => packed.encode_parts(out, true, |_, _| None),
            Compact::Full(full) => FullMembers::encode(&**full, out),
        }
    }

    fn finish_delta(&mut self) {
        either!(self, members => members.finish_delta());
        self.pack_if_clean();
    }

    fn reports_nothing(&self) -> bool {
        match self {
            Compact::Packed(packed) => packed.reports_nothing(),
            Compact::Full(full) => full.is_reported(),
        }
    }

    fn drop_member(&mut self, name: &[u8]) {
        match self {
            Compact::Packed(packed) if !packed.has_resets() => _ = packed.remove(name),
            _ => self.full_mut().drop_member(name),
        }
    }

    fn mark_all_unsent(&mut self, tombstones: Tombstones) {
        match self {
            Compact::Packed(packed) if packed.is_tracked() => packed.mark_all_unsent(),
            _ => self.in_full(|full| full.mark_all_unsent(tombstones)),
        }
    }
}
