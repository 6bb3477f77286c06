//! Removes entries that a producer has added on two nodes under one idempotency token.
//!
//! The part of a token keeps the last write of each replica, and so the ids of all these entries.
//! Every node that has merged them removes the same ones: all but the latest.

use super::{EntryId, PartName, Stream};
use crate::Tombstones;

impl Stream {
    /// Removes the repeated entries of the tokens in the state that was just `merged`. Returns
    /// whether there were any.
    pub(crate) fn remove_repeated_entries(
        &mut self,
        merged: &Stream,
        tombstones: Tombstones,
    ) -> bool {
        let tokens =
            merged.tokens().map(|(producer, token, _)| PartName::Token { producer, token });
        let repeated: Vec<EntryId> =
            tokens.flat_map(|it| self.repeated_under(&it.encoded())).collect();
        let remove = |id: &EntryId| self.remove(&PartName::Entry(*id).to_name(), tombstones);
        repeated.iter().map(remove).filter(|was_there| *was_there).count() > 0
    }

    /// The earlier entries of a token that was used again before it had expired.
    fn repeated_under(&self, token: &[u8]) -> Vec<EntryId> {
        let Some(part) = self.get(token).filter(|part| !part.has_one_writer()) else {
            return Vec::new();
        };
        let writes: Vec<_> = part.writes().collect();
        let repeated = writes.windows(2).filter_map(|pair| {
            let [(later, _), (earlier, id)] = pair else { return None };
            let expires_at_ms = self.deadline_set_by(token, earlier.replica)?;
            (later.stamp.ms() < expires_at_ms && *id != part.body()).then(|| EntryId::of_bytes(id))
        });
        repeated.collect()
    }
}
