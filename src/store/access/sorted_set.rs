//! Access to sorted sets.

use super::data_type::DataType;
use super::digest::{Digest, mix_type, xor_deadline, xor_pair};
use super::members::{EditTarget, MembersEdit, Missing};
use super::set::SetView;
use super::value_snapshot::{Value, deadlines};
use crate::forms::{AccessError, Entry};
use crate::key::KeyRef;
use crate::scope::{Keys, Notice};
use either::{Left, Right};
use headcount_base::Replica;
use headcount_base::double::format_f64_long;
use headcount_crdt::MembersView;
use headcount_crdt::{Kind, MemberDeadline, Score, ScoreRule};

/// A sorted set as a reader sees it.
pub type SortedView<'a> = MembersView<'a, Score>;

/// A sorted set being changed.
pub type SortedEdit<'e> = MembersEdit<'e, Score>;

/// An input of ZUNION and similar commands: a sorted set, or a set whose members count as having
/// the score 1.
pub enum AnySet<'a> {
    Set(SetView<'a>),
    Sorted(SortedView<'a>),
}

impl Keys<'_> {
    /// The visible sorted set.
    pub fn sorted(&self, key: KeyRef<'_>) -> Result<Option<SortedView<'_>>, AccessError> {
        self.members(key)
    }

    /// The visible set or sorted set.
    pub fn any_set(&self, key: KeyRef<'_>) -> Result<Option<AnySet<'_>>, AccessError> {
        let Some(entry) = self.entry_touched(key)? else { return Ok(None) };
        match entry.kind(self.now_ms) {
            Some(Kind::Set) => Ok(entry.members(self.now_ms)?.map(AnySet::Set)),
            _ => Ok(entry.members(self.now_ms)?.map(AnySet::Sorted)),
        }
    }

    /// Runs `edit` on the sorted set. Returns `None` if it is missing and `missing` forbids
    /// creating it. A sorted set that is empty afterwards is removed.
    pub fn edit_sorted<R>(
        &mut self,
        key: KeyRef<'_>,
        missing: Missing,
        edit: impl FnOnce(&mut SortedEdit<'_>) -> R,
    ) -> Result<Option<R>, AccessError> {
        self.edit_members(key, missing, edit)
    }

    /// ZUNIONSTORE and similar commands: replaces the key by a sorted set of these members with
    /// their deadlines, or deletes it if there are none. Returns whether the key existed.
    pub fn replace_sorted<'m>(
        &mut self,
        key: KeyRef<'_>,
        members: impl Iterator<Item = (&'m [u8], f64, Option<u64>)>,
    ) -> bool {
        let exists = self.exists(key).unwrap_or(false);
        self.refill::<Score>(key, Notice::replacing(exists), |set| set.fill(members));
        exists
    }
}

impl AnySet<'_> {
    pub fn len(&self) -> usize {
        match self {
            AnySet::Set(set) => set.len(),
            AnySet::Sorted(set) => set.len(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The score of a member; `None` if there is no such member.
    pub fn score(&self, member: &[u8]) -> Option<f64> {
        match self {
            AnySet::Set(set) => set.contains(member).then_some(1.0),
            AnySet::Sorted(set) => set.score(member),
        }
    }

    /// The deadline of a member; `None` if there is no such member.
    pub fn deadline(&self, member: &[u8]) -> Option<Option<u64>> {
        match self {
            AnySet::Set(set) => set.deadline(member),
            AnySet::Sorted(set) => set.deadline(member),
        }
    }

    /// Whether any member may have a deadline.
    pub fn has_deadlines(&self) -> bool {
        match self {
            AnySet::Set(set) => set.has_deadlines(),
            AnySet::Sorted(set) => set.has_deadlines(),
        }
    }

    /// The members with their scores, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], f64)> {
        match self {
            AnySet::Set(set) => Left(set.iter().map(|name| (name, 1.0))),
            AnySet::Sorted(sorted) => Right(sorted.scores()),
        }
    }
}

impl SortedEdit<'_> {
    /// Gives a key that has just been deleted these members with their scores and deadlines.
    pub(super) fn fill<'m>(&mut self, members: impl Iterator<Item = (&'m [u8], f64, Option<u64>)>) {
        self.add_all(members, |value, tag, score| value.write(tag, *score));
    }

    /// The score of a member; `None` if there is no such member.
    pub fn score(&self, member: &[u8]) -> Option<f64> {
        match &self.target {
            EditTarget::Members(set) => MembersView::of(set).score(member),
            EditTarget::Whole(key) => key.score(self.write.now_ms, member),
        }
    }

    /// ZADD: sets the score of a member. An existing member keeps its deadline.
    pub fn write(&mut self, member: &[u8], score: f64) {
        self.write_by(ScoreRule::Replace, member, score);
    }

    /// As [`SortedEdit::write`], with a rule for concurrent writes. All members must know it.
    pub fn write_by(&mut self, rule: ScoreRule, member: &[u8], score: f64) {
        let deadline = MemberDeadline::Keep;
        let dropped = self.drop_counts(member, deadline);
        let (mut known, deadline) = dropped.map_or((None, deadline), |(it, kept)| (it.get(), kept));
        let write = &self.write;
        let edit = |value: &mut Score| value.write_by(rule, write.tag, score);
        match &mut self.target {
            EditTarget::Members(set) => set.change(write, member, deadline, |value| {
                known = known.or_else(|| value.get());
                edit(value);
            }),
            EditTarget::Whole(key) => {
                known = key.score(write.now_ms, member);
                key.replace_member(write, member, deadline, edit)
            }
        };
        self.note_score(member, known, score);
    }

    /// Reports a write to a member that had the score `known`.
    fn note_score(&mut self, member: &[u8], known: Option<f64>, score: f64) {
        self.note_if(known.is_none(), member);
        self.changed |= known != Some(score);
    }

    /// ZINCRBY: moves the score to `to` by an increment, which merges with concurrent ones. An
    /// existing member keeps its deadline.
    pub fn count_to(&mut self, member: &[u8], to: f64) {
        let (write, mut known) = (&self.write, None);
        match &mut self.target {
            EditTarget::Members(set) => {
                set.change(write, member, MemberDeadline::Keep, |value| {
                    known = value.get();
                    value.count_to(write.tag, to);
                });
            }
            EditTarget::Whole(key) => {
                known = key.score(write.now_ms, member);
                key.count_score_to(write, member, to);
            }
        }
        self.note_score(member, known, to);
    }
}

impl DataType for Score {
    fn mix_into(digest: &mut Digest, entry: &Entry, now_ms: u64) -> Option<()> {
        let set = entry.members::<Score>(now_ms).ok()??;
        mix_type(digest, 3);
        for (member, score) in set.scores() {
            xor_pair(digest, member, &format_f64_long(score));
            xor_deadline(digest, &set, member);
        }
        Some(())
    }

    fn to_value(entry: &Entry, _me: Replica, now_ms: u64) -> Option<Value> {
        let set = entry.members::<Score>(now_ms).ok()??;
        let (deadline, members) = (deadlines(&set), set.range(0..set.len()));
        let members = members.map(|(name, score)| (name.to_vec(), score, deadline(name)));
        Some(Value::Sorted(members.collect()))
    }
}
