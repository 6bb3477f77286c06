//! The writes by which a node settles races of deadlines that a merge alone would get wrong
//! (docs/design/expiry.md). They enter the node's batch log, so a replay need not repeat them.

use crate::forms::{Entry, HAS_TOMBSTONES, NEVER_EXPIRES, PARTLY_DIRTY, VISIBLE};
use crate::key::KeyRef;
use crate::table::{Cause, Change, EntrySummary, Keyspace, Shard};
use headcount_base::Tag;
use headcount_crdt::{Adoption, Field, Generation, Key, Score, Write};

/// How many of the generations that were set aside last a merge searches for an expired offer.
const RECENT_MAX: usize = 16;

/// A write that a node makes by itself when it merges a peer's state of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repair {
    /// Deletes the expired generations that the peer has created again.
    DeleteOutlived,
    /// Amends the fields and scores that the peer has created again.
    AmendRecreated,
    /// Keeps the deadline of a string from an update that loses to it in the merge.
    OverruleStaleUpdates,
    /// Lets generations adopt the deadlines that have missed them.
    AdoptDeadlines,
}

impl Repair {
    /// All repairs, in the order in which a node makes them before and after the merge itself.
    pub const BEFORE_MERGE: [Repair; 3] =
        [Repair::DeleteOutlived, Repair::AmendRecreated, Repair::OverruleStaleUpdates];
    pub const AFTER_MERGE: [Repair; 1] = [Repair::AdoptDeadlines];

    /// Repairs a whole key, and returns whether it has changed. `stable` has the deadlines of its
    /// causally stable generations.
    pub fn apply(self, mine: &mut Key, theirs: &Key, stable: &[Tag], write: &Write) -> bool {
        match self {
            Repair::DeleteOutlived => mine.delete_outlived(write, theirs, stable),
            Repair::AmendRecreated => {
                mine.amend_recreated::<Field>(write, theirs)
                    | mine.amend_recreated::<Score>(write, theirs)
            }
            Repair::OverruleStaleUpdates => mine.overrule_stale_updates(write, theirs),
            Repair::AdoptDeadlines => {
                mine.adopt_deadlines(write, Adoption::Cautious, std::iter::empty())
            }
        }
    }
}

impl Keyspace {
    /// Makes a repair for the merge of `theirs`. Most merges need none, which shows without
    /// expanding the entry to a whole key.
    #[inline]
    pub(super) fn repair(
        &self,
        repair: Repair,
        shard: &mut Shard,
        key: KeyRef<'_>,
        theirs: &Key,
        now_ms: u64,
    ) {
        let Some(entry) = shard.find(key.hash, key.name).filter(|_| self.has_peers()) else {
            return;
        };
        let (me, mut all) = (self.me(), theirs.generations().iter());
        let stable = || shard.stable_deadlines_of(key.hash, me);
        let is_needed = match repair {
            Repair::DeleteOutlived => all.any(|theirs| {
                let mine = entry.deadline_of(theirs.id(), me);
                mine.is_some_and(|mine| theirs.is_created_after(&mine) && !mine.is_among(&stable()))
            }),
            Repair::AmendRecreated => all.any(|theirs| may_have_recreated(entry, theirs, now_ms)),
            Repair::OverruleStaleUpdates => all.any(|theirs| {
                let mine = || entry.deadline_of(theirs.id(), me).map(|mine| mine.tag());
                theirs.has_deadline_of_update()
                    || theirs.counter().base().get().is_some()
                        && mine() > Some(theirs.deadline().tag())
            }),
            // Only the entry knows the generations that it has set aside.
            Repair::AdoptDeadlines => {
                return self.adopt_deadlines(shard, key, Adoption::Cautious, now_ms);
            }
        };
        if is_needed {
            let stable = stable();
            self.amend(shard, key, now_ms, |entry, state, write| {
                if repair != Repair::AmendRecreated {
                    entry.recall_for_merge(state, theirs);
                }
                repair.apply(state, theirs, &stable, write)
            });
        }
    }

    /// Lets the generations of a key adopt the deadlines that have missed them.
    pub(super) fn adopt_deadlines(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        adoption: Adoption,
        now_ms: u64,
    ) {
        let Some(entry) = shard.find(key.hash, key.name) else { return };
        let all = entry.key().map_or(&[][..], Key::generations);
        let lacks_deadline = entry.expires_at_ms() == NEVER_EXPIRES
            || all.iter().any(|it| it.deadline().at_ms().is_none());
        let is_confirmed = adoption == Adoption::Confirmed;
        let has_others = all.len() > 1 || is_confirmed && entry.has_superseded();
        let recent = entry.superseded_deadlines().rev().take(RECENT_MAX).map(|(id, _)| id);
        let has_offer =
            all.iter().map(Generation::id).chain(recent).any(|id| id.replica.is_for_deadlines());
        if self.has_peers()
            && (has_offer || entry.flags.has(VISIBLE) && lacks_deadline && has_others)
        {
            self.amend(shard, key, now_ms, |entry, state, write| {
                let most = if is_confirmed { usize::MAX } else { RECENT_MAX };
                let set_aside = entry.superseded_deadlines().rev().take(most);
                state.adopt_deadlines(write, adoption, set_aside)
            });
        }
    }

    /// Edits the state of a key. If `edit` returns true, the change is sent to peers.
    pub(super) fn amend(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        now_ms: u64,
        edit: impl FnOnce(&mut Entry, &mut Key, &Write) -> bool,
    ) {
        if self.edit_state(shard, key, now_ms, edit) {
            self.recording.noted(&key).into_iter().for_each(|noted| noted.note_whole());
            self.notify_change(shard, key, 0);
        }
    }

    /// As [`Keyspace::amend`], for a change that clients cannot see.
    pub(super) fn edit_invisibly(
        &self,
        key: KeyRef<'_>,
        now_ms: u64,
        edit: impl FnOnce(&mut Key, &Write) -> bool,
    ) {
        self.purge_in_steps(key, now_ms);
        let mut shard = self.shard(self.lock_of(key)).write();
        self.edit_state(&mut shard, key, now_ms, |_, state, write| edit(state, write));
    }

    fn edit_state(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        now_ms: u64,
        edit: impl FnOnce(&mut Entry, &mut Key, &Write) -> bool,
    ) -> bool {
        self.purge_expired(shard, key, now_ms);
        let Some(position) = shard.position(key.hash, key.name) else { return false };
        let Some((entry, dirty)) = shard.at_to_change(position) else { return false };
        let before = EntrySummary::of(entry);
        let mut state = entry.take_key(self.me());
        let has_changed = edit(entry, &mut state, &self.write(now_ms));
        // The next command has to win over the tags that `edit` has derived from others.
        state.generations().iter().for_each(|it| self.observe(it.deadline().tag().stamp));
        entry.set_key(state, self.me(), now_ms);
        if has_changed {
            entry.flags.lower(PARTLY_DIRTY);
            self.mark(self.lock_of(key), dirty, key.hash, entry);
        }
        self.conclude(shard, (key, position), Change::unseen(Cause::Upkeep, before), now_ms);
        has_changed
    }
}

/// Whether `theirs` may have created a field or score again that the entry has, or has had.
fn may_have_recreated(entry: &Entry, theirs: &Generation, now_ms: u64) -> bool {
    let has_garbage = || entry.flags.has(HAS_TOMBSTONES) || entry.first_expiry_ms() <= now_ms;
    theirs.members::<Field>().is_some_and(|it| has_garbage() || it.may_amend_live(now_ms))
        || theirs.members::<Score>().is_some_and(|it| has_garbage() || it.may_amend_live(now_ms))
}
