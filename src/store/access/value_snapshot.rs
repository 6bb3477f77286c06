//! Copies of visible values that are written elsewhere: COPY, RENAME, MOVE, SWAPDB, RESTORE.

use super::data_type::DataType;
use super::exported::ExportedValue;
use crate::forms::{Entry, StringEncoding, with_data_type};
use crate::key::KeyRef;
use crate::scope::{Keys, Notice};
use headcount_base::Replica;
use headcount_base::derived_key::DISPLACED;
use headcount_config::EventClasses;
use headcount_crdt::{
    Deadline, DecodedState, Field, Key, MemberDeadline, MembersView, PlainPart, Score, StreamPart,
    Tombstones,
};

/// A visible value and its deadline.
pub(crate) struct ValueSnapshot {
    value: Value,
    expires_at_ms: Option<u64>,
    encoding: StringEncoding,
}

/// A value as users see it.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    Text(Vec<u8>),
    /// Members, each with its deadline.
    Set(Vec<(Vec<u8>, Option<u64>)>),
    /// Fields, each with its value and its deadline.
    Hash(Vec<(Vec<u8>, Vec<u8>, Option<u64>)>),
    /// Members, each with its score and its deadline.
    Sorted(Vec<(Vec<u8>, f64, Option<u64>)>),
    List(Vec<Vec<u8>>),
    Stream(Vec<PlainPart>),
    /// The state of a key of a type that Redis does not have.
    Members(Box<Key>),
}

/// Copies the visible values of keys, and writes such copies.
pub struct Copies<'a, 'k> {
    pub(super) keys: &'a mut Keys<'k>,
}

impl Copies<'_, '_> {
    /// Copies the visible value of a key; `None` if there is none.
    pub(crate) fn value_snapshot(&mut self, key: KeyRef<'_>) -> Option<ValueSnapshot> {
        self.keys.purge_expired(key);
        let expires_at_ms = self.keys.deadline(key).ok()??;
        let encoding = self.keys.string_encoding(key).ok()??;
        let entry = self.keys.entry_touched(key).ok()??;
        let value = Value::of_entry(entry, self.keys.keyspace.me(), self.keys.now_ms)?;
        Some(ValueSnapshot { value, expires_at_ms, encoding })
    }

    /// The visible value of a key and its deadline; `None` if there is no such key.
    pub fn value(&mut self, key: KeyRef<'_>) -> Option<(Value, Option<u64>)> {
        let ValueSnapshot { value, expires_at_ms, .. } = self.value_snapshot(key)?;
        Some((value, expires_at_ms))
    }

    /// Replaces `to` by a copy of the visible value of `from` and its deadlines. Returns false if
    /// `from` does not exist. The copy is a new write of this node, because counts of other
    /// replicas must not move between keys.
    pub fn copy(&mut self, from: KeyRef<'_>, to: KeyRef<'_>) -> bool {
        self.copy_with(from, to, Notice::ALL)
    }

    fn copy_with(&mut self, from: KeyRef<'_>, to: KeyRef<'_>, notice: Notice) -> bool {
        self.copy_large(from, to, notice).is_some()
            || self.value_snapshot(from).inspect(|it| self.put(to, it, notice)).is_some()
    }

    /// RENAME, MOVE: moves the visible value of `from` to `to`, another key. Returns false if
    /// `from` does not exist.
    pub fn rename(&mut self, from: KeyRef<'_>, to: KeyRef<'_>) -> bool {
        self.rename_with(from, to, Notice::ALL)
    }

    pub(super) fn rename_with(&mut self, from: KeyRef<'_>, to: KeyRef<'_>, notice: Notice) -> bool {
        if self.keys.needs_no_tombstones() {
            return self.keys.relocate(from, to, notice);
        }
        // Counts of other replicas must not move between keys, so peers get a new write and a
        // deletion.
        self.copy_with(from, to, notice) && self.keys.delete(from)
    }

