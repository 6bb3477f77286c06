//! Access to strings and counters.

use crate::forms::{
    AccessError, AtomicCounter, DeadlineWriter, Entry, State, StringChange, StringEncoding,
    StringValue, extend,
};
use crate::key::KeyRef;
use crate::scope::{Keys, Notice, Written};
use headcount_base::Replica;
use headcount_base::decimal::Decimal;
use headcount_crdt::{Deadline, Key, Kind, Tombstones, Write};

impl Keys<'_> {
    /// The visible string.
    pub fn string(&self, key: KeyRef<'_>) -> Result<Option<StringValue<'_>>, AccessError> {
        self.entry_touched(key)?.map_or(Ok(None), |entry| entry.string(self.now_ms))
    }

    /// SET: replaces the key, whatever its type.
    pub fn set_string(&mut self, key: KeyRef<'_>, value: &[u8], deadline: Deadline) {
        self.put_string(key, value, deadline, Notice::ALL);
    }

    #[inline]
    pub(super) fn put_string(
        &mut self,
        key: KeyRef<'_>,
        value: &[u8],
        deadline: Deadline,
        notice: Notice,
    ) {
        let me = self.keyspace.me();
        let needs_no_tombstones = self.needs_no_tombstones();
        let written = written_by_set(deadline, needs_no_tombstones);
        let is_set = self.change_part(key, written, notice, |entry, write| {
            // If no tombstones are needed, removing the old value is cheaper than resetting it.
            let is_removed_first = needs_no_tombstones && entry.state.only_string().is_none();
            if !is_removed_first {
                set_string(entry, me, write, value, deadline);
            }
            !is_removed_first
        });
        match is_set {
            Some(true) => {}
            Some(false) => self.replace_by_string(key, value, deadline, notice),
            None => {
                let write = self.keyspace.write(self.now_ms);
                let state = State::string_until(write.stamp(), value, deadline);
                self.put_new(key, (state, deadline), &write, notice);
            }
        }
    }

    /// SET with XX, on a key that exists: a concurrent DEL removes the new string, too. All members
    /// must know such updates.
    pub fn update_string(&mut self, key: KeyRef<'_>, value: &[u8], deadline: Deadline) {
        self.change(key, |entry, write| {
            entry.encoding = StringEncoding::Plain;
            entry.recall_values(write.replica(), write.now_ms);
            entry.edit_key(write.replica(), write, |it| it.update_string(write, value, deadline));
        });
    }

    /// GETDEL, GETSET: deletes or replaces a string that the client has read. Unlike DEL and SET,
    /// this spares expired increments ([`Key::take_string`]).
    pub fn take_string(&mut self, key: KeyRef<'_>, replacement: Option<&[u8]>) {
        self.tokens().note_take(key);
        let now_ms = self.now_ms;
        let may_have_expired = |entry: &Entry| {
            entry.has_superseded() || entry.is_past(now_ms) || entry.key().is_some()
        };
        if self.keyspace.has_peers()
            && !self.keyspace.quorum_keys.is_exclusive(key.name)
            && self.shard_mut(key).find(key.hash, key.name).is_some_and(may_have_expired)
        {
            self.change(key, |entry, write| {
                entry.encoding = StringEncoding::Plain;
                entry.edit_key(write.replica(), write, |it| it.take_string(write, replacement));
            });
        } else if let Some(value) = replacement {
            self.set_string(key, value, Deadline::Clear);
        } else {
            self.delete(key);
        }
    }

    /// As [`Keys::set_string`], but first removes the old entry, without a tombstone.
    fn replace_by_string(
        &mut self,
        key: KeyRef<'_>,
        value: &[u8],
        deadline: Deadline,
        notice: Notice,
    ) {
        let me = self.keyspace.me();
        let old = self.entry(key).ok().flatten().filter(|_| matches!(deadline, Deadline::Keep));
        let kept = old.and_then(|entry| match entry.key() {
            Some(whole) => whole.deadline(self.now_ms),
            None => Some(entry.deadline(me)),
        });
        let deadline = kept.and_then(|kept| kept.at_ms()).map_or(deadline, Deadline::At);
        // The removal has already notified the watchers of the key.
        let is_new = !self.vacate(key);
        let notice =
            if is_new { notice } else { Notice { watchers: false, new_key: false, ..notice } };
        let write = self.keyspace.write(self.now_ms);
        self.put_new(
            key,
            (State::string_until(write.stamp(), value, deadline), deadline),
            &write,
            notice,
        );
        // A deadline that an external writer has set keeps its tag. With a new stamp it would win
        // over that writer's next change of the deadline.
        if let Some(kept) = kept.filter(|kept| kept.at_ms().is_some() && kept.tag().replica != me) {
            self.change_part(key, Written::Anything, notice, |it, _| {
                it.attribute_deadline(&kept, me)
            });
        }
    }

    /// APPEND, SETRANGE: writes `bytes` at `offset` of the string, fills a gap with zero bytes, and
    /// returns the new length in bytes. A missing key counts as an empty string, and the deadline
    /// stays. The caller has checked the size. Merges treat this write as a SET of the resulting
    /// string.
    pub fn overwrite(
        &mut self,
        key: KeyRef<'_>,
        offset: usize,
        bytes: &[u8],
    ) -> Result<usize, AccessError> {
        self.edit_string(key, Notice::ALL, |string| {
            if string.is_empty() && offset == 0 {
                // A string that is written in one piece will probably not grow.
                string.reserve_exact(bytes.len());
            }
            let (start, end) = (offset.min(string.len()), offset + bytes.len());
            extend(string, end);
            string[offset..end].copy_from_slice(bytes);
            (string.len(), StringChange::Part(start..end))
        })
    }

    /// How the string was written, which OBJECT ENCODING shows; `None` if there is no such key.
    pub fn string_encoding(&self, key: KeyRef<'_>) -> Result<Option<StringEncoding>, AccessError> {
        Ok(self.entry(key)?.map(|entry| entry.encoding))
    }

    /// Sets what OBJECT ENCODING shows. Watchers of the key are not notified.
    pub(crate) fn set_encoding(&mut self, key: KeyRef<'_>, encoding: StringEncoding) {
        self.change(key, |entry, _| {
            entry.encoding = encoding;
            false
        });
    }

    /// INCRBY: adds `by` and returns the new value. A missing key counts from 0, and the deadline
    /// stays.
    ///
    /// On an existing counter this needs only a shared lock, and atomics.
    pub fn add(&mut self, key: KeyRef<'_>, by: i64) -> Result<i64, AccessError> {
        if !self.is_exclusive(key) {
            let entry = self.entry_touched(key)?.ok_or(AccessError::NeedsExclusive)?;
            let atomic_counter =
                entry.atomic_counter(self.now_ms).ok_or(AccessError::NeedsExclusive)?;
            self.mark_shared(key, entry)?;
            let sum = atomic_counter.add(by)?;
            self.notify_watchers(key);
            return Ok(sum);
        }
        let me = self.keyspace.me();
        if let Some(result) = self
            .change_part(key, Written::Count, Notice::ALL, |entry, write| add(entry, me, write, by))
        {
            return result;
        }
        let write = self.keyspace.write(self.now_ms);
        self.put_new(key, (first_count(&write, by), Deadline::Keep), &write, Notice::ALL);
        Ok(by)
    }

    /// INCRBYFLOAT: changes the visible number to `to`, formatted as Redis prints it. This node
    /// contributes the difference to the value that is visible now.
    pub fn move_number_to(&mut self, key: KeyRef<'_>, to: &str) -> Result<(), AccessError> {
        let me = self.keyspace.me();
        let number = Decimal::parse(to.as_bytes()).ok_or(AccessError::NotFloat)?;
        let move_to = |mut whole: Key, write: &Write| {
            let moved = whole.move_number_to(write, &number, to.as_bytes());
            moved.then_some(whole).ok_or(AccessError::NotFloat)
        };
        let changed = self.change(key, |entry, write| {
            if entry.kind(write.now_ms).is_some_and(|kind| kind != Kind::String) {
                return Err(AccessError::WrongType);
            }
            if !entry.move_packed_number(&number, to, write.now_ms) {
                entry.set_written(move_to(entry.to_key(me), write)?, me, write);
            }
            entry.encoding = StringEncoding::Float;
            Ok(())
        });
        if let Some(result) = changed {
            return result;
        }
        let write = self.keyspace.write(self.now_ms);
        let mut entry = Entry::empty(key.name);
        entry.set_written(move_to(Key::default(), &write)?, me, &write);
        self.put_new(key, (entry.state.into_state(), Deadline::Keep), &write, Notice::ALL);
        self.set_encoding(key, StringEncoding::Float);
        Ok(())
    }
}

