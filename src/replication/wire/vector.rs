//! Version vectors, which have a batch number for each replica.

use headcount_base::Replica;
use std::collections::BTreeMap;

/// A batch number for each replica. Every replica writes one batch log.
pub(crate) type VersionVector = BTreeMap<Replica, u64>;

/// Whether `have` is at or past `need` in every batch log.
pub(crate) fn covers(have: &VersionVector, need: &VersionVector) -> bool {
    need.iter()
        .all(|(batch_log, seq)| *seq == 0 || have.get(batch_log).is_some_and(|had| had >= seq))
}

/// Raises `into` to at least `other` in every batch log.
pub(crate) fn join(into: &mut VersionVector, other: &VersionVector) {
    for (batch_log, seq) in other {
        raise(into, *batch_log, *seq);
    }
}

/// The entries of `vector` that are beyond `held`.
pub(crate) fn beyond(vector: &VersionVector, held: &VersionVector) -> VersionVector {
    let lacks =
        |(batch_log, seq): &(&Replica, &u64)| held.get(batch_log).is_none_or(|had| had < seq);
    vector.iter().filter(lacks).map(|(batch_log, seq)| (*batch_log, *seq)).collect()
}

/// Raises the number of one batch log to at least `seq`.
pub(crate) fn raise(vector: &mut VersionVector, batch_log: Replica, seq: u64) {
    let known = vector.entry(batch_log).or_default();
    *known = seq.max(*known);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vector_covers_what_it_joined() {
        let replica = |node| Replica { node, epoch: 1 };
        let mut a = VersionVector::from([(replica(1), 5), (replica(2), 1)]);
        let b = VersionVector::from([(replica(2), 7), (replica(3), 0)]);
        assert!(!covers(&a, &b));
        join(&mut a, &b);
        assert!(covers(&a, &b));
        assert!(!covers(&b, &a));
        assert_eq!(a[&replica(1)], 5);
    }
}
