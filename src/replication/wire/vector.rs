//! Version vectors, which have a batch number for each replica.
//!
//! An old cluster has had thousands of replicas, of which a few still write. So a vector keeps the
//! entries that no longer change in a *history*, which its copies share. Where an entry is kept
//! makes no difference to the meaning of a vector, or to its usual encoding.

use headcount_base::Replica;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// Fewer entries are not worth a history.
const HISTORY_MIN: usize = 4;

/// A batch number for each replica. Every replica writes one batch log.
#[derive(Clone, Default)]
pub struct VersionVector {
    /// These entries override those of the history, and are no lower.
    recent: BTreeMap<Replica, u64>,
    history: Option<Arc<History>>,
}

struct History {
    /// The entries, ordered by replica.
    entries: Box<[(Replica, u64)]>,
    digest: u128,
}

impl VersionVector {
    pub fn new() -> VersionVector {
        VersionVector::default()
    }

    pub fn is_empty(&self) -> bool {
        self.recent.is_empty() && self.history.is_none()
    }

    pub(crate) fn clear(&mut self) {
        *self = VersionVector::new();
    }

    pub fn get(&self, batch_log: &Replica) -> Option<&u64> {
        self.recent.get(batch_log).or_else(|| {
            let old = self.old();
            old.binary_search_by_key(batch_log, |(it, _)| *it).ok().map(|at| &old[at].1)
        })
    }

    /// Iterates over all entries in the order of their replicas.
    pub fn iter(&self) -> impl Iterator<Item = (&Replica, &u64)> {
        let (mut recent, mut old) = (self.recent.iter().peekable(), self.old().iter().peekable());
        std::iter::from_fn(move || {
            if let Some((it, seq)) =
                old.next_if(|(it, _)| recent.peek().is_none_or(|next| it < next.0))
            {
                return Some((it, seq));
            }
            recent.next().inspect(|next| _ = old.next_if(|(it, _)| it == next.0))
        })
    }

    pub fn keys(&self) -> impl Iterator<Item = &Replica> {
        self.iter().map(|(batch_log, _)| batch_log)
    }

    /// The entries that `held` lacks or has lower, in no particular order. One may come twice, the
    /// second time with a higher number.
    pub(crate) fn exceeding<'v>(
        &'v self,
        held: &'v VersionVector,
    ) -> impl Iterator<Item = (Replica, u64)> {
        let mine = if self.has_history_of(held) { &[] } else { self.old() };
        let mut theirs = held.old();
        let old = mine.iter().copied().filter(move |(batch_log, seq)| {
            theirs = &theirs[theirs.iter().take_while(|(it, _)| it < batch_log).count()..];
            theirs.first().is_none_or(|(it, had)| it != batch_log || had < seq)
        });
        let all = old.chain(self.recent.iter().map(|(batch_log, seq)| (*batch_log, *seq)));
        all.filter(|(batch_log, seq)| held.get(batch_log) < Some(seq))
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(&Replica, &u64) -> bool) {
        if !self.iter().all(|(batch_log, seq)| is_kept(batch_log, seq)) {
            *self = self.iter().filter(|it| is_kept(it.0, it.1)).map(|it| (*it.0, *it.1)).collect();
        }
    }

    /// Moves the entries of all but the `active` replicas to the history.
    pub(crate) fn settle(&mut self, active: &[Replica]) {
        let count = self.recent.keys().filter(|it| !active.contains(it)).count();
        let is_old = |it| self.old().binary_search_by_key(it, |(it, _)| *it).is_ok();
        if count > 0 && count + self.old().len() >= HISTORY_MIN || active.iter().any(is_old) {
            let all = self.iter().map(|(batch_log, seq)| (*batch_log, *seq));
            let (recent, old): (Vec<_>, Vec<_>) = all.partition(|(it, _)| active.contains(it));
            let digest = xxh3_128(&postcard::to_vec(&old).unwrap_or_default());
            self.history =
                (!old.is_empty()).then(|| Arc::new(History { entries: old.into(), digest }));
            self.recent = recent.into_iter().collect();
        }
    }

    /// Identifies the history; 0 if there is none.
    pub(crate) fn history_digest(&self) -> u128 {
        self.history.as_ref().map_or(0, |history| history.digest)
    }

    pub(crate) fn has_history_of(&self, other: &VersionVector) -> bool {
        self.history_digest() == other.history_digest()
    }

    /// Frees the history if `other` has an equal one.
    pub(crate) fn share_history_of(&mut self, other: &VersionVector) {
        if self.has_history_of(other) {
            self.history.clone_from(&other.history);
        }
    }

    /// Removes the history, and returns it as a vector. [`join`] puts the two together again.
    pub(crate) fn take_history(&mut self) -> VersionVector {
        VersionVector { recent: BTreeMap::new(), history: self.history.take() }
    }

    fn old(&self) -> &[(Replica, u64)] {
        self.history.as_ref().map_or(&[], |history| &history.entries)
    }
}