/// What a SET writes.
#[inline]
pub(super) fn written_by_set(deadline: Deadline, needs_no_tombstones: bool) -> Written {
    let replaces_string = deadline != Deadline::Keep && !needs_no_tombstones;
    if replaces_string { Written::String } else { Written::Anything }
}

pub(super) fn set_string(
    entry: &mut Entry,
    me: Replica,
    write: &Write,
    value: &[u8],
    deadline: Deadline,
) {
    entry.encoding = StringEncoding::Plain;
    entry.recall_values(me, write.now_ms);
    // A deleted key has a deadline that the new one must not keep.
    let is_string = match deadline {
        Deadline::Keep => entry.state.only_string().is_some(),
        Deadline::Clear | Deadline::At(_) => entry.is_replaceable_string(),
    } && !entry.is_past(write.now_ms);
    if !is_string && (write.tombstones != Tombstones::Drop || !entry.is_compact()) {
        let mut whole = entry.take_key(me);
        whole.set_string(write, value, deadline);
        return entry.set_written(whole, me, write);
    }
    entry.writer = None;
    if matches!(deadline, Deadline::At(at_ms) if entry.overwrite_string(write.stamp(), value, at_ms))
    {
        return;
    }
    let state = State::string_until(write.stamp(), value, deadline);
    let expires_at_ms = match deadline {
        Deadline::Keep => {
            entry.store_deadline_stamp();
            return entry.state.set(state);
        }
        Deadline::Clear => None,
        Deadline::At(at_ms) => Some(at_ms),
    };
    entry.set_state(state, DeadlineWriter::Writer, write.stamp(), expires_at_ms);
}

