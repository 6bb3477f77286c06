//! Sets of members whose memory is bounded, each by itself and all together.

use crate::error::Failure;
use axum::http::StatusCode;
use headcount_base::Name;
use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use tokio::task::spawn_blocking;

const SET_BYTES_MAX: usize = 16 << 20;
const TOTAL_BYTES_MAX: usize = 128 << 20;
/// More members are sorted on another thread, because other requests would wait meanwhile.
const SORTED_HERE_MAX: usize = 2_000;
const TOO_LARGE: &str = "the members of this key take more than 16 MB, too much for a live list: show their number with /events";
const TOO_MANY: &str = "live lists of members take too much memory: try again later";

/// Estimates the memory that a member takes in a set or in an event.
pub(super) fn bytes_of(member: &[u8]) -> usize {
    member.len() + 64
}

/// Counts the bytes of all sets.
#[derive(Clone, Default)]
pub(super) struct Budget(Arc<AtomicUsize>);

/// The bytes of one set, which count towards a [`Budget`] until this is dropped.
struct Share {
    bytes: usize,
    budget: Budget,
}

impl Share {
    /// Counts more bytes. Fails, and changes nothing, if there is no room for them.
    fn grow(&mut self, bytes: usize) -> Result<(), Failure> {
        self.bytes += bytes;
        let total = self.budget.0.fetch_add(bytes, Relaxed) + bytes;
        if self.bytes > SET_BYTES_MAX || total > TOTAL_BYTES_MAX {
            self.shrink(bytes);
            let reason = if total > TOTAL_BYTES_MAX { TOO_MANY } else { TOO_LARGE };
            return Err(Failure::new(StatusCode::INSUFFICIENT_STORAGE, reason));
        }
        Ok(())
    }

    fn shrink(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.budget.0.fetch_sub(bytes, Relaxed);
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.shrink(self.bytes);
    }
}

/// A set of members that counts towards a [`Budget`] until it is dropped.
pub(super) struct Names {
    members: BTreeSet<Name>,
    share: Share,
}

impl Names {
    pub(super) fn new(budget: &Budget) -> Names {
        Names { members: BTreeSet::new(), share: Share { bytes: 0, budget: budget.clone() } }
    }

    /// Adds a member, and returns whether it is new. Fails if there is no room for it.
    pub(super) fn insert(&mut self, member: &[u8]) -> Result<bool, Failure> {
        if self.members.contains(member) {
            return Ok(false);
        }
        self.share.grow(bytes_of(member))?;
        Ok(self.members.insert(Name::from_slice(member)))
    }

    /// Removes a member, and returns whether it was there.
    pub(super) fn remove(&mut self, member: &[u8]) -> bool {
        let was_there = self.members.remove(member);
        if was_there {
            self.share.shrink(bytes_of(member));
        }
        was_there
    }
}

impl Deref for Names {
    type Target = BTreeSet<Name>;

    fn deref(&self) -> &BTreeSet<Name> {
        &self.members
    }
}

/// The members that a scan has found so far. Sorting them once costs less than inserting each.
pub(super) struct ScannedNames {
    members: Vec<Name>,
    share: Share,
}

impl ScannedNames {
    pub(super) fn new(budget: &Budget) -> ScannedNames {
        ScannedNames { members: Vec::new(), share: Share { bytes: 0, budget: budget.clone() } }
    }

    /// Adds a page of members. Fails if there is no room for them.
    pub(super) fn add(&mut self, page: Vec<Name>) -> Result<(), Failure> {
        self.share.grow(page.iter().map(|member| bytes_of(member)).sum())?;
        self.members.extend(page);
        Ok(())
    }

    pub(super) async fn finish(self) -> Result<Names, Failure> {
        match self.members.len() {
            ..=SORTED_HERE_MAX => Ok(self.sorted()),
            _ => Ok(spawn_blocking(|| self.sorted()).await?),
        }
    }

    fn sorted(self) -> Names {
        let ScannedNames { members, mut share } = self;
        let members = BTreeSet::from_iter(members);
        // A scan may return a member twice.
        share.shrink(share.bytes - members.iter().map(|member| bytes_of(member)).sum::<usize>());
        Names { members, share }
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
    fn a_scan_counts_each_member_once_and_has_a_limit() {
        let budget = Budget::default();
        let mut scanned = ScannedNames::new(&budget);
        scanned.add([b"bob", b"ann", b"bob"].map(|it| Name::from_slice(it)).into()).expect("room");
        let refused = scanned.add(vec![Name::from_slice(&vec![0; SET_BYTES_MAX])]);
        assert_eq!(refused.expect_err("a failure").reason, TOO_LARGE);
        let names = scanned.sorted();
        assert!(names.iter().map(|it| &**it).eq([b"ann", b"bob"]));
        assert_eq!(budget.0.load(Relaxed), 2 * bytes_of(b"ann"));
        drop(names);
        assert_eq!(budget.0.load(Relaxed), 0);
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
