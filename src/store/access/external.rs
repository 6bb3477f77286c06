//! Merges the changes of external writers: servers outside the cluster, such as the Redis that
//! `headcount follow` follows. The merge rule is in `src/crdt/key`.

use super::external_lists::{pop, put_element, splice};
use super::external_names::{NameEdit, edit_names};
use super::stream_value::write_parts_external;
use super::value_snapshot::Value;
use crate::forms::Entry;
use crate::forms::{AccessError, State, StoredType, StringEncoding, named_writer};
use crate::key::KeyRef;
use crate::scope::Keys;
use crate::scope::Notice;
use headcount_base::number::parse_i64;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::{
    Compact, End, ExternalWrite, Field, Key, Kind, List, ListWriter, MemberDeadline, Members,
    Mergeable, PlainPart, Score, Write,
};
use std::sync::atomic::Ordering;

/// A server outside the cluster that has written a key, and what is known about that write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExternalWriter {
    /// The node id under which the server's writes are merged.
    pub node: u32,
    /// The key's current deadline on the external server, which a key created here gets, too. If it
    /// has passed, the write is ignored, unless that server's part of the key is still live.
    pub expires_at_ms: Option<u64>,
    /// Upper bound of the time that has passed since the write on the external server.
    pub age_ms: u64,
}

/// A change that clients of an external writer have made to a key.
#[derive(Clone, Debug, PartialEq)]
pub enum ExternalChange<'a> {
    /// The key was deleted. `unless_renewed` means that it expired or was evicted there. The key
    /// then stays if another writer has renewed its deadline.
    Delete {
        unless_renewed: bool,
    },
    /// The deadline was set or removed.
    Expire {
        at_ms: Option<u64>,
    },
    /// A string was written.
    Write {
        value: &'a [u8],
    },
    /// An integer was incremented.
    Count {
        by: i64,
    },
    /// Members were added to a set.
    Add {
        names: Vec<&'a [u8]>,
    },
    /// Fields of a hash were written.
    WriteFields {
        fields: Vec<(&'a [u8], &'a [u8])>,
    },
    CountField {
        name: &'a [u8],
        by: i64,
    },
    /// Members of a sorted set got scores.
    WriteScores {
        scores: Vec<(f64, &'a [u8])>,
    },
    /// A member's score was incremented, so that it went from `from` to `to` on the external
    /// server.
    CountScore {
        name: &'a [u8],
        from: f64,
        to: f64,
    },
    /// Parts of a stream were written. They expire at `at_ms`, if that is set.
    WriteParts {
        at_ms: Option<u64>,
        parts: Vec<(&'a [u8], &'a [u8])>,
    },
    /// Members, fields or parts of a stream were removed.
    Remove {
        kind: Kind,
        names: Vec<&'a [u8]>,
    },
    /// Members or fields got a deadline, or lost it.
    ExpireMembers {
        kind: Kind,
        at_ms: Option<u64>,
        names: Vec<&'a [u8]>,
    },
    Push {
        end: End,
        values: Vec<&'a [u8]>,
    },
    /// Elements were popped from an end of a list, the outermost first.
    Pop {
        end: End,
        values: Vec<&'a [u8]>,
    },
    /// Elements of a list were replaced by others. The first `skipped` elements stayed as they
    /// were.
    Splice {
        skipped: usize,
        removed: Vec<&'a [u8]>,
        inserted: Vec<&'a [u8]>,
    },
}

impl ExternalChange<'_> {
    /// Whether the change creates a key that does not exist.
    fn creates(&self) -> bool {
        match self {
            ExternalChange::Delete { .. }
            | ExternalChange::Expire { .. }
            | ExternalChange::Remove { .. }
            | ExternalChange::ExpireMembers { .. }
            | ExternalChange::Pop { .. } => false,
            ExternalChange::Splice { inserted, .. } => !inserted.is_empty(),
            _ => true,
        }
    }
}

