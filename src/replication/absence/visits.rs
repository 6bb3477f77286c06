//! Keeps a member disconnected that comes and goes, such as a pod in a crash loop.
//!
//! Each *visit* of a member ends the fence, and so makes all names old. If the visits are too short
//! for a collection, the garbage grows with each one. So such a member is put on *probation*: it is
//! admitted once it has kept dialling for twice as long as it was last up.

use crate::caller::Now;
use crate::wire::{BootId, Greeting};
use headcount_base::{MonoMs, NodeId};
use std::collections::BTreeMap;

/// A visit has succeeded once the member has been up to date for this long.
const SUCCESS_S: u64 = 10;
/// The number of failed visits in a row that begins a probation.
const FAILURES_MAX: u32 = 2;
/// The bounds of a probation.
const PROBATION_S_MIN: u64 = 10;
const PROBATION_S_MAX: u64 = 600;
/// A node that runs dials at least this often.
const DIAL_GAP_S: u64 = 4;

/// The latest visit of each member.
#[derive(Debug, Default)]
pub(crate) struct Visits {
    visitors: BTreeMap<NodeId, Visitor>,
    /// The number of housekeepings. It is a clock that pauses while this node is stalled.
    now_s: u64,
}

#[derive(Debug, Default)]
struct Visitor {
    address: String,
    visit: Option<Visit>,
    left_s: u64,
    failures: u32,
    probation_s: u64,
    dials: Option<RefusedDials>,
}

#[derive(Clone, Copy, Debug)]
struct RefusedDials {
    boot_id: BootId,
    first_s: u64,
    last_s: u64,
}

#[derive(Debug)]
struct Visit {
    boot_id: BootId,
    /// When the member began to dial.
    dialled_s: u64,
    /// When it was admitted.
    began_ms: MonoMs,
    /// For how long it has been up to date.
    up_to_date_s: u64,
}

/// What a member is doing now.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Presence {
    Away,
    /// The member is connected, and garbage has long been waiting for it.
    Lagging,
    UpToDate,
    /// The garbage that had waited for the member is gone.
    Collected,
}

impl Visitor {
    fn leave(&mut self, now_s: u64) {
        let Some(Visit { dialled_s, up_to_date_s, .. }) = self.visit.take() else { return };
        self.failures = if up_to_date_s >= SUCCESS_S { 0 } else { self.failures.saturating_add(1) };
        (self.left_s, self.probation_s) = (now_s, 2 * (now_s - dialled_s));
    }

    fn is_on_probation(&self) -> bool {
        self.visit.is_none() && self.failures >= FAILURES_MAX
    }

    /// Ends the visit of any other boot, and returns since when this one has been dialling.
    fn meet(&mut self, boot_id: BootId, now_s: u64) -> u64 {
        if self.visit.as_ref().is_some_and(|visit| visit.boot_id != boot_id) {
            self.leave(now_s);
        }
        self.dials.take().filter(|it| it.boot_id == boot_id).map_or(now_s, |it| it.first_s)
    }
}

impl Visits {
    /// Records that data is about to be exchanged with a boot of a member.
    pub(crate) fn note_contact(
        &mut self,
        node: NodeId,
        (address, boot_id): (&str, BootId),
        now: Now,
    ) {
        let (failures, dials) = self.at(address).map_or((0, None), |it| (it.failures, it.dials));
        let visitor =
            self.visitors.entry(node).or_insert(Visitor { failures, dials, ..Visitor::default() });
        let dialled_s = visitor.meet(boot_id, self.now_s);
        visitor.visit.get_or_insert(Visit {
            boot_id,
            dialled_s,
            began_ms: now.mono_ms,
            up_to_date_s: 0,
        });
        address.clone_into(&mut visitor.address);
    }

    /// Begins a housekeeping, and discards what no longer matters.
    pub(crate) fn advance(&mut self, is_member: impl Fn(NodeId) -> bool) {
        self.now_s += 1;
        self.visitors.retain(|node, it| {
            it.dials.take_if(|dials| self.now_s > dials.last_s + DIAL_GAP_S);
            is_member(*node) || it.is_on_probation() && self.now_s < it.left_s + PROBATION_S_MAX
        });
    }

    /// Records what a member is doing. Returns whether it was already away a second ago.
    pub(crate) fn note(&mut self, node: NodeId, presence: Presence) -> bool {
        let visitor = self
            .visitors
            .entry(node)
            .or_insert(Visitor { left_s: self.now_s, ..Visitor::default() });
        match (presence, &mut visitor.visit) {
            (_, None) => return visitor.left_s < self.now_s,
            (Presence::Away, _) => visitor.leave(self.now_s),
            (Presence::Lagging, _) => {}
            (Presence::UpToDate, Some(visit)) => visit.up_to_date_s += 1,
            (Presence::Collected, Some(visit)) => visit.up_to_date_s = SUCCESS_S,
        }
        false
    }

    /// Discards the visits of a member that has left by itself. No garbage waits for it.
    pub(crate) fn note_left(&mut self, node: NodeId) {
        self.visitors.remove(&node);
    }

    /// When the current visit of a member began (monotonic ms).
    pub(crate) fn began_ms(&self, node: NodeId) -> Option<MonoMs> {
        Some(self.visitors.get(&node)?.visit.as_ref()?.began_ms)
    }

    /// Records that a node has dialled or answered, and returns whether it has to stay out. A node
    /// without a directory has a new id at each start, and is known by its address. `is_wary`
    /// imposes the shortest probation on a node that has not failed yet.
    pub(crate) fn keeps_out(&mut self, peer: &Greeting, is_wary: bool) -> bool {
        let (boot_id, now_s) = (peer.boot_id, self.now_s);
        let visitor = match self.visitors.contains_key(&peer.node) {
            true => self.visitors.get_mut(&peer.node),
            false => self.at(&peer.address),
        };
        visitor.is_some_and(|visitor| {
            let first_s = visitor.meet(boot_id, now_s);
            let is_meant = visitor.is_on_probation() || is_wary && visitor.visit.is_none();
            let probation_s = if visitor.failures > 0 { visitor.probation_s } else { 0 };
            visitor.dials = is_meant.then_some(RefusedDials { boot_id, first_s, last_s: now_s });
            is_meant && now_s < first_s + probation_s.clamp(PROBATION_S_MIN, PROBATION_S_MAX)
        })
    }

    /// The nodes that were refused a moment ago.
    pub(crate) fn kept_out(&self) -> impl Iterator<Item = NodeId> {
        self.visitors.iter().filter(|(_, it)| it.dials.is_some()).map(|(node, _)| *node)
    }

    /// The member that has last left an address.
    fn at(&mut self, address: &str) -> Option<&mut Visitor> {
        let left =
            self.visitors.values_mut().filter(|it| it.address == address && it.visit.is_none());
        left.max_by_key(|it| it.left_s)
    }
}
