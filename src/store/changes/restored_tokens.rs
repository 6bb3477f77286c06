//! Merges the tokens of ONCE from a backup.

use crate::key::{KeyRef, TOKENS};
use crate::scope::Mode;
use crate::table::Tokens;
use headcount_crdt::Key;

impl Tokens<'_> {
    /// Merges a key of the tokens' database as if a peer had sent it, and marks the result for the
    /// peers and the log. No client can delete a token, so unlike other keys of a backup it cannot
    /// undo a deletion. The caller must hold no key.
    pub fn restore(self, name: &[u8], mut theirs: Key, now_ms: u64) {
        // A new generation with the same id would expire along with an old one.
        theirs.drop_generations(|generation| generation.is_past(now_ms));
        if theirs.generations().is_empty() {
            return;
        }
        self.keyspace.history.note_merged_backup(now_ms);
        self.keyspace.merge_delta(TOKENS, name, &theirs, now_ms);
        let (key, me) = (KeyRef::new(TOKENS, name), self.keyspace.me());
        self.keyspace.open(key, Mode::Exclusive, now_ms).change(key, |entry, write| {
            let mut whole = entry.take_key(me);
            whole.mark_all_unsent(write.tombstones);
            entry.set_key(whole, me, now_ms);
        });
    }
}
