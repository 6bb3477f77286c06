//! Sets of members whose memory is bounded, each by itself and all together.

use crate::error::Failure;
use axum::http::StatusCode;
use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

const SET_BYTES_MAX: usize = 16 << 20;
const TOTAL_BYTES_MAX: usize = 128 << 20;
const TOO_LARGE: &str = "the members of this key take more than 16 MB, too much for a live list: show their number with /events";
const TOO_MANY: &str = "live lists of members take too much memory: try again later";

/// Estimates the memory that a member takes in a set or in an event.
pub(super) fn bytes_of(member: &[u8]) -> usize {
    member.len() + 64
}

/// Counts the bytes of all sets.
#[derive(Clone, Default)]
pub(super) struct Budget(Arc<AtomicUsize>);

/// A set of members that counts towards a [`Budget`] until it is dropped.
pub(super) struct Names {
    members: BTreeSet<Vec<u8>>,
    bytes: usize,
    budget: Budget,
}

impl Names {
    pub(super) fn new(budget: &Budget) -> Names {
        Names { members: BTreeSet::new(), bytes: 0, budget: budget.clone() }
    }

    /// Adds a member, and returns whether it is new. Fails if there is no room for it.
    pub(super) fn insert(&mut self, member: &[u8]) -> Result<bool, Failure> {
        if !self.members.insert(member.to_vec()) {
            return Ok(false);
        }
        let bytes = bytes_of(member);
        self.bytes += bytes;
        let total = self.budget.0.fetch_add(bytes, Relaxed) + bytes;
        if self.bytes > SET_BYTES_MAX || total > TOTAL_BYTES_MAX {
            self.remove(member);
            let reason = if total > TOTAL_BYTES_MAX { TOO_MANY } else { TOO_LARGE };
            return Err(Failure::new(StatusCode::INSUFFICIENT_STORAGE, reason));
        }
        Ok(true)
    }

    /// Removes a member, and returns whether it was there.
    pub(super) fn remove(&mut self, member: &[u8]) -> bool {
        let was_there = self.members.remove(member);
        if was_there {
            self.bytes -= bytes_of(member);
            self.budget.0.fetch_sub(bytes_of(member), Relaxed);
        }
        was_there
    }
}

impl Deref for Names {
    type Target = BTreeSet<Vec<u8>>;

    fn deref(&self) -> &BTreeSet<Vec<u8>> {
        &self.members
    }
}

impl Drop for Names {
    fn drop(&mut self) {
        self.budget.0.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_has_a_limit() {
        let refused = Names::new(&Budget::default()).insert(&vec![0; SET_BYTES_MAX]);
        assert_eq!(refused.expect_err("a failure").reason, TOO_LARGE);
    }

    #[test]
    fn sets_share_the_budget_and_give_it_back() {
        let budget = Budget(Arc::new((TOTAL_BYTES_MAX - bytes_of(b"ann")).into()));
        let (mut first, mut second) = (Names::new(&budget), Names::new(&budget));
        assert_eq!([first.insert(b"ann"), first.insert(b"ann")], [Ok(true), Ok(false)]);
        assert_eq!(second.insert(b"bob").expect_err("a failure").reason, TOO_MANY);
        drop(first);
        assert_eq!(second.insert(b"bob"), Ok(true));
        assert!(second.remove(b"bob"));
        assert_eq!(second.insert(b"eve"), Ok(true));
    }
}
