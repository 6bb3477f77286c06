//! The value of a stream's part: a register.

use super::{PartKind, Stream, StreamOrder, StreamSeries};
use crate::inline_bytes::InlineBytes;
use crate::wire::{Decoder, Encoder};
use crate::{Counting, Member, Mergeable, Packable, PackedValue};
use crate::{Packer, PartFold, RetiredWriters, Structure, Tombstones, Unpacker, Value, Write};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp, Tag};
use smallvec::SmallVec;
use xxhash_rust::xxh3::xxh3_64;

/// The value of a stream's part: a multi-value register of which the latest write is visible.
///
/// The last write of each replica is kept, because a removal covers only the writes that it has
/// observed. The latest of the remaining writes is visible then.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamPart {
    /// The last write of each replica, latest first.
    writes: SmallVec<PartWrite, 1>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct PartWrite {
    tag: Tag,
    body: InlineBytes<56>,
}

impl StreamPart {
    pub(crate) fn new(tag: Tag, body: &[u8]) -> StreamPart {
        StreamPart { writes: SmallVec::from([PartWrite { tag, body: body.into() }]) }
    }

    /// The tag of the visible write.
    pub fn tag(&self) -> Tag {
        self.writes.first().map_or(Tag::NEVER, |latest| latest.tag)
    }

    pub fn body(&self) -> &[u8] {
        self.writes.first().map_or(&[], |latest| &latest.body)
    }

    /// The body of a part that is packed.
    pub(super) fn packed_body(value: PackedValue<'_>) -> &[u8] {
        if value.kind == WITH_TAG { value.after_tag().rest() } else { value.bytes }
    }

    /// The last write of each replica with its contents, latest first.
    pub(super) fn writes(&self) -> impl DoubleEndedIterator<Item = (Tag, &[u8])> {
        self.writes.iter().map(|written| (written.tag, &*written.body))
    }

    /// Whether only one replica has written the part.
    pub(super) fn has_one_writer(&self) -> bool {
        self.writes.len() == 1
    }

    pub fn write(&mut self, write: &Write, body: &[u8]) {
        if write.tombstones == Tombstones::Drop {
            // Without peers and a log no write is concurrent, so earlier writes can never become
            // visible again.
            self.writes.clear();
        }
        // One command may write a part several times, all with one tag.
        self.writes.retain(|known| known.tag != write.tag);
        self.include(PartWrite { tag: write.tag, body: body.into() });
    }

    /// Adds a write, unless a later one of the same replica is known.
    fn include(&mut self, written: PartWrite) {
        let is_of_same = |known: &PartWrite| known.tag.replica == written.tag.replica;
        if let Some(at) = self.writes.iter().position(is_of_same) {
            if self.writes[at].tag >= written.tag {
                return;
            }
            self.writes.remove(at);
        }
        let at = self.writes.partition_point(|known| known.tag > written.tag);
        self.writes.insert(at, written);
    }
}

impl Member<StreamPart> {
    /// The tag and the body of a part that consists of one write and its dot.
    #[inline]
    pub(super) fn only_write(&self) -> Option<(Tag, &[u8])> {
        let [PartWrite { tag, body }] = &self.value.writes[..] else { return None };
        (self.only_tag() == Some(*tag)).then_some((*tag, &**body))
    }
}

/// The kinds of packed parts: without a tag of their own, and with one.
const WITH_LATEST_TAG: u8 = 0;
const WITH_TAG: u8 = 1;

impl Value for StreamPart {
    const STRUCTURE: Structure = Structure::Stream;

    type Index = StreamOrder;
    type Series = StreamSeries;

    fn merge_members(stream: &mut Stream, merge: impl FnOnce(&mut Stream)) {
        stream.expect_additions();
        let highest = stream.last_id();
        stream.index_mut().begin_merge(highest);
        merge(stream);
        let (index, series) = stream.index_and_series();
        index.end_merge(&series.entries);
    }

    fn fold_of(
        stream: &Stream,
        name: &[u8],
        retired: &RetiredWriters,
    ) -> Option<PartFold<StreamPart>> {
        stream.fold_of(name, retired)
    }

    fn has_in_series(stream: &Stream, writer: Replica) -> bool {
        stream.has_entries_of(writer)
    }

    /// All parts are long-lived and may be renewed, except entries, pending entries and tokens.
    fn is_renewable(name: &[u8]) -> bool {
        let passing = [PartKind::Entry, PartKind::Pending, PartKind::Token];
        !passing.iter().any(|kind| name.first() == Some(&(*kind as u8)))
    }
}

impl Mergeable for StreamPart {
    fn merge(&mut self, other: &StreamPart) {
        other.writes.iter().for_each(|written| self.include(written.clone()));
    }

    fn keep_writes_of(&mut self, is_kept: &dyn Fn(Replica) -> bool) {
        self.writes.retain(|written| is_kept(written.tag.replica));
    }

    fn reset(&mut self) {
        *self = StreamPart::default();
    }

    fn digest(&self, seed: u64) -> u64 {
        // Copying the few bytes of most parts is faster than hashing them piece by piece.
        let mut bytes = SmallVec::<u8, 256>::from(&seed.to_le_bytes());
        for PartWrite { tag, body } in &self.writes {
            let replica = u64::from(tag.replica.epoch) << 32 | u64::from(tag.replica.node);
            bytes.extend_from_slice_copy(
                [tag.stamp.0, replica].map(u64::to_le_bytes).as_flattened(),
            );
            bytes.extend_from_slice_copy(body);
        }
        xxh3_64(&bytes)
    }

    fn max_stamp(&self) -> Stamp {
        self.tag().stamp
    }
}

impl Counting for StreamPart {}

impl Packable for StreamPart {
    fn heap_bytes(&self) -> usize {
        let bodies: usize = self.writes.iter().map(|written| written.body.len()).sum();
        let spilled = if self.writes.spilled() { self.writes.capacity() } else { 0 };
        bodies + spilled * size_of::<PartWrite>()
    }

    fn encode(&self, out: &mut Encoder) {
        out.varint(self.writes.len() as u64);
        for PartWrite { tag, body } in &self.writes {
            out.tag(*tag);
            out.bytes(body);
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Result<StreamPart, Malformed> {
        let mut part = StreamPart::default();
        for _ in 0..from.varint()? {
            let written = PartWrite { tag: from.tag()?, body: from.bytes()?.into() };
            if part.writes.last().is_some_and(|later| later.tag <= written.tag) {
                return Err(Malformed("writes of a stream's part in the wrong order"));
            }
            part.writes.push(written);
        }
        Ok(part)
    }

    fn pack(&self, out: &mut Packer<'_>) -> Option<u8> {
        let [PartWrite { tag, body }] = &self.writes[..] else { return None };
        let kind = if *tag == out.latest { WITH_LATEST_TAG } else { WITH_TAG };
        if kind == WITH_TAG {
            out.tag(*tag)?;
        }
        out.bytes(body);
        Some(kind)
    }

    fn unpack(from: &Unpacker<'_>) -> StreamPart {
        let mut reader = from.reader();
        let tag = match from.value.kind {
            WITH_TAG => from.tag(&mut reader),
            _ => from.latest,
        };
        StreamPart::new(tag, reader.rest())
    }
}