fn add(entry: &mut Entry, me: Replica, write: &Write, by: i64) -> Result<i64, AccessError> {
    if let Some(atomic_counter) = entry.atomic_counter(write.now_ms) {
        match atomic_counter.add(by) {
            Err(AccessError::NeedsExclusive) => {}
            done => return done,
        }
    }
    let visible = entry
        .string(write.now_ms)?
        .map_or(Ok(0), |it| it.integer().ok_or(AccessError::NotInteger))?;
    visible.checked_add(by).ok_or(AccessError::Overflow)?;
    let mut whole = entry.take_key(me);
    whole.add(write, i128::from(by));
    entry.set_written(whole, me, write);
    entry.encoding = StringEncoding::Plain;
    // The visible value may differ from the sum: if merges have taken the counter beyond 64 bits,
    // the nearest 64-bit integer is shown.
    entry.string(write.now_ms)?.map_or(Ok(by), |it| it.integer().ok_or(AccessError::NotInteger))
}

/// The state of a missing key after its first increment.
fn first_count(write: &Write, by: i64) -> State {
    if by == 0 {
        return State::string(write.stamp(), b"0");
    }
    let subtracted = if by < 0 { by.unsigned_abs() } else { 0 };
    State::counted(AtomicCounter::new(by, subtracted), write.stamp())
}
