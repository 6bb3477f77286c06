//! The fingerprints of a shard's entries.

/// The fingerprints of a shard's entries, by their positions in the table. They are stored outside
/// the entries, so that they take no memory on a node without peers.
#[derive(Debug, Default)]
pub(crate) struct Fingerprints(Vec<u64>);

impl Fingerprints {
    /// The fingerprint of the entry at `position`; 0 if it has none.
    pub(crate) fn get(&self, position: usize) -> u64 {
        self.0.get(position).copied().unwrap_or(0)
    }

    /// Replaces the fingerprint of the entry at `position` and returns the previous one.
    pub(crate) fn replace(&mut self, position: usize, fingerprint: u64) -> u64 {
        let needed = position + 1;
        if fingerprint != 0 && self.0.len() < needed {
            if self.0.capacity() < needed {
                self.0.reserve_exact(needed + needed / 8 - self.0.len());
            }
            self.0.resize(needed, 0);
        }
        self.0.get_mut(position).map_or(0, |place| std::mem::replace(place, fingerprint))
    }

    /// Mirrors a removal from the table, which has moved the entry at `last` to `position`.
    pub(crate) fn remove(&mut self, position: usize, last: usize) {
        let moved = self.get(last);
        self.0.truncate(last);
        if position != last {
            self.replace(position, moved);
        }
        if self.0.len() < self.0.capacity() / 4 {
            self.0.shrink_to(self.0.len() * 2);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_fingerprint_takes_the_place_of_a_removed_one() {
        let mut fingerprints = Fingerprints::default();
        assert_eq!([1, 3].map(|at| fingerprints.replace(at, at as u64 * 10)), [0, 0]);
        assert_eq!(fingerprints.replace(1, 11), 10);
        // Of five entries, the last has no fingerprint.
        fingerprints.remove(1, 4);
        assert_eq!([0, 1, 2, 3].map(|at| fingerprints.get(at)), [0, 0, 0, 30]);
        fingerprints.remove(0, 3);
        fingerprints.remove(2, 2);
        assert_eq!([0, 1, 2].map(|at| fingerprints.get(at)), [30, 0, 0]);
    }

    #[test]
    fn entries_without_fingerprints_take_no_memory() {
        let mut fingerprints = Fingerprints::default();
        fingerprints.replace(100, 0);
        fingerprints.remove(7, 100);
        assert_eq!(fingerprints.0.capacity(), 0);
    }
}
