//! Remembers which keys multi-key commands have changed recently, so that an answer to a peer
//! contains all of them, and says which they are.
//!
//! A node that has lost its connection to a writer gets the writes from other nodes, by
//! anti-entropy. Keys are compared before their states are read, so if one command writes two keys
//! in between, the answer might contain only one of them. Therefore an answer with a key that was
//! written atomically with others also has the states of those others, read at the same moment. The
//! receiver merges an answer atomically.
//!
//! `Ties` ahead of the answer name these keys, and the receiver forwards only them together (see
//! `atomic_writes`). A node that may have lost track of a command sends no ties. The receiver
//! then has to take the whole answer for one command.
//!
//! If every answer counted as one command, a single write would forward everything that its node
//! has pulled, and each receiver would do so again. The nodes would fall behind, lose their
//! connections, and pull even more.

use crate::wire::batch::DbKey;
use crate::wire::{VersionVector, vector};
use foldhash::fast::FixedState;
use headcount_base::Name;
use std::collections::{HashSet, VecDeque};

/// Memory limit in bytes. Beyond it the oldest merges are discarded, and an answer may contain only
/// some of their keys.
const BYTES_MAX: usize = 1 << 20;
/// More keys than this would hold up an answer in vain if the peer gets other commands in halves
/// anyway.
const INCOMPLETE_MAX: usize = 4_096;

/// The keys of the multi-key commands that some member may lack.
#[derive(Debug, Default)]
pub(crate) struct RecentMerges {
    merged: VecDeque<MergedKeys>,
    /// Number of the last merge.
    last: u64,
    bytes: usize,
    /// Upper bound of the commands whose keys are not listed, although some member may lack them.
    unlisted: VersionVector,
}

/// Keys that were merged atomically.
#[derive(Debug)]
struct MergedKeys {
    /// Upper bound of the keys' states.
    within: VersionVector,
    keys: Vec<DbKey>,
}

/// The recently merged keys whose latest changes a peer may lack.
#[derive(Debug, Default)]
pub(crate) struct Lacked<'a> {
    keys: HashSet<(u16, &'a [u8]), FixedState>,
    /// Number of the last merge that was taken into account.
    pub(crate) upto: u64,
    /// Whether the peer lacks no command whose keys are not listed.
    pub(crate) is_complete: bool,
}

impl MergedKeys {
    fn bytes(&self) -> usize {
        let of_keys =
            self.keys.iter().map(|(_, name)| size_of::<(u16, Name)>() + name.heap_bytes());
        // A version vector has few entries and takes about 256 bytes.
        size_of::<MergedKeys>() + 256 + of_keys.sum::<usize>()
    }
}

impl RecentMerges {
    /// Records keys that were written or merged atomically. `within` is the upper bound of their
    /// states.
    pub(crate) fn note(&mut self, within: &VersionVector, keys: Vec<DbKey>) {
        if keys.len() < 2 {
            return;
        }
        let atomic_writes = MergedKeys { within: within.clone(), keys };
        self.bytes += atomic_writes.bytes();
        self.last += 1;
        self.merged.push_back(atomic_writes);
        while self.bytes > BYTES_MAX
            && let Some(oldest) = self.merged.pop_front()
        {
            self.bytes -= oldest.bytes();
            self.note_unlisted(&oldest.within);
        }
    }

    /// Records that the batches `within` this bound may have commands whose keys are not known.
    pub(crate) fn note_unlisted(&mut self, within: &VersionVector) {
        vector::join(&mut self.unlisted, within);
    }

    /// Discards the oldest commands, as long as `all_hold` says that all members have them.
    pub(crate) fn discard_confirmed(&mut self, all_hold: impl Fn(&VersionVector) -> bool) {
        while self.merged.front().is_some_and(|oldest| all_hold(&oldest.within))
            && let Some(oldest) = self.merged.pop_front()
        {
            self.bytes -= oldest.bytes();
        }
        if !self.unlisted.is_empty() && all_hold(&self.unlisted) {
            self.unlisted.clear();
        }
    }

