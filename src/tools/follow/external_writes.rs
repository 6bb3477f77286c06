//! Builds the commands that bring a change of the source to Headcount.
//!
//! These are GUEST commands, which Headcount merges as the writes of an external writer. So they
//! overwrite or delete only what clients of the source have written.

use crate::cli::KeyMap;
use crate::remote::CommandBatch;
use crate::transfer::push_arguments;
use headcount_base::number::{parse_i64, parse_u64};
use headcount_crdt::{ConsumerActivity, PartKind, PlainPart};
use headcount_node::clock::unix_ms;
use headcount_rdb::Element;
use headcount_store::Value;
use smallvec::SmallVec;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::mem::discriminant;

/// Maximum number of elements in one command.
const CHUNK: usize = 1_000;
/// The index of `age-ms` among the words of GUEST.
const AGE: usize = 3;
const NO_DEADLINE: &[u8] = b"-1";
/// Time before its deadline from which a key or member counts as expired, because it may expire in
/// Headcount before its renewal arrives.
const NEARLY_MS: u64 = 2_000;

/// Commands for Headcount.
pub(crate) type WriteBatch = CommandBatch<WriteTag>;

/// The database and the label of a command in a [`WriteBatch`].
#[derive(Clone, Copy)]
pub(crate) struct WriteTag {
    /// The database of Headcount.
    pub(crate) db: u64,
    /// Name of the command in messages to the user.
    pub(crate) label: &'static str,
}

/// The changes of GUEST that add, remove and expire the members of one type.
#[derive(Clone, Copy)]
pub(crate) struct MemberChanges {
    pub(crate) add: &'static str,
    pub(crate) remove: &'static str,
    pub(crate) expire: &'static str,
}

impl MemberChanges {
    pub(crate) const SET: MemberChanges =
        MemberChanges { add: "sadd", remove: "srem", expire: "sexpireat" };
    pub(crate) const HASH: MemberChanges =
        MemberChanges { add: "hset", remove: "hdel", expire: "hexpireat" };
    pub(crate) const SORTED_SET: MemberChanges =
        MemberChanges { add: "zadd", remove: "zrem", expire: "zexpireat" };
}

/// A key of the source, and its present deadline there.
#[derive(Clone, Copy)]
pub(crate) struct SourceKey<'k> {
    pub(crate) db: u64,
    pub(crate) name: &'k [u8],
    pub(crate) expires_at_ms: Option<u64>,
}

pub(crate) struct ExternalWrites<'m> {
    pub(crate) map: &'m KeyMap,
    /// The id of the external writer, as a command argument.
    external_id: String,
    /// How long ago the source may have made the changes, as a command argument.
    age_ms: String,
    now_ms: u64,
    batch: WriteBatch,
}

pub(crate) fn has_nearly_expired(at_ms: u64, now_ms: u64) -> bool {
    at_ms <= now_ms.saturating_add(NEARLY_MS)
}

/// Returns the difference of two integers as a word of a command. A missing integer counts as 0.
pub(crate) fn increment_of(before: Option<&[u8]>, after: &[u8]) -> Option<Vec<u8>> {
    Some(parse_i64(after)?.checked_sub(before.map_or(Some(0), parse_i64)?)?.to_string().into())
}

/// Formats a deadline as a command argument.
pub(crate) fn deadline_word(at_ms: Option<u64>) -> Vec<u8> {
    at_ms.map_or_else(|| NO_DEADLINE.to_vec(), |at_ms| at_ms.to_string().into_bytes())
}

/// Adds a command that has waited to `batch`. The age in GUEST grows by that time, or the change
/// would count as later than what clients of Headcount have written meanwhile.
pub(crate) fn push_aged<T>(batch: &mut CommandBatch<T>, tag: T, words: &[&[u8]], waited_ms: u64) {
    let has_aged = waited_ms > 0 && matches!(words, [b"GUEST", ..]);
    let Some(age_ms) = words.get(AGE).filter(|_| has_aged).and_then(|word| parse_u64(word)) else {
        return batch.push(tag, words);
    };
    let age_ms = age_ms.saturating_add(waited_ms).to_string();
    batch.push(tag, &[&words[..AGE], &[age_ms.as_bytes()], &words[AGE + 1..]].concat());
}

