//! How far the moves of key slots have come, and whether they advance.
//!
//! A move has come as far as the slowest node of the new group: the keys that it holds in the
//! moving slots are compared with those that the old group holds. All moves end together, so they
//! share the time that is left, and they stall together.

use super::away::{is_away, is_quiet};
use super::facts::Facts;
use super::text::name;
use headcount_base::UnixMs;
use headcount_replication::{NodeStatistics, SlotAssignment, SlotPhase, Status};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// Time over which the speed of the moves is averaged.
const WINDOW_MS: u64 = 20_000;
/// Minimum time between two samples of the speed.
const SAMPLE_MS: u64 = 500;
/// Time without any progress after which the moves have stalled.
const STALLED_MS: u64 = 60_000;

/// The slots that are on their way from one group to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub from: String,
    pub to: String,
    pub slots: u64,
    pub phase: MovePhase,
    /// The estimated number of keys in the moving slots, if the old group reports it.
    pub keys: Option<u64>,
    /// How many of the moving keys every node of the new group has, if that group reports it.
    pub keys_copied: Option<u64>,
    /// The share that is copied. It stays below 100 until the move is over.
    pub percent: Option<u64>,
    /// The estimated time until all moves have copied their keys.
    pub seconds_left: Option<u64>,
    /// What the moves wait for, if they have stalled.
    pub stalled_on: Option<String>,
}

/// The step of a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MovePhase {
    Copying,
    HandingOver,
    /// The move is cancelled, but not all nodes know that yet.
    Cancelling,
    /// A step of a later release.
    #[serde(other)]
    Unknown,
}

/// Why the moves do not advance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stall {
    /// These members do not answer.
    Away(Vec<String>),
    /// Nothing has happened since this time, although all members answer.
    Idle { since_ms: UnixMs, waits_for: String },
}

impl Stall {
    /// Names what the moves wait for.
    pub(crate) fn cause(&self) -> String {
        match self {
            Stall::Away(nodes) => nodes.join(", "),
            Stall::Idle { waits_for, .. } => waits_for.clone(),
        }
    }
}

/// Tracks the progress of the running moves between checks.
#[derive(Default)]
pub(crate) struct Tracker {
    /// The hash of the slot map and the number of keys that the new groups have pulled. The moves
    /// advance as long as one of them changes.
    position: (u64, u64),
    advanced_ms: UnixMs,
    /// The number of copied keys at recent times, the oldest first.
    samples: VecDeque<(UnixMs, u64)>,
}

impl Tracker {
    /// Returns the moves that are in progress, and why they have stalled if they have.
    pub(crate) fn follow(&mut self, facts: &Facts) -> (Vec<Move>, Option<Stall>) {
        let Some(status) = facts.cluster.as_ref().filter(|it| it.slot_map.is_moving()) else {
            *self = Tracker::default();
            return (Vec::new(), None);
        };
        let mut moves = measure(facts, status);
        let stall = self.stall(facts, status, &moves);
        let seconds_left = self.seconds_left(&moves, facts.now_ms);
        if stall.is_some() {
            // The time of a stall says nothing about the speed after it.
            self.samples.clear();
        }
        for it in &mut moves {
            it.seconds_left = seconds_left.filter(|_| stall.is_none());
            it.stalled_on = stall.as_ref().map(Stall::cause);
        }
        (moves, stall)
    }

    fn stall(&mut self, facts: &Facts, status: &Status, moves: &[Move]) -> Option<Stall> {
        let receivers = || moves.iter().flat_map(|it| reports(facts, status, &it.to));
        let pulled = receivers().flatten().fold(0, |sum, it| it.keys_pulled.wrapping_add(sum));
        let position = (status.slot_map.hash(), pulled);
        let away = status.peers.iter().filter(|peer| is_away(peer) || is_quiet(peer));
        let away: Vec<String> = away.map(name).collect();
        if position != self.position || !away.is_empty() {
            (self.position, self.advanced_ms) = (position, facts.now_ms);
        }
        if !away.is_empty() {
            return Some(Stall::Away(away));
        }
        (facts.now_ms.since(self.advanced_ms) >= STALLED_MS).then(|| {
            let waits_for = status.moves_wait_for.first().map_or("this node's disk", |it| it);
            Stall::Idle { since_ms: self.advanced_ms, waits_for: waits_for.to_owned() }
        })
    }

    fn seconds_left(&mut self, moves: &[Move], now_ms: UnixMs) -> Option<u64> {
        let (copied, keys) = Move::sum(moves)?;
        self.samples.retain(|(at_ms, _)| (*at_ms..*at_ms + WINDOW_MS).contains(&now_ms));
        if self.samples.back().is_none_or(|(at_ms, _)| *at_ms + SAMPLE_MS <= now_ms) {
            self.samples.push_back((now_ms, copied));
        }
        let (first_ms, first) = *self.samples.front()?;
        let left_ms = (keys - copied).saturating_mul(now_ms - first_ms);
        Some(left_ms.checked_div(copied.saturating_sub(first))?.div_ceil(1000))
    }
}

impl Move {
    /// Returns how many keys the moves have copied, and how many they have in all; `None` if that
    /// is not known of each.
    pub fn sum(moves: &[Move]) -> Option<(u64, u64)> {
        let mut copying = moves.iter().filter(|it| it.phase != MovePhase::Cancelling);
        copying.try_fold((0_u64, 0_u64), |(copied, keys), it| {
            let all = it.keys?;
            Some((copied.saturating_add(it.keys_copied?.min(all)), keys.saturating_add(all)))
        })
    }

