//! Captures what a command of the source changes.
//!
//! The command runs on a copy of the source's data, where it does exactly what it did there. What
//! has changed is then read from the copy: which element RPOP has taken, or whether SET … NX has
//! written. Only these effects go to Headcount, where the same command might do something else.

mod footprint;
mod list_ends;
mod stream_parts;

use super::external_writes::{
    ExternalWrites, MemberChanges, SourceKey, deadline_word, has_nearly_expired, increment_of,
};
use crate::remote::{RemoteError, call, databases};
use crate::transfer::{copy_database, key_names, run_on};
use footprint::Footprint;
use headcount_base::number::parse_u64;
use headcount_client::Reply;
use headcount_command::LocalClient;
use headcount_command::registry::{self, CommandEntry};
use headcount_command::table::Flags;
use headcount_command::{Args, find_keys};
use headcount_store::{KeyRef, Keys, Kind, Value};
use list_ends::PoppedElements;
use std::collections::BTreeSet;
use stream_parts::named_parts;

/// The reason why a replicated script has no effect in Headcount: its writes are unknown.
const WHOLE_SCRIPT: &str =
    "the script was replicated instead of its writes: set `lua-replicate-commands yes` in Redis";

/// A key before a command.
#[derive(Default)]
struct KeyBefore {
    kind: Option<Kind>,
    expires_at_ms: Option<u64>,
    /// The value, if anything may change.
    value: Option<Value>,
    /// The value of the field, or the score of the member, that is incremented.
    counted: Option<Vec<u8>>,
    popped: PoppedElements,
    /// Members that have nearly expired and get another deadline.
    expiring: Vec<Vec<u8>>,
    /// Fields that are written after their deadline has passed.
    expired: Vec<Vec<u8>>,
    /// The DUMP of a key that has nearly expired.
    payload: Option<Vec<u8>>,
}

impl KeyBefore {
    fn has_nearly_expired(&self, now_ms: u64) -> bool {
        self.expires_at_ms.is_some_and(|at_ms| has_nearly_expired(at_ms, now_ms))
    }
}

pub(crate) struct ChangeCapture<'e, 'm> {
    pub(crate) copy: &'e mut LocalClient,
    pub(crate) writes: &'e mut ExternalWrites<'m>,
    pub(crate) now_ms: u64,
    /// Whether the source may delete a key to free memory.
    pub(crate) evicts: bool,
    /// Whether the source sends relative deadlines, which are therefore known only approximately.
    pub(crate) has_relative_deadlines: bool,
}

/// A command with its name in the command table and its footprint.
#[derive(Clone, Copy)]
struct SourceCommand<'r> {
    name: &'static str,
    args: Args<'r>,
    footprint: &'r Footprint,
}

impl ChangeCapture<'_, '_> {
    /// Runs a command on the copy, and adds its changes to the external writes. Fails if Headcount
    /// cannot run the command, which then has no effect.
    pub(crate) fn run(&mut self, args: Args<'_>) -> Result<(), String> {
        let entry = registry::named(args).ok_or("unknown command")?;
        let name = entry.command.name;
        let request = SourceCommand { name, args, footprint: &Footprint::Any };
        match name {
            "flushall" => self.flush(args, None),
            "flushdb" => self.flush(args, Some(self.copy.db())),
            "swapdb" => self.swapped_keys(args).and_then(|keys| self.capture(request, &keys)),
            "eval" | "evalsha" => run_on(self.copy, args).and(Err(WHOLE_SCRIPT.to_owned())),
            _ if !entry.command.flags.has(Flags::WRITE) => run_on(self.copy, args),
            _ => {
                let (footprint, keys) = (&Footprint::of(name, args), self.keys(args, entry));
                self.capture(SourceCommand { footprint, ..request }, &keys)
            }
        }
    }

    /// Runs a command, and adds how it has changed these keys, which come with their databases.
    fn capture(
        &mut self,
        request: SourceCommand<'_>,
        keys: &[(u16, Vec<u8>)],
    ) -> Result<(), String> {
        let before: Vec<_> = keys.iter().map(|(db, key)| self.before(*db, key, request)).collect();
        run_on(self.copy, request.args)?;
        for ((db, key), before) in keys.iter().zip(before) {
            self.effect(*db, key, &before, request);
        }
        Ok(())
    }

