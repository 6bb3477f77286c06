//! Values of members as bytes in a packed collection.

use super::body::{self, PackedHeader};
use crate::collection::{Member, Value};
use headcount_base::codec::{Reader, put_signed, put_varint};
use headcount_base::{Stamp, Tag};

/// The bytes of a value, and the kind that says how to read them.
#[derive(Clone, Copy, Debug)]
pub struct PackedValue<'a> {
    /// The encoding of the bytes, from 0 to 3. Each type of value defines its own kinds.
    pub(crate) kind: u8,
    pub bytes: &'a [u8],
    /// The name of the member, as its record has it.
    pub(crate) name: &'a [u8],
}

/// Writes a value at the end of its member's record.
pub struct Packer<'p> {
    pub(in crate::collection) out: &'p mut Vec<u8>,
    /// The name of the member.
    pub(crate) name: &'p [u8],
    /// The tag of the member's latest dot. Most values were written with it, so it need not be
    /// stored again.
    pub(crate) latest: Tag,
    pub(in crate::collection) header: &'p PackedHeader,
}

/// Reads the value of a member.
pub struct Unpacker<'p> {
    pub(crate) value: PackedValue<'p>,
    /// The tag of the member's latest dot.
    pub(crate) latest: Tag,
    pub(in crate::collection) header: &'p PackedHeader,
}

/// The tag of a member's only dot, and its packed value, which must refer to no replica. Returns
/// `None` if the member has more state, or unless the kind of the value is 0.
pub(crate) fn plain_bytes<V: Value>(member: &Member<V>) -> Option<(Tag, Vec<u8>)> {
    let (mut out, header) = (Vec::new(), &PackedHeader::default());
    let kind = member.value.pack(&mut Packer {
        out: &mut out,
        name: &[],
        latest: Tag::default(),
        header,
    })?;
    (kind == 0).then_some((member.only_tag()?, out))
}

impl<'p> Packer<'p> {
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    pub(crate) fn varint(&mut self, value: u64) {
        put_varint(self.out, value);
    }

    /// Writes a tag. Returns `None` if the header lacks its replica.
    pub(crate) fn tag(&mut self, tag: Tag) -> Option<()> {
        put_varint(self.out, self.header.index_of(tag.replica)?.into());
        self.stamp(tag.stamp);
        Some(())
    }

    pub(crate) fn stamp(&mut self, stamp: Stamp) {
        body::put_stamp(self.out, stamp, self.header.base);
    }

    /// Writes a number as the last part of a value. Integers take few bytes, other numbers eight.
    pub(crate) fn number(&mut self, number: f64) {
        const SHORT: f64 = (1u64 << 47) as f64;
        let is_short = number as i64 as f64 == number && number.abs() < SHORT;
        if is_short && !(number == 0.0 && number.is_sign_negative()) {
            put_signed(self.out, number as i64);
        } else {
            self.out.extend(number.to_le_bytes());
        }
    }

    /// Writes a number after its length, so that others can follow it.
    pub(crate) fn number_with_len(&mut self, number: f64) {
        let at = self.out.len();
        self.out.push(0);
        self.number(number);
        self.out[at] = (self.out.len() - at - 1) as u8;
    }
}

impl<'p> Unpacker<'p> {
    pub(crate) fn reader(&self) -> Reader<'p> {
        Reader::new(self.value.bytes)
    }

    /// The number of replicas that have written the collection.
    pub(crate) fn replicas(&self) -> usize {
        self.header.replicas.len()
    }

    pub(crate) fn tag(&self, reader: &mut Reader<'_>) -> Tag {
        let replica = self.header.replica(reader.varint().unwrap_or_default() as u16);
        Tag::new(self.stamp(reader), replica)
    }

    pub(crate) fn stamp(&self, reader: &mut Reader<'_>) -> Stamp {
        body::read_stamp(reader, self.header.base)
    }
}

impl<'a> PackedValue<'a> {
    /// Whether the value has increments. The kinds 0 and 1 are values that were only written.
    pub fn is_counted(&self) -> bool {
        self.kind > 1
    }

    /// A reader of the bytes that follow the tag with which the value begins.
    pub(crate) fn after_tag(&self) -> Reader<'a> {
        let mut reader = Reader::new(self.bytes);
        PackedValue::skip_tag(&mut reader);
        reader
    }

    pub(crate) fn skip_tag(reader: &mut Reader<'_>) {
        let _ = reader.varint();
        PackedValue::skip_stamp(reader);
    }

    /// Reads a stamp that is relative to the `base` of its collection.
    #[inline]
    pub(crate) fn read_stamp(reader: &mut Reader<'_>, base: Stamp) -> Stamp {
        body::read_stamp(reader, base)
    }

    #[inline(always)]
    pub(crate) fn skip_stamp(reader: &mut Reader<'_>) {
        match reader.rest().first() {
            Some(0) => _ = reader.byte(),
            _ => reader.skip_varints(2),
        }
    }

    /// Reads the number that is the last part of a value.
    #[inline]
    pub(crate) fn read_number(mut reader: Reader<'_>) -> f64 {
        match <[u8; 8]>::try_from(reader.rest()) {
            Ok(bytes) => f64::from_le_bytes(bytes),
            Err(_) => reader.signed().unwrap_or_default() as f64,
        }
    }
}
