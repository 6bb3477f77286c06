//! Small collections in one block of memory.
//!
//! Most sets and hashes have a handful of members. A table, an index and the tracking of changes
//! would take ten times the memory of these members. A [`Packed`] collection has no tombstones, and
//! everything else that a [`Collection`] holds can be computed from its block:
//!
//! | bytes | contents |
//! |---|---|
//! | 1 | number of members |
//! | 1 | flags: [`DEADLINES`], [`REWRITTEN`], [`LOGGED`]; and [`REMOVALS`] |
//! | 10 or more | stamps and replicas ([`header`]) |
//! | | the members, in the order of their positions ([`record`]) |
//!
//! Numbers are little-endian. The block exists only in memory, so its format may change.

mod body;
mod counts;
mod header;
mod in_place;
mod merge;
mod record;
mod sequence;
pub(super) mod table;
mod value;
mod write;

pub(super) use header::REPLICAS_MAX;
pub use value::PackedValue;
pub(super) use value::plain_bytes;
pub(crate) use value::{Packer, Unpacker};

use super::dots::Dot;
use super::member::Member;
use super::tracking::{self, DeltaTracking};
use super::{Collection, Expiry, Index, Value};
use crate::LocalContribution;
use body::PackedHeader;
use headcount_base::{Name, Replica, SlimBytes, Stamp, Tag, prefetch};
use record::{PackedRecord, PackedRecords};
use std::marker::PhantomData;

/// The maximum number of members. Beyond it, a linear search is slower than a hash table.
pub(super) const MEMBERS_MAX: usize = 128;
/// The maximum length of a sequence in one block. It is limited because each change moves all later
/// records.
pub(super) const BLOCK_BYTES_MAX: usize = 8 << 10;
/// The estimated average length of a record.
const RECORD_BYTES: usize = 24;
const MEMBERS: usize = 0;
const FLAGS: usize = 1;

/// The flag that says that some member may have a deadline.
const DEADLINES: u8 = 2;
/// The flag that says that the next delta is the whole collection, as after a removal without a
/// tombstone.
const REWRITTEN: u8 = 4;
/// The flag that says that deltas go only to a log, which needs no baselines.
const LOGGED: u8 = 8;
/// The bits that count the members removed without tombstones since the last delta, each of which
/// the log records. When the count overflows, the collection is marked [`REWRITTEN`].
const REMOVALS: u8 = 0xF0;
const ONE_REMOVAL: u8 = 0x10;

/// A small collection without tombstones, in one block of memory. An empty block is an empty
/// collection.
#[derive(Clone, Debug)]
pub struct Packed<V> {
    block: SlimBytes,
    values: PhantomData<fn() -> V>,
}

impl<V> Default for Packed<V> {
    fn default() -> Self {
        Packed { block: SlimBytes::default(), values: PhantomData }
    }
}

impl<V: Value> Packed<V> {
    pub const MAX_LEN: usize = MEMBERS_MAX;

    /// Packs a collection. Returns `None` if it is too large, or has tombstones, unsent changes or
    /// a causal gap.
    pub(crate) fn of(full: &Collection<V>) -> Option<Packed<V>> {
        // As after a merge in place, any collection but a stream may be packed and empty.
        let is_small = (usize::from(V::IS_STREAM)..=V::PACKED_MAX).contains(&full.len());
        if !is_small || full.has_tombstones() || full.index.is_kept() {
            return None;
        }
        let is_settled = |it: &DeltaTracking| !it.has_gap() && it.has_no_changes();
        if !full.tracking.as_deref().is_none_or(is_settled) || Packed::is_too_long(full) {
            return None;
        }
        let mut packed = Packed::new(full.created, full.tracking.is_some());
        if let Some(tracking) = &full.tracking {
            if tracking.seen.iter().nth(1).is_some()
                && let Some(creator) = full.live().find_map(|(_, it)| creator_of(&it, full.created))
            {
                packed.index_of(creator)?;
            }
            packed.set_tracking(tracking)?;
        }
        for (_, member) in full.live() {
            packed.add_replicas_of(&member)?;
            // The packed form would take a later dot of this node for an unsent change.
            (!is_changed(&member, packed.drained())).then_some(())?;
        }
        let (header, mut records) =
            (packed.header(), Vec::with_capacity(RECORD_BYTES * full.len()));
        for (name, member) in full.in_order() {
            record::append(&mut records, &name, &member, None, &header)?;
            if V::IS_SEQUENCE && records.len() > BLOCK_BYTES_MAX {
                return None;
            }
        }
        packed.block.append(&records);
        packed.block[MEMBERS] = full.len() as u8;
        if full.next_expiry_ms().is_some() {
            packed.renew_expiry();
        }
        Some(packed)
    }

