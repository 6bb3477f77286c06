//! Decides when a node compares itself with its group once more, after a peer has connected.
//!
//! Members drop the same garbage at different times. A node that joins meanwhile lacks
//! garbage that some still have, and one that restarts gets garbage back from its log. The same
//! write then merges differently on different nodes: on one of them, an expired key generation may
//! hide it. No version vector shows that, and a round cannot repair it while the garbage is there.
//!
//! A round can even bring that garbage to a node that has the write. The wait then begins again.

use crate::caller::Now;
use crate::tombstones::{Collector, Confirmations};
use crate::wire::VersionVector;
use headcount_base::UnixMs;

/// How far the wait for the second round has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SecondRound {
    #[default]
    NotNeeded,
    /// A peer has connected or has begun to serve clients, or a round has hidden live data. The
    /// current rounds may bring more garbage.
    AfterFirstRounds,
    /// The garbage that existed at this Unix time in milliseconds has to go first.
    AfterCollection { since_ms: UnixMs },
}

impl SecondRound {
    /// Returns true, once, when the second round is due. Call this after closing a GC cycle, unless
    /// a round is in progress or due.
    pub(crate) fn take_due(
        &mut self,
        collector: &mut Collector,
        members: &impl Confirmations,
        now: Now,
    ) -> bool {
        match *self {
            SecondRound::NotNeeded => false,
            SecondRound::AfterFirstRounds => {
                collector.watch_garbage();
                *self = SecondRound::AfterCollection { since_ms: now.wall_ms };
                false
            }
            SecondRound::AfterCollection { since_ms } => {
                // The wall clock may have been set back.
                let since_ms = since_ms.min(now.wall_ms);
                let is_due = !collector.has_watched_garbage()
                    && members.stable(&VersionVector::new(), since_ms);
                *self = match is_due {
                    true => SecondRound::NotNeeded,
                    false => SecondRound::AfterCollection { since_ms },
                };
                is_due
            }
        }
    }
}
