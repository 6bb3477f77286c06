//! When forwarded requests are sent, sent again, or given up. All times are monotonic.
//!
//! A part of a forwarding round first pauses for [`pause_before_hop_ms`], and then looks for a
//! target by a [`TargetSearch`]. Whenever its channel ends, [`Retries`] decides what becomes of the
//! rest. That is sent again only if the target has said that it has not executed the requests, or
//! if all of them may run twice.
//!
//! These rules apply to what is unanswered when a channel ends:
//!
//! - An EXEC with watches returns nil after CLOSED or GOODBYE, and otherwise ends with `UNKNOWN`.
//! - A blocked request that was cancelled is answered as unblocked.
//! - After CLOSED or GOODBYE, or if no request blocks and all may run twice, the requests are sent
//!   to the next target, for up to 13 seconds. Without any use for a primary, that is 3 seconds.
//! - A blocked request on keys that are not local is dispatched again. Under `single-server-view`
//!   that holds only for XREAD with explicit ids, which cannot miss anything.
//! - Anything else ends with `UNKNOWN`.
//!
//! A blocked request whose channel has broken is dispatched again as it was sent. Its timeout
//! therefore starts again, and `$` is resolved again, so XREAD can miss the entries that were added
//! in between.

use headcount_base::MonoMs;

/// Maximum number of times that a request is forwarded. A second time happens when its slot moves
/// or its primary changes while it is in progress. The limit ends a circle among nodes whose slot
/// maps differ.
pub const HOPS_MAX: u8 = 8;
/// Number of hops after which a request for the primary is taken to go in a circle.
const CIRCLE_HOPS: u8 = 3;
/// Pause before requests are sent again, in which the directory may name another target.
const RESEND_PAUSE_MS: u64 = 10;
/// Pause between two attempts to find a target.
const SEARCH_PAUSE_MS: u64 = 20;
/// How long after its last node went offline a group still counts as recovering. Meanwhile its
/// requests wait, for connections between nodes may end and come back at any time.
const RECOVERY_MS: u64 = 1000;

/// How long a request that has been forwarded `hops` times waits before the next time; `None` if it
/// is refused.
#[inline]
pub fn pause_before_hop_ms(hops: u8, is_for_primary: bool) -> Option<u64> {
    match hops {
        HOPS_MAX.. => None,
        // Two nodes that have lost their ranks follow each other until their notices arrive.
        CIRCLE_HOPS.. if is_for_primary => {
            Some(RESEND_PAUSE_MS * 4_u64.pow(u32::from(hops - CIRCLE_HOPS)))
        }
        _ => Some(0),
    }
}

/// The search for an open link to a group's target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetSearch {
    ends_at_ms: MonoMs,
}

/// Why an attempt has found no open link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TargetState {
    /// A node is named, but cannot be used now.
    Unusable,
    /// No node of the group is online, and the last one went offline at this time.
    Offline { since_ms: MonoMs },
    /// The group has no node that could become the target.
    Down,
}

/// What follows an attempt that has found no open link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchStep {
    TryAgain {
        pause_ms: u64,
    },
    /// The requests are refused, because their group is down.
    GroupDown,
    /// The requests are refused, because the search has taken too long.
    TimedOut,
}

impl TargetSearch {
    /// Begins a search that lasts for at most `patience_ms`.
    pub fn begin(now_ms: MonoMs, patience_ms: u64) -> TargetSearch {
        TargetSearch { ends_at_ms: now_ms.saturating_add(patience_ms) }
    }

    /// Decides whether the search goes on.
    pub fn attempt_failed(self, target: TargetState, now_ms: MonoMs) -> SearchStep {
        match target {
            TargetState::Down => SearchStep::GroupDown,
            TargetState::Offline { since_ms } if now_ms >= since_ms + RECOVERY_MS => {
                SearchStep::GroupDown
            }
            _ if now_ms > self.ends_at_ms => SearchStep::TimedOut,
            _ => SearchStep::TryAgain { pause_ms: SEARCH_PAUSE_MS },
        }
    }
}

/// How a channel has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChannelEnd {
    /// Unanswered requests were not executed.
    Closed,
    /// Unanswered requests may have been executed.
    Broken,
}

/// The requests of a part that have no reply when their channel ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unanswered {
    /// The requests do not block, and running them twice does no harm: each is a read, or a write
    /// like SET on a key without a prefix (D6).
    Repeatable,
    /// One of the requests must not run twice, or the last of several may block.
    Writes,
    /// The request is an EXEC whose keys were watched on the channel.
    WatchedExec,
    /// Only a request that may block is left.
    Blocked(Waiting),
}

/// The facts about a blocked request that decide whether it goes on waiting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Waiting {
    /// Whether the request may go on waiting after a failure, without its client being told.
    pub resumes: bool,
    /// Whether CLIENT UNBLOCK or a shutdown has ended the wait.
    pub is_cancelled: bool,
}

/// What becomes of unanswered requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryStep {
    /// After the pause, the requests are sent to the target that the search finds.
    Resend { pause_ms: u64, search: TargetSearch },
    /// The blocked request is dispatched again, perhaps to this node.
    Resume,
    /// The blocked request is answered as unblocked.
    Unblock,
    /// EXEC is answered as after a change of a watched key.
    LoseWatch,
    /// The requests fail, and have had no effect.
    Refuse,
    /// The requests fail, and may have been executed.
    Unknown,
}

/// The retries of one part of a forwarding round.
#[derive(Clone, Copy, Debug, Default)]
pub struct Retries {
    /// The search that the first failure has begun. All retries share its time.
    search: Option<TargetSearch>,
}

impl Retries {
    /// Decides what follows the end of the part's channel.
    pub fn channel_ended(
        &mut self,
        end: ChannelEnd,
        unanswered: Unanswered,
        now_ms: MonoMs,
        patience_ms: u64,
    ) -> RetryStep {
        match (end, unanswered) {
            (_, Unanswered::Blocked(it)) if it.is_cancelled => RetryStep::Unblock,
            (ChannelEnd::Broken, Unanswered::Blocked(it)) if it.resumes => RetryStep::Resume,
            (ChannelEnd::Closed, Unanswered::WatchedExec) => RetryStep::LoseWatch,
            (ChannelEnd::Closed, _) | (ChannelEnd::Broken, Unanswered::Repeatable) => {
                let search = *self.search.get_or_insert(TargetSearch::begin(now_ms, patience_ms));
                match now_ms > search.ends_at_ms {
                    true => RetryStep::Refuse,
                    false => RetryStep::Resend { pause_ms: RESEND_PAUSE_MS, search },
                }
            }
            (ChannelEnd::Broken, _) => RetryStep::Unknown,
        }
    }
}