    /// Whether the values of a collection are too long to be packed. Every drain and merge of a
    /// full collection tries to pack it, and this finds out without decoding a member.
    fn is_too_long(full: &Collection<V>) -> bool {
        let values = full.members.iter().map(|member| member.value());
        let mut lengths = values.map(|value| value.either(|it| it.bytes.len(), V::heap_bytes));
        match V::IS_SEQUENCE {
            true => lengths.sum::<usize>() > BLOCK_BYTES_MAX,
            false => !V::PACKS_LONG_MEMBERS && lengths.any(|len| len >= usize::from(u8::MAX)),
        }
    }

    /// Converts the collection into its full form.
    pub fn to_collection(&self) -> Collection<V> {
        let mut full = Collection { created: self.created(), ..Collection::default() };
        full.tracking = self.tracking();
        let (header, drained) = (self.header(), self.drained());
        for record in self.records() {
            let member: Member<V> = record.member(&header);
            let is_changed = is_changed(&member, drained);
            let name = record.full_name::<V>(&header);
            full.put(&name, member);
            if let (true, Some(tracking)) = (is_changed, &mut full.tracking) {
                tracking.note(&name, usize::MAX);
                if let Some(baseline) = baseline_of::<V>(record, &header, drained.replica) {
                    tracking.note_baseline(&name, baseline);
                }
            }
        }
        full
    }

    /// The causal context and the drained stamp as a [`DeltaTracking`], without the names of
    /// changed members.
    pub(super) fn tracking(&self) -> Option<Box<DeltaTracking>> {
        let mut tracking = self.is_tracked().then(Box::<DeltaTracking>::default)?;
        for (replica, seen) in self.replicas() {
            tracking.raise_seen(replica, seen);
        }
        tracking.drained = self.drained();
        if self.is_rewritten() {
            tracking.note_all();
        }
        Some(tracking)
    }

    /// Stores the state that [`Packed::tracking`] returns. Returns `None` if it has too many
    /// replicas.
    pub(super) fn set_tracking(&mut self, tracking: &DeltaTracking) -> Option<()> {
        for (replica, seen) in tracking.seen.iter() {
            let index = self.index_of(replica)?;
            self.put_seen(index, *seen);
        }
        let drained = tracking.drained;
        if drained.replica != Replica::NOBODY {
            let by = self.index_of(drained.replica)?;
            self.put_drained(by, drained.stamp);
        }
        if tracking.is_all_unsent() {
            self.block[FLAGS] |= REWRITTEN;
        }
        Some(())
    }

    /// The number of live members, expired ones included.
    pub fn len(&self) -> usize {
        self.byte_at(MEMBERS).into()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn contains(&self, name: &[u8]) -> bool {
        self.find(name).is_some()
    }

    /// Whether the member has a live dot of the replica `by`.
    pub fn has_added(&self, name: &[u8], by: Replica) -> bool {
        let Some(index) = self.known_index_of(by) else { return false };
        let is_by = |record: PackedRecord<'_>| {
            record.body().is_written_after(Stamp::NEVER, 1 << index, self.created())
        };
        self.find(name).is_some_and(is_by)
    }

