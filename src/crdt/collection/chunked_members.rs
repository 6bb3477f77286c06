//! The implementation of [`Members`] for chunked sequences.

use super::tracking::{DeltaTracking, digest_of};
use super::wire::{CollectionHead, encode_member};
use super::{Chunked, Collection, Value};
use crate::wire::Encoder;
use crate::{Collections, Kind, Members, Tombstones};
use headcount_base::{Replica, Stamp};

impl<V: Value> Chunked<V> {
    /// The head of the next delta, without its number of members.
    fn delta_head(&self) -> CollectionHead<'_> {
        let mut head = CollectionHead { created: self.created, ..CollectionHead::default() };
        match self.tracking.as_deref() {
            Some(tracking) if tracking.is_all_unsent() => head.seen = Some(&tracking.seen),
            tracking => head.dot_range = tracking.map(DeltaTracking::next_dot_range),
        }
        head
    }
}

impl<V: Value> Members for Chunked<V> {
    fn kind(&self) -> Kind {
        V::KIND
    }

    fn len(&self) -> usize {
        self.len
    }

    fn created(&self) -> Stamp {
        self.created
    }

    fn digest(&self) -> u64 {
        if self.tracking.is_none() {
            return 0;
        }
        self.members().fold(0, |sum, (name, member)| sum.wrapping_add(digest_of(&name, &member)))
    }

    fn heap_bytes(&self) -> usize {
        let tracking = self.tracking.as_ref().map_or(0, |tracking| tracking.heap_bytes());
        size_of::<Chunked<V>>() + self.chunk_bytes() + tracking
    }

    fn take_delta(&mut self, me: Replica) -> Collections {
        let mut part = Collection { created: self.created, ..Collection::default() };
        if self.begin_delta(me, false) {
            let (head, context) = (self.delta_head(), part.tracking.insert(Box::default()));
            (context.seen, context.dot_range) =
                (head.seen.cloned().unwrap_or_default(), head.dot_range);
        }
        self.unsent().for_each(|(name, member)| part.put(&name, member));
        self.finish_delta();
        Box::new(part).into()
    }

    fn to_collections(&self) -> Collections {
        Box::new(self.to_collection()).into()
    }

    fn begin_delta(&mut self, me: Replica, _has_peers: bool) -> bool {
        self.begin_dot_range(me);
        self.tracking.is_some()
    }

    fn encode_delta(&self, out: &mut Encoder) {
        let head = self.delta_head();
        let members = if head.seen.is_some() { self.len } else { self.unsent_records().count() };
        CollectionHead { members, ..head }.encode(out);
        self.unsent().for_each(|(name, member)| encode_member(out, &name, &member));
    }

    fn finish_delta(&mut self) {
        self.removals = 0;
        self.tracking.iter_mut().for_each(|tracking| _ = tracking.take_changes());
    }

    fn reports_nothing(&self) -> bool {
        self.delta_head().dot_range.is_some_and(|dot_range| dot_range.since == dot_range.upto)
    }

    fn drop_member(&mut self, name: &[u8]) {
        if let (position, true) = self.position_of(name) {
            self.take(position);
        }
    }

    fn mark_all_unsent(&mut self, _tombstones: Tombstones) {
        self.tracking.iter_mut().for_each(|tracking| tracking.note_all());
    }
}
