//! The commands that bring a change of the source to Headcount.
//!
//! They are GUEST commands: Headcount merges them as those of one more writer, so they cover only
//! what clients of the source have written.

use crate::cli::KeyMap;
use headcount_base::number::parse_i64;
use headcount_crdt::{ConsumerActivity, PartKind};
use headcount_node::clock::unix_ms;
use headcount_resp::{Protocol, ReplyWriter};
use headcount_store::Value;
use smallvec::SmallVec;
use std::collections::{BTreeMap, HashMap, HashSet};

/// Maximum number of elements in one command.
const CHUNK: usize = 1_000;
const NO_DEADLINE: &[u8] = b"-1";
/// Time before its deadline from which a key or member counts as expired. It may have expired in
/// Headcount before its renewal arrives.
const NEARLY_MS: u64 = 2_000;

/// Commands for Headcount, encoded one after the other.
#[derive(Default)]
pub struct Batch {
    bytes: Vec<u8>,
    edits: Vec<Edit>,
}

/// A command of a batch.
#[derive(Clone, Copy)]
pub struct Edit {
    /// The database of Headcount.
    pub db: u64,
    /// Name of the command in messages to the user.
    pub label: &'static str,
    /// Where the command ends.
    end: usize,
}

impl Batch {
    pub fn is_empty(&self) -> bool {
        self.edits.is_empty()
    }

    /// Each command with its encoded form.
    pub fn iter(&self) -> impl Iterator<Item = (Edit, &[u8])> {
        let mut begin = 0;
        self.edits.iter().map(move |edit| {
            let bytes = &self.bytes[begin..edit.end];
            begin = edit.end;
            (*edit, bytes)
        })
    }
}

/// A key of the source, and its present deadline there.
#[derive(Clone, Copy)]
pub struct SourceKey<'k> {
    pub db: u64,
    pub name: &'k [u8],
    pub ends_ms: Option<u64>,
}

pub struct Edits<'m> {
    pub map: &'m KeyMap,
    /// The node id under which Headcount merges what the source writes, as a word.
    guest: String,
    /// How long ago the changes may have been made, as a word.
    age_ms: String,
    now_ms: u64,
    batch: Batch,
}

pub fn has_nearly_expired(at_ms: u64, now_ms: u64) -> bool {
    at_ms <= now_ms.saturating_add(NEARLY_MS)
}

/// A deadline as a word of a command.
pub fn deadline_word(at_ms: Option<u64>) -> Vec<u8> {
    at_ms.map_or_else(|| NO_DEADLINE.to_vec(), |at_ms| at_ms.to_string().into_bytes())
}

