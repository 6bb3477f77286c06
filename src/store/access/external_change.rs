//! The changes that clients of an external writer make, and how each is applied to a key.
//!
//! A change affects only what the external writer has written itself, except around deadlines:
//!
//! - A new deadline applies to the whole key, unless another writer has set the deadline later.
//! - If the key has expired or was evicted in the source, it is removed under the same condition.
//! - If a field or member is removed after it has expired here, all that remains of it is removed,
//!   including what other writers have written.
//! - If a field is written after it has expired here, it begins from nothing, unless the source has
//!   not removed it and may have written before the deadline. An increment of a field that has no
//!   deadline in the source (`lasting`) always begins from nothing.
//! - If the source has renewed a key within its last two seconds and the key has expired here
//!   meanwhile, the key is created again from its DUMP.

use super::external_lists::{pop, put_element, splice};
use super::external_names::{NameEdit, edit_names};
use super::stream_value::write_parts_external;
use super::value_snapshot::Value;
use crate::forms::{State, StoredType};
use headcount_base::Replica;
use headcount_base::number::parse_i64;
use headcount_crdt::{
    Compact, End, ExternalWrite, Field, Key, Kind, List, ListWriter, MemberDeadline, Members,
    Mergeable, PlainPart, Score, Write,
};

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
    pub(super) fn creates(&self) -> bool {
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

impl ExternalChange<'_> {
    /// The state of a new collection that has only this change. Returns `None` for changes
    /// that have to be applied to a whole key.
    pub(super) fn new_state(&self, write: &Write) -> Option<State> {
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

    pub(super) fn apply(&self, key: &mut Key, external: &ExternalWrite, me: Replica) {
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
