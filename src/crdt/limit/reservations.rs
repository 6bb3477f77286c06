//! What one taker has taken.

use super::Limit;
use super::index::Ends;
use super::bucket::{Bucket, BucketWriter, Buckets, put_buckets};
use super::holder::Taker;
use crate::wire::{Decoder, Encoder};
use crate::{Delivery, Key, MemberDeadline, PackedValue, Packer, Unpacker, Value, Write};
use headcount_base::codec::Malformed;
use headcount_base::limit::Portion;
use headcount_base::{Stamp, Tag};
use xxhash_rust::xxh3::Xxh3Default;

/// What a taker has taken, as of its latest write.
///
/// Only one replica writes to a window, and it has all that it has ever written. So of two states
/// the later one is complete, but for what a deletion has forgotten meanwhile. What a name holds is
/// replaced as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Taken {
    tag: Tag,
    is_window: bool,
    /// As [`put_buckets`] has written them.
    buckets: Box<[u8]>,
}

/// Maximum number of buckets in a window. If there were more, the earliest ones would end together.
const BUCKETS_MAX: usize = 128;
/// Maximum length of a bucket.
const BUCKET_BYTES_MAX: usize = 30;

/// The kind in packed collections is the sum of these.
const OF_NAME: u8 = 1;
const WITH_TAG: u8 = 2;

impl Taken {
    /// What a name holds since the write with this tag.
    pub fn by_name(tag: Tag, portion: Portion) -> Taken {
        Taken { tag, is_window: false, buckets: put_buckets(&[Bucket::of(portion)]).into() }
    }

    /// Adds an amount to a window, and drops what has ended.
    pub fn add(&mut self, tag: Tag, portion: Portion, now_ms: u64) {
        let (buckets, _) = Taken::added(&self.buckets, portion, now_ms);
        *self = Taken { tag, is_window: true, buckets: buckets.into() };
    }

    /// The packed value of a window after adding an amount, and when the last portion ends.
    pub fn added(window: &[u8], portion: Portion, now_ms: u64) -> (Vec<u8>, u64) {
        let mut out = BucketWriter::new(window.len() + BUCKET_BYTES_MAX);
        let (mut new, mut count) = (Some(portion), 0);
        for mut bucket in Buckets::new(window).filter(|bucket| bucket.ends_ms > now_ms) {
            if let Some(portion) = new.take_if(|portion| portion.ends_ms <= bucket.ends_ms) {
                if portion.ends_ms == bucket.ends_ms {
                    bucket.add(portion.amount, 0);
                } else {
                    out.put(Bucket::of(portion));
                }
            }
            out.put(bucket);
            count += 1;
        }
        new.into_iter().for_each(|portion| out.put(Bucket::of(portion)));
        match count < BUCKETS_MAX {
            true => (out.bytes, out.last_ms),
            false => (join_earliest(&out.bytes), out.last_ms),
        }
    }

    pub fn tag(&self) -> Tag {
        self.tag
    }

    pub fn portions(&self) -> impl Iterator<Item = Portion> + Clone {
        Buckets::new(&self.buckets).map(Bucket::portion)
    }

    /// The portions of a packed value.
    pub fn packed_portions(value: PackedValue<'_>) -> impl Iterator<Item = Portion> + Clone {
        Buckets::new(Taken::packed_buckets(value)).map(Bucket::portion)
    }

    /// The buckets of a packed value, which [`Taken::added`] takes.
    pub fn packed_buckets(value: PackedValue<'_>) -> &[u8] {
        if value.kind & WITH_TAG == 0 { value.bytes } else { value.after_tag().rest() }
    }

    /// The buckets, which [`Taken::added`] takes.
    pub fn buckets(&self) -> &[u8] {
        &self.buckets
    }

    /// Notes what another state has forgotten.
    fn forget_with(&mut self, other: &Taken) {
        if !self.is_window {
            // Of a name, either the whole write is forgotten or nothing.
            if other.tag == self.tag && other.buckets.is_empty() {
                self.buckets = Box::default();
            }
            return;
        }
        let mut forgotten = Buckets::new(&other.buckets).filter(|it| it.forgotten > 0).peekable();
        if forgotten.peek().is_none() {
            return;
        }
        let mut buckets: Vec<Bucket> = Buckets::new(&self.buckets).collect();
        for theirs in forgotten {
            match buckets.binary_search_by_key(&theirs.ends_ms, |mine| mine.ends_ms) {
                Ok(at) => buckets[at].forget(theirs.forgotten),
                // A complete state lacks only buckets that have ended.
                Err(at) if self.tag == Tag::NEVER => buckets.insert(at, theirs),
                Err(_) => {}
            }
        }
        self.buckets = put_buckets(&buckets).into();
    }
}

/// Joins the earliest of too many buckets.
fn join_earliest(buckets: &[u8]) -> Vec<u8> {
    let mut buckets: Vec<Bucket> = Buckets::new(buckets).collect();
    while buckets.len() > BUCKETS_MAX {
        let first = buckets.remove(0);
        buckets[0].add(first.taken, first.forgotten);
    }
    put_buckets(&buckets)
}

