//! The reservations of one holder of a limit.

use super::Limit;
use super::bucket::{BucketReader, BucketWriter, LimitBucket, put_buckets};
use super::holder::LimitHolder;
use super::index::LimitIndex;
use crate::canonical::hash_tag;
use crate::wire::{Decoder, Encoder};
use crate::{Counting, Mergeable, Packable};
use crate::{Key, MemberDeadline, PackedValue, Packer, Structure, Unpacker, Value, Write};
use headcount_base::codec::Malformed;
use headcount_base::limit::Reservation;
use headcount_base::{Stamp, Tag};
use xxhash_rust::xxh3::Xxh3Default;

/// The reservations of a holder, as of its latest write.
///
/// Only one replica writes to a window, and it has all of its own writes. So of two states the
/// later one is complete, except for what a concurrent DEL has reset. The reservation of a named
/// holder is replaced as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HeldAmounts {
    tag: Tag,
    is_window: bool,
    /// The buckets, encoded by [`put_buckets`].
    buckets: Box<[u8]>,
}

/// The maximum number of buckets in a window. Beyond it, the earliest buckets are joined and expire
/// together.
const BUCKETS_MAX: usize = 128;
/// The maximum length of an encoded bucket.
const BUCKET_BYTES_MAX: usize = 30;

/// The flags that make up the kind of a packed value.
const OF_NAME: u8 = 1;
const WITH_TAG: u8 = 2;

impl HeldAmounts {
    /// Creates the value of a named holder with one reservation.
    pub fn by_name(tag: Tag, reservation: Reservation) -> HeldAmounts {
        HeldAmounts {
            tag,
            is_window: false,
            buckets: put_buckets(&[LimitBucket::of(reservation)]).into(),
        }
    }

    /// Adds a reservation to a window, and drops the expired ones.
    pub fn add(&mut self, tag: Tag, reservation: Reservation, now_ms: u64) {
        let (buckets, _) = HeldAmounts::added(&self.buckets, reservation, now_ms);
        *self = HeldAmounts::window(tag, buckets);
    }

    /// Creates a window with the buckets that [`HeldAmounts::added`] has returned.
    fn window(tag: Tag, buckets: Vec<u8>) -> HeldAmounts {
        HeldAmounts { tag, is_window: true, buckets: buckets.into() }
    }

    /// Returns the encoded buckets of a window after adding a reservation, and their last expiry
    /// time.
    pub fn added(window: &[u8], reservation: Reservation, now_ms: u64) -> (Vec<u8>, u64) {
        let mut out = BucketWriter::new(window.len() + BUCKET_BYTES_MAX);
        let (mut new, mut count) = (Some(reservation), 0);
        for mut bucket in BucketReader::new(window).filter(|bucket| bucket.expires_at_ms > now_ms) {
            if let Some(reservation) =
                new.take_if(|reservation| reservation.expires_at_ms <= bucket.expires_at_ms)
            {
                if reservation.expires_at_ms == bucket.expires_at_ms {
                    bucket.add(reservation.amount, 0);
                } else {
                    out.put(LimitBucket::of(reservation));
                }
            }
            out.put(bucket);
            count += 1;
        }
        new.into_iter().for_each(|reservation| out.put(LimitBucket::of(reservation)));
        match count < BUCKETS_MAX {
            true => (out.bytes, out.last_ms),
            false => (join_earliest(&out.bytes), out.last_ms),
        }
    }

    pub fn tag(&self) -> Tag {
        self.tag
    }

    pub fn reservations(&self) -> impl Iterator<Item = Reservation> + Clone {
        BucketReader::new(&self.buckets).map(LimitBucket::reservation)
    }

    /// The reservations of a packed value.
    pub fn packed_reservations(
        value: PackedValue<'_>,
    ) -> impl Iterator<Item = Reservation> + Clone {
        BucketReader::new(HeldAmounts::packed_buckets(value)).map(LimitBucket::reservation)
    }

    /// The encoded buckets of a packed value, as input for [`HeldAmounts::added`].
    pub fn packed_buckets(value: PackedValue<'_>) -> &[u8] {
        if value.kind & WITH_TAG == 0 { value.bytes } else { value.after_tag().rest() }
    }

    /// The encoded buckets, as input for [`HeldAmounts::added`].
    pub fn buckets(&self) -> &[u8] {
        &self.buckets
    }

    /// Merges the resets of another state.
    fn merge_resets(&mut self, other: &HeldAmounts) {
        if !self.is_window {
            // The write of a named holder is reset either as a whole or not at all.
            if other.tag == self.tag && other.buckets.is_empty() {
                self.buckets = Box::default();
            }
            return;
        }
        let mut reset = BucketReader::new(&other.buckets).filter(|it| it.reset > 0).peekable();
        if reset.peek().is_none() {
            return;
        }
        let mut buckets: Vec<LimitBucket> = BucketReader::new(&self.buckets).collect();
        for theirs in reset {
            match buckets.binary_search_by_key(&theirs.expires_at_ms, |mine| mine.expires_at_ms) {
                Ok(at) => buckets[at].reset(theirs.reset),
                // A complete state lacks only expired buckets, so the bucket is added only to a
                // state of tombstones, which has no tag.
                Err(at) if self.tag == Tag::NEVER => buckets.insert(at, theirs),
                Err(_) => {}
            }
        }
        self.buckets = put_buckets(&buckets).into();
    }
}

