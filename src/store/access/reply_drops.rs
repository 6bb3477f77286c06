//! Bounds the memory of the replies that ONCE has stored.
//!
//! A record is never removed before it expires, because its command could then run again. Instead
//! its reply is replaced by an error that says so. This is an ordinary write, which reaches peers
//! and the disk.

use super::members::Missing;
use crate::key::{KeyRef, TOKENS};
use crate::scope::{Keys, Mode};
use crate::table::{RECORD_HEAD_BYTES, Tokens, is_large_record, is_record_field};
use headcount_base::Name;
use headcount_config::Config;
use headcount_crdt::{Deadline, MemberDeadline};

/// The reply to a retry whose original reply was dropped. Its code is not `ERR`, because clients
/// take that to mean that the command had no effect.
const DROPPED: &[u8] =
    b"-NOREPLY the command has run under this token, but its reply is no longer kept\r\n";

/// Large replies take at most this fraction of `maxmemory` (1/4).
const PART_OF_MAXMEMORY: u64 = 4;

impl Tokens<'_> {
    /// Drops the oldest large reply, if large replies take too much memory. Returns false if there
    /// is none to drop, or if its key is locked. The caller holds no scope.
    pub fn drop_surplus_reply(self, config: &Config, now_ms: u64) -> bool {
        let max_bytes = match config.maxmemory_bytes {
            0 => config.once.replies_max_bytes,
            all => config.once.replies_max_bytes.min(all / PART_OF_MAXMEMORY),
        };
        let Some(name) = self.keyspace.once.large_replies.surplus(max_bytes) else { return false };
        if self.keyspace.sweep.is_paused(now_ms) {
            return false;
        }
        let key = KeyRef::new(TOKENS, &name);
        let Some(mut keys) = self.keyspace.open_nowait(key, Mode::Exclusive, now_ms) else {
            return false;
        };
        drop_large_replies(&mut keys, key);
        // The key may have been removed in a way that has not updated `large_replies`.
        self.keyspace.once.large_replies.note(&name, 0, 0);
        true
    }
}

fn drop_large_replies(keys: &mut Keys<'_>, key: KeyRef<'_>) {
    let shortened = |record: &[u8]| {
        is_large_record(record).then(|| [&record[..RECORD_HEAD_BYTES], DROPPED].concat())
    };
    if let Some(record) = keys.string(key).ok().flatten().and_then(|it| shortened(&it)) {
        return keys.set_string(key, &record, Deadline::Keep);
    }
    let Ok(Some(of_users)) = keys.hash(key) else { return };
    let records = of_users.fields().filter(|(name, _)| is_record_field(name));
    let records: Vec<(Name, Vec<u8>)> =
        records.filter_map(|(user, it)| Some((Name::from_slice(user), shortened(&it)?))).collect();
    drop(of_users);
    for (user, record) in records {
        // The key was just read as a hash, so it cannot have another type.
        let _ =
            keys.edit_hash(key, Missing::Skip, |all| all.set(&user, &record, MemberDeadline::Keep));
    }
}