impl<'m> ExternalWrites<'m> {
    pub(crate) fn new(map: &'m KeyMap, external_id: u32, age_ms: u64) -> ExternalWrites<'m> {
        let (external_id, age_ms) = (external_id.to_string(), age_ms.to_string());
        ExternalWrites { map, external_id, age_ms, now_ms: unix_ms(), batch: WriteBatch::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.batch.is_empty()
    }

    /// Number of bytes of all commands.
    pub(crate) fn bytes(&self) -> usize {
        self.batch.bytes().len()
    }

    pub(crate) fn take(&mut self) -> WriteBatch {
        std::mem::take(&mut self.batch)
    }

    /// Adds a change of a key, unless the key is not copied.
    pub(crate) fn change(&mut self, key: SourceKey<'_>, change: &'static str, words: &[&[u8]]) {
        if !self.map.takes(key.name) {
            return;
        }
        let name = self.map.name(key.name);
        let (external_id, age_ms) = (self.external_id.as_bytes(), self.age_ms.as_bytes());
        let deadline = deadline_word(key.expires_at_ms);
        let mut all = SmallVec::<&[u8], 16>::new();
        all.extend([b"GUEST", &*name, external_id, age_ms, &deadline, change.as_bytes()]);
        all.extend_from_slice_copy(words);
        self.batch.push(WriteTag { db: self.map.database(key.db), label: change }, &all);
    }

    /// Adds an increment of a field or member. Unless that `expires` in the source, the increment
    /// must not bring back a count that has expired in Headcount, where it would stay for ever.
    pub(crate) fn count(
        &mut self,
        key: SourceKey<'_>,
        change: &'static str,
        words: &[&[u8]],
        expires: bool,
    ) {
        let mut words = SmallVec::<&[u8], 4>::from(words);
        words.extend((!expires).then_some(&b"lasting"[..]));
        self.change(key, change, &words);
    }

    /// Adds a command unchanged.
    pub(crate) fn plain(&mut self, db: u64, label: &'static str, words: &[&[u8]]) {
        self.batch.push(WriteTag { db, label }, words);
    }

    /// Deletes what the source has written in a key that it no longer has.
    pub(crate) fn delete_own(&mut self, db: u64, name: &[u8]) {
        self.change(SourceKey { db, name, expires_at_ms: None }, "del", &[]);
    }

    /// Deletes a key of Headcount, no matter who has written it.
    pub(crate) fn delete(&mut self, key: SourceKey<'_>) {
        if self.map.takes(key.name) {
            self.plain(self.map.database(key.db), "del", &[b"DEL", &self.map.name(key.name)]);
        }
    }

    /// Adds the changes that turn one value of the source into another. A changed integer is sent
    /// as an increment, so that increments by clients of Headcount are kept.
    pub(crate) fn difference(&mut self, key: SourceKey<'_>, before: Option<&Value>, after: &Value) {
        if before.is_some_and(|before| discriminant(before) != discriminant(after)) {
            self.change(key, "del", &[]);
            return self.difference(key, None, after);
        }
        match (before, after) {
            (Some(Value::Text(before)), Value::Text(string)) => {
                self.string(key, Some(before), string)
            }
            (_, Value::Text(string)) => self.string(key, None, string),
            (Some(Value::List(before)), Value::List(elements)) => self.list(key, before, elements),
            (_, Value::List(elements)) => self.list(key, &[], elements),
            (Some(Value::Stream(before)), Value::Stream(parts)) => self.stream(key, before, parts),
            (_, Value::Stream(parts)) => self.stream(key, &[], parts),
            (_, Value::Set(_)) => self.members(key, MemberChanges::SET, before, after),
            (_, Value::Hash(_)) => self.members(key, MemberChanges::HASH, before, after),
            (_, Value::Sorted(_)) => self.members(key, MemberChanges::SORTED_SET, before, after),
            // Redis has no such type.
            (_, Value::Members(_)) => {}
        }
    }

    fn string(&mut self, key: SourceKey<'_>, before: Option<&[u8]>, after: &[u8]) {
        if before == Some(after) {
            return;
        }
        match (increment_of(before, after), before) {
            (Some(by), _) => self.change(key, "incrby", &[&by]),
            (None, None) => self.change(key, "set", &[after]),
            (None, Some(before)) => self.change(key, "amend", &[before, after]),
        }
    }

    /// Adds what turns one set, hash or sorted set into another.
    fn members(
        &mut self,
        key: SourceKey<'_>,
        changes: MemberChanges,
        before: Option<&Value>,
        after: &Value,
    ) {
        let deadline = |member: Element<'_>| member.deadline_ms().map(i64::cast_unsigned);
        let before = || before.into_iter().flat_map(Value::rdb_elements);
        // A member that may have expired in Headcount has to be written again.
        let is_there = |member: &Element<'_>| {
            deadline(*member).is_none_or(|at_ms| !has_nearly_expired(at_ms, self.now_ms))
        };
        let known: HashMap<_, _> = before().filter(is_there).map(|it| (it.name(), it)).collect();
        let (mut written, mut by_deadline) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for member in after.rdb_elements() {
            let kept = known.get(member.name()).filter(|old| self.increment(key, **old, member));
            if kept.is_none() {
                push_arguments(member, &mut written);
            }
            // A member that is written loses its deadline.
            if kept.and_then(|old| deadline(*old)) != deadline(member) {
                by_deadline.entry(deadline(member)).or_default().push(member.name());
            }
        }
        self.chunks(key, changes.add, &written);
        self.with_deadlines(key, changes.expire, by_deadline);
        self.remove(
            key,
            changes.remove,
            before().map(Element::name),
            after.rdb_elements().map(Element::name),
        );
    }

    /// Adds the increment from one state of a member to the next, if they differ. Returns `false`
    /// if the change is not an increment, so that the member has to be written.
    fn increment(&mut self, key: SourceKey<'_>, before: Element<'_>, after: Element<'_>) -> bool {
        match (before, after) {
            (Element::Field { value: old, .. }, Element::Field { name, value, .. })
                if old != value =>
            {
                let Some(by) = increment_of(Some(old), value) else { return false };
                self.count(key, "hincrby", &[name, &by], after.deadline_ms().is_some());
            }
            (Element::Scored { score: old, .. }, Element::Scored { member, score, .. })
                if old != score =>
            {
                let (old, score) = (old.to_string(), score.to_string());
                let words = [member, old.as_bytes(), score.as_bytes()];
                self.count(key, "zincrby", &words, after.deadline_ms().is_some());
            }
            _ => {}
        }
        true
    }

    fn stream(&mut self, key: SourceKey<'_>, before: &[PlainPart], after: &[PlainPart]) {
        let known: HashMap<&[u8], &[u8]> =
            before.iter().map(|(name, body, _)| (&name[..], &body[..])).collect();
        // The clock of the copy is stopped, so the copy does not know when a consumer was active.
        let activity =
            ConsumerActivity { seen_ms: self.now_ms, active_ms: Some(self.now_ms) }.to_body();
        let mut by_deadline: BTreeMap<Option<u64>, Vec<&[u8]>> = BTreeMap::new();
        for (name, body, at_ms) in after {
            if known.get(&name[..]) != Some(&&body[..]) {
                let is_consumer = name.first() == Some(&(PartKind::Consumer as u8));
                let body = if is_consumer { &activity } else { body };
                by_deadline.entry(*at_ms).or_default().extend([&name[..], body]);
            }
        }
        self.with_deadlines(key, "xput", by_deadline);
        self.remove(
            key,
            "xdrop",
            before.iter().map(|(name, ..)| &name[..]),
            after.iter().map(|(name, ..)| &name[..]),
        );
    }

    /// Adds the change of the part between the common prefix and the common suffix of two lists.
    fn list(&mut self, key: SourceKey<'_>, before: &[Vec<u8>], after: &[Vec<u8>]) {
        let same = |pairs: &mut dyn Iterator<Item = (&Vec<u8>, &Vec<u8>)>| {
            pairs.take_while(|(before, after)| before == after).count()
        };
        let left = same(&mut before.iter().zip(after));
        let rest = (&before[left..], &after[left..]);
        let right = same(&mut rest.0.iter().rev().zip(rest.1.iter().rev()));
        let mut removed: Vec<&[u8]> =
            rest.0[..rest.0.len() - right].iter().map(Vec::as_slice).collect();
        let mut inserted: Vec<&[u8]> =
            rest.1[..rest.1.len() - right].iter().map(Vec::as_slice).collect();
        match (removed.is_empty(), inserted.is_empty()) {
            (true, true) => {}
            (true, _) if right == 0 => self.chunks(key, "rpush", &inserted),
            (true, _) if left == 0 => {
                inserted.reverse();
                self.chunks(key, "lpush", &inserted);
            }
            (_, true) if left == 0 => self.chunks(key, "lpop", &removed),
            (_, true) if right == 0 => {
                removed.reverse();
                self.chunks(key, "rpop", &removed);
            }
            _ => {
                let counts = [left, removed.len()].map(|count| count.to_string().into_bytes());
                let mut words: Vec<&[u8]> = counts.iter().map(Vec::as_slice).collect();
                words.extend(removed.into_iter().chain(inserted));
                self.change(key, "lsplice", &words);
            }
        }
    }

    /// Adds a change whose first argument is a deadline, for the words that belong to each one.
    fn with_deadlines(
        &mut self,
        key: SourceKey<'_>,
        change: &'static str,
        by_deadline: BTreeMap<Option<u64>, Vec<&[u8]>>,
    ) {
        for (at_ms, words) in by_deadline {
            let at_ms = deadline_word(at_ms);
            for words in words.chunks(CHUNK) {
                self.change(key, change, &[&[&at_ms[..]], words].concat());
            }
        }
    }

    fn remove<'v>(
        &mut self,
        key: SourceKey<'_>,
        change: &'static str,
        before: impl Iterator<Item = &'v [u8]>,
        after: impl Iterator<Item = &'v [u8]>,
    ) {
        let left: HashSet<&[u8]> = after.collect();
        self.chunks(key, change, &before.filter(|name| !left.contains(name)).collect::<Vec<_>>());
    }

    /// Adds a change of many elements, in commands of limited length.
    pub(crate) fn chunks(
        &mut self,
        key: SourceKey<'_>,
        change: &'static str,
        words: &[impl AsRef<[u8]>],
    ) {
        for words in words.chunks(CHUNK) {
            self.change(key, change, &words.iter().map(AsRef::as_ref).collect::<Vec<_>>());
        }
    }
}