    /// Returns the keys that a command may change, with their databases. MOVE and COPY can write to
    /// another database than the selected one.
    fn keys(&self, args: Args<'_>, entry: &'static CommandEntry) -> Vec<(u16, Vec<u8>)> {
        let number = |at: usize| u16::try_from(args.get(at).and_then(parse_u64)?).ok();
        let db = self.copy.db();
        let found = find_keys(entry, args);
        let written = found.iter().filter(|key| !key.spec.access.contains(&"RO"));
        let mut keys: Vec<(u16, Vec<u8>)> =
            written.filter_map(|key| Some((db, args.get(key.at)?.to_vec()))).collect();
        match entry.command.name {
            "move" => keys.extend(number(2).zip(args.get(1).map(<[u8]>::to_vec))),
            "copy" => {
                if let (Some(to), Some(key)) = (copy_database(args), keys.last_mut()) {
                    key.0 = to;
                }
            }
            _ => {}
        }
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    fn before(&mut self, db: u16, name: &[u8], request: SourceCommand<'_>) -> KeyBefore {
        let key = KeyRef::new(db, name);
        let mut keys = self.copy.open(key);
        let (kind, expires_at_ms) = head(&keys, key);
        let mut before = KeyBefore { kind, expires_at_ms, ..KeyBefore::default() };
        match request.footprint {
            Footprint::Any | Footprint::Count => {
                before.value = keys.copies().value(key).map(|(value, _)| value)
            }
            Footprint::CountMember(at) => {
                before.counted = member_value(&keys, key, &request.args[*at])
            }
            Footprint::MemberDeadlines(indexes) => {
                let names = indexes.iter().filter_map(|at| request.args.get(*at));
                let expires_soon = |name: &&[u8]| {
                    let at_ms = member(&keys, key, kind, name).and_then(|(_, at_ms)| at_ms);
                    at_ms.is_some_and(|at_ms| has_nearly_expired(at_ms, self.now_ms))
                };
                before.expiring = names.filter(expires_soon).map(<[u8]>::to_vec).collect();
            }
            Footprint::Members(indexes) if kind == Some(Kind::Hash) => {
                let names = indexes.iter().filter_map(|at| request.args.get(*at));
                let is_over = |name: &&[u8]| {
                    field_deadline(&keys, key, name).flatten().is_some_and(|at| at <= self.now_ms)
                };
                before.expired = names.filter(is_over).map(<[u8]>::to_vec).collect();
            }
            Footprint::StreamParts => before.value = stream_parts(&keys, key, request),
            Footprint::ListEnds => {
                if let Ok(Some(list)) = keys.list(key) {
                    before.popped = PoppedElements::by(request.name, request.args, name, &list);
                }
            }
            _ => {}
        }
        drop(keys);
        if before.has_nearly_expired(self.now_ms) && db == self.copy.db() {
            before.payload = match call(self.copy, &[b"DUMP", name]) {
                Ok(Reply::Bulk(payload)) => Some(payload),
                _ => None,
            };
        }
        before
    }

    fn effect(&mut self, db: u16, name: &[u8], before: &KeyBefore, request: SourceCommand<'_>) {
        let key = KeyRef::new(db, name);
        let keys = self.copy.open(key);
        let (kind, expires_at_ms) = head(&keys, key);
        let of = SourceKey { db: db.into(), name, expires_at_ms };
        let had_nearly_expired = before.has_nearly_expired(self.now_ms);
        let Some(kind) = kind else {
            if before.kind.is_some() {
                let may_have_ended = self.has_relative_deadlines && before.expires_at_ms.is_some();
                let is_expiry = had_nearly_expired || may_have_ended || self.evicts;
                self.writes.change(of, if is_expiry { "expired" } else { "del" }, &[]);
            }
            return;
        };
        let is_over = expires_at_ms.is_some_and(|at_ms| at_ms <= self.now_ms);
        if let Some(payload) =
            before.payload.as_ref().filter(|_| before.expires_at_ms != expires_at_ms && !is_over)
        {
            // The key may have expired in Headcount before it was renewed.
            self.writes.change(of, "revive", &[payload]);
        }
        if before.kind.is_some_and(|before| before != kind) {
            self.writes.change(of, "del", &[]);
        }
        ChangedKey { keys, key, of, kind }.record(before, request, self.writes);
        if before.expires_at_ms != expires_at_ms {
            self.writes.change(of, "pexpireat", &[&deadline_word(expires_at_ms)]);
        }
    }

    /// Runs FLUSHDB or FLUSHALL, which in Headcount delete only what the source has written.
    fn flush(&mut self, args: Args<'_>, db: Option<u16>) -> Result<(), String> {
        let in_use = databases(self.copy).map_err(text)?;
        for of in in_use.into_iter().filter(|of| db.is_none_or(|db| u64::from(db) == *of)) {
            let names = key_names(self.copy, of).map_err(text)?;
            names.iter().for_each(|name| self.writes.delete_own(of, name));
        }
        run_on(self.copy, args)
    }

    /// Returns the keys that SWAPDB changes: in both databases, each name that either has.
    fn swapped_keys(&mut self, args: Args<'_>) -> Result<Vec<(u16, Vec<u8>)>, String> {
        let (both, mut names) =
            ([1, 2].map(|at| args.get(at).and_then(parse_u64)), BTreeSet::new());
        for db in both.into_iter().flatten() {
            names.extend(key_names(self.copy, db).map_err(text)?);
        }
        let both = both.into_iter().filter_map(|db| u16::try_from(db?).ok());
        Ok(both.flat_map(|db| names.iter().map(move |name| (db, name.clone()))).collect())
    }
}

/// A key of the copy after a command.
struct ChangedKey<'c, 'k> {
    keys: Keys<'k>,
    key: KeyRef<'c>,
    of: SourceKey<'c>,
    kind: Kind,
}

impl ChangedKey<'_, '_> {
    /// Removes the expired fields that the command has created again. Valkey sends only HSET for an
    /// increment of such a field, without the HDEL that Redis sends.
    fn remove_replaced(&self, expired: &[Vec<u8>], writes: &mut ExternalWrites<'_>) {
        let is_new = |name: &&[u8]| field_deadline(&self.keys, self.key, name) == Some(None);
        let names: Vec<&[u8]> = expired.iter().map(Vec::as_slice).filter(is_new).collect();
        writes.chunks(self.of, "hdel", &names);
    }

