//! Direct writes that need their shard exclusively: heartbeats, deadlines, increments of fields.
//!
//! The keys of a pipeline are prefetched together, and then locked one at a time. Each write
//! applies to a visible key of which nothing has expired. For any other it returns
//! [`AccessError::NeedsExclusive`] before it has an effect, and is left to a scope.

use super::direct::{DirectAccess, DirectContext, DirectKey, HeldShard};
use super::key_deadlines::set_deadline;
use super::members::{EditTarget, MembersEdit};
use super::string::{set_string, written_by_set};
use crate::forms::{AccessError, Entry, PARTLY_DIRTY, StoredType};
use crate::key::KeyRef;
use crate::locks::WaitPolicy;
use crate::scope::{ChangeOutcome, EntryWrite, LoggedRemovals, MemberHooks, Notice, Written};
use crate::table::{Keyspace, RenewalGuard, Shard, ShardUse, load_shard};
use headcount_crdt::{Compact, Deadline, Field, MemberDeadline, Write};
use smallvec::SmallVec;

const NEEDS_SCOPE: AccessError = AccessError::NeedsExclusive;

impl Keyspace {
    /// As [`Keyspace::access_directly`], with each shard locked exclusively in its turn.
    /// `member_of` names the member that a request will probably change. If threads wait for each
    /// other to write a large set, it is lent to them. A request that `run` then refuses is passed
    /// to it once more, with exclusive access.
    pub fn write_directly<T>(
        &self,
        access: DirectAccess,
        requests: &[(KeyRef<'_>, T)],
        member_of: impl Fn(&T) -> Option<&[u8]>,
        mut run: impl FnMut(&T, &mut DirectKey<'_>) -> bool,
    ) -> usize {
        let Some((first, _)) = requests.first().filter(|(it, _)| self.is_in_use(it.db)) else {
            return 0;
        };
        let mut hashes: SmallVec<u64, { super::DIRECT_MAX_KEYS }> =
            requests.iter().map(|(key, _)| key.hash).collect();
        hashes.dedup();
        if hashes.len() > 1 {
            self.prefetch(first.db, &hashes, true);
        } else {
            load_shard(self.shard(self.lock_of(*first)), ShardUse::Write);
        }
        let (context, mut done) = (DirectContext::new(self, access), 0);
        for of_key in requests.chunk_by(|(one, _), (next, _)| one.hash == next.hash) {
            let count = context.write_key(of_key, &member_of, &mut run);
            done += count;
            if count < of_key.len() {
                break;
            }
        }
        done
    }
}

impl DirectContext<'_> {
    /// Runs requests whose keys have the same hash, and returns how many it has.
    #[inline]
    fn write_key<T>(
        &self,
        requests: &[(KeyRef<'_>, T)],
        member_of: &impl Fn(&T) -> Option<&[u8]>,
        run: &mut impl FnMut(&T, &mut DirectKey<'_>) -> bool,
    ) -> usize {
        let (keyspace, mut rest) = (self.keyspace, requests);
        let Some((last, last_request)) = requests.last() else { return 0 };
        let lock = keyspace.shard(keyspace.lock_of(*last));
        let has_waited = lock.is_written();
        let locked = match lock.lock_to_renew(&keyspace.locks).filter(|_| !keyspace.is_flushing()) {
            None => None,
            Some(RenewalGuard::Exclusive(shard)) => Some(shard),
            Some(RenewalGuard::Lent(shard)) => {
                let write = keyspace.write(self.access.now_ms);
                while let [(key, request), later @ ..] = rest
                    && run(request, &mut self.key(*key, HeldShard::Lent(&shard, &write)))
                {
                    rest = later;
                }
                drop(shard);
                let exclusive = || lock.write_within(&keyspace.locks, WaitPolicy::Briefly);
                rest.first().and_then(|_| exclusive()).filter(|_| !keyspace.is_flushing())
            }
        };
        let Some(mut shard) = locked else { return requests.len() - rest.len() };
        lock.set_written(true);
        shard.load_bucket(last.hash);
        if rest.len() > 1
            && let Some(members) = shard.probe(last.hash).and_then(|it| it.state.members())
        {
            members.load_members(&mut rest.iter().filter_map(|(_, it)| member_of(it)));
        }
        while let [(key, request), later @ ..] = rest
            && run(request, &mut self.key(*key, HeldShard::Exclusive(&mut shard)))
        {
            rest = later;
        }
        lock.set_written(false);
        if has_waited && rest.is_empty() && member_of(last_request).is_some() {
            lock.lend(shard, keyspace, *last);
        }
        requests.len() - rest.len()
    }
}

impl DirectKey<'_> {
    /// SADDEX: adds members to a set, or renews them. Returns the number of new ones.
    pub fn add_members(
        &mut self,
        members: &[&[u8]],
        deadline: MemberDeadline,
    ) -> Result<usize, AccessError> {
        if let (HeldShard::Lent(shard, write), [member]) = (&self.shard, members) {
            let (keyspace, access) = (self.context.keyspace, self.context.access);
            let renewed = shard.renew_lent(keyspace, (self.key, member), deadline, write);
            self.note_use(renewed.ok_or(NEEDS_SCOPE)?);
            keyspace.notify_change(shard, self.key, access.author.client);
            return Ok(0);
        }
        let in_place = |set: &mut Compact<()>, write: &Write| {
            let [member] = members else { return None };
            set.renew(write, member, deadline).map(|()| 0)
        };
        self.edit_members(in_place, |set| {
            members.iter().filter(|it| set.insert(it, deadline)).count()
        })
    }

    /// HINCRBY on a hash without a history: returns the new value of the field.
    pub fn add_to_field(&mut self, name: &[u8], by: i64) -> Result<i64, AccessError> {
        if self.context.keyspace.recording.has_history(self.key.name) {
            return Err(NEEDS_SCOPE);
        }
        let in_place =
            |hash: &mut Compact<Field>, write: &Write| hash.count(write, name, by).map(Ok);
        self.edit_members(in_place, |hash| hash.add(name, by))?
    }

    /// EXPIRE: gives the key a deadline in the future.
    pub fn set_deadline(&mut self, at_ms: u64) -> Result<(), AccessError> {
        let now_ms = self.now_ms();
        let applies = |it: &Entry| {
            at_ms > now_ms && it.kind(now_ms).is_some_and(|it| it.rules().takes_deadline)
        };
        let set = |entry: &mut Entry, write: &Write| set_deadline(entry, write, Some(at_ms));
        self.write(Written::Deadline, applies, set).map(drop)
    }

    /// SET: replaces a plain string. A deadline must be in the future.
    pub fn set_string(&mut self, value: &[u8], deadline: Deadline) -> Result<(), AccessError> {
        let (history, now_ms) = (&self.context.keyspace.history, self.now_ms());
        let written = written_by_set(deadline, history.deletes_without_tombstones(now_ms));
        let is_past = matches!(deadline, Deadline::At(at_ms) if at_ms <= now_ms);
        let applies = |entry: &Entry| !is_past && entry.state.only_string().is_some();
        self.write(written, applies, |it, write| {
            set_string(it, write.replica(), write, value, deadline)
        })
    }

    /// Edits a key that holds only a collection of its type. `in_place` may change only values. If
    /// it returns `None`, `edit` runs, which may add members too.
    #[inline]
    fn edit_members<V: StoredType, R>(
        &mut self,
        in_place: impl FnOnce(&mut Compact<V>, &Write) -> Option<R>,
        edit: impl FnOnce(&mut MembersEdit<'_, V>) -> R,
    ) -> Result<R, AccessError> {
        fn members<V: StoredType>(entry: &mut Entry) -> Option<&mut Compact<V>> {
            entry.state.in_place().and_then(V::of_mut)
        }
        let (DirectContext { keyspace, access, .. }, key) = (self.context, self.key);
        let hooks = MemberHooks::of(keyspace, (&key, V::KIND), access.author).ok_or(NEEDS_SCOPE)?;
        let (write, shard) = self.begin(Written::Members, |it| V::of(&it.state).is_some())?;
        if let Some(result) =
            write.apply_to_values(shard, |it, write| in_place(members(it)?, write))
        {
            return Ok(result);
        }
        let applied = write.apply(shard, |entry, write| {
            let (target, removals) =
                (EditTarget::Members(members(entry)?), &mut LoggedRemovals::default());
            let edited = MembersEdit::new(target, write, removals, Some(hooks)).run(edit);
            if !edited.has_only_counted {
                entry.flags.lower(PARTLY_DIRTY);
            }
            Some(edited)
        });
        Ok(applied.and_then(|it| it.result).ok_or(NEEDS_SCOPE)?.result)
    }

    #[inline]
    fn write<R: ChangeOutcome>(
        &mut self,
        written: Written,
        applies: impl FnOnce(&Entry) -> bool,
        edit: impl FnOnce(&mut Entry, &Write) -> R,
    ) -> Result<R, AccessError> {
        let (write, shard) = self.begin(written, applies)?;
        Ok(write.apply(shard, edit).ok_or(NEEDS_SCOPE)?.result)
    }

    /// Finds the entry, if the write `applies` to it. No member may come or go unreported.
    #[inline]
    fn begin(
        &mut self,
        written: Written,
        applies: impl FnOnce(&Entry) -> bool,
    ) -> Result<(EntryWrite<'_>, &mut Shard), AccessError> {
        let (&DirectContext { keyspace, access, .. }, key) = (self.context, self.key);
        let DirectAccess { author, now_ms, .. } = access;
        let HeldShard::Exclusive(shard) = &mut self.shard else { return Err(NEEDS_SCOPE) };
        let position = shard.position(key.hash, key.name).ok_or(NEEDS_SCOPE)?;
        shard.at(position).filter(|it| it.is_lasting(now_ms) && applies(it)).ok_or(NEEDS_SCOPE)?;
        let (notice, is_grouped) = (Notice { members: false, ..Notice::ALL }, false);
        Ok((
            EntryWrite { keyspace, key, position, author, written, notice, is_grouped, now_ms },
            shard,
        ))
    }
}