    /// RESTORE: replaces a key by the value that `state` showed at `read_ms`, as new writes of this
    /// node. Members that have expired since are left out, and the key gets the deadline
    /// `expires_at_ms`. If nothing is left, deletes the key and returns false.
    pub fn put_visible<'s>(
        &mut self,
        key: KeyRef<'_>,
        state: impl Into<DecodedState<'s>>,
        read_ms: u64,
        expires_at_ms: Option<u64>,
    ) -> bool {
        let shown = ExportedValue::of_decoded(key.name, state.into(), read_ms);
        self.put_or_delete(key, shown.map(|it| it.value), expires_at_ms)
    }

    /// As [`Copies::put_visible`], for a value from a dump of Redis or Valkey.
    pub fn put_value(&mut self, key: KeyRef<'_>, value: Value, expires_at_ms: Option<u64>) -> bool {
        self.put_or_delete(key, Some(value), expires_at_ms)
    }

    fn put_or_delete(
        &mut self,
        key: KeyRef<'_>,
        value: Option<Value>,
        expires_at_ms: Option<u64>,
    ) -> bool {
        let Some(value) = value.and_then(|value| value.without_expired(self.keys.now_ms)) else {
            self.keys.delete(key);
            return false;
        };
        self.put(
            key,
            &ValueSnapshot { value, expires_at_ms, encoding: StringEncoding::Plain },
            Notice::ALL,
        );
        true
    }

    /// Replaces a key by a copied value, as new writes of this node.
    pub(crate) fn put(&mut self, key: KeyRef<'_>, value_snapshot: &ValueSnapshot, notice: Notice) {
        match &value_snapshot.value {
            Value::Text(string) => {
                let deadline = value_snapshot.expires_at_ms.map_or(Deadline::Clear, Deadline::At);
                let was_there = self.keys.exists(key).unwrap_or(false);
                self.keys.put_string(key, string, deadline, notice);
                if was_there && notice.new_key {
                    self.keys.notify(EventClasses::NEW, "new", key);
                }
                if value_snapshot.encoding != StringEncoding::Plain {
                    self.keys.set_encoding(key, value_snapshot.encoding);
                }
            }
            Value::List(elements) => {
                self.keys.put_list(key, notice, elements.iter().map(Vec::as_slice))
            }
            Value::Set(members) => self.keys.refill::<()>(key, notice, |set| {
                set.fill(members.iter().map(|(name, at_ms)| (&name[..], *at_ms)));
            }),
            Value::Hash(fields) => self.keys.refill::<Field>(key, notice, |hash| {
                hash.fill(
                    fields.iter().map(|(name, value, at_ms)| (&name[..], &value[..], *at_ms)),
                );
            }),
            Value::Sorted(members) => self.keys.refill::<Score>(key, notice, |set| {
                set.fill(members.iter().map(|(name, score, at_ms)| (&name[..], *score, *at_ms)));
            }),
            Value::Stream(parts) => self.keys.refill::<StreamPart>(key, notice, |stream| {
                parts.iter().for_each(|(name, body, at_ms)| stream.put_named(name, body, *at_ms));
            }),
            Value::Members(state) => match state.kind(self.keys.now_ms) {
                Some(kind) => {
                    _ = with_data_type!(kind, T => self.put_joined::<T>(key, state, notice))
                }
                None => _ = self.keys.vacate(key),
            },
        }
        if value_snapshot.expires_at_ms.is_some() && !matches!(value_snapshot.value, Value::Text(_))
        {
            self.keys.set_deadline(key, value_snapshot.expires_at_ms);
        }
    }

    /// Replaces a key by the visible members of `state`, as if this node had just added them.
    fn put_joined<V: DataType>(&mut self, key: KeyRef<'_>, state: &Key, notice: Notice) {
        self.keys.refill::<V>(key, notice, |members| {
            let joined = V::joined(state, &members.write);
            for name in &joined.names() {
                let deadline = MemberDeadline::Set(joined.deadline_ms(name).flatten());
                let value = joined.get(name).unwrap_or_default();
                members.change(name, deadline, |all| all.merge(&value));
            }
        });
    }

    /// Renames a client's key that is in the way of a derived key. The scope holds both names.
    pub(super) fn displace(&mut self, key: KeyRef<'_>) {
        let name = [DISPLACED, key.name].concat();
        // Some types cannot be renamed.
        if !self.rename(key, KeyRef::new(key.db, &name)) {
            self.keys.delete(key);
        }
    }
}

impl Value {
    /// Removes members that have expired; returns `None` if none is left.
    fn without_expired(mut self, now_ms: u64) -> Option<Value> {
        let is_left = |at_ms: &Option<u64>| at_ms.is_none_or(|at_ms| at_ms > now_ms);
        let is_empty = match &mut self {
            Value::Text(_) => false,
            Value::Members(state) => {
                state.purge_expired(now_ms, Tombstones::Drop);
                state.kind(now_ms).is_none()
            }
            Value::List(elements) => elements.is_empty(),
            Value::Stream(parts) => {
                parts.retain(|(_, _, at_ms)| is_left(at_ms));
                parts.is_empty()
            }
            Value::Set(members) => {
                members.retain(|(_, at_ms)| is_left(at_ms));
                members.is_empty()
            }
            Value::Hash(fields) => {
                fields.retain(|(_, _, at_ms)| is_left(at_ms));
                fields.is_empty()
            }
            Value::Sorted(members) => {
                members.retain(|(_, _, at_ms)| is_left(at_ms));
                members.is_empty()
            }
        };
        (!is_empty).then_some(self)
    }

    /// Copies the value that a state outside of the store showed at `read_ms`. Returns `None` if it
    /// had expired.
    pub fn of_state(name: &[u8], mut state: Key, read_ms: u64) -> Option<Value> {
        state.purge_expired(read_ms, Tombstones::KEEP);
        let mut entry = Entry::empty(name);
        entry.set_key(state, Default::default(), read_ms);
        Value::of_entry(&entry, Replica::default(), read_ms)
    }

    /// Copies the value of a key that the scope holds exclusively; `None` if there is none.
    pub fn of_key(keys: &Keys<'_>, key: KeyRef<'_>) -> Option<Value> {
        Value::of_entry(keys.entry(key).ok()??, keys.keyspace.me(), keys.now_ms)
    }

    /// Copies the value of an entry whose expired data has been purged.
    pub(super) fn of_entry(entry: &Entry, me: Replica, now_ms: u64) -> Option<Value> {
        if let Ok(string) = entry.string(now_ms) {
            return string.map(|string| Value::Text(string.to_vec()));
        }
        with_data_type!(entry.kind(now_ms)?, T => T::to_value(entry, me, now_ms))?
    }
}

/// Returns a function that finds the deadline of a member, at no cost if there are no deadlines.
pub(super) fn deadlines<'v, V: headcount_crdt::Value>(
    view: &'v MembersView<'_, V>,
) -> impl Fn(&[u8]) -> Option<u64> + 'v {
    let has_deadlines = view.has_deadlines();
    move |name| has_deadlines.then(|| view.deadline(name).flatten()).flatten()
}