impl<'a> ExternalChange<'a> {
    /// The changes that create a key with this value. An integer becomes an increment, which takes
    /// less memory than a written string once other nodes increment it, too.
    pub fn creating(value: &'a Value) -> Vec<ExternalChange<'a>> {
        let (mut changes, mut deadlines) = (Vec::new(), Vec::new());
        let kind = match value {
            Value::Text(value) => {
                let by = parse_i64(value).map(|by| ExternalChange::Count { by });
                return vec![by.unwrap_or(ExternalChange::Write { value })];
            }
            Value::List(values) => {
                let values = values.iter().map(Vec::as_slice).collect();
                return vec![ExternalChange::Push { end: End::Right, values }];
            }
            Value::Set(members) => {
                let names = members.iter().map(|(name, _)| &name[..]).collect();
                changes.push(ExternalChange::Add { names });
                deadlines.extend(members.iter().map(|(name, at_ms)| (&name[..], *at_ms)));
                Kind::Set
            }
            Value::Hash(fields) => {
                let pairs = fields.iter().map(|(name, value, _)| (&name[..], &value[..]));
                changes.push(ExternalChange::WriteFields { fields: pairs.collect() });
                deadlines.extend(fields.iter().map(|(name, _, at_ms)| (&name[..], *at_ms)));
                Kind::Hash
            }
            Value::Sorted(members) => {
                let scores = members.iter().map(|(name, score, _)| (*score, &name[..])).collect();
                changes.push(ExternalChange::WriteScores { scores });
                deadlines.extend(members.iter().map(|(name, _, at_ms)| (&name[..], *at_ms)));
                Kind::SortedSet
            }
            Value::Stream(parts) => {
                let change = |(name, body, at_ms): &'a PlainPart| ExternalChange::WriteParts {
                    at_ms: *at_ms,
                    parts: vec![(name, body)],
                };
                return parts.iter().map(change).collect();
            }
            // External writers are Redis servers, which have no such types.
            Value::Members(_) => return changes,
        };
        let deadlines = deadlines.into_iter().filter(|(_, at_ms)| at_ms.is_some());
        changes.extend(deadlines.map(|(name, at_ms)| ExternalChange::ExpireMembers {
            kind,
            at_ms,
            names: vec![name],
        }));
        changes
    }
}

/// Who has written a string besides a given external writer, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StringWriters {
    /// Nobody else has written the string.
    OnlyExternal,
    /// Others have set or incremented the string.
    Whole,
    /// Others have changed the string in place, as SETBIT and PFADD do.
    InPlace,
}