    /// Adds the increment of a field or member, whose value was `before`.
    fn count_member(&self, name: &[u8], before: Option<&[u8]>, writes: &mut ExternalWrites<'_>) {
        let Some(after) = member_value(&self.keys, self.key, name) else { return };
        let state = member(&self.keys, self.key, Some(self.kind), name);
        let expires = state.is_some_and(|(_, at_ms)| at_ms.is_some());
        if self.kind == Kind::SortedSet {
            let words = [name, before.unwrap_or(b"0"), &after];
            return writes.count(self.of, "zincrby", &words, expires);
        }
        match increment_of(before, &after) {
            Some(by) => writes.count(self.of, "hincrby", &[name, &by], expires),
            None => writes.change(self.of, "hset", &[name, &after]),
        }
    }

    /// Adds what the command has changed in the value.
    fn record(
        &mut self,
        before: &KeyBefore,
        request: SourceCommand<'_>,
        writes: &mut ExternalWrites<'_>,
    ) {
        match request.footprint {
            Footprint::Deadline => {}
            Footprint::OverlayCells => {
                let words: Vec<&[u8]> = request.args.from(2).iter().collect();
                writes.change(self.of, request.name, &words);
            }
            Footprint::Text => {
                if let Ok(Some(text)) = self.keys.string(self.key) {
                    writes.change(self.of, "set", &[&text]);
                }
            }
            Footprint::Members(indexes) | Footprint::MemberDeadlines(indexes) => {
                let names = indexes.iter().filter_map(|at| request.args.get(*at));
                // If only the deadline has changed, others may have written the value meanwhile.
                // But a member may have expired in Headcount before it was renewed.
                let is_written = |name: &[u8]| {
                    matches!(request.footprint, Footprint::Members(_))
                        || before.expiring.iter().any(|it| it == name)
                };
                let names: Vec<&[u8]> = names.collect();
                self.remove_replaced(&before.expired, writes);
                members(&self.keys, self.key, self.of, &names, is_written, writes);
            }
            Footprint::CountMember(at) => {
                self.count_member(&request.args[*at], before.counted.as_deref(), writes);
            }
            Footprint::ListEnds => {
                if let Ok(Some(list)) = self.keys.list(self.key) {
                    before.popped.record(request.name, request.args, self.of, &list, writes);
                }
            }
            Footprint::StreamParts => {
                let before = before.value.as_ref();
                if let Some(parts) = stream_parts(&self.keys, self.key, request) {
                    writes.difference(self.of, before, &parts);
                }
            }
            Footprint::Any | Footprint::Count => {
                if let Some((value, _)) = self.keys.copies().value(self.key) {
                    let before = before.value.as_ref().filter(|_| before.kind == Some(self.kind));
                    writes.difference(self.of, before, &value);
                }
            }
        }
    }
}

fn text(error: RemoteError) -> String {
    error.to_string()
}

fn head(keys: &Keys<'_>, key: KeyRef<'_>) -> (Option<Kind>, Option<u64>) {
    (keys.kind(key).ok().flatten(), keys.deadline(key).ok().flatten().flatten())
}

/// Returns the deadline of a field, or `None` if there is no such field.
fn field_deadline(keys: &Keys<'_>, key: KeyRef<'_>, name: &[u8]) -> Option<Option<u64>> {
    keys.hash(key).ok()??.deadline(name)
}

/// Returns the parts of a stream that a command may change.
fn stream_parts(keys: &Keys<'_>, key: KeyRef<'_>, request: SourceCommand<'_>) -> Option<Value> {
    Some(Value::Stream(named_parts(keys.stream(key).ok()??.all(), request.args)))
}

/// Returns the value of a field, or the score of a member.
fn member_value(keys: &Keys<'_>, key: KeyRef<'_>, name: &[u8]) -> Option<Vec<u8>> {
    match keys.kind(key).ok()?? {
        Kind::Hash => keys.hash(key).ok()??.get(name).map(|text| text.to_vec()),
        Kind::SortedSet => {
            keys.sorted(key).ok()??.score(name).map(|score| score.to_string().into())
        }
        _ => None,
    }
}

/// Adds the present state of members that a command has named. Where `is_written` is false, only
/// the deadline has changed.
fn members(
    keys: &Keys<'_>,
    key: KeyRef<'_>,
    of: SourceKey<'_>,
    names: &[&[u8]],
    is_written: impl Fn(&[u8]) -> bool,
    writes: &mut ExternalWrites<'_>,
) {
    let (mut written, mut removed): (Vec<Vec<u8>>, Vec<&[u8]>) = Default::default();
    let mut deadlines: Vec<(Option<u64>, &[u8])> = Vec::new();
    let kind = keys.kind(key).ok().flatten();
    let MemberChanges { add, remove, expire } = match kind {
        Some(Kind::Set) => MemberChanges::SET,
        Some(Kind::Hash) => MemberChanges::HASH,
        _ => MemberChanges::SORTED_SET,
    };
    for name in names {
        match member(keys, key, kind, name) {
            Some((words, at_ms)) if is_written(name) => {
                written.extend(words);
                deadlines.extend(at_ms.map(|at_ms| (Some(at_ms), *name)));
            }
            Some((_, at_ms)) => deadlines.push((at_ms, name)),
            None => removed.push(name),
        }
    }
    writes.chunks(of, add, &written);
    writes.chunks(of, remove, &removed);
    for (at_ms, name) in deadlines {
        writes.change(of, expire, &[&deadline_word(at_ms), name]);
    }
}

/// The words by which a member is added, and its deadline. `None` if there is no such member.
type MemberState = Option<(Vec<Vec<u8>>, Option<u64>)>;

fn member(keys: &Keys<'_>, key: KeyRef<'_>, kind: Option<Kind>, name: &[u8]) -> MemberState {
    match kind? {
        Kind::Set => {
            let set = keys.set(key).ok()??;
            Some((vec![name.to_vec()], set.deadline(name)?))
        }
        Kind::Hash => {
            let hash = keys.hash(key).ok()??;
            Some((vec![name.to_vec(), hash.get(name)?.to_vec()], hash.deadline(name)?))
        }
        Kind::SortedSet => {
            let set = keys.sorted(key).ok()??;
            let score = set.score(name)?.to_string().into_bytes();
            Some((vec![score, name.to_vec()], set.deadline(name)?))
        }
        _ => None,
    }
}
