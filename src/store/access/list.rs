//! Access to lists.

use super::claims::Claimant;
use super::data_type::DataType;
use super::digest::{Digest, mix, mix_type};
use super::members::{EditTarget, Missing};
use super::value_snapshot::Value;
use crate::forms::{AccessError, Entry, State};
use crate::key::KeyRef;
use crate::scope::{Edited, Keys, LoggedRemovals, Notice};
use crate::table::RemovalProver;
use headcount_base::{Name, Replica};
use headcount_crdt::{
    End, Kind, ListElement, ListView, ListWriter, Ordered, Side, Tombstones, position_stamp,
};
use smallvec::SmallVec;
use std::cmp::Ordering;
use std::ops::Range;

/// A list being changed.
pub struct ListEdit<'e> {
    target: EditTarget<'e, State>,
    writer: ListWriter,
    changed: bool,
    removals: &'e mut LoggedRemovals,
    prover: Option<RemovalProver<'e>>,
    /// Whether pops may raise the reset vector. Release 0.5.0 then reads the whole list.
    pops_by_vector: bool,
}

impl Keys<'_> {
    /// The visible list.
    pub fn list(&self, key: KeyRef<'_>) -> Result<Option<ListView<'_>>, AccessError> {
        self.entry_touched(key)?.map_or(Ok(None), |entry| entry.list(self.now_ms))
    }

    /// Runs `edit` on the list. Returns `None` if the list is missing and `missing` forbids
    /// creating it. A list that is empty afterwards is removed.
    pub fn edit_list<R>(
        &mut self,
        key: KeyRef<'_>,
        missing: Missing,
        edit: impl FnOnce(&mut ListEdit<'_>) -> R,
    ) -> Result<Option<R>, AccessError> {
        self.edit_list_with(key, missing, Notice::ALL, edit)
    }

    fn edit_list_with<R>(
        &mut self,
        key: KeyRef<'_>,
        missing: Missing,
        notice: Notice,
        edit: impl FnOnce(&mut ListEdit<'_>) -> R,
    ) -> Result<Option<R>, AccessError> {
        fn list_in(state: &mut State) -> Option<&mut State> {
            state.list().is_some().then_some(state)
        }
        let prover = RemovalProver::of(self.keyspace, &key);
        let pops_by_vector = self.keyspace.history.has_upgraded_peers() && prover.is_none();
        self.edit_or_create(
            (key, Kind::List),
            missing,
            notice,
            list_in,
            |target, write, removals| {
                let mut list = ListEdit {
                    target,
                    writer: ListWriter::new(*write),
                    changed: false,
                    removals,
                    prover,
                    pops_by_vector,
                };
                if let (false, EditTarget::Members(state)) =
                    (list.needs_no_tombstones(), &mut list.target)
                {
                    // A chunked list has no room for the tombstones that deletions need now.
                    state.fill_list();
                }
                let result = edit(&mut list);
                if let EditTarget::Members(state) = &mut list.target {
                    state.shorten_list();
                }
                Edited { result, changed: list.changed, has_only_counted: false }
            },
        )
    }

    /// SORT … STORE: replaces the key by a list of these elements, or deletes it if there are none.
    /// Returns whether the key existed.
    pub fn replace_list<'t>(
        &mut self,
        key: KeyRef<'_>,
        elements: impl Iterator<Item = &'t [u8]>,
    ) -> bool {
        let exists = self.exists(key).unwrap_or(false);
        self.put_list(key, Notice::replacing(exists), elements);
        exists
    }

    /// Replaces the key by a list of these elements.
    pub(crate) fn put_list<'t>(
        &mut self,
        key: KeyRef<'_>,
        notice: Notice,
        elements: impl Iterator<Item = &'t [u8]>,
    ) {
        self.vacate(key);
        let put =
            |list: &mut ListEdit<'_>| elements.for_each(|element| list.push(End::Right, element));
        // The key was just deleted, so it cannot have another type.
        let _ = self.edit_list_with(key, Missing::Create, notice, put);
    }
}