    /// Returns the share of keys that is copied. It is below 100, because the hand-over follows.
    pub fn percent_of(copied: u64, keys: u64) -> u64 {
        copied.saturating_mul(100).checked_div(keys).unwrap_or(100).min(99)
    }
}

/// The last report of each node of a group; `None` for a node that has sent none.
fn reports<'f>(
    facts: &'f Facts,
    status: &'f Status,
    group: &'f str,
) -> impl Iterator<Item = Option<&'f NodeStatistics>> {
    let peers = status.peers.iter().filter(move |peer| peer.group == group).map(|peer| peer.node);
    let nodes = peers.chain((status.group == group).then_some(status.node));
    nodes.map(|node| facts.details.get(&node))
}

/// Lists the moves, without their time estimates.
fn measure(facts: &Facts, status: &Status) -> Vec<Move> {
    let mut found: BTreeMap<(&str, &str), (u64, MovePhase)> = BTreeMap::new();
    for run in status.slot_map.ranges().filter(|run| run.assignment.is_moving()) {
        let phase = phase(run.assignment);
        let known = found.entry((run.assignment.from(), run.assignment.to())).or_insert((0, phase));
        *known = (known.0 + u64::from(run.last - run.first) + 1, known.1.min(phase));
    }
    let describe = |((from, to), (slots, phase)): ((&str, &str), (u64, MovePhase))| {
        let keys_in = |report: &NodeStatistics| match report.keys.held {
            0 => Some(0),
            _ => report
                .keys
                .moving
                .iter()
                .find(|it| it.from == from && it.to == to)
                .map(|it| it.keys),
        };
        let keys = reports(facts, status, from).flatten().filter_map(keys_in).max();
        // A node that has not heard of the move yet has none of its keys.
        let copied = reports(facts, status, to).flatten().map(|it| keys_in(it).unwrap_or(0)).min();
        let copied = match phase {
            MovePhase::Copying => copied.zip(keys).map(|(copied, keys)| copied.min(keys)),
            MovePhase::HandingOver => keys,
            MovePhase::Cancelling | MovePhase::Unknown => None,
        };
        Move {
            from: from.to_owned(),
            to: to.to_owned(),
            slots,
            phase,
            keys,
            keys_copied: copied,
            percent: copied.zip(keys).map(|(copied, keys)| Move::percent_of(copied, keys)),
            seconds_left: None,
            stalled_on: None,
        }
    };
    found.into_iter().map(describe).collect()
}

fn phase(assignment: &SlotAssignment) -> MovePhase {
    match assignment.phase() {
        _ if assignment.from() == assignment.to() => MovePhase::Cancelling,
        SlotPhase::Copying => MovePhase::Copying,
        SlotPhase::HandingOver | SlotPhase::Done => MovePhase::HandingOver,
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::peers::tests::{facts, peer};
    use super::*;
    use headcount_base::{NodeId, Replica, Stamp};
    use headcount_replication::{KeyCounts, MovingKeys, PeerStatus};

    /// Returns the facts of node 0 of `main`, which has 1,000 keys for nodes 1 and 2 of `b`.
    pub(crate) fn moving(now_s: u64, copied: [u64; 2]) -> Facts {
        let in_b = |node| PeerStatus { group: "b".to_owned(), ..peer(node) };
        let mut facts =
            Facts { now_ms: UnixMs::from_seconds(now_s), ..facts(vec![in_b(1), in_b(2), peer(3)]) };
        let by = (Stamp::at_ms(1), Replica { node: 1, epoch: 1 });
        let slot_map = &mut facts.cluster.as_mut().expect("a cluster").slot_map;
        slot_map.assign(&(0..=99).collect(), "b", by).expect("nothing moves yet");
        for (node, keys) in (0..).zip([1_000, copied[0], copied[1]]) {
            let moving = vec![MovingKeys { from: "main".to_owned(), to: "b".to_owned(), keys }];
            let counts = KeyCounts { held: keys, owned: 0, moving };
            facts.details.insert(
                NodeId::new(node),
                NodeStatistics { keys: counts, keys_pulled: keys, ..NodeStatistics::default() },
            );
        }
        facts
    }

    #[test]
    fn the_slowest_node_decides_percentage_and_time() {
        let mut tracker = Tracker::default();
        let mut follow = |now_s, copied| {
            let it = tracker.follow(&moving(now_s, copied)).0.remove(0);
            assert_eq!((&*it.from, &*it.to, it.slots, it.keys), ("main", "b", 100, Some(1_000)));
            (it.percent, it.seconds_left)
        };
        assert_eq!(follow(10, [0, 0]), (Some(0), None));
        assert_eq!(follow(12, [900, 200]), (Some(20), Some(8)));
        assert_eq!(follow(15, [1_000, 1_002]), (Some(99), Some(0)));
    }

    #[test]
    fn a_move_without_progress_stalls() {
        let mut tracker = Tracker::default();
        let mut stall = |now_s, copied| tracker.follow(&moving(now_s, [copied; 2])).1;
        assert_eq!([stall(10, 5), stall(69, 6), stall(128, 6)], [None, None, None]);
        assert!(
            matches!(stall(129, 6), Some(Stall::Idle { since_ms, .. }) if since_ms.get() == 69_000)
        );
        assert_eq!(stall(130, 7), None);
    }

    #[test]
    fn progress_is_unknown_until_the_receivers_have_reported() {
        let mut facts = moving(10, [0, 0]);
        facts.details.retain(|node, _| *node == NodeId::new(0));
        let (moves, stall) = Tracker::default().follow(&facts);
        assert_eq!((moves[0].percent, moves[0].seconds_left, stall), (None, None, None));
    }
}
