//! The expired generations of a key that was written again.
//!
//! They have to stay until all members have confirmed their expiry, because a renewal may still be
//! on its way. A rate limiter leaves one for each window. So an entry holds them apart from its
//! state, where writes and deltas do not visit them, and where they do not keep the rest of the key
//! from taking a compact form. Whatever changes one of them *recalls* it into the key first.

use super::entry::Entry;
use super::form::{Form, FormContext};
use super::smallest_form::Compacted;
use super::state::{State, with_form};
use headcount_base::{Replica, ReplicaIndex, Tag};
use headcount_crdt::{Counter, DeadlineRegister, Generation, Key};

/// The superseded generations of a key.
#[derive(Debug, Default)]
pub(crate) struct Superseded {
    /// The generations, ordered by id.
    all: Vec<ExpiredGeneration>,
    /// The number of generations at the start of `all` that closed GC cycles have listed.
    listed: u32,
    /// Whether a DEL or SET may find anything to reset in them.
    may_have_values: bool,
}

/// A generation in its smallest form. It names all its writers, so that it stays valid if the
/// node changes its replica id.
#[derive(Debug)]
struct ExpiredGeneration {
    id: Tag,
    deadline_tag: Tag,
    expired_at_ms: u64,
    writer: Option<ReplicaIndex>,
    has_value: bool,
    state: State,
}

impl ExpiredGeneration {
    fn of(mut key: Key) -> Option<ExpiredGeneration> {
        let only = key.only_generation()?;
        let (id, has_value) = (only.id(), only.is_deletable());
        let (deadline_tag, expired_at_ms) = (only.deadline().tag(), only.deadline().at_ms()?);
        let (mut state, writer) = match Compacted::of_key(&mut key, Replica::NOBODY) {
            Some(Compacted { state, writer, .. }) => (state, writer),
            None => (State::whole(key), None),
        };
        state.members_mut().into_iter().for_each(|members| members.shrink());
        Some(ExpiredGeneration { id, deadline_tag, expired_at_ms, writer, has_value, state })
    }

    fn deadline(&self) -> DeadlineRegister {
        DeadlineRegister::written(self.deadline_tag, Some(self.expired_at_ms))
    }

    fn to_key(&self) -> Key {
        let writer = self.writer.map_or(Replica::NOBODY, ReplicaIndex::replica);
        let context = FormContext { me: Replica::NOBODY, writer, created: self.state.created() };
        self.state.to_key(&context, self.id, self.deadline())
    }

    /// As [`ExpiredGeneration::to_key`], but moves members instead of copying them.
    fn into_key(self) -> Key {
        let deadline = self.deadline();
        match self.state.into_members() {
            Ok(members) => Key::single(self.id, deadline, Counter::default(), members),
            Err(State::Whole(whole)) => whole.key,
            Err(state) => ExpiredGeneration { state, ..self }.to_key(),
        }
    }
}

impl Superseded {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let forms = self.all.iter().map(|it| with_form!(&it.state, form => form.heap_bytes()));
        self.all.capacity() * size_of::<ExpiredGeneration>() + forms.sum::<usize>()
    }

    fn position(&self, id: Tag) -> Option<usize> {
        self.all.binary_search_by_key(&id, |it| it.id).ok()
    }

    fn insert(&mut self, generation: ExpiredGeneration) {
        if self.all.len() == self.all.capacity() {
            self.all.reserve_exact(1 + self.all.len() / 4);
        }
        let at = self.all.partition_point(|it| it.id < generation.id);
        self.listed = self.listed.min(at as u32);
        self.may_have_values |= generation.has_value;
        self.all.insert(at, generation);
    }

    /// Removes and returns the wanted generations from the position `from` on.
    fn extract(
        &mut self,
        from: usize,
        is_wanted: impl Fn(&ExpiredGeneration) -> bool,
    ) -> Vec<ExpiredGeneration> {
        let listed = self.all.get(from..self.listed as usize).unwrap_or_default();
        self.listed -= listed.iter().filter(|it| is_wanted(it)).count() as u32;
        let extracted = self.all.extract_if(from.., |it| is_wanted(it)).collect();
        if self.all.len() < self.all.capacity() / 2 {
            self.all.shrink_to_fit();
        }
        extracted
    }
}

impl Entry {
    pub(crate) fn has_superseded(&self) -> bool {
        self.state.superseded().is_some()
    }

    fn superseded(&self) -> &[ExpiredGeneration] {
        self.state.superseded().map_or(&[], |superseded| &superseded.all)
    }

    /// Moves the superseded generations out of a whole key. The entry must have no undrained
    /// changes.
    pub(crate) fn set_aside(&mut self, me: Replica, now_ms: u64) {
        let mut key = self.take_key(me);
        let taken = key.take_superseded(now_ms).into_iter().filter_map(ExpiredGeneration::of);
        self.state.edit_superseded(|superseded| taken.for_each(|it| superseded.insert(it)));
        self.set_key(key, me, now_ms);
    }

    /// Adds copies of the superseded generations to a state of the rest of the key.
    pub(super) fn with_superseded(&self, mut key: Key) -> Key {
        key.put_back(self.superseded().iter().map(ExpiredGeneration::to_key));
        key
    }

    /// The collections of all generations, each with the id of its generation.
    pub(crate) fn collections(&self) -> impl Iterator<Item = (Tag, &dyn headcount_crdt::Members)> {
        let superseded = self.superseded().iter().flat_map(|it| it.state.collections(it.id));
        self.state.collections(self.id()).chain(superseded)
    }

