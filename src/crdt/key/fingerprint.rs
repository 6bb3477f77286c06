//! Fingerprints of keys: hashes of their live state. Two nodes compare them in anti-entropy rounds
//! to find the keys in which they differ.

use super::Key;
use crate::Count;
use crate::canonical::CanonicalForm;

impl Key {
    /// Returns a hash of the key's name and live state, which is 0 only if nothing is live. All
    /// nodes compute equal hashes for equal states. [`Key::purge_expired`] must run first.
    ///
    /// Reset and expired state is left out, so that the fingerprint does not depend on whether a
    /// node has collected it.
    pub fn fingerprint(&self, name: &[u8], now_ms: u64) -> u64 {
        let mut form = CanonicalForm::new();
        for generation in self.present(now_ms).filter(|generation| generation.has_value()) {
            let set = generation.counter.base().get().map(|(tag, _)| tag.stamp);
            let stamped =
                generation.live_types().filter(|(_, kind)| kind.rules().has_creation_stamp);
            let created = stamped.map(|(created, _)| created).chain(set).max();
            form.generation(generation.id, &generation.deadline, created);
            if generation.counter.has_value() {
                form.counter(&generation.counter);
            }
            generation.collections.each().for_each(|(kind, members)| {
                if !members.is_empty() {
                    form.collection(kind, members.created(), members.digest());
                }
            });
        }
        form.fingerprint(name)
    }
}

impl Count {
    /// As [`Key::fingerprint`] before the deadline, without building the key.
    pub fn fingerprint(&self, name: &[u8]) -> u64 {
        let mut form = CanonicalForm::new();
        form.generation(self.id, &self.deadline, Some(self.created));
        form.counter_created(self.created);
        self.cells.iter().for_each(|(replica, cell)| form.cell(*replica, &cell.to_cell()));
        form.fingerprint(name)
    }
}
