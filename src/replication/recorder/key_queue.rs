//! A queue in which each key waits once.

use crate::wire::batch::DbKey;
use std::collections::{BTreeMap, VecDeque};

/// Keys in the order of their arrival, each with a value.
#[derive(Debug, Default)]
pub(super) struct KeyQueue<T = ()> {
    order: VecDeque<DbKey>,
    values: BTreeMap<DbKey, T>,
}

impl<T: Default> KeyQueue<T> {
    /// Adds a key unless it waits already, and returns its value.
    pub(super) fn push(&mut self, key: DbKey) -> &mut T {
        self.values.entry(key).or_insert_with_key(|key| {
            self.order.push_back(key.clone());
            T::default()
        })
    }

    pub(super) fn pop(&mut self) -> Option<(DbKey, T)> {
        self.values.remove_entry(&self.order.pop_front()?)
    }

    pub(super) fn len(&self) -> usize {
        self.order.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.order.is_empty()
    }
}
