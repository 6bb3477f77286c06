//! The writes by which a node settles races of deadlines that a merge alone would get wrong
//! (docs/design/expiry.md). They enter the node's batch log, so a replay need not repeat them.

use crate::forms::{Entry, HAS_TOMBSTONES, NEVER_EXPIRES, PARTLY_DIRTY, VISIBLE};
use crate::key::KeyRef;
use crate::table::{Amendment, EntrySummary, Keyspace, Shard};
use crate::table::{Cause, Change};
use headcount_crdt::{Adoption, Field, Incarnation, Key, Score, Write};

/// How many of the incarnations that were set aside last a merge searches for an expired offer.
const RECENT_MAX: usize = 16;

impl Keyspace {
    /// Deletes the expired incarnations that `theirs` has created again, before it is merged.
    pub(super) fn delete_outlived(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        theirs: &Key,
        now_ms: u64,
    ) {
        let Some(entry) = shard.find(key.hash, key.name) else { return };
        let (me, stable) = (self.me(), shard.stable_deadlines_of(key.hash, self.me()));
        let is_later = |theirs: &Incarnation| {
            let mine = entry.deadline_of(theirs.id(), me);
            mine.is_some_and(|mine| theirs.is_created_after(&mine) && !mine.is_among(&stable))
        };
        if self.has_peers() && theirs.incarnations().iter().any(is_later) {
            self.amend(shard, key, now_ms, |entry, state, write| {
                entry.recall_for_merge(state, theirs);
                state.delete_outlived(write, theirs, &stable)
            });
        }
    }

    /// Amends the fields and scores that `theirs` has created again, before it is merged.
    pub(super) fn amend_recreated(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        theirs: &Key,
        now_ms: u64,
    ) {
        let Some(entry) = shard.find(key.hash, key.name) else { return };
        let has_garbage = entry.flags.has(HAS_TOMBSTONES) || entry.first_expiry_ms() <= now_ms;
        let may_conflict = |theirs: &Incarnation| {
            theirs.members::<Field>().is_some_and(|it| has_garbage || it.may_amend_live(now_ms))
                || theirs
                    .members::<Score>()
                    .is_some_and(|it| has_garbage || it.may_amend_live(now_ms))
        };
        if self.has_peers() && theirs.incarnations().iter().any(may_conflict) {
            self.amend(shard, key, now_ms, |_, state, write| {
                state.amend_recreated::<Field>(write, theirs)
                    | state.amend_recreated::<Score>(write, theirs)
            });
        }
    }

    /// Keeps the deadline of a string from an update that loses to it in the merge of `theirs`.
    pub(super) fn overrule_stale_updates(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        theirs: &Key,
        now_ms: u64,
    ) {
        let Some(entry) = shard.find(key.hash, key.name) else { return };
        let may_conflict = |theirs: &Incarnation| {
            let mine = || entry.deadline_of(theirs.id(), self.me()).map(|mine| mine.tag());
            theirs.has_deadline_of_update()
                || theirs.counter().base().get().is_some() && mine() > Some(theirs.deadline().tag())
        };
        if self.has_peers() && theirs.incarnations().iter().any(may_conflict) {
            self.amend(shard, key, now_ms, |entry, state, write| {
                entry.recall_for_merge(state, theirs);
                state.overrule_stale_updates(write, theirs)
            });
        }
    }

    /// Lets the incarnations of a key adopt the deadlines that have missed them.
    pub(super) fn adopt_deadlines(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        adoption: Adoption,
        now_ms: u64,
    ) {
        let Some(entry) = shard.find(key.hash, key.name) else { return };
        let all = entry.key().map_or(&[][..], Key::incarnations);
        let lacks_deadline = entry.expires_at_ms() == NEVER_EXPIRES
            || all.iter().any(|it| it.deadline().at_ms().is_none());
        let is_confirmed = adoption == Adoption::Confirmed;
        let has_others = all.len() > 1 || is_confirmed && entry.has_superseded();
        let recent = entry.superseded_deadlines().rev().take(RECENT_MAX).map(|(id, _)| id);
        let has_offer =
            all.iter().map(Incarnation::id).chain(recent).any(|id| id.replica.is_for_deadlines());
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
        let recorded = self.amendments.are_recorded().then(|| entry.to_full_key(self.me()));
        let mut state = entry.take_key(self.me());
        let has_changed = edit(entry, &mut state, &self.write(now_ms));
        // The next command has to win over the tags that `edit` has derived from others.
        state.incarnations().iter().for_each(|it| self.observe(it.deadline().tag().stamp));
        entry.set_key(state, self.me(), now_ms);
        if has_changed {
            entry.flags.lower(PARTLY_DIRTY);
            self.mark(self.lock_of(key), dirty, key.hash, entry);
        }
        if let Some(before) = recorded.filter(|_| has_changed) {
            let (name, after) = (entry.name.clone(), entry.to_full_key(self.me()));
            self.amendments.record(Amendment {
                db: key.db,
                name,
                before,
                after,
                collected_ms: None,
            });
        }
        self.conclude(shard, (key, position), Change::unseen(Cause::Upkeep, before), now_ms);
        has_changed
    }
}
