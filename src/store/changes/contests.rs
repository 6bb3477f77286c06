//! Finds the writes of peers that were concurrent with this node's SET NX or XADD, and claims them
//! (see `table::claims`).

use crate::key::KeyRef;
use crate::table::{Claim, ClaimKind, Contestable, Created, Keyspace, RING_CLAIMS};
use headcount_base::Tag;
use headcount_crdt::{DecodedState, EntryId, Key, MembersDelta, Mergeable, StreamPart};

/// Finds the merged writes that have contested one of this node.
#[derive(Clone, Copy)]
pub struct Contests<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl Contests<'_> {
    /// Looks for concurrent writes in a state that was just merged, if its key is contestable.
    pub fn claim_contested(self, db: u16, name: &[u8], theirs: &DecodedState<'_>, now_ms: u64) {
        let may_contest = match theirs {
            DecodedState::Plain(plain) => plain.base.is_some(),
            DecodedState::Members(.., delta) => matches!(delta, MembersDelta::Stream(_)),
            DecodedState::Key(_) | DecodedState::Diff(_) => true,
            DecodedState::Count(_)
            | DecodedState::Deletion(_)
            | DecodedState::Cells(_)
            | DecodedState::FieldCount(..)
            | DecodedState::Patch(_) => false,
        };
        if !may_contest {
            return;
        }
        let key = KeyRef::new(db, name);
        let Some(Contestable { at_ms, created, .. }) = self.keyspace.claims.contestable(key) else {
            return;
        };
        match created {
            Created::String { seen, tag } => {
                // Only the node with the later write can tell that the two were concurrent. The
                // other one gets the same state if its string was deleted first.
                let was_missed = |theirs: &Tag| {
                    seen < theirs.stamp && *theirs < tag && theirs.replica.node != tag.replica.node
                };
                if let Some(missed) = live_string_tag(theirs, at_ms).filter(was_missed) {
                    let claim = Claim::new(ClaimKind::SetNx, key, missed, &[], at_ms);
                    self.keyspace.claims.add_once(key, claim);
                    self.keyspace.claims.remove_contestable(key);
                }
            }
            Created::StreamEntries => self.claim_shared_ids(key, &theirs.to_key(), at_ms, now_ms),
        }
    }

    /// Claims the entries of `theirs` that now have live writes of this node and of another one.
    fn claim_shared_ids(self, key: KeyRef<'_>, theirs: &Key, at_ms: u64, now_ms: u64) {
        if theirs.members::<StreamPart>(now_ms).all(|stream| stream.length() == 0) {
            return;
        }
        let Some(merged) = self.keyspace.states().part(key.db, key.name, theirs) else { return };
        let streams = merged.members::<StreamPart>(now_ms);
        let entries = streams.flat_map(|stream| stream.entries_in(EntryId::MIN..=EntryId::MAX));
        let shared = entries.filter(|entry| {
            let all = entry.part();
            let mut own = all.clone();
            own.keep_writes_of(&|writer| writer.node == self.keyspace.me().node);
            own != StreamPart::default() && own != all
        });
        for entry in shared.take(RING_CLAIMS) {
            let id = entry.id().to_bytes();
            let claim = Claim::new(ClaimKind::StreamId, key, entry.tag(), &[&id], at_ms);
            self.keyspace.claims.add_once(key, claim);
        }
    }
}

/// The tag of a state's string, unless that is deleted, or had expired at `at_ms`.
fn live_string_tag(state: &DecodedState<'_>, at_ms: u64) -> Option<Tag> {
    match state {
        DecodedState::Plain(plain) if !plain.deadline.is_past(at_ms) => {
            plain.base.map(|_| Tag::new(plain.created, plain.replica))
        }
        DecodedState::Diff(diff) if !diff.deadline.is_past(at_ms) => Some(diff.written),
        DecodedState::Key(key) => {
            let newest = key.newest().filter(|newest| !newest.is_past(at_ms))?;
            Some(newest.counter().base().get()?.0)
        }
        _ => None,
    }
}