impl ListEdit<'_> {
    pub fn len(&self) -> usize {
        self.view().len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Pushes an element at an end.
    pub fn push(&mut self, end: End, element: &[u8]) {
        let index = if end == End::Left { 0 } else { self.len() };
        self.put(index, element, |writer, list| writer.pushed(list, end));
    }

    /// Pops the element at an end.
    pub fn pop(&mut self, end: End) -> Option<Vec<u8>> {
        self.pop_one(end, None)
    }

    /// Pops the element at an end for a client, and claims it.
    pub fn pop_claimed(&mut self, end: End, claimant: &Claimant<'_>) -> Option<Vec<u8>> {
        self.pop_one(end, Some(claimant))
    }

    fn pop_one(&mut self, end: End, claimant: Option<&Claimant<'_>>) -> Option<Vec<u8>> {
        let mut popped = None;
        self.pop_each(end, 1, claimant, |element| popped = Some(element.to_vec()));
        popped
    }

    /// Pops up to `count` elements at an end, passes them to `visit` from the outermost on, and
    /// returns their number. A `claimant` claims them for a client.
    pub fn pop_each(
        &mut self,
        end: End,
        count: usize,
        claimant: Option<&Claimant<'_>>,
        mut visit: impl FnMut(&[u8]),
    ) -> usize {
        let (view, claimant) = (self.view(), claimant.filter(|it| it.needs_positions()));
        let (len, count) = (view.len(), count.min(view.len()));
        let indexes = if end == End::Left { 0..count } else { len - count..len };
        let pop = |(index, element): (usize, &[u8])| {
            if let Some(claimant) = claimant
                && let Some(position) = view.name_at(index)
            {
                claimant.claim_element(position, end, element);
            }
            visit(element);
        };
        match end {
            _ if count == 1 => indexes.clone().zip(view.get(indexes.start)).for_each(pop),
            End::Left => indexes.clone().zip(view.range(indexes.clone())).for_each(pop),
            End::Right => {
                indexes.clone().rev().zip(view.range(indexes.clone()).rev()).for_each(pop)
            }
        }
        drop(view);
        self.remove_range(indexes);
        count
    }

    /// Removes the element at a position, if there is one.
    pub(super) fn remove_position(&mut self, position: &[u8]) {
        let (view, mut range) = (self.view(), 0..self.len());
        while !range.is_empty() {
            let middle = range.start.midpoint(range.end);
            match view.name_at(middle).map(|name| (*name).cmp(position)) {
                Some(Ordering::Less) => range.start = middle + 1,
                Some(Ordering::Equal) => break,
                _ => range.end = middle,
            }
        }
        drop(view);
        if !range.is_empty() {
            self.remove(&[range.start.midpoint(range.end)]);
        }
    }

    /// LSET: replaces the element at an index, if there is one.
    pub fn set(&mut self, index: usize, element: &[u8]) {
        let mut writer = self.writer;
        let names = (self.view().name_at(index), writer.replaced(&self.view(), index));
        let (Some(old), Some(new)) = names else { return };
        self.writer = writer;
        // The new element is a neighbour of the old one, on either side.
        let is_after = new > old;
        self.put(index + usize::from(is_after), element, |_, _| new);
        self.remove(&[index + usize::from(!is_after)]);
    }

    /// LINSERT: inserts an element before or after the one at an index.
    pub fn insert(&mut self, index: usize, side: Side, element: &[u8]) {
        let at = index + usize::from(side == Side::After);
        self.put(at, element, |writer, list| writer.inserted(list, index, side));
    }

    /// Removes the elements at these indexes, which must be in ascending order.
    pub fn remove(&mut self, indexes: &[usize]) {
        match *indexes {
            [first, .., last] if last - first >= indexes.len() => {
                self.remove_each(indexes.iter().copied())
            }
            [first, ..] => self.remove_range(first..first + indexes.len()),
            [] => {}
        }
    }

    fn remove_range(&mut self, mut indexes: Range<usize>) {
        let is_at_end = indexes.start == 0 || indexes.end == self.len();
        if self.pops_by_vector
            && is_at_end
            && !indexes.is_empty()
            && let EditTarget::Members(State::List(list)) = &mut self.target
        {
            let count = list.full_mut().remove_oldest(indexes.clone(), self.writer.write());
            indexes.end -= count;
            self.changed |= count > 0;
        }
        if !indexes.is_empty() {
            self.remove_each(indexes);
        }
    }

    fn remove_each(&mut self, indexes: impl DoubleEndedIterator<Item = usize>) {
        let write = *self.writer.write();
        let (is_logged, drops) = (self.removals.is_allowed, write.tombstones == Tombstones::Drop);
        if let EditTarget::Members(state) = &mut self.target
            && let Some(list) = state.sequence().filter(|_| is_logged || drops)
        {
            for index in indexes.rev() {
                if is_logged {
                    let name = list.name_at(index).unwrap_or_default();
                    self.changed |= self.removals.note(list.remove_at_logged(index), &name);
                } else {
                    list.remove_at(index);
                    self.changed = true;
                }
            }
            return;
        }
        let view = self.view();
        let names: SmallVec<Name, 4> = indexes.filter_map(|index| view.name_at(index)).collect();
        for name in &names {
            if let Some(prover) = self.prover.filter(|it| position_stamp(name) < it.tenure) {
                prover.note(Some(name), write.now_ms);
            }
            self.changed |= match &mut self.target {
                EditTarget::Members(State::List(list)) => {
                    self.removals.remove(list, name, write.tombstones)
                }
                EditTarget::Members(_) => false,
                EditTarget::Whole(key) => key.remove_member::<ListElement>(&write, name),
            };
        }
    }

    /// Removes all elements outside of these indexes.
    pub fn keep(&mut self, indexes: Range<usize>) {
        let len = self.len();
        if let EditTarget::Members(state) = &mut self.target
            && indexes.len() < len / 2
            && state.keep_elements(indexes.clone())
        {
            self.removals.is_rewritten |= self.removals.is_allowed;
            self.changed = true;
            return;
        }
        self.remove_range(indexes.end.max(indexes.start).min(len)..len);
        self.remove_range(0..indexes.start.min(len));
    }

    /// The list in its current state.
    pub(crate) fn view(&self) -> ListView<'_> {
        let now_ms = self.writer.write().now_ms;
        match &self.target {
            EditTarget::Members(state) => {
                state.list().unwrap_or_else(|| ListView::Joined(Box::default()))
            }
            EditTarget::Whole(key) => ListView::of_key(key, now_ms),
        }
    }

    /// Whether elements can be removed without tombstones, so that the list may take the chunked
    /// form.
    fn needs_no_tombstones(&self) -> bool {
        self.removals.is_allowed || self.writer.write().tombstones == Tombstones::Drop
    }

    /// Inserts an element at an index. `name` computes its position, which is its name as a member.
    fn put(
        &mut self,
        index: usize,
        element: &[u8],
        name: impl FnOnce(&mut ListWriter, &ListView<'_>) -> Name,
    ) {
        let mut writer = self.writer;
        let name = name(&mut writer, &self.view());
        self.writer = writer;
        self.changed = true;
        let (write, can_be_long) = (writer.write(), self.needs_no_tombstones());
        match &mut self.target {
            EditTarget::Whole(key) => key.put_element(write, &name, element),
            EditTarget::Members(state) => {
                state.put_element(write, (index, &name), element, can_be_long)
            }
        }
    }
}

impl Entry {
    /// The visible list of an entry whose expired data has been purged.
    pub(crate) fn list(&self, now_ms: u64) -> Result<Option<ListView<'_>>, AccessError> {
        match (self.kind(now_ms), &*self.state) {
            (None, _) => Ok(None),
            (Some(Kind::List), State::Whole(whole)) => {
                Ok(Some(ListView::of_key(&whole.key, now_ms)))
            }
            (Some(_), state) => state.list().map(Some).ok_or(AccessError::WrongType),
        }
    }
}

impl DataType for ListElement {
    fn mix_into(digest: &mut Digest, entry: &Entry, now_ms: u64) -> Option<()> {
        let list = entry.list(now_ms).ok()??;
        mix_type(digest, 1);
        list.iter().for_each(|element| mix(digest, element));
        Some(())
    }

    fn to_value(entry: &Entry, _me: Replica, now_ms: u64) -> Option<Value> {
        let list = entry.list(now_ms).ok()??;
        Some(Value::List(list.iter().map(<[u8]>::to_vec).collect()))
    }
}