impl FromIterator<(Replica, u64)> for VersionVector {
    /// Of several entries of a replica, the last one is kept.
    fn from_iter<I: IntoIterator<Item = (Replica, u64)>>(entries: I) -> VersionVector {
        VersionVector { recent: entries.into_iter().collect(), history: None }
    }
}

impl<const N: usize> From<[(Replica, u64); N]> for VersionVector {
    fn from(entries: [(Replica, u64); N]) -> VersionVector {
        VersionVector { recent: entries.into(), history: None }
    }
}

impl PartialEq for VersionVector {
    fn eq(&self, other: &VersionVector) -> bool {
        self.exceeding(other).chain(other.exceeding(self)).next().is_none()
    }
}

impl Eq for VersionVector {}

impl fmt::Debug for VersionVector {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_map().entries(self.iter()).finish()
    }
}

impl Serialize for VersionVector {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self.history {
            None => self.recent.serialize(out),
            Some(_) => out.collect_map(self.iter().collect::<Vec<_>>()),
        }
    }
}

impl<'de> Deserialize<'de> for VersionVector {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<VersionVector, D::Error> {
        Ok(VersionVector { recent: BTreeMap::deserialize(from)?, history: None })
    }
}

/// Whether `have` is at or past `need` in every batch log.
pub(crate) fn covers(have: &VersionVector, need: &VersionVector) -> bool {
    need.exceeding(have).all(|(_, seq)| seq == 0)
}

/// Raises `into` to at least `other` in every batch log. The result has the longer history.
pub(crate) fn join(into: &mut VersionVector, other: &VersionVector) {
    if other.old().len() > into.old().len() {
        let before = std::mem::replace(into, other.clone());
        into.recent.extend(before.exceeding(other));
    } else {
        let raised: Vec<_> = other.exceeding(into).collect();
        into.recent.extend(raised);
    }
}

/// The entries of `vector` that are beyond `held`.
pub(crate) fn beyond(vector: &VersionVector, held: &VersionVector) -> VersionVector {
    vector.exceeding(held).collect()
}

/// Raises the number of one batch log to at least `seq`.
pub(crate) fn raise(vector: &mut VersionVector, batch_log: Replica, seq: u64) {
    if let Some(known) = vector.recent.get_mut(&batch_log) {
        *known = seq.max(*known);
    } else if vector.get(&batch_log) < Some(&seq) {
        vector.recent.insert(batch_log, seq);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    #[test]
    fn a_vector_behaves_like_a_map_whatever_is_in_its_history() {
        let mut rng = SmallRng::seed_from_u64(1);
        let mut all: [(VersionVector, BTreeMap<Replica, u64>); 3] = Default::default();
        for _ in 0..20_000 {
            let batch_log = Replica { node: rng.random_range(1..9), epoch: 1 };
            let (other, theirs) = all[rng.random_range(0..3)].clone();
            let (vector, map) = &mut all[rng.random_range(0..3)];
            let mut lacked = theirs.clone();
            lacked.retain(|it, seq| map.get(it) < Some(&*seq));
            assert!(beyond(&other, vector).iter().eq(&lacked));
            assert_eq!(covers(vector, &other), lacked.values().all(|seq| *seq == 0));
            assert_eq!(*vector == other, *map == theirs);
            match rng.random_range(0..5) {
                0 => vector.settle(&[batch_log]),
                1 => {
                    join(vector, &other);
                    map.extend(lacked);
                }
                2 => {
                    vector.retain(|it, _| *it != batch_log);
                    map.remove(&batch_log);
                }
                _ => {
                    let seq = map.get(&batch_log).unwrap_or(&0) + rng.random_range(0..2);
                    raise(vector, batch_log, seq);
                    map.insert(batch_log, seq);
                }
            }
            assert_eq!(postcard::to_vec(vector), postcard::to_vec(map));
        }
    }
}