impl Keys<'_> {
    /// Whether any part of the key that the external writer `node` has written is visible.
    pub fn has_external_writes(&self, key: KeyRef<'_>, node: u32) -> bool {
        let look = |key: &Key| key.has_external_writes(node, self.now_ms);
        self.whole_or_string(key, look, |writer| writer.node == node).unwrap_or_default()
    }

    /// Records that no data of external writers is left. The caller has emptied all databases, and
    /// the scope holds them exclusively.
    pub fn clear_external_writers(&self) {
        self.keyspace.has_external_writers.store(false, Ordering::Relaxed);
    }

    /// Who has written a string besides the external writer `node`.
    pub fn written(&self, key: KeyRef<'_>, node: u32) -> Result<StringWriters, AccessError> {
        let look = |key: &Key| {
            let counters = key.incarnations().iter().map(|incarnation| incarnation.counter());
            counters.fold((false, false), |(has_others, has_cells), counter| {
                let has_cells = has_cells || counter.has_overlay_cells_of_others(node);
                (has_others || counter.has_other_writers(node), has_cells)
            })
        };
        let found = self.whole_or_string(key, look, |writer| (writer.node != node, false));
        let (has_others, has_cells) = found.unwrap_or_default();
        let is_grown = self.string_encoding(key)? == Some(StringEncoding::Grown);
        Ok(match (has_cells || has_others && is_grown, has_others) {
            (true, _) => StringWriters::InPlace,
            (false, true) => StringWriters::Whole,
            (false, false) => StringWriters::OnlyExternal,
        })
    }

    /// Passes the whole state of a key to `of_key`. To avoid copying a plain string, only its
    /// writer is passed, to `of_string`.
    fn whole_or_string<R>(
        &self,
        key: KeyRef<'_>,
        of_key: impl FnOnce(&Key) -> R,
        of_string: impl FnOnce(Replica) -> R,
    ) -> Option<R> {
        let me = self.keyspace.me();
        self.with_shard(self.keyspace.lock_of(key), |shard| {
            let entry = shard.find(key.hash, key.name).filter(|it| !it.is_past(self.now_ms))?;
            Some(match entry.key() {
                Some(whole) => of_key(whole),
                None if entry.state.only_string().is_some() => of_string(entry.writer(me)),
                None => of_key(&entry.to_key(me)),
            })
        })
    }

    /// Attributes the bits and registers that this scope writes from now on to an external writer.
    /// `None` attributes them to this node again.
    pub fn write_cells_as(&mut self, external: Option<ExternalWriter>) {
        self.author.external = external.map(|external| external.node);
    }

    /// Attributes a string to an external writer, after this node has edited it in place on that
    /// writer's behalf.
    pub fn attribute_string_to_external(&mut self, key: KeyRef<'_>, external: ExternalWriter) {
        let me = self.keyspace.me();
        self.change(key, |entry, write| {
            let write =
                Write { tag: Tag::new(write.stamp(), me.of_guest(external.node)), ..*write };
            let mut whole = entry.take_key(me);
            whole.attribute_string_to_external(&write, me);
            entry.set_key(whole, me, write.now_ms);
        });
    }

    /// Merges a change of an external writer, without touching what others have written. Returns
    /// whether the change had any effect.
    pub fn merge_external(
        &mut self,
        key: KeyRef<'_>,
        external: ExternalWriter,
        change: &ExternalChange<'_>,
    ) -> bool {
        self.keyspace.has_external_writers.store(true, Ordering::Relaxed);
        let (keyspace, now_ms) = (self.keyspace, self.now_ms);
        let me = keyspace.me();
        let is_late = external.expires_at_ms.is_some_and(|at_ms| at_ms <= now_ms);
        // Purge first: `change` would remove a fully expired entry, and never run the edit.
        self.purge_expired(key);
        let exists = self.without_touching(|keys| keys.exists(key)) == Ok(true);
        if !exists && (is_late || !change.creates())
            || matches!(change, ExternalChange::Delete { .. })
                && !self.has_external_writes(key, external.node)
        {
            self.remove_expired_fields(key, external.node, change);
            return false;
        }
        let as_external = |write: &Write| {
            let tag = Tag::new(write.stamp(), me.of_guest(external.node));
            let as_of = Stamp::at_ms(now_ms.saturating_sub(external.age_ms)).min(tag.stamp);
            ExternalWrite { write: Write { tag, ..*write }, as_of }
        };
        if self.shard_mut(key).find(key.hash, key.name).is_none() {
            let external_write = as_external(&keyspace.write(now_ms));
            return self.create_external(key, &external_write, external.expires_at_ms, change);
        }
        let changed = self.change(key, |entry, write| {
            let external_write = as_external(write);
            let mut whole = entry.take_key(me);
            let is_meant = !is_late || whole.has_external_writes(external.node, now_ms);
            if is_meant {
                change.apply(&mut whole, &external_write, me);
                if !exists && external.expires_at_ms.is_some() {
                    whole.set_deadline(&external_write.write, external.expires_at_ms);
                }
            }
            entry.set_key(whole, me, now_ms);
            is_meant
        });
        changed.unwrap_or(false)
    }

    /// Applies an external writer's deletion to its hash fields that have already expired here.
    /// Otherwise its next write would look like a late renewal, and bring back their values.
    fn remove_expired_fields(&mut self, key: KeyRef<'_>, node: u32, change: &ExternalChange<'_>) {
        let names = match change {
            ExternalChange::Delete { .. } => None,
            ExternalChange::Remove { kind: Kind::Hash, names } => Some(&names[..]),
            _ => return,
        };
        let (me, now_ms) = (self.keyspace.me(), self.now_ms);
        let look = |whole: &Key| whole.has_expired_fields_of(node, names, now_ms);
        if self.whole_or_string(key, look, |_| false) == Some(true) {
            self.change(key, |entry, write| {
                let write = Write { tag: Tag::new(write.stamp(), me.of_guest(node)), ..*write };
                let mut whole = entry.take_key(me);
                whole.remove_expired_fields(&write, me, names);
                entry.set_key(whole, me, now_ms);
            });
        }
    }

    /// Creates a key that has no entry. Returns false if the change leaves nothing visible.
    fn create_external(
        &mut self,
        key: KeyRef<'_>,
        external_write: &ExternalWrite,
        expires_at_ms: Option<u64>,
        change: &ExternalChange<'_>,
    ) -> bool {
        let (keyspace, now_ms, write) = (self.keyspace, self.now_ms, &external_write.write);
        let me = keyspace.me();
        let mut entry = Entry::new(key.name, State::NOTHING);
        match change.new_state(write).zip(named_writer(write.replica(), me)) {
            Some((state, writer)) => {
                entry.state.set(state);
                entry.writer = writer;
                if expires_at_ms.is_some() {
                    entry.set_deadline(write.stamp(), expires_at_ms);
                }
            }
            None => {
                let mut whole = Key::default();
                change.apply(&mut whole, external_write, me);
                if expires_at_ms.is_some() {
                    whole.set_deadline(write, expires_at_ms);
                }
                if whole.kind(now_ms).is_none() {
                    return false;
                }
                entry.set_key(whole, me, now_ms);
            }
        }
        entry.usage.begin(keyspace.access_clock.time(now_ms));
        self.insert(key, entry, Notice::ALL);
        true
    }
}

