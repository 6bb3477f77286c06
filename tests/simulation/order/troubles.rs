//! What the faults so far let a client expect of its node. This follows from the schedule alone,
//! and from nothing that the nodes know.

use crate::primary::cluster::Way;
use crate::primary::run::Fault;
use std::ops::RangeInclusive;

/// The time after the end of a fault in which the nodes have to be one cluster again.
pub const HEALING_MS: u64 = 3_000;
/// An outage up to this length makes clients wait, and has no other effect.
pub const BLIP_MS: u64 = 800;
/// The time in which the others have to replace a silent primary.
const FAILOVER_MS: u64 = 7_500;
/// The time in which two nodes have to find a way around a link that has fallen silent.
const DETOUR_MS: u64 = 3_000;
/// A node with slower links than this has to be left behind, if the others are a majority.
pub const BEARABLE_MS: u64 = 150;

/// How much the faults concern a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// There is no fault.
    Calm,
    /// There is a fault, but the node has to act as part of one server.
    InStep,
    /// The same, except that its counts may reach the others late, and theirs may reach it late.
    Behind,
    /// The node may have no primary. It may then read old data, and refuse decisions.
    Apart,
}

#[derive(Clone, Copy, Debug)]
pub struct Trouble {
    pub fault: Fault,
    pub at: usize,
    /// The machine that was the primary before.
    pub primary: usize,
    pub began_ms: u64,
    pub for_ms: u64,
    /// Whether other faults add to this one, so that no majority may be left.
    pub is_in_storm: bool,
}

impl Trouble {
    /// Whether a time span meets the first `for_ms` of this trouble.
    fn meets(&self, span: &RangeInclusive<u64>, for_ms: u64) -> bool {
        self.began_ms <= *span.end() && *span.start() <= self.began_ms + for_ms
    }

    fn is_felt(&self, span: &RangeInclusive<u64>) -> bool {
        self.meets(span, self.for_ms + HEALING_MS)
    }

    fn standing(&self, node: usize, nodes: usize, span: &RangeInclusive<u64>) -> Standing {
        let (is_pair, is_hit) = (nodes == 2, node == self.at);
        let (is_apart, is_behind) = match self.fault {
            _ if self.is_in_storm => (true, true),
            Fault::Failover => (false, false),
            Fault::Stop | Fault::Slow(_) => (false, is_hit),
            Fault::Kill => (is_pair, is_hit),
            Fault::Freeze | Fault::Isolate(Way::Silent) if self.for_ms <= BLIP_MS => {
                (false, is_hit)
            }
            Fault::Freeze | Fault::Isolate(Way::Silent) => {
                let lacks_primary = self.at == self.primary && self.meets(span, FAILOVER_MS);
                (is_pair || lacks_primary || is_hit && self.fault != Fault::Freeze, is_hit)
            }
            Fault::Isolate(_) => (is_pair || is_hit, is_hit),
            Fault::Cut(other, way) => {
                let ends = [self.at, other % nodes];
                let is_end = ends.contains(&node) && node != self.primary;
                let lacks_way = way == Way::Silent && self.meets(span, DETOUR_MS);
                (is_pair || is_end && ends.contains(&self.primary) && lacks_way, is_end)
            }
            other => unreachable!("no schedule has {other:?}"),
        };
        match (is_apart, is_behind) {
            (true, _) => Standing::Apart,
            (false, true) => Standing::Behind,
            (false, false) => Standing::InStep,
        }
    }
}

pub struct Troubles {
    nodes: usize,
    delay_max_ms: u64,
    pub all: Vec<Trouble>,
}

impl Troubles {
    pub fn new(nodes: usize, delay_max_ms: u64) -> Troubles {
        Troubles { nodes, delay_max_ms, all: Vec::new() }
    }

    fn felt_in(&self, span: &RangeInclusive<u64>) -> impl Iterator<Item = &Trouble> {
        self.all.iter().filter(|it| it.is_felt(span))
    }

    /// The worst standing of a node in a time span.
    pub fn standing(&self, node: usize, span: RangeInclusive<u64>) -> Standing {
        let standings = self.felt_in(&span).map(|it| it.standing(node, self.nodes, &span));
        standings.max().unwrap_or(Standing::Calm)
    }

    /// Whether a node had no link at all throughout a time span.
    pub fn is_isolated(&self, node: usize, span: RangeInclusive<u64>) -> bool {
        self.all.iter().any(|it| {
            matches!(it.fault, Fault::Isolate(_))
                && (it.at, it.is_in_storm) == (node, false)
                && it.began_ms <= *span.start()
                && *span.end() < it.began_ms + it.for_ms
        })
    }

    /// Whether the process of a node was ended or frozen in a time span.
    pub fn has_halted(&self, node: usize, span: RangeInclusive<u64>) -> bool {
        let halts = |it: &&Trouble| matches!(it.fault, Fault::Kill | Fault::Stop | Fault::Freeze);
        self.all.iter().filter(halts).any(|it| it.at == node && it.meets(&span, 0))
    }

    /// Whether a fault has begun in a time span, and the process of a node was ended while it
    /// lasted.
    pub fn ends_after_fault(&self, node: usize, span: &RangeInclusive<u64>) -> bool {
        let ends = self
            .all
            .iter()
            .filter(|it| it.at == node && matches!(it.fault, Fault::Kill | Fault::Stop));
        let mut onsets = self.all.iter().filter(|it| it.meets(span, 0));
        onsets.any(|fault| {
            ends.clone().any(|end| fault.meets(&(end.began_ms..=end.began_ms), fault.for_ms))
        })
    }

    /// Whether a time span meets the first `for_ms` of any fault.
    pub fn meets_onset(&self, span: RangeInclusive<u64>, for_ms: u64) -> bool {
        self.all.iter().any(|it| it.meets(&span, for_ms))
    }

    pub fn meets_storm(&self, span: RangeInclusive<u64>) -> bool {
        self.felt_in(&span).any(|it| it.is_in_storm)
    }

    /// The longest time that a message may take which the client of a node has to wait for.
    pub fn delay_ms(&self, node: usize, span: RangeInclusive<u64>) -> u64 {
        let slowness_ms = |it: &Trouble| match it.fault {
            Fault::Slow(ms) if it.at == node || ms <= BEARABLE_MS => ms,
            _ => 0,
        };
        self.delay_max_ms + self.felt_in(&span).map(slowness_ms).max().unwrap_or(0)
    }
}