impl<'m> Edits<'m> {
    pub fn new(map: &'m KeyMap, guest: u32, age_ms: u64) -> Edits<'m> {
        let (guest, age_ms) = (guest.to_string(), age_ms.to_string());
        Edits { map, guest, age_ms, now_ms: unix_ms(), batch: Batch::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.batch.is_empty()
    }

    /// Number of bytes of all commands.
    pub fn bytes(&self) -> usize {
        self.batch.bytes.len()
    }

    pub fn take(&mut self) -> Batch {
        std::mem::take(&mut self.batch)
    }

    /// Adds a change of a key, unless the key is not copied.
    pub fn change(&mut self, key: SourceKey<'_>, change: &'static str, words: &[&[u8]]) {
        if !self.map.takes(key.name) {
            return;
        }
        let name = self.map.name(key.name);
        let (guest, age_ms) = (self.guest.as_bytes(), self.age_ms.as_bytes());
        let ends = deadline_word(key.ends_ms);
        let mut all = SmallVec::<[&[u8]; 16]>::new();
        all.extend([b"GUEST", &*name, guest, age_ms, &ends, change.as_bytes()]);
        all.extend_from_slice(words);
        put(&mut self.batch, self.map.database(key.db), change, &all);
    }

    /// Adds a command unchanged.
    pub fn plain(&mut self, db: u64, label: &'static str, words: &[&[u8]]) {
        put(&mut self.batch, db, label, words);
    }

    /// Deletes a key of Headcount, no matter who has written it.
    pub fn delete(&mut self, key: SourceKey<'_>) {
        if self.map.takes(key.name) {
            self.plain(self.map.database(key.db), "del", &[b"DEL", &self.map.name(key.name)]);
        }
    }

    /// Adds what turns one value of the source into another. Integers are counted, so that what
    /// clients of Headcount have counted is kept.
    pub fn difference(&mut self, key: SourceKey<'_>, before: Option<&Value>, after: &Value) {
        match (before, after) {
            (None, Value::Text(text)) => self.text(key, None, text),
            (Some(Value::Text(before)), Value::Text(text)) => self.text(key, Some(before), text),
            (None, Value::List(texts)) => self.list(key, &[], texts),
            (Some(Value::List(before)), Value::List(texts)) => self.list(key, before, texts),
            (None, Value::Set(members)) => self.set(key, &[], members),
            (Some(Value::Set(before)), Value::Set(members)) => self.set(key, before, members),
            (None, Value::Hash(fields)) => self.hash(key, &[], fields),
            (Some(Value::Hash(before)), Value::Hash(fields)) => self.hash(key, before, fields),
            (None, Value::Sorted(members)) => self.sorted(key, &[], members),
            (Some(Value::Sorted(before)), Value::Sorted(members)) => {
                self.sorted(key, before, members);
            }
            (None, Value::Stream(parts)) => self.stream(key, &[], parts),
            (Some(Value::Stream(before)), Value::Stream(parts)) => self.stream(key, before, parts),
            _ => {
                self.change(key, "del", &[]);
                self.difference(key, None, after);
            }
        }
    }

    fn text(&mut self, key: SourceKey<'_>, before: Option<&[u8]>, after: &[u8]) {
        if before == Some(after) {
            return;
        }
        let counted = before.map_or(Some(0), parse_i64).zip(parse_i64(after));
        match (counted.and_then(|(before, after)| after.checked_sub(before)), before) {
            (Some(by), _) => self.change(key, "incrby", &[by.to_string().as_bytes()]),
            (None, None) => self.change(key, "set", &[after]),
            (None, Some(before)) => self.change(key, "amend", &[before, after]),
        }
    }

    /// Whether a member may have expired in Headcount, so that it has to be written again.
    fn may_be_over(&self, at_ms: Option<u64>) -> bool {
        at_ms.is_some_and(|at_ms| has_nearly_expired(at_ms, self.now_ms))
    }

    fn set(&mut self, key: SourceKey<'_>, before: &[Member], after: &[Member]) {
        let known = before.iter().filter(|(_, at_ms)| !self.may_be_over(*at_ms));
        let known: HashMap<&[u8], Option<u64>> =
            known.map(|(name, at_ms)| (&name[..], *at_ms)).collect();
        let is_new = |name: &[u8]| !known.contains_key(name);
        let new = after.iter().map(|(name, _)| &name[..]).filter(|name| is_new(name));
        self.chunks(key, "sadd", &new.collect::<Vec<_>>());
        let deadlines = after.iter().map(|(name, at_ms)| (&name[..], *at_ms));
        self.deadlines(key, "sexpireat", &known, deadlines);
        self.remove(
            key,
            "srem",
            before.iter().map(|(name, _)| &name[..]),
            after.iter().map(|(name, _)| &name[..]),
        );
    }

    fn hash(&mut self, key: SourceKey<'_>, before: &[Field], after: &[Field]) {
        let known = before.iter().filter(|(_, _, at_ms)| !self.may_be_over(*at_ms));
        let mut known: HashMap<&[u8], (&[u8], Option<u64>)> =
            known.map(|(name, text, at_ms)| (&name[..], (&text[..], *at_ms))).collect();
        let mut written: Vec<&[u8]> = Vec::new();
        for (name, text, _) in after {
            let before = known.get(&name[..]).map(|(text, _)| *text);
            let counted = before.and_then(parse_i64).zip(parse_i64(text));
            match counted.and_then(|(before, after)| after.checked_sub(before)) {
                _ if before == Some(text) => {}
                Some(by) => self.change(key, "hincrby", &[name, by.to_string().as_bytes()]),
                None => {
                    written.extend([&name[..], text]);
                    // HSET removes the deadline, so it has to be sent again.
                    known.remove(&name[..]);
                }
            }
        }
        self.chunks(key, "hset", &written);
        let known: HashMap<_, _> =
            known.into_iter().map(|(name, (_, at_ms))| (name, at_ms)).collect();
        let deadlines = after.iter().map(|(name, _, at_ms)| (&name[..], *at_ms));
        self.deadlines(key, "hexpireat", &known, deadlines);
        self.remove(
            key,
            "hdel",
            before.iter().map(|(name, ..)| &name[..]),
            after.iter().map(|(name, ..)| &name[..]),
        );
    }

    fn sorted(&mut self, key: SourceKey<'_>, before: &[Scored], after: &[Scored]) {
        let known = before.iter().filter(|(_, _, at_ms)| !self.may_be_over(*at_ms));
        let known: HashMap<&[u8], (f64, Option<u64>)> =
            known.map(|(name, score, at_ms)| (&name[..], (*score, *at_ms))).collect();
        let mut written = Vec::new();
        for (name, score, _) in after {
            match known.get(&name[..]) {
                Some((before, _)) if before == score => {}
                Some((before, _)) => {
                    let (before, score) = (before.to_string(), score.to_string());
                    self.change(key, "zincrby", &[name, before.as_bytes(), score.as_bytes()]);
                }
                None => written.extend([score.to_string().into_bytes(), name.clone()]),
            }
        }
        self.chunks(key, "zadd", &written.iter().map(Vec::as_slice).collect::<Vec<_>>());
        let known: HashMap<_, _> =
            known.into_iter().map(|(name, (_, at_ms))| (name, at_ms)).collect();
        let deadlines = after.iter().map(|(name, _, at_ms)| (&name[..], *at_ms));
        self.deadlines(key, "zexpireat", &known, deadlines);
        self.remove(
            key,
            "zrem",
            before.iter().map(|(name, ..)| &name[..]),
            after.iter().map(|(name, ..)| &name[..]),
        );
    }

    fn stream(&mut self, key: SourceKey<'_>, before: &[Field], after: &[Field]) {
        let known: HashMap<&[u8], &[u8]> =
            before.iter().map(|(name, body, _)| (&name[..], &body[..])).collect();
        // The clock of the copy stands still, so it does not know when a consumer was active.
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
        for (at_ms, words) in by_deadline {
            let at_ms = deadline_word(at_ms);
            for words in words.chunks(CHUNK) {
                self.change(key, "xput", &[&[&at_ms[..]], words].concat());
            }
        }
        self.remove(
            key,
            "xdrop",
            before.iter().map(|(name, ..)| &name[..]),
            after.iter().map(|(name, ..)| &name[..]),
        );
    }

    /// Sends the part between the elements that both lists begin and end with.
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

    /// Sends the deadlines of members that differ from the known ones, together for each deadline.
    fn deadlines<'v>(
        &mut self,
        key: SourceKey<'_>,
        change: &'static str,
        known: &HashMap<&[u8], Option<u64>>,
        after: impl Iterator<Item = (&'v [u8], Option<u64>)>,
    ) {
        let mut by_deadline: HashMap<Option<u64>, Vec<&[u8]>> = HashMap::new();
        for (name, at_ms) in after {
            if known.get(name).copied().flatten() != at_ms {
                by_deadline.entry(at_ms).or_default().push(name);
            }
        }
        for (at_ms, names) in by_deadline {
            let at_ms = deadline_word(at_ms);
            for names in names.chunks(CHUNK) {
                self.change(key, change, &[&[&at_ms[..]], names].concat());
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
    pub fn chunks(&mut self, key: SourceKey<'_>, change: &'static str, words: &[&[u8]]) {
        words.chunks(CHUNK).for_each(|words| self.change(key, change, words));
    }
}

fn put(batch: &mut Batch, db: u64, label: &'static str, words: &[&[u8]]) {
    ReplyWriter::new(&mut batch.bytes, Protocol::Resp2).request(words);
    batch.edits.push(Edit { db, label, end: batch.bytes.len() });
}

type Member = (Vec<u8>, Option<u64>);
type Field = (Vec<u8>, Vec<u8>, Option<u64>);
type Scored = (Vec<u8>, f64, Option<u64>);