impl Value for Taken {
    const COUNTS: bool = true;
    const LEAVES_TOMBSTONES: bool = false;
    // The window of a busy limit has 65 buckets of four bytes or more.
    const PACKS_LONG_MEMBERS: bool = true;

    type Index = Ends;
    type Series = ();

    /// A copy has one window, of the replica that has made it. Those of others would meet what is
    /// forgotten of an earlier copy.
    fn joined(key: &Key, write: &Write) -> Box<Limit> {
        // A reader, who writes nothing, sees who has taken what.
        let is_copy = write.tag != Tag::NEVER;
        let (mut joined, mut window) = (Box::<Limit>::default(), Taken::default());
        for limit in key.members::<Taken>(write.now_ms) {
            for name in limit.iter() {
                let taken = limit.get(name).unwrap_or_default();
                let deadline = MemberDeadline::Set(limit.deadline_ms(name).flatten());
                let is_window = matches!(Taker::of(name), Some(Taker::Window { .. }));
                if is_copy && is_window {
                    taken.portions().for_each(|it| window.add(write.tag, it, write.now_ms));
                    continue;
                }
                joined.change(write, name, deadline, |all| {
                    all.merge(&taken);
                    all.tag = all.tag.max(write.tag);
                });
            }
        }
        if !window.buckets.is_empty() {
            let taker = Taker::Window { replica: write.replica(), opened: write.stamp() };
            let deadline = MemberDeadline::Set(window.portions().map(|held| held.ends_ms).max());
            joined.change(write, &taker.to_name(), deadline, |all| *all = window);
        }
        joined
    }

    fn is_blank(&self) -> bool {
        *self == Taken::default()
    }

    /// Another node may have replaced what a name holds. That is not this node's to bring back.
    fn undelivered(&self, delivered: &Delivery<'_>, _theirs: Option<&Taken>) -> Taken {
        if self.is_window || delivered.lacks(self.tag) { self.clone() } else { Taken::default() }
    }

    /// A window remembers what is forgotten, because its replica may be adding to the same buckets.
    /// A name keeps the tag, so that no earlier write counts again.
    fn forget(&mut self) {
        if !self.is_window {
            self.buckets = Box::default();
            return;
        }
        let mut buckets: Vec<Bucket> = Buckets::new(&self.buckets).collect();
        buckets.iter_mut().for_each(|bucket| bucket.forget(bucket.taken));
        self.buckets = put_buckets(&buckets).into();
    }

    fn merge(&mut self, other: &Taken) {
        if other.tag > self.tag || self.is_blank() {
            let earlier = std::mem::replace(self, other.clone());
            self.forget_with(&earlier);
        } else {
            self.forget_with(other);
        }
    }

    /// The parts that are forgotten. Without a tag, a window is not taken for complete.
    fn only_tombstones(&self) -> Taken {
        if !self.is_window {
            let is_forgotten = self.buckets.is_empty();
            return if is_forgotten { self.clone() } else { Taken::default() };
        }
        let forgotten = Buckets::new(&self.buckets).filter(|bucket| bucket.forgotten > 0);
        let forgotten: Vec<Bucket> =
            forgotten.map(|bucket| Bucket { taken: bucket.forgotten, ..bucket }).collect();
        if forgotten.is_empty() {
            return Taken::default();
        }
        Taken {
            tag: Tag::NEVER,
            is_window: self.is_window,
            buckets: put_buckets(&forgotten).into(),
        }
    }

    fn digest(&self, seed: u64) -> u64 {
        let mut hash = Xxh3Default::new();
        hash.update(&seed.to_le_bytes());
        hash.update(&self.tag.stamp.0.to_le_bytes());
        hash.update(&self.tag.replica.node.to_le_bytes());
        hash.update(&self.tag.replica.epoch.to_le_bytes());
        hash.update(&self.buckets);
        hash.digest()
    }

    fn max_stamp(&self) -> Stamp {
        self.tag.stamp
    }

    fn heap_bytes(&self) -> usize {
        self.buckets.len()
    }

    fn encode(&self, out: &mut Encoder) {
        out.tag(self.tag);
        out.byte(u8::from(self.is_window));
        out.bytes(&self.buckets);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Taken, Malformed> {
        let (tag, is_window) = (from.tag()?, from.byte()? != 0);
        Ok(Taken { tag, is_window, buckets: from.bytes()?.into() })
    }

    fn pack(&self, out: &mut Packer<'_>) -> Option<u8> {
        let mut kind = if self.is_window { 0 } else { OF_NAME };
        if self.tag != out.latest() {
            out.tag(self.tag)?;
            kind += WITH_TAG;
        }
        out.bytes(&self.buckets);
        Some(kind)
    }

    fn unpack(from: &Unpacker<'_>) -> Taken {
        let mut reader = from.reader();
        let is_window = from.kind() & OF_NAME == 0;
        let tag = match from.kind() & WITH_TAG {
            0 => from.latest(),
            _ => from.tag(&mut reader),
        };
        Taken { tag, is_window, buckets: reader.rest().into() }
    }
}
