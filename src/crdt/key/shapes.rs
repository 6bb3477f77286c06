//! The forms in which a key's changes are encoded and decoded. The common shapes need no [`Key`].

use super::{CellsDelta, Key};
use crate::wire::{Decoder, Encoder};
use crate::{
    Compact, Count, CountDelta, Counter, DeadlineRegister, Deletion, Field, Members, MembersDelta,
    Plain, StringDiff, StringPatch,
};
use headcount_base::{Replica, Stamp, Tag};
use std::borrow::Cow;

/// The changes of a key, in the form that is cheapest to encode.
pub enum Delta<'a> {
    Plain(Plain<'a>),
    Count(&'a Count),
    Deletion(Deletion),
    /// The id and the deadline of a key's only generation, and the changes of its only collection
    /// ([`Members::encode_delta`]).
    Members(Tag, DeadlineRegister, &'a dyn Members),
    /// As `Members`, with the whole collection ([`Members::encode_all`]).
    AllMembers(Tag, DeadlineRegister, &'a dyn Members),
    /// As `Members`, for a hash. Peers get only this replica's count of a field that has nothing
    /// but counts.
    OwnCounts(Tag, DeadlineRegister, &'a Compact<Field>),
    /// The id of a hash that has never had a deadline, and this replica's count of one field.
    FieldCount(Tag, &'a CountDelta<'a>),
    Cells(&'a CellsDelta),
    Key(&'a Key),
    /// A change within a long string.
    Patch(&'a StringPatch<'a>),
    Diff(&'a StringDiff<'a>),
    /// The key was removed without a tombstone. Only the log of a node without peers records this.
    Removed,
    /// This member of the key's only collection was removed without a tombstone. Only the log of a
    /// node without peers records this.
    RemovedMember(&'a [u8]),
}

/// A decoded state or delta of a key, in the form that is cheapest to merge.
#[derive(Clone, Debug)]
pub enum DecodedState<'a> {
    Plain(Plain<'a>),
    Count(Count),
    Deletion(Deletion),
    /// The id, the deadline and the only collection of a key's only generation.
    Members(Tag, DeadlineRegister, MembersDelta<'a>),
    /// As `Members`, for a hash with one count of one field.
    FieldCount(Tag, DeadlineRegister, CountDelta<'a>),
    Cells(CellsDelta),
    Key(Box<Key>),
    /// A change within a long string. It is no state by itself, so as a key it is empty.
    Patch(StringPatch<'a>),
    /// A state that only the sender's earlier string completes, so as a key it is empty.
    Diff(Box<StringDiff<'a>>),
}

/// A decoded change of a key, as a log has recorded it.
#[derive(Clone, Debug)]
pub enum KeyDelta<'a> {
    State(DecodedState<'a>),
    Removed,
    RemovedMember(&'a [u8]),
}

impl Delta<'_> {
    /// The delta as a peer decodes it; `None` for a patch, a diff or a removal.
    pub fn to_key(&self) -> Option<Key> {
        let mut out = Encoder::new(Stamp::NEVER);
        out.delta(self);
        Decoder::new(&out.finish()).ok()?.key().ok()
    }
}

impl DecodedState<'_> {
    pub fn max_stamp(&self) -> Stamp {
        match self {
            DecodedState::Plain(plain) => plain.max_stamp(),
            DecodedState::Count(count) => count.max_stamp(),
            DecodedState::Deletion(deletion) => deletion.max_stamp(),
            DecodedState::Members(id, deadline, delta) => {
                delta.max_stamp().max(deadline.tag().stamp).max(id.stamp)
            }
            DecodedState::FieldCount(id, deadline, delta) => {
                delta.max_stamp().max(deadline.tag().stamp).max(id.stamp)
            }
            DecodedState::Cells(cells) => cells.max_stamp(),
            DecodedState::Key(key) => key.max_stamp(),
            DecodedState::Patch(patch) => patch.stamp,
            DecodedState::Diff(diff) => diff.max_stamp(),
        }
    }

    /// Whether the state has increments of `writer` that were not reset.
    pub fn has_counts_of(&self, writer: Replica) -> bool {
        match self {
            DecodedState::Plain(plain) => plain.counted.is_some() && plain.replica == writer,
            DecodedState::Count(count) => count.cells.iter().any(|(by, _)| *by == writer),
            DecodedState::Members(.., delta) => delta.has_counts_of(writer),
            other => Key::default().is_behind_on(writer, &other.to_key()),
        }
    }

    /// Visits the names of the state's members, live or removed.
    pub fn for_each_member_name<'s>(&'s self, visit: &mut dyn FnMut(&'s [u8])) {
        match self {
            DecodedState::Members(.., delta) => delta.for_each_name(visit),
            DecodedState::FieldCount(.., delta) => visit(delta.name()),
            DecodedState::Key(key) => key.for_each_member_name(visit),
            DecodedState::Plain(_)
            | DecodedState::Count(_)
            | DecodedState::Deletion(_)
            | DecodedState::Cells(_)
            | DecodedState::Patch(_)
            | DecodedState::Diff(_) => {}
        }
    }

    pub fn to_key(&self) -> Cow<'_, Key> {
        match self {
            DecodedState::Key(key) => Cow::Borrowed(key),
            other => Cow::Owned(other.clone().into_key()),
        }
    }

    pub fn into_key(self) -> Key {
        match self {
            DecodedState::Plain(plain) => plain.to_key(),
            DecodedState::Count(count) => count.to_key(),
            DecodedState::Deletion(deletion) => deletion.to_key(),
            DecodedState::Members(id, deadline, delta) => {
                Key::single(id, deadline, Counter::default(), delta.into_collections())
            }
            DecodedState::FieldCount(id, deadline, delta) => {
                DecodedState::Members(id, deadline, delta.to_members()).into_key()
            }
            DecodedState::Cells(cells) => cells.to_key(),
            DecodedState::Key(key) => *key,
            DecodedState::Patch(_) | DecodedState::Diff(_) => Key::default(),
        }
    }
}

/// An empty counter, to be overwritten by [`Decoder::read_state`].
impl Default for DecodedState<'_> {
    #[inline]
    fn default() -> Self {
        DecodedState::Count(Count::default())
    }
}

impl From<Key> for DecodedState<'_> {
    fn from(key: Key) -> Self {
        DecodedState::Key(Box::new(key))
    }
}

impl KeyDelta<'_> {
    pub fn max_stamp(&self) -> Stamp {
        match self {
            KeyDelta::State(state) => state.max_stamp(),
            KeyDelta::Removed | KeyDelta::RemovedMember(_) => Stamp::NEVER,
        }
    }
}
