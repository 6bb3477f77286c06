//! The deadlines that the STORE commands of sets and sorted sets give the members of their result.
//!
//! A member stays in the result for as long as the sources would have kept it there.

use foldhash::{HashMap, HashMapExt};
use headcount_store::AnySet;

/// The deadline of a member that does not expire.
const NEVER: u64 = u64::MAX;

/// Which sources keep a member in a result.
#[derive(Clone, Copy)]
pub(crate) enum KeptBy {
    /// Any source that has the member, as in a union. The latest deadline counts.
    Any,
    /// All sources together, as in an intersection. The earliest deadline counts.
    All,
    /// The first source, as in a difference or a range.
    First,
}

/// Returns the deadlines of the members of a result, in their order. If no source has a deadline,
/// no member is looked up.
pub(crate) fn of<'m>(
    members: impl Iterator<Item = &'m [u8]>,
    sources: &[Option<AnySet<'_>>],
    kept_by: KeptBy,
) -> StoredDeadlines {
    let count = if matches!(kept_by, KeptBy::First) { 1 } else { sources.len() };
    let sources = sources.iter().take(count).flatten();
    let expiring: Vec<&AnySet<'_>> = sources.clone().filter(|it| it.has_deadlines()).collect();
    if expiring.is_empty() {
        return StoredDeadlines(Vec::new());
    }
    if !matches!(kept_by, KeptBy::Any) {
        let earliest = |name| expiring.iter().filter_map(|it| it.deadline(name).flatten()).min();
        return StoredDeadlines(members.map(earliest).collect());
    }
    // Looking up each member in each source would take quadratic time with many small sources.
    let mut latest: HashMap<&[u8], u64> = HashMap::new();
    for source in sources {
        for (name, _) in source.iter() {
            let known = latest.entry(name).or_default();
            *known = source.deadline(name).flatten().unwrap_or(NEVER).max(*known);
        }
    }
    let deadline = |name| latest.get(name).copied().filter(|at_ms| *at_ms != NEVER);
    StoredDeadlines(members.map(deadline).collect())
}

/// What [`of`] has found.
pub(crate) struct StoredDeadlines(Vec<Option<u64>>);

impl StoredDeadlines {
    /// Iterates over the deadlines of the members, and then over `None` without an end.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Option<u64>> {
        self.0.iter().copied().chain(std::iter::repeat(None))
    }
}
