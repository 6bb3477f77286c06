//! The problem of deleted and expired data that waits for other nodes.

use super::board::Check;
use super::facts::Facts;
use super::rises::Rises;
use super::text::{name, size, some_of, time};
use super::{Problem, Severity};
use headcount_replication::{GarbageStatus, PeerStatus};

pub(crate) const CHECKS: &[Check] = &[held];

/// Garbage that will have filled the memory within this time is critical.
const URGENT_MS: u64 = 600_000;

fn held(facts: &Facts, _: &Rises) -> Option<Problem> {
    let cluster = facts.cluster.as_ref().filter(|it| it.garbage.is_over_budget)?;
    let GarbageStatus { bytes, awaited, is_bounded, full_in_ms, kept_out, .. } = &cluster.garbage;
    let peers: Vec<&PeerStatus> =
        cluster.peers.iter().filter(|it| awaited.contains(&it.node)).collect();
    let away_ms = peers.iter().map(|peer| peer.last_contact_ms.unwrap_or(0)).max()?;
    let forget_ms = u64::from(facts.config.node_forget_after_s) * 1_000;
    let mut effect = String::from(match is_bounded {
        true => "It levels off: nothing is kept of keys and members that are created from now on.",
        false => "It grows with everything that is deleted or expires.",
    });
    let is_away = peers.iter().any(|it| !it.is_reached());
    let removal_ms = (is_away && forget_ms > 0).then(|| forget_ms.saturating_sub(away_ms));
    let full_in_ms = full_in_ms.filter(|it| removal_ms.is_none_or(|removal_ms| *it < removal_ms));
    if full_in_ms == Some(0) {
        effect += " maxmemory is reached.";
    } else if let Some(left_ms) = full_in_ms {
        effect += &format!(
            " At the current rate maxmemory is reached in {}. Writes are refused then.",
            time(left_ms)
        );
    } else if let Some(left_ms) = removal_ms {
        effect += &format!(" node-forget-after is reached in {}.", time(left_ms));
    }
    if !kept_out.is_empty() {
        effect += " A node that keeps failing is admitted only after it has run for a while.";
    }
    let is_urgent = full_in_ms.is_some_and(|it| it == 0 || !is_bounded && it < URGENT_MS);
    let severity = if is_urgent { Severity::Critical } else { Severity::Warning };
    let names = some_of(peers.into_iter().map(name));
    let title = format!("{} of deleted and expired data wait for {names}", size(*bytes));
    Some(
        Problem::new(severity, "garbage-held", title)
            .effect(effect)
            .advice(match is_away || facts.config.appendonly {
                true => "Repair the node or its network. If it is gone for good, remove it by CLUSTER FORGET.",
                false => "Nodes without a log confirm deletions by snapshots. Save more often, or set appendonly yes.",
            }),
    )
}
