//! DEBUG RELOAD: encodes every key and decodes it again.

use super::databases::Databases;
use crate::forms::StringEncoding;
use crate::key::KeyRef;
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Key, Tombstones};

impl Databases<'_, '_> {
    /// Encodes every visible key as for the disk and for peers, and decodes it again. As after a
    /// restart of Redis, strings lose their `raw` encoding. The scope holds everything exclusively.
    ///
    /// # Errors
    /// Returns the name of the first key that differs after decoding.
    pub fn reload(&mut self) -> Result<(), Vec<u8>> {
        for db in 0..self.keys.keyspace.databases() {
            for name in self.keys.listing().names(db) {
                if self.reload_key(KeyRef::new(db, &name)) == Some(false) {
                    return Err(name);
                }
            }
        }
        Ok(())
    }

    /// Whether the key is the same after decoding; `None` if there is no such key.
    fn reload_key(&mut self, key: KeyRef<'_>) -> Option<bool> {
        let tombstones = self.keys.keyspace.tombstones();
        let state = self.keys.states().whole(key)?;
        let is_same = reread(&state, tombstones).is_some_and(|again| again == state);
        // Only OBJECT ENCODING shows a difference, so clients that watch the key are not notified.
        self.keys.change(key, |entry, _| {
            entry.encoding = StringEncoding::Plain;
            false
        });
        Some(is_same)
    }
}

fn reread(state: &Key, tombstones: Tombstones) -> Option<Key> {
    let mut encoder = Encoder::new(state.max_stamp());
    encoder.key(state);
    let bytes = encoder.finish();
    let told = Decoder::new(&bytes).ok()?.key().ok()?;
    let mut again = Key::default();
    again.merge(&told, tombstones);
    Some(again)
}