    /// Returns the keys whose changes a peer may lack, given that it holds `held` and was sent the
    /// keys of all merges up to number `sent`.
    pub(crate) fn lacked_by(&self, held: &VersionVector, sent: u64) -> Lacked<'_> {
        let first = self.last - self.merged.len() as u64 + 1;
        let new = self.merged.iter().skip(sent.saturating_sub(first - 1) as usize);
        let lacked = new.filter(|atomic_writes| !vector::covers(held, &atomic_writes.within));
        let is_complete = vector::covers(held, &self.unlisted);
        let is_in_vain =
            !is_complete && lacked.clone().map(|it| it.keys.len()).sum::<usize>() > INCOMPLETE_MAX;
        let keys = lacked
            .filter(|_| !is_in_vain)
            .flat_map(|atomic_writes| &atomic_writes.keys)
            .map(|(db, name)| (*db, &**name));
        Lacked { keys: keys.collect(), upto: self.last, is_complete }
    }
}

impl<'a> Lacked<'a> {
    pub(crate) fn contains(&self, key: (u16, &[u8])) -> bool {
        self.keys.contains(&key)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = (u16, &'a [u8])> {
        self.keys.iter().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::Replica;

    fn keys(names: &[&str]) -> Vec<DbKey> {
        names.iter().map(|name| (0, Name::from_slice(name.as_bytes()))).collect()
    }

    fn lacked(recent_merges: &RecentMerges, held: u64, sent: u64) -> Vec<String> {
        let lacked = recent_merges.lacked_by(&upto(held), sent);
        let mut names: Vec<_> =
            lacked.keys().map(|(_, name)| name.escape_ascii().to_string()).collect();
        names.sort();
        names
    }

    fn upto(seq: u64) -> VersionVector {
        VersionVector::from([(Replica { node: 1, epoch: 1 }, seq)])
    }

    #[test]
    fn what_a_peer_holds_or_was_told_it_does_not_lack() {
        let mut recent_merges = RecentMerges::default();
        recent_merges.note(&upto(1), keys(&["a", "b"]));
        recent_merges.note(&upto(2), keys(&["alone"]));
        recent_merges.note(&upto(3), keys(&["b", "c"]));
        assert_eq!(lacked(&recent_merges, 0, 0), ["a", "b", "c"]);
        assert_eq!(lacked(&recent_merges, 2, 0), ["b", "c"]);
        assert_eq!(lacked(&recent_merges, 3, 0), [""; 0]);
        assert_eq!(lacked(&recent_merges, 0, 1), ["b", "c"]);
        assert_eq!(lacked(&recent_merges, 0, 2), [""; 0]);
    }

    #[test]
    fn the_oldest_are_discarded() {
        let mut recent_merges = RecentMerges::default();
        let long = "x".repeat(BYTES_MAX / 3);
        for seq in 1..=5 {
            recent_merges.note(&upto(seq), keys(&[&format!("{seq}"), &long]));
        }
        assert_eq!(lacked(&recent_merges, 0, 0).len(), 3);
        assert_eq!(lacked(&recent_merges, 0, 4), ["5", &long]);
        assert!(recent_merges.bytes <= BYTES_MAX);
        let is_complete = |it: &RecentMerges, held| it.lacked_by(&upto(held), 0).is_complete;
        assert!(!is_complete(&recent_merges, 2) && is_complete(&recent_merges, 3));
        recent_merges.discard_confirmed(|within| vector::covers(&upto(4), within));
        assert!(is_complete(&recent_merges, 0));
        assert_eq!(lacked(&recent_merges, 0, 0), ["5", &long]);
    }

    #[test]
    fn no_long_answer_is_built_for_a_peer_that_lacks_more_than_is_listed() {
        let mut recent_merges = RecentMerges::default();
        for seq in 1..=100 {
            let keys =
                (0..1_000).map(|key| (0, Name::from_slice(format!("{seq}:{key}").as_bytes())));
            recent_merges.note(&upto(seq), keys.collect());
        }
        assert_eq!([0, 90].map(|held| lacked(&recent_merges, held, 0).len()), [0, 10_000]);
    }
}
