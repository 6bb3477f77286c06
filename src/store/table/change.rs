//! The one end of every change to an entry. Commands, merges and expiry describe what they have
//! done by a [`Change`], and [`Keyspace::conclude`] does all the bookkeeping.

use super::keyspace::Keyspace;
use super::shard::{EntrySummary, Shard};
use crate::forms::{DIRTY, VISIBLE};
use crate::key::KeyRef;

/// What has happened to an entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) cause: Cause,
    /// The entry before the change. `None` if only values have changed: the key was and is visible,
    /// and has the same tombstones and no earlier expiry time.
    pub(crate) before: Option<EntrySummary>,
    /// Whether clients that watch, cache or wait for the key have to be told.
    pub(crate) is_seen: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// A command of this client. The entry is dirty, so the next drain renews its fingerprint.
    Command { client: u64, is_access: bool },
    /// A merge, with the new fingerprint if it has computed that.
    Merge { fingerprint: Option<u64> },
    /// Expiry. `is_final` means that nothing has to be kept, and the caller removes the entry.
    Expiry { is_final: bool },
    /// A record of the log, or a clock that was set back.
    Replay,
    /// A change that leaves the live state as it is, or marks the entry as dirty.
    Upkeep,
}

impl Change {
    /// A change of which no client has to be told.
    pub(crate) fn unseen(cause: Cause, before: EntrySummary) -> Change {
        Change { cause, before: Some(before), is_seen: false }
    }
}

impl Keyspace {
    /// Accounts for a change of the entry at a position in its shard, renews its fingerprint, and
    /// notifies its watchers. Returns whether the key is visible now.
    #[inline(always)]
    pub(crate) fn conclude(
        &self,
        shard: &mut Shard,
        (key, position): (KeyRef<'_>, usize),
        Change { cause, before, is_seen }: Change,
        now_ms: u64,
    ) -> bool {
        let Some(entry) = shard.at_mut(position) else { return false };
        match cause {
            Cause::Command { is_access: true, .. } => {
                entry.usage.note(self.access_clock.time(now_ms));
            }
            // A merged write counts as an access, as on a replica of Redis. Otherwise the keys that
            // clients write on other nodes would be evicted first.
            Cause::Merge { .. } if is_seen => match before.is_none_or(|it| it.visible) {
                true => entry.usage.note(self.access_clock.time(now_ms)),
                false => entry.usage.begin(self.access_clock.time(now_ms)),
            },
            _ => {}
        }
        let (mut is_visible, is_dirty) = (true, entry.flags.has(DIRTY));
        if let Some(before) = before {
            match cause {
                Cause::Expiry { is_final: true } => entry.flags.put(VISIBLE, false),
                _ => self.account(key.db, entry, &before, now_ms),
            }
            let after = EntrySummary::of(entry);
            shard.note_change(position, before, after, now_ms, &self.sweep);
            is_visible = after.visible;
        }
        match cause {
            Cause::Command { .. } | Cause::Upkeep => {}
            Cause::Expiry { .. } if is_dirty => {}
            Cause::Merge { fingerprint: Some(known) } => {
                self.put_fingerprint(key.db, shard, position, known);
            }
            _ => self.note_fingerprint(key.db, shard, position, now_ms),
        }
        if is_seen {
            let client = if let Cause::Command { client, .. } = cause { client } else { 0 };
            self.notify_change(shard, key, client);
        }
        is_visible
    }
}
