//! The part of a key that a removed node brings back when it rejoins.

use super::Key;
use crate::{DeadlineRegister, DeliveredWrites, Incarnation, MissingWrites, Tombstones};
use headcount_base::{Replica, Stamp, Tag};

/// The epoch in the tag of a deadline that a rejoining node has written again.
const REJOIN_EPOCH: u32 = u32::MAX;

impl Key {
    /// Returns the writes that were not `delivered`, and all tombstones. `theirs` is the state that
    /// the members have now. The result is blank if there is nothing to bring back.
    pub fn undelivered(&self, delivered: &DeliveredWrites<'_>, theirs: &Key, now_ms: u64) -> Key {
        // The result must not depend on whether expired members have been removed yet.
        let mut theirs = theirs.clone();
        theirs.purge_expired(now_ms, Tombstones::KEEP);
        let is_missing = theirs.kind(now_ms).is_none();
        let part = |mine: &Incarnation| {
            let theirs = theirs.incarnations.iter().find(|theirs| theirs.id == mine.id);
            let blank = Incarnation::new(mine.id);
            let mut part = undelivered(mine, delivered, theirs.unwrap_or(&blank), now_ms)?;
            if is_missing && delivered.missing == MissingWrites::Deleted {
                part.deadline = renewed(&part, delivered.writer, now_ms);
            }
            Some(part)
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
    // To a member that has sealed an incarnation, a state with another deadline is a new one.
    part.deadline.merge(&theirs.deadline);
    Some(part)
}

/// The deadline of a value that the members lack, as if written now. They may have deleted the key
/// with a later deadline and forgotten that, and a restart brings this state back from their logs.
fn renewed(part: &Incarnation, writer: Replica, now_ms: u64) -> DeadlineRegister {
    let (tag, at_ms) = (part.deadline.tag(), part.deadline.at_ms());
    if !part.has_value() || at_ms.is_none_or(|at_ms| at_ms <= now_ms) {
        return part.deadline;
    }
    written_after(tag.max(Tag::new(Stamp::at_ms(now_ms), writer)), at_ms)
}

/// A deadline that wins over the one written at `tag`, and over no later write.
fn written_after(Tag { stamp, replica }: Tag, at_ms: Option<u64>) -> DeadlineRegister {
    DeadlineRegister::written(Tag::new(stamp, Replica { epoch: REJOIN_EPOCH, ..replica }), at_ms)
}

/// Whether the members may lack a deadline that the node has written, or has brought back at an
/// earlier rejoin.
fn lacks(delivered: &DeliveredWrites<'_>, deadline: DeadlineRegister) -> bool {
    let Tag { stamp, replica } = deadline.tag();
    let is_from_rejoin = replica == Replica { epoch: REJOIN_EPOCH, ..delivered.writer };
    delivered.lacks(Tag::new(stamp, if is_from_rejoin { delivered.writer } else { replica }))
}

/// Whether the members have no use for an incarnation that has expired here at `at_ms`. They begin
/// a key that they have dropped under the same id again, and the old deadline must not end it.
fn has_expired_for_cluster(
    mine: &Incarnation,
    delivered: &DeliveredWrites<'_>,
    theirs: &Incarnation,
    at_ms: u64,
) -> bool {
    match theirs.live_types().min() {
        // A member that did not know the key may have created it, too, while others kept it.
        Some((created, _)) => {
            created.ms() > at_ms && !(lacks(delivered, mine.deadline) && have_overlap(mine, theirs))
        }
        // An absent member may have earlier writes that this deadline has to end.
        None => !lacks(delivered, mine.deadline),
    }
}

/// Whether `theirs` has a live write that `mine` knows, so that deleting `mine` would remove it.
fn have_overlap(mine: &Incarnation, theirs: &Incarnation) -> bool {
    let (mut deleted, mut rest) = (mine.clone(), theirs.clone());
    deleted.reset(Tombstones::KEEP);
    rest.merge(&deleted, Tombstones::KEEP);
    let live = |incarnation: Incarnation| {
        let lasting = Incarnation { deadline: DeadlineRegister::default(), ..incarnation };
        Key { incarnations: [lasting].into_iter().collect() }.fingerprint(&[], 0)
    };
    live(rest) != live(theirs.clone())
}

/// The deadline that goes with the undelivered `part` of an incarnation whose deadline is `mine`.
fn deadline_of(
    part: &Incarnation,
    mine: DeadlineRegister,
    delivered: &DeliveredWrites<'_>,
    theirs: &Incarnation,
) -> DeadlineRegister {
    let is_undelivered = lacks(delivered, mine);
    let survives_removal =
        part.has_value() && !theirs.has_value() && theirs.deadline.at_ms().is_none();
    if survives_removal && !(is_undelivered && mine.tag() > theirs.deadline.tag()) {
        // Members forget the deadline of a removed key, and some may still remember that.
        return written_after(mine.tag().max(theirs.deadline.tag()), mine.at_ms());
    }
    if is_undelivered { mine } else { DeadlineRegister::default() }
}