    /// The names of the members, in the order of their positions.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        self.records().map(|record| record.name())
    }

    /// The member at a position. Positions change with every removal.
    pub fn at(&self, position: usize) -> Option<&[u8]> {
        self.records().nth(position).map(|record| record.name())
    }

    pub fn get(&self, name: &[u8]) -> Option<V> {
        Some(V::unpack(&self.find(name)?.body().unpacker(&self.header())))
    }

    /// The names and the packed values of the members, in the order of their positions.
    pub fn values(&self) -> impl ExactSizeIterator<Item = (&[u8], PackedValue<'_>)> + Clone {
        self.records().map(|record| (record.name(), record.body().value()))
    }

    pub fn value(&self, name: &[u8]) -> Option<PackedValue<'_>> {
        self.find(name).map(|record| record.body().value())
    }

    /// The deadline of a member: `None` if it does not exist, `Some(None)` if it has no deadline.
    pub fn deadline_ms(&self, name: &[u8]) -> Option<Option<u64>> {
        Some(self.deadline_of(self.find(name)?))
    }

    /// Whether any member is alive at `now_ms`.
    pub(crate) fn has_live_member(&self, now_ms: u64) -> bool {
        let mut deadlines = self.records().map(|record| self.deadline_of(record));
        deadlines.any(|at_ms| at_ms.is_none_or(|at_ms| at_ms > now_ms))
    }

    /// The sum of the digests of all members. It is 0 on a node that drops tombstones.
    pub(crate) fn digest(&self) -> u64 {
        if !self.is_tracked() {
            return 0;
        }
        self.members()
            .fold(0, |sum, (name, member)| sum.wrapping_add(tracking::digest_of(&name, &member)))
    }

    /// Visits the baselines: for each member that this node has incremented since the last delta,
    /// its contribution before these increments.
    pub(crate) fn for_each_baseline(&self, visit: &mut dyn FnMut(&[u8], &LocalContribution)) {
        for record in self.records().filter(|record| record.body().has_baseline()) {
            let baseline = baseline_of::<V>(record, &self.header(), self.drained().replica);
            baseline.inspect(|baseline| visit(record.name(), baseline));
        }
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.block.len()
    }

    /// Prefetches the beginning and the end of the block into the CPU cache.
    pub fn load(&self) {
        prefetch(&*self.block);
    }

    pub(super) fn members(&self) -> impl Iterator<Item = (Name, Member<V>)> {
        self.unpacked(self.records())
    }

    fn unpacked<'a>(
        &self,
        records: impl Iterator<Item = PackedRecord<'a>>,
    ) -> impl Iterator<Item = (Name, Member<V>)> {
        let header = self.header();
        records.map(move |record| {
            (Name::from_slice(&record.full_name::<V>(&header)), record.member(&header))
        })
    }

    fn deadline_of(&self, record: PackedRecord<'_>) -> Option<u64> {
        self.next_expiry_ms()?;
        self.expiry_of(record).at_ms
    }

    #[inline]
    fn expiry_of(&self, record: PackedRecord<'_>) -> Expiry {
        let body = record.body();
        if body.has_no_expiry() {
            return Expiry::NONE;
        }
        body.only_dot(self.created())
            .map_or_else(|| body.expiry::<V>(&self.header()), |it| it.expiry)
    }

    /// Adds the replicas of a member to the header. Returns `None` if that is full.
    fn add_replicas_of(&mut self, member: &Member<V>) -> Option<()> {
        member.dots().iter().try_for_each(|dot| self.index_of(dot.replica).map(drop))?;
        // If the header has no room for these, packing the member fails.
        member.value.for_each_writer(&mut |writer| _ = self.index_of(writer));
        Some(())
    }

    fn is_rewritten(&self) -> bool {
        self.byte_at(FLAGS) & REWRITTEN != 0
    }

    fn records(&self) -> PackedRecords<'_> {
        PackedRecords { block: &self.block, at: self.records_at(), left: self.len() }
    }

    fn find(&self, name: &[u8]) -> Option<PackedRecord<'_>> {
        self.locate(name).ok().map(|(_, record)| record)
    }

    fn byte_at(&self, at: usize) -> u8 {
        self.block.get(at).copied().unwrap_or_default()
    }
}

/// The writer of a member that has no deadline and dates from the creation of its collection. That
/// replica comes first in the header, so that the records of such members need not store their dot.
fn creator_of<V: Value>(member: &Member<V>, created: Stamp) -> Option<Replica> {
    let [dot] = member.dots() else { return None };
    (dot.stamp == created && member.deadline_ms().is_none()).then_some(dot.replica)
}

/// The contribution of `me` before its unsent increments, if the record stores that baseline.
fn baseline_of<V: Value>(
    record: PackedRecord<'_>,
    header: &PackedHeader,
    me: Replica,
) -> Option<LocalContribution> {
    let value = record.body().baseline()?;
    Some(V::unpack_own(&Unpacker { value, latest: Tag::default(), header }, me))
}

/// Whether the member was changed after the last delta was taken.
fn is_changed<V: Value>(member: &Member<V>, drained: Tag) -> bool {
    let is_new =
        |dot: &Dot| dot.stamp > drained.stamp && drained.replica.has_written_as(dot.replica);
    member.dots().iter().any(is_new)
}
