//! The keys with which a round ends, because no digest may have shown them.
//!
//! A key counts as expired here by the latest time that the clock has shown, because it may have
//! left the digests before the clock was set back.

use super::answer::AnswerDraft;
use crate::tombstones::SharedTombstones;
use crate::wire::batch::DbKey;
use crate::wire::transfer::ScanProgress;
use headcount_base::key_slot;
use std::collections::HashSet;

/// Maximum number of revived keys that are recorded in a round. A later round finds the others.
const REVIVED_MAX: usize = 10_000;
/// Maximum number of keys for which a round remembers that it has sent their tombstones.
const SENT_MAX: usize = 65_536;
/// Maximum number of keys that one answer looks at, even if it leaves all of them out.
const SCAN_MAX: usize = 16_384;

/// The tombstones and the revived keys of a round, on the node that answers.
#[derive(Debug, Default)]
pub(super) struct RoundTombstones {
    /// The keys with tombstones that the asking node had not confirmed when it first asked for
    /// them.
    listed: Vec<SharedTombstones>,
    /// The keys whose tombstones were sent. While nothing is collected, as during moves, a key that
    /// is often deleted is listed in many GC cycles, but has to be sent only once.
    sent: HashSet<DbKey>,
    /// The keys that a merge has revived during this round. The asking node would miss them: they
    /// had no value when it asked for states, and have one when it asks for tombstones.
    revived: Vec<DbKey>,
}

impl RoundTombstones {
    pub(super) fn list(&mut self, listed: Vec<SharedTombstones>) {
        self.listed = listed;
    }

    pub(super) fn count(&self) -> usize {
        self.listed.iter().map(|keys| keys.len()).sum::<usize>() + self.revived.len()
    }

    pub(super) fn note_revived(&mut self, keys: &[DbKey]) {
        let room = REVIVED_MAX.saturating_sub(self.revived.len());
        self.revived.extend(keys.iter().take(room).cloned());
    }

    /// Records that earlier answers may have been lost.
    pub(super) fn note_lost(&mut self) {
        self.sent.clear();
    }

    /// Adds the tombstones from a position on to an answer, followed by the revived keys.
    pub(super) fn fill(&mut self, answer: &mut AnswerDraft<'_>, from: u64) -> ScanProgress {
        let (mut at, count) = (from as usize, self.count());
        let dead = self.listed.iter().flat_map(|keys| keys.iter()).skip(at);
        let revived = self.revived.iter().skip(at.saturating_sub(count - self.revived.len()));
        let revived = revived.map(|(db, name)| (*db, [name.clone()].into(), true));
        let keyspace = answer.known.keyspace;
        let keys =
            dead.map(|key| (key.db, keyspace.collector().names_of(*key), false)).chain(revived);
        let mut previous = None;
        for (db, names, is_revived) in keys.take(SCAN_MAX) {
            if answer.is_full() {
                break;
            }
            at += 1;
            for name in &names {
                let (key, is_needed) =
                    ((db, name.clone()), answer.known.is_needed(db, key_slot(name)));
                let is_repeated = previous.replace(key.clone()).is_some_and(|it| it == key);
                if is_needed && is_revived {
                    answer.add_whole(db, name);
                } else if is_needed && !is_repeated && !self.sent.contains(&key) {
                    self.sent.extend((self.sent.len() < SENT_MAX).then_some(key));
                    answer.add_tombstones(db, name);
                }
            }
        }
        ScanProgress { items: at as u64, is_done: at >= count }
    }
}