    /// The state of all generations, without some collections.
    pub(crate) fn without_collections(
        &self,
        me: Replica,
        is_left_out: &dyn Fn(&dyn headcount_crdt::Members) -> bool,
    ) -> Key {
        let mut key = self.state.without_collections(is_left_out, || self.to_key(me));
        let superseded = self.superseded().iter();
        key.put_back(
            superseded.map(|it| it.state.without_collections(is_left_out, || it.to_key())),
        );
        key
    }

    /// The parts of the superseded generations that `delta` has changed ([`Key::part`]).
    pub(super) fn superseded_parts(&self, delta: &Key) -> impl Iterator<Item = Key> {
        let position = |theirs: &Generation| self.state.superseded()?.position(theirs.id());
        let positions = delta.generations().iter().filter_map(position);
        positions.map(|at| self.superseded()[at].to_key().part(delta))
    }

    /// Moves the wanted generations from the position `from` on into `key`, which was taken from
    /// this entry.
    fn recall(&mut self, key: &mut Key, from: usize, wanted: impl Fn(&ExpiredGeneration) -> bool) {
        if from < self.superseded().len() {
            let recalled = self.state.edit_superseded(|all| all.extract(from, wanted));
            key.put_back(recalled.into_iter().map(ExpiredGeneration::into_key));
        }
    }

    /// Recalls the generations into which `theirs` is about to be merged.
    pub(crate) fn recall_for_merge(&mut self, key: &mut Key, theirs: &Key) {
        let theirs = theirs.generations();
        if let Some(from) = theirs.iter().find_map(|it| self.state.superseded()?.position(it.id()))
        {
            self.recall(key, from, |it| {
                theirs.binary_search_by_key(&it.id, Generation::id).is_ok()
            });
        }
    }

    /// Recalls the generations that had expired by a clock which was set back since.
    pub(crate) fn recall_unexpired(&mut self, key: &mut Key, now_ms: u64) {
        self.recall(key, 0, |it| it.expired_at_ms > now_ms);
    }

    /// Recalls the generation with this id.
    pub(crate) fn recall_one(&mut self, key: &mut Key, id: Tag) {
        if let Some(at) = self.state.superseded().and_then(|all| all.position(id)) {
            self.recall(key, at, |it| it.id == id);
        }
    }

    /// Recalls the newest generation if its successors were collected. The next write needs it to
    /// choose an id.
    pub(crate) fn recall_newest(&mut self, key: &mut Key) {
        let (newest, all) = (key.newest().map(Generation::id), self.superseded());
        let last = all.iter().rposition(|it| !it.id.replica.is_for_deadlines()).unwrap_or(0);
        self.recall(key, all.partition_point(|it| Some(it.id) < newest).max(last), |_| true);
    }

    /// Recalls the generations that have values, before a DEL or SET. It has to reset these, too,
    /// because a renewal may revive them.
    #[inline]
    pub(crate) fn recall_values(&mut self, me: Replica, now_ms: u64) {
        if self.state.superseded().is_some_and(|superseded| superseded.may_have_values) {
            let mut key = self.take_key(me);
            self.state.edit_superseded(|superseded| superseded.may_have_values = false);
            self.recall(&mut key, 0, |it| it.has_value);
            self.set_whole(key, me, now_ms);
        }
    }

    /// Drops the superseded generations whose deadlines have one of these sorted tags.
    pub(crate) fn drop_superseded(&mut self, tags: &[Tag]) {
        if self.has_superseded() && !tags.is_empty() {
            let is_done = |it: &ExpiredGeneration| tags.binary_search(&it.deadline_tag).is_ok();
            self.state.edit_superseded(|superseded| superseded.extract(0, is_done));
        }
    }

    /// The ids and deadlines of the superseded generations, oldest first.
    pub(crate) fn superseded_deadlines(
        &self,
    ) -> impl DoubleEndedIterator<Item = (Tag, DeadlineRegister)> + Clone {
        self.superseded().iter().map(|it| (it.id, it.deadline()))
    }

    /// The deadline of a generation, whether it is set aside or not.
    pub(crate) fn deadline_of(&self, id: Tag, me: Replica) -> Option<DeadlineRegister> {
        let current = match self.key() {
            Some(key) => key.generations().iter().find(|it| it.id() == id).map(|it| *it.deadline()),
            None => (self.id() == id).then(|| self.deadline(me)),
        };
        current
            .or_else(|| Some(self.superseded()[self.state.superseded()?.position(id)?].deadline()))
    }

    /// The deadlines of the superseded generations that no closed GC cycle may have listed.
    pub(crate) fn unlisted_deadlines(&self) -> impl Iterator<Item = DeadlineRegister> {
        let listed = self.state.superseded().map_or(0, |superseded| superseded.listed);
        self.superseded()[listed as usize..].iter().map(ExpiredGeneration::deadline)
    }

    /// Records that no GC cycle lists any superseded generation.
    pub(crate) fn note_unlisted(&mut self) {
        self.state.edit_superseded(|superseded| superseded.listed = 0);
    }

    /// Records that a GC cycle lists the superseded generations that had expired by `now_ms`.
    pub(crate) fn note_listed(&mut self, now_ms: u64) {
        let count = self.unlisted_deadlines().take_while(|it| it.is_past(now_ms)).count();
        if count > 0 {
            self.state.edit_superseded(|superseded| superseded.listed += count as u32);
        }
    }
}
