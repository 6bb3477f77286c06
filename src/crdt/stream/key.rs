//! What a merge does to the streams in all generations of a key.

use super::{PartKind, StreamPart};
use crate::{Collection, Key, MembersDelta, Tombstones};

impl MembersDelta<'_> {
    /// Whether the delta has idempotency tokens of a stream, so that merging it has to be followed
    /// by [`Key::remove_repeated_entries`].
    pub fn has_tokens(&self) -> bool {
        let is_token = |name: &[u8]| name.first() == Some(&(PartKind::Token as u8));
        matches!(self, MembersDelta::Stream(stream) if stream.names().any(is_token))
    }
}

impl Key {
    /// Discards the order of arrival of the key's stream, as if its entries had arrived in the
    /// order of their ids.
    pub fn clear_arrival_order(&mut self) {
        let generations = self.generations.iter_mut();
        let streams = generations.filter_map(|it| it.collections.get_mut::<StreamPart>());
        streams.for_each(Collection::clear_arrival_order);
    }

    /// Removes the entries of a stream that were added twice under one of the idempotency tokens in
    /// the state that was just `merged`. Returns whether there were any.
    pub fn remove_repeated_entries(&mut self, merged: &Key, tombstones: Tombstones) -> bool {
        let mut has_removed = false;
        for theirs in &merged.generations {
            if let Some(merged) = theirs.members::<StreamPart>()
                && let Some(mine) = self.generations.iter_mut().find(|it| it.id == theirs.id)
                && let Some(stream) = mine.collections.get_mut::<StreamPart>()
            {
                has_removed |= stream.remove_repeated_entries(merged, tombstones);
            }
        }
        has_removed
    }
}
