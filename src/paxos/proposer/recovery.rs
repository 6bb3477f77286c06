//! Recovers the state of a register at the start of a ballot (rule 6).
//!
//! Each reply carries the id of its request. A proposer that has dropped an idle key from its cache
//! reads the key again at the same ballot. Without the id, a delayed reply from before the
//! proposer's own last accept would pass for the newest state.

use crate::configuration::Configuration;
use crate::message::{RequestId, StoredState};
use crate::settings::Now;
use crate::{NodeId, Version, rules};
use headcount_base::assert_rule;
use std::collections::BTreeMap;

/// The replies of voters that had promised exactly this ballot when they answered.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Recovery {
    /// The first request of the recovery. Replies to earlier requests may predate this proposer's
    /// own last accept.
    pub(super) since: RequestId,
    pub(super) sent_ms: u64,
    pub(super) begun_us: u64,
    answers: BTreeMap<NodeId, (Version, StoredState)>,
}

impl Recovery {
    pub(super) fn new(since: RequestId, now: Now) -> Recovery {
        let Now { elapsed_ms: sent_ms, elapsed_us: begun_us, .. } = now;
        Recovery { since, sent_ms, begun_us, answers: BTreeMap::new() }
    }

    pub(super) fn is_answered_by(&self, request: RequestId) -> bool {
        request.start == self.since.start && request.count >= self.since.count
    }

    /// Handles a voter's reply. Once a read quorum has answered, returns the state with the highest
    /// version and the highest floor.
    pub(super) fn answer(
        &mut self,
        from: NodeId,
        floor: Version,
        held: StoredState,
        configuration: &Configuration,
    ) -> Option<(StoredState, Version)> {
        assert_rule!(
            "rule 1",
            !self.answers.values().any(|(_, other)| rules::share_version(&held, other)),
            "the version of {held:?} names another state too"
        );
        self.answers.insert(from, (floor, held));
        if !configuration.can_read(|voter| self.answers.contains_key(&voter)) {
            return None;
        }
        assert_rule!(
            "rule 6",
            rules::meets_every_write(configuration, |voter| self.answers.contains_key(&voter)),
            "the promises may have missed a chosen state"
        );
        let floor = self.answers.values().map(|(floor, _)| *floor).max()?;
        let held = self.answers.values().filter_map(|(_, held)| held.as_ref());
        Some((held.max_by_key(|(version, _)| *version).cloned(), floor))
    }
}
