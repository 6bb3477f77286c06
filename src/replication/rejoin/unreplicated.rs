//! The writes that a rejoining node keeps aside until it has the members' data. See "Members that
//! were away for too long" in docs/design/replication.md.

use super::saved::{self, EncodedKey};
use crate::compat;
use headcount_base::{Name, Replica, UnixMs};
use headcount_crdt::{DeliveredWrites, Key, MissingWrites};
use headcount_store::{Baseline, KeyRef, Keys, once_tokens};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One replica's writes to a key that the members may lack, together with the key's tombstones.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct UnreplicatedKey {
    pub(super) db: u16,
    #[serde(with = "saved::name")]
    pub(super) name: Name,
    state: EncodedKey,
    /// What `batch_log` had contributed to the key by batch `held`.
    before: Baseline,
    pub(super) batch_log: Replica,
    /// The members had all of `batch_log` up to this batch.
    pub(super) held: u64,
    /// Equals `batch_log`, except in the records that [`compat::has_repeated_counts`] is for.
    renamed: Replica,
    /// The batch in which the writes were sent; `None` while they wait.
    pub(super) sent_in: Option<u64>,
}

impl UnreplicatedKey {
    /// Returns what the replica `batch_log` has written to a key after its batch `held`; `None` if
    /// the key has neither such writes nor tombstones.
    pub(super) fn of(
        keys: &Keys<'_>,
        (db, name): (u16, Name),
        before: Baseline,
        (batch_log, held): (Replica, u64),
    ) -> Option<UnreplicatedKey> {
        // This node drops the counts of other nodes, so it must not cancel a count in favour of one
        // of them. Members that have both counts cancel the earlier one themselves.
        // The records of blocking pops are dropped too, so their elements stay popped (Q7).
        if once_tokens::is_derived(db, &name) || once_tokens::is_of_pops(db, &name) {
            return None;
        }
        let (state, renamed) = (EncodedKey::default(), batch_log);
        UnreplicatedKey { db, name, state, before, batch_log, held, renamed, sent_in: None }
            .read(keys)
    }

    /// Reads the undelivered writes from the current state of the key, and marks them as not sent.
    pub(super) fn read(self, keys: &Keys<'_>) -> Option<UnreplicatedKey> {
        let state = keys.states().replicated(KeyRef::new(self.db, &self.name))?;
        let delivered = self.delivered(MissingWrites::Unknown);
        let state = state.undelivered(&delivered, &Key::default(), keys.now_ms());
        (state != Key::default()).then(|| UnreplicatedKey {
            state: EncodedKey::of(&state),
            sent_in: None,
            ..self
        })
    }

    /// The state to merge into `theirs`, which is all that the members have of the key except
    /// for the tombstones that they have `archived`.
    pub(super) fn part(
        &self,
        theirs: &Key,
        archived: Option<&Key>,
        missing: MissingWrites,
        now_ms: UnixMs,
    ) -> Key {
        if compat::has_repeated_counts(self.batch_log, self.renamed, theirs) {
            return Key::default();
        }
        let state = self.state.decode().unwrap_or_default();
        let delivered = self.delivered(missing);
        match archived {
            Some(archived) => state.undelivered_except(archived, &delivered, theirs, now_ms.get()),
            None => state.undelivered(&delivered, theirs, now_ms.get()),
        }
    }

    fn delivered(&self, missing: MissingWrites) -> DeliveredWrites<'_> {
        let Baseline { own, since } = &self.before;
        DeliveredWrites {
            writer: self.batch_log,
            upto: *since,
            counts: Some(own),
            missing,
            has_archived: false,
        }
    }
}

/// The keys whose writes wait, or were sent and are not held by all members yet. Each record group
/// takes a copy of this list, so copies share it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct UnreplicatedKeys(#[serde(with = "saved::shared")] Arc<Vec<UnreplicatedKey>>);

impl PartialEq for UnreplicatedKeys {
    fn eq(&self, other: &UnreplicatedKeys) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0 == other.0
    }
}

impl UnreplicatedKeys {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn all(&self) -> &[UnreplicatedKey] {
        &self.0
    }

    pub(super) fn all_mut(&mut self) -> &mut Vec<UnreplicatedKey> {
        Arc::make_mut(&mut self.0)
    }

    /// The keys whose writes were not sent yet.
    pub(super) fn waiting(&self) -> impl Iterator<Item = &UnreplicatedKey> {
        self.0.iter().filter(|key| key.sent_in.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::{Stamp, Tag};
    use headcount_crdt::{LocalContribution, Tombstones, Write};

    fn counted(epoch: u32) -> Key {
        let (tag, mut key) = (Tag::new(Stamp(9), Replica { node: 1, epoch }), Key::default());
        key.add(&Write::new(1, tag, Tombstones::KEEP), 5);
        key
    }

    /// The fields are those that 4b6f60f8 has written, in their order.
    #[test]
    fn what_an_earlier_release_has_repeated_is_not_merged_too() {
        let [batch_log, again] = [1, 2].map(|epoch| Replica { node: 1, epoch });
        let before = Baseline { own: LocalContribution::default(), since: Stamp::NEVER };
        let (state, unsent) = (EncodedKey::of(&counted(1)), None::<u64>);
        let fields = vec![(0_u16, b"k".to_vec(), state, before, batch_log, 3_u64, again, unsent)];
        let bytes = postcard::to_stdvec(&fields).expect("encoded");
        let keys: UnreplicatedKeys = postcard::from_bytes(&bytes).expect("decoded");
        let key = keys.waiting().next().expect("a key");
        assert_eq!(
            key.part(&Key::default(), None, MissingWrites::Deleted, UnixMs::new(1)),
            counted(1)
        );
        assert_eq!(
            key.part(&counted(2), None, MissingWrites::Deleted, UnixMs::new(1)),
            Key::default()
        );
    }
}