/// Joins the earliest buckets until no more than [`BUCKETS_MAX`] are left.
fn join_earliest(buckets: &[u8]) -> Vec<u8> {
    let mut buckets: Vec<LimitBucket> = BucketReader::new(buckets).collect();
    while buckets.len() > BUCKETS_MAX {
        let first = buckets.remove(0);
        buckets[0].add(first.taken, first.reset);
    }
    put_buckets(&buckets)
}

impl Value for HeldAmounts {
    const STRUCTURE: Structure = Structure::Reservations;

    type Index = LimitIndex;
    type Series = ();

    /// Joins all generations. A copy gets a single window, of the replica that makes it, because
    /// the resets of an earlier copy would apply to the windows of other replicas.
    fn joined(key: &Key, write: &Write) -> Box<Limit> {
        // A reader passes no tag, and sees the original holders.
        let is_copy = write.tag != Tag::NEVER;
        let (mut joined, mut window) = (Box::<Limit>::default(), HeldAmounts::default());
        for limit in key.members::<HeldAmounts>(write.now_ms) {
            for name in limit.iter() {
                let taken = limit.get(name).unwrap_or_default();
                let deadline = MemberDeadline::Set(limit.deadline_ms(name).flatten());
                let is_window = matches!(LimitHolder::of(name), Some(LimitHolder::Window { .. }));
                if is_copy && is_window {
                    taken.reservations().for_each(|it| window.add(write.tag, it, write.now_ms));
                    continue;
                }
                joined.change(write, name, deadline, |all| {
                    all.merge(&taken);
                    all.tag = all.tag.max(write.tag);
                });
            }
        }
        if !window.buckets.is_empty() {
            let holder = LimitHolder::Window { replica: write.replica(), opened: write.stamp() };
            let deadline =
                MemberDeadline::Set(window.reservations().map(|held| held.expires_at_ms).max());
            joined.change(write, &holder.to_name(), deadline, |all| *all = window);
        }
        joined
    }
}

impl Mergeable for HeldAmounts {
    /// Resets the observed reservations. A window keeps the reset amounts, because its replica may
    /// be adding to the same buckets. A named holder keeps its tag, so that no earlier write wins
    /// again.
    fn reset(&mut self) {
        if !self.is_window {
            self.buckets = Box::default();
            return;
        }
        let mut buckets: Vec<LimitBucket> = BucketReader::new(&self.buckets).collect();
        buckets.iter_mut().for_each(|bucket| bucket.reset(bucket.taken));
        self.buckets = put_buckets(&buckets).into();
    }

    fn merge(&mut self, other: &HeldAmounts) {
        if other.tag > self.tag || *self == HeldAmounts::default() {
            let earlier = std::mem::replace(self, other.clone());
            self.merge_resets(&earlier);
        } else {
            self.merge_resets(other);
        }
    }

    fn digest(&self, seed: u64) -> u64 {
        let mut hash = Xxh3Default::new();
        hash.update(&seed.to_le_bytes());
        hash_tag(&mut hash, self.tag);
        hash.update(&self.buckets);
        hash.digest()
    }

    fn max_stamp(&self) -> Stamp {
        self.tag.stamp
    }
}

impl Counting for HeldAmounts {
    const COUNTS: bool = true;

    /// Returns only the reset parts. A window is returned without a tag, so that no merge takes it
    /// for a complete state.
    fn only_tombstones(&self) -> HeldAmounts {
        if !self.is_window {
            let is_reset = self.buckets.is_empty();
            return if is_reset { self.clone() } else { HeldAmounts::default() };
        }
        let reset = BucketReader::new(&self.buckets).filter(|bucket| bucket.reset > 0);
        let reset: Vec<LimitBucket> =
            reset.map(|bucket| LimitBucket { taken: bucket.reset, ..bucket }).collect();
        if reset.is_empty() {
            return HeldAmounts::default();
        }
        HeldAmounts {
            tag: Tag::NEVER,
            is_window: self.is_window,
            buckets: put_buckets(&reset).into(),
        }
    }
}

impl Packable for HeldAmounts {
    fn heap_bytes(&self) -> usize {
        self.buckets.len()
    }

    fn encode(&self, out: &mut Encoder) {
        out.tag(self.tag);
        out.byte(u8::from(self.is_window));
        out.bytes(&self.buckets);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<HeldAmounts, Malformed> {
        let (tag, is_window) = (from.tag()?, from.byte()? != 0);
        Ok(HeldAmounts { tag, is_window, buckets: from.bytes()?.into() })
    }

    fn pack(&self, out: &mut Packer<'_>) -> Option<u8> {
        let mut kind = if self.is_window { 0 } else { OF_NAME };
        if self.tag != out.latest {
            out.tag(self.tag)?;
            kind += WITH_TAG;
        }
        out.bytes(&self.buckets);
        Some(kind)
    }

    fn unpack(from: &Unpacker<'_>) -> HeldAmounts {
        let mut reader = from.reader();
        let is_window = from.value.kind & OF_NAME == 0;
        let tag = match from.value.kind & WITH_TAG {
            0 => from.latest,
            _ => from.tag(&mut reader),
        };
        HeldAmounts { tag, is_window, buckets: reader.rest().into() }
    }
}