impl ExternalChange<'_> {
    /// The state of a new collection that has only this change. Returns `None` for changes
    /// that have to be applied to a whole key.
    fn new_state(&self, write: &Write) -> Option<State> {
        fn filled<V: StoredType>(
            write: &Write,
            fill: impl FnOnce(&mut Compact<V>),
        ) -> Option<State> {
            let mut members = Compact::<V>::default();
            fill(&mut members);
            members.mark_all_unsent(write.tombstones);
            (!members.is_empty()).then(|| V::state(members))
        }
        let keep = MemberDeadline::Keep;
        match self {
            ExternalChange::Add { names } => filled(write, |set| {
                for name in names {
                    set.change(write, name, keep, |()| {});
                }
            }),
            ExternalChange::WriteFields { fields } => filled(write, |hash| {
                for (name, value) in fields {
                    hash.change(write, name, keep, |field: &mut Field| {
                        field.write(write.tag, value)
                    });
                }
            }),
            ExternalChange::WriteScores { scores } => filled(write, |set| {
                for (score, name) in scores {
                    set.change(write, name, keep, |known: &mut Score| {
                        known.write(write.tag, *score)
                    });
                }
            }),
            _ => None,
        }
    }

    fn apply(&self, key: &mut Key, external: &ExternalWrite, me: Replica) {
        let (write, node) = (&external.write, external.write.replica().node);
        match self {
            ExternalChange::Delete { unless_renewed } => {
                if !(*unless_renewed && key.is_deadline_overridden(node, write.now_ms)) {
                    key.delete_external(write, me);
                }
            }
            ExternalChange::Expire { at_ms } => key.expire_external(external, *at_ms),
            ExternalChange::Write { value } => key.set_string_external(external, value),
            ExternalChange::Count { by } => key.add_external(write, me, i128::from(*by)),
            ExternalChange::Add { names } => key.edit_members_external(write, |set| {
                for name in names {
                    set.put_external(write, me, name, MemberDeadline::Keep, |()| {});
                }
            }),
            ExternalChange::WriteFields { fields } => key.edit_members_external(write, |hash| {
                for (name, value) in fields {
                    let edit = |field: &mut Field| {
                        field.write(external.tag_after(field.max_stamp()), value)
                    };
                    hash.write_external(external, me, name, MemberDeadline::Set(None), edit);
                }
            }),
            ExternalChange::CountField { name, by } => key.edit_members_external(write, |hash| {
                let edit = |field: &mut Field| field.add(write.tag, i128::from(*by));
                hash.write_external(external, me, name, MemberDeadline::Keep, edit);
            }),
            ExternalChange::WriteScores { scores } => key.edit_members_external(write, |set| {
                for (score, name) in scores {
                    let edit = |known: &mut Score| {
                        known.write(external.tag_after(known.max_stamp()), *score)
                    };
                    set.write_external(external, me, name, MemberDeadline::Keep, edit);
                }
            }),
            ExternalChange::WriteParts { at_ms, parts } => {
                write_parts_external(key, write, me, *at_ms, parts);
            }
            ExternalChange::CountScore { name, from, to } => {
                key.edit_members_external(write, |set| {
                    let edit = |score: &mut Score| count_score(score, write, *from, *to);
                    set.write_external(external, me, name, MemberDeadline::Keep, edit);
                })
            }
            ExternalChange::Remove { kind, names } => {
                edit_names(key, *kind, write, me, names, NameEdit::Remove);
            }
            ExternalChange::ExpireMembers { kind, at_ms, names } => {
                edit_names(key, *kind, write, me, names, NameEdit::Expire(*at_ms));
            }
            ExternalChange::Push { .. }
            | ExternalChange::Pop { .. }
            | ExternalChange::Splice { .. } => {
                key.edit_members_external(write, |list| self.apply_to_list(list, write, me));
            }
        }
    }

    fn apply_to_list(&self, list: &mut List, write: &Write, me: Replica) {
        match self {
            ExternalChange::Push { end, values } => {
                let mut writer = ListWriter::new(*write);
                for value in values {
                    let position = writer.pushed(list, *end);
                    put_element(list, write, me, &position, value);
                }
            }
            ExternalChange::Pop { end, values } => pop(list, write, me, *end, values),
            ExternalChange::Splice { skipped, removed, inserted } => {
                splice(list, write, me, *skipped, removed, inserted);
            }
            _ => {}
        }
    }
}

/// Adds the difference between `from` and `to` to an external writer's part of a score. If that
/// part equals `from`, it is set to `to`, which avoids rounding twice.
fn count_score(part: &mut Score, write: &Write, from: f64, to: f64) {
    let to = match part.get() {
        Some(known) if known == from => to,
        known => known.unwrap_or_default() + (to - from),
    };
    // The difference of two infinite scores is NaN.
    part.count_to(write.tag, if to.is_nan() { 0.0 } else { to });
}
