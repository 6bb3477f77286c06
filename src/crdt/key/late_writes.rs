//! Keeps the value that a primary serves from being hidden by a deposed primary's writes (Q9 in
//! docs/design/primary.md).
//!
//! A write that replaces a value resets all that it has seen. What is live after its merge was
//! therefore written concurrently, and may have been acknowledged.

use super::{Deadline, Key};
use crate::{DeadlineRegister, Field, Generation, Kind, MemberDeadline, StringParts, Write};
use headcount_base::{Name, Tag};
use smallvec::SmallVec;

/// What a key has shown before a merge, as far as that merge can hide it.
#[derive(Debug)]
pub struct ServedValue {
    kind: Kind,
    at_ms: Option<u64>,
    /// Whether the other state has a deadline from before the key's creation that can win.
    meets_earlier_deadline: bool,
    /// The generations that had not expired.
    ids: SmallVec<Tag, 1>,
    /// The string, if it has increments or registers.
    counted: Option<Vec<u8>>,
    /// The fields with increments that the other state has, with their values and deadlines.
    fields: Vec<(Name, Vec<u8>, Option<u64>)>,
}

impl Generation {
    /// Deletes the values of all types but `kept`. Returns whether there were any.
    fn delete_other_types(&mut self, write: &Write, kept: Kind) -> bool {
        let has_others = self.live_types().any(|(_, kind)| kind != kept);
        if has_others && kept != Kind::String {
            self.counter.reset_with_overlays(write.tombstones);
        }
        for members in self.collections.each_mut() {
            if members.kind() != kept && !members.is_empty() {
                members.reset_if_large(write);
                members.reset(write.tombstones);
            }
        }
        has_others
    }
}

impl Key {
    /// Notes what the merge of `theirs` can hide. Returns `None` if the key does not exist.
    pub fn served_value(&self, theirs: &Key, now_ms: u64) -> Option<ServedValue> {
        let (created, kind) = self.present(now_ms).flat_map(Generation::live_types).max()?;
        let (deadline, mut fields) = (self.deadline(now_ms)?, Vec::new());
        // A limit has no stamp of its creation, but any deadline is that of another key.
        let is_earlier = |it: &DeadlineRegister| {
            let is_foreign = it.tag().stamp < created || !kind.rules().takes_deadline;
            it.at_ms().is_some() && it.tag() > deadline.tag() && is_foreign
        };
        if kind == Kind::Hash {
            theirs.for_each_member_name(&mut |name| {
                let at_ms = self.member_deadline_ms::<Field>(now_ms, name);
                let value = self.field_parts(now_ms, name).counted_value();
                fields.extend(value.zip(at_ms).map(|it| (Name::from_slice(name), it.0, it.1)));
            });
        }
        Some(ServedValue {
            kind,
            at_ms: deadline.at_ms(),
            meets_earlier_deadline: theirs.generations.iter().any(|it| is_earlier(&it.deadline)),
            ids: self.present(now_ms).map(Generation::id).collect(),
            counted: self.reading(now_ms).and_then(StringParts::counted_value),
            fields,
        })
    }

    /// Overrules what a merge has put over the rest of the `served` value: another type, a string
    /// that hides increments or registers, or a deadline from before its creation. Returns whether
    /// peers have to receive a change.
    pub fn overrule_late_writes(&mut self, write: &Write, served: &ServedValue) -> bool {
        let is_served = |it: &Generation| served.ids.contains(&it.id);
        let is_left =
            |it: &Generation| is_served(it) && it.live_types().any(|it| it.1 == served.kind);
        if !self.generations.iter().any(is_left) {
            return false;
        }
        // The late write may have brought a deadline that has passed.
        let matters = |it: &Generation| is_served(it) || !it.is_past(write.now_ms);
        let hidden = served.counted.as_ref().filter(|_| {
            let (all, mut parts) = (self.generations.iter(), StringParts::default());
            all.filter(|it| matters(it)).for_each(|it| parts.include(&it.counter));
            parts.hides_counts()
        });
        let mut has_changed = hidden.is_some() || served.meets_earlier_deadline;
        for generation in self.generations.iter_mut().filter(|it| matters(it)) {
            has_changed |= generation.delete_other_types(write, served.kind);
        }
        if has_changed {
            let all = self.generations.iter_mut().filter(|it| is_served(it));
            all.for_each(|it| it.deadline.write(write.tag, served.at_ms));
            self.set_deadline(write, served.at_ms);
        }
        if let Some(value) = hidden {
            self.set_string(write, value, Deadline::Keep);
        }
        for (name, value, at_ms) in &served.fields {
            if self.field_parts(write.now_ms, name).hides_counts() {
                self.write_field(write, name, value, MemberDeadline::Set(*at_ms));
                has_changed = true;
            }
        }
        has_changed
    }
}
