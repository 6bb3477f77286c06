//! The commonest delta of a hash: one replica's count of one field. It is encoded as any other, but
//! read and merged without building a member.

use super::CollectionDelta;
use super::member::Member;
use super::tracking::DotRange;
use super::wire::{CollectionHead, encode_member};
use crate::wire::Encoder;
use crate::{LoneCount, MembersDelta};
use headcount_base::{Stamp, Tag};

/// The delta of a hash in which a replica has only added to its count of one field.
#[derive(Clone, Copy, Debug)]
pub struct CountDelta<'a> {
    /// The stamp at which the hash was created.
    pub(super) created: Stamp,
    /// The range ends with the dot of the count.
    pub(super) range: DotRange,
    pub(super) name: &'a [u8],
    pub(super) count: LoneCount,
}

impl<'a> CountDelta<'a> {
    pub(crate) fn name(&self) -> &'a [u8] {
        self.name
    }

    /// The tag of the count's dot.
    pub(super) fn tag(&self) -> Tag {
        Tag::new(self.range.upto, self.range.replica)
    }

    pub(crate) fn max_stamp(&self) -> Stamp {
        self.created.max(self.range.upto).max(self.count.created).max(self.count.cell.opened)
    }

    /// The same delta in its general form.
    pub fn to_members(&self) -> MembersDelta<'a> {
        MembersDelta::Hash(CollectionDelta {
            created: self.created,
            dot_range: Some(self.range),
            members: vec![(self.name, Member::of_count(self.tag(), self.count))],
            ..CollectionDelta::default()
        })
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        let CountDelta { created, range, name, count } = *self;
        let dot_range = Some(range);
        CollectionHead { created, reset_vector: None, seen: None, dot_range, members: 1 }
            .encode(out);
        encode_member(out, name, &Member::of_count(self.tag(), count));
    }
}
