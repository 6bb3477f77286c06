//! The part of a key that a removed node brings back when it rejoins.

use super::Key;
use crate::{DeadlineRegister, DeliveredWrites, Incarnation, MissingWrites, Tombstones};
use headcount_base::{Replica, Stamp, Tag};

/// The epoch in the tag of a deadline that a rejoining node writes again. It wins over every other
/// epoch at the same stamp.
pub(super) const REJOIN_EPOCH: u32 = u32::MAX;

impl Key {
    /// Returns the writes that were not `delivered`, and all tombstones. `theirs` is the state that
    /// the cluster has now. The result is blank if there is nothing to bring back.
    pub fn undelivered(&self, delivered: &DeliveredWrites<'_>, theirs: &Key, now_ms: u64) -> Key {
        // The result must not depend on whether expired members have been removed yet.
        let mut theirs = theirs.clone();
        theirs.purge_expired(now_ms, Tombstones::KEEP);
        let is_missing = theirs.kind(now_ms).is_none();
        // The id of an incarnation is the tag of the deadline that has ended the one before.
        let last_ended = theirs.newest().map_or(Tag::NEVER, Incarnation::id);
        let part = |mine: &Incarnation| {
            let theirs = theirs.incarnations.iter().find(|theirs| theirs.id == mine.id);
            let blank = Incarnation::new(mine.id);
            let mut part = undelivered(mine, delivered, theirs.unwrap_or(&blank), now_ms)?;
            if is_missing && delivered.missing == MissingWrites::Deleted {
                part.deadline = renewed(&part, delivered.writer, now_ms);
            }
            if theirs.is_none() && !part.has_value() && part.deadline.tag() < last_ended {
                part.deadline = DeadlineRegister::default();
            }
            (part != blank).then_some(part)
        };
        Key { incarnations: self.incarnations.iter().filter_map(part).collect() }
    }
}

fn undelivered(
    mine: &Incarnation,
    delivered: &DeliveredWrites<'_>,
    theirs: &Incarnation,
    now_ms: u64,
) -> Option<Incarnation> {
    let blank = Incarnation::new(mine.id);
    let mut part = Incarnation {
        counter: mine.counter.undelivered(delivered, &theirs.counter),
        collections: mine.collections.undelivered(delivered, &theirs.collections),
        ..blank.clone()
    };
    if part == blank && !lacks(delivered, mine.deadline) {
        return None;
    }
    part.deadline = match mine.deadline.at_ms() {
        Some(at_ms) if delivered.missing == MissingWrites::Deleted => {
            if at_ms <= now_ms && has_expired_for_cluster(mine, delivered, theirs, at_ms) {
                return None;
            }
            deadline_of(&part, mine.deadline, delivered, theirs)
        }
        _ => mine.deadline,
    };
    // The cluster's deadline is kept. A node on which the expired incarnation is causally stable
    // would take a state with another deadline for a new incarnation.
    part.deadline.merge(&theirs.deadline);
    Some(part)
}

/// Writes the deadline of a value that the cluster lacks again, with the current time. The cluster
/// may have deleted the key with a later deadline and collected the tombstone, which a restart
/// would bring back from its logs.
fn renewed(part: &Incarnation, writer: Replica, now_ms: u64) -> DeadlineRegister {
    let (tag, at_ms) = (part.deadline.tag(), part.deadline.at_ms());
    if !part.has_value() || at_ms.is_none_or(|at_ms| at_ms <= now_ms) {
        return part.deadline;
    }
    written_after(tag.max(Tag::new(Stamp::at_ms(now_ms), writer)), at_ms)
}

/// A deadline that wins over the write with this tag, and over no later write.
fn written_after(Tag { stamp, replica }: Tag, at_ms: Option<u64>) -> DeadlineRegister {
    DeadlineRegister::written(Tag::new(stamp, Replica { epoch: REJOIN_EPOCH, ..replica }), at_ms)
}

/// Whether the cluster may lack a deadline that the node has written, or has brought back at an
/// earlier rejoin.
fn lacks(delivered: &DeliveredWrites<'_>, deadline: DeadlineRegister) -> bool {
    let Tag { stamp, replica } = deadline.tag();
    let is_from_rejoin = replica == Replica { epoch: REJOIN_EPOCH, ..delivered.writer };
    delivered.lacks(Tag::new(stamp, if is_from_rejoin { delivered.writer } else { replica }))
}

/// Whether an incarnation that has expired here at `at_ms` must not be brought back. When the
/// cluster creates a dropped key again, it reuses the incarnation's id, and the old deadline must
/// not expire that new key.
fn has_expired_for_cluster(
    mine: &Incarnation,
    delivered: &DeliveredWrites<'_>,
    theirs: &Incarnation,
    at_ms: u64,
) -> bool {
    match theirs.live_types().min() {
        // A late creation does not prove a new key: a node that lacked the key may have created it
        // too, while the others kept it.
        Some((created, _)) => {
            created.ms() > at_ms && !(lacks(delivered, mine.deadline) && have_overlap(mine, theirs))
        }
        // An unreachable node may have earlier writes to which this deadline has to apply.
        None => !lacks(delivered, mine.deadline),
    }
}

/// Whether `theirs` has a live write that `mine` has observed, so that deleting `mine` would remove
/// it.
pub(super) fn have_overlap(mine: &Incarnation, theirs: &Incarnation) -> bool {
    let (mut deleted, mut rest) = (mine.clone(), theirs.clone());
    deleted.reset(Tombstones::KEEP);
    rest.merge(&deleted, Tombstones::KEEP);
    let live = |incarnation: Incarnation| {
        let lasting = Incarnation { deadline: DeadlineRegister::default(), ..incarnation };
        Key { incarnations: [lasting].into_iter().collect() }.fingerprint(&[], 0)
    };
    live(rest) != live(theirs.clone())
}

/// The deadline to send with the undelivered `part` of an incarnation whose deadline is `mine`.
fn deadline_of(
    part: &Incarnation,
    mine: DeadlineRegister,
    delivered: &DeliveredWrites<'_>,
    theirs: &Incarnation,
) -> DeadlineRegister {
    let is_undelivered = lacks(delivered, mine);
    // A string keeps its deadline even if the cluster has created the key again after the removal.
    let (base, reset) = (part.counter.base(), theirs.deadline.tag().stamp);
    let replaces_theirs = base.is_live()
        && base.tag() > theirs.counter.base().tag()
        && theirs.live_types().all(|(created, _)| created > reset);
    let survives_removal = theirs.deadline.at_ms().is_none()
        && (part.has_value() && !theirs.has_value() || is_undelivered && replaces_theirs);
    if survives_removal && !(is_undelivered && mine.tag() > theirs.deadline.tag()) {
        // The cluster resets the deadline of a deleted key. Some nodes may still have that reset,
        // so this deadline has to win over it.
        return written_after(mine.tag().max(theirs.deadline.tag()), mine.at_ms());
    }
    if is_undelivered { mine } else { DeadlineRegister::default() }
}
