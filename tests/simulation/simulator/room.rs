//! The outcomes that are legitimately unknown at the end of a run: commands that may be missing, or
//! may have arrived late. Everything else has exactly one right value.

use super::allowances::Allowance;
use super::excuses::Excuses;
use super::keys::{KeyId, Use, use_of};
use super::oracle::{Effect, Event, EventId, Fate, Origin};
use super::plan::NodeIndex;
use super::world::World;
use std::collections::{BTreeMap, BTreeSet};

/// A window size that no run fills.
pub const LARGE_WINDOW_BYTES: usize = 100_000;

/// Maximum number of drains of which each may be missing independently. If there are more, only the
/// last ones may be missing.
const DROPPED_MAX: usize = 10;

/// One unknown outcome of the commands that a boot acknowledged.
#[derive(Clone, Debug)]
pub enum Doubt {
    /// Candidates for the last drain that the process sent to others, latest first. Later drains
    /// are missing.
    HandedOn(Vec<u64>),
    /// The drains that may be missing although later ones were sent: they fell out of the window,
    /// which matters for sets and hashes, of which a batch has only the changes; or the node that
    /// has the later ones was met after them. A later batch of the key may bring their removals.
    Dropped(Vec<u64>),
    /// Whether the others had collected what was deleted when they got the writes that the node has
    /// made before it had met them.
    Alone,
}

/// All unknown outcomes. Their combinations are numbered; in combination 0 every event counts.
#[derive(Clone, Debug, Default)]
pub struct Room {
    doubts: Vec<(usize, Doubt)>,
    pub excuses: Excuses,
}

impl Doubt {
    fn choices(&self) -> usize {
        match self {
            Doubt::HandedOn(cuts) => cuts.len(),
            Doubt::Dropped(drains) => 2 << drains.len().min(DROPPED_MAX),
            Doubt::Alone => 2,
        }
    }

    fn is_allowed(&self, world: &World) -> bool {
        world.tolerance.allows(match self {
            // `is_certain` asks for the allowances of each event.
            Doubt::HandedOn(_) => return true,
            Doubt::Dropped(_) => Allowance::SkippedBatch,
            Doubt::Alone => Allowance::WrittenAlone,
        })
    }
}

impl Room {
    pub fn choices(&self) -> usize {
        let doubts = self.doubts.iter().map(|(_, doubt)| doubt.choices());
        doubts.fold(self.excuses.choices(), usize::saturating_mul)
    }

    /// The boot concerned, if the only unknown is how much that process had sent.
    pub fn one_cut(&self) -> Option<usize> {
        match &self.doubts[..] {
            [(boot, Doubt::HandedOn(_))] => Some(*boot),
            _ => None,
        }
    }

    /// Adds that each drain may be missing which a boot made before a node met it. By R4, that node
    /// gets only its later batches.
    pub fn with_unmet(mut self, boot: usize, world: &World) -> Room {
        let open = (0..world.last_meeting(boot)).filter(|id| !world.is_certain(*id));
        let origins = open.map(|id| world.history.event(id).origin);
        let drains: BTreeSet<u64> =
            origins.filter(|it| it.process == boot).map(|it| it.drain).collect();
        self.doubts.push((boot, Doubt::Dropped(drains.into_iter().take(DROPPED_MAX).collect())));
        self
    }

    /// The unknown outcomes that concern one key.
    pub fn of(&self, key_id: KeyId, world: &World) -> Room {
        let mut doubts = Vec::new();
        for (boot, doubt) in &self.doubts {
            let events =
                world.history.of(key_id).filter(|(_, event)| event.origin.process == *boot);
            match doubt {
                Doubt::HandedOn(cuts) => doubts.extend(world.cuts_in(key_id, *boot, cuts)),
                Doubt::Dropped(drains) => {
                    let here: BTreeSet<u64> = events.map(|(_, event)| event.origin.drain).collect();
                    let here: Vec<u64> =
                        drains.iter().copied().filter(|drain| here.contains(drain)).collect();
                    doubts.extend((!here.is_empty()).then_some((*boot, Doubt::Dropped(here))));
                }
                Doubt::Alone => {
                    let is_open = { events }.any(|(_, event)| event.is_alone);
                    doubts.extend(is_open.then_some((*boot, Doubt::Alone)));
                }
            }
        }
        doubts.retain(|(_, doubt)| doubt.is_allowed(world));
        Room { doubts, excuses: world.excuses(key_id) }
    }

    /// The fate of an event in one of the combinations.
    pub fn fate(&self, id: EventId, choice: usize, world: &World) -> Fate {
        let event = world.history.event(id);
        if world.is_lost(id) || self.excuses.is_missing(id, choice % self.excuses.choices()) {
            return Fate::Missing;
        }
        let (mut left, mut fate) = (choice / self.excuses.choices(), Fate::Counts);
        for (boot, doubt) in &self.doubts {
            let at = left % doubt.choices();
            left /= doubt.choices();
            if *boot == event.origin.process {
                fate = fate.max(doubt.fate(id, event, at, world));
            }
        }
        fate
    }
}

impl Doubt {
    fn fate(&self, id: EventId, event: &Event, at: usize, world: &World) -> Fate {
        match self {
            Doubt::HandedOn(cuts) if event.origin.drain > cuts[at] => match world.is_certain(id) {
                true => Fate::Counts,
                false => Fate::Missing,
            },
            Doubt::Dropped(drains) => {
                let drains = &drains[..drains.len().min(DROPPED_MAX)];
                let is_it = drains.iter().position(|drain| *drain == event.origin.drain);
                match is_it.is_some_and(|index| at & (1 << index) != 0) {
                    true if world.is_certain(id) => Fate::Counts,
                    true if at >> drains.len() != 0 && is_repeated(event, world) => Fate::Counts,
                    true => Fate::Missing,
                    false => Fate::Counts,
                }
            }
            Doubt::Alone if at == 1 && event.is_alone && may_be_hidden(event, world) => Fate::Late,
            _ => Fate::Counts,
        }
    }
}

/// Whether the event is a SET, and a later one has been deleted or replaced.
fn may_be_hidden(event: &Event, world: &World) -> bool {
    let Effect::Base(write_id, _) = event.effect else { return false };
    let mut reset = world.history.of(event.key_id).flat_map(|(_, other)| &other.resets);
    reset.any(|id| matches!(world.history.event(*id).effect, Effect::Base(by, _) if by > write_id))
}

/// Whether the event only removes something, and its process has written to the key in a later
/// drain. Each delta of a collection says what was deleted with the whole key.
fn is_repeated(event: &Event, world: &World) -> bool {
    let Origin { process, drain, .. } = event.origin;
    let is_later =
        |(_, it): (EventId, &Event)| it.origin.process == process && it.origin.drain > drain;
    event.effect == Effect::Other
        && !event.resets.is_empty()
        && world.history.of(event.key_id).any(is_later)
}

impl World {
    /// The length of the history when the last of the other processes met this one.
    pub fn last_meeting(&self, boot: usize) -> EventId {
        self.boots.iter().filter_map(|it| it.met.get(&boot).copied()).max().unwrap_or(0)
    }

    /// Whether a node that has one batch of a process also has all earlier ones. That does not hold
    /// if batches can be dropped from the window, because their keys are then compared one by one,
    /// nor with several groups, because each node gets the keys that it keeps.
    pub fn delivers_in_order(&self) -> bool {
        self.plan.setting.window_bytes >= LARGE_WINDOW_BYTES && !self.is_divided()
    }

    /// Whether nodes collect garbage without the members that are away.
    pub fn has_long_absences(&self) -> bool {
        self.plan.setting.garbage_budget_bytes < u64::MAX
    }

    /// Like [`World::delivers_in_order`], for one boot. A long absence empties any window. A
    /// receiver sees that as a gap only if a later batch follows.
    pub fn has_delivered_in_order(&self, boot: usize) -> bool {
        let mut origins = (0..self.history.len()).map(|id| self.history.event(id).origin);
        let has_gap = |it: Origin| it.process == boot && self.survival.has_gap(it.epoch);
        self.delivers_in_order()
            && !self.survival.fenced.contains(&boot)
            && !(self.has_long_absences() && origins.any(has_gap))
    }

    /// Records if the process of a node has an active fence.
    pub fn look_for_fence(&mut self, node: NodeIndex) {
        if self.has_long_absences() && self.status(node).garbage.is_bounded {
            self.survival.fenced.insert(self.process(node).number);
        }
    }

    /// What it means for one key that a boot has sent its drains up to one of `cuts`.
    fn cuts_in(&self, key_id: KeyId, boot: usize, cuts: &[u64]) -> Vec<(usize, Doubt)> {
        let events = self.history.of(key_id).filter(|(_, event)| event.origin.process == boot);
        let (events, mut doubts): (Vec<_>, _) = (events.collect(), Vec::new());
        let certain = events.iter().filter(|(id, _)| self.is_certain(*id));
        let certain = certain.map(|(_, event)| event.origin.drain).max();
        let least = cuts.last().copied().max(certain).unwrap_or_default();
        let open = events.iter().filter(|(id, _)| !self.is_certain(*id));
        let open: BTreeSet<u64> = open.map(|(_, event)| event.origin.drain).collect();
        let has_members = use_of(key_id) == Use::Hash
            || self.history.of(key_id).any(|(_, e)| matches!(e.effect, Effect::Insert(..)));
        if has_members
            && !self.has_delivered_in_order(boot)
            && open.len() <= DROPPED_MAX
            && self.tolerance.allows(Allowance::SkippedBatch)
        {
            doubts.push((boot, Doubt::Dropped(open.into_iter().collect())));
            return doubts;
        }
        // A node that was met late has the later changes of members without the earlier.
        let is_unproven = |drain: &u64| has_members && cuts[..cuts.len() - 1].contains(drain);
        let early = events.iter().filter(|(id, _)| *id < self.last_meeting(boot));
        let upto = early.map(|(_, event)| event.origin.drain).fold(least, u64::max);
        let unmet = open.range(..=upto).copied().filter(is_unproven).take(DROPPED_MAX);
        let unmet: Vec<u64> = unmet.collect();
        doubts.extend((!unmet.is_empty()).then_some((boot, Doubt::Dropped(unmet))));
        let drains = events.iter().map(|(_, event)| event.origin.drain);
        doubts.extend(handed_on(boot, least, drains.collect()));
        doubts
    }

    /// Collects the unknown outcomes of all events.
    pub fn room(&self) -> Room {
        let sure = self.sure_drains();
        let is_proven = |origin: &Origin| {
            let sure = sure.get(&origin.process);
            sure.is_some_and(|sure| sure.iter().any(|of| of.contains(&origin.drain)))
        };
        let mut drains = BTreeMap::<usize, (u64, BTreeSet<u64>)>::new();
        let mut alone = BTreeSet::new();
        for id in 0..self.history.len() {
            let event = self.history.event(id);
            let (certain, open) = drains.entry(event.origin.process).or_default();
            if !self.is_certain(id) {
                if !is_proven(&event.origin) && !self.is_lost(id) {
                    open.insert(event.origin.drain);
                }
            } else if is_proven(&event.origin) {
                *certain = event.origin.drain.max(*certain);
            }
            if event.is_alone {
                alone.insert(event.origin.process);
            }
        }
        let unmet = |(boot, (least, open)): (&usize, &(u64, BTreeSet<u64>))| {
            let unmet: Vec<u64> = open.range(..least).copied().collect();
            (!unmet.is_empty()).then_some((*boot, Doubt::Dropped(unmet)))
        };
        let unmet: Vec<_> = drains.iter().filter_map(unmet).collect();
        let cuts =
            drains.into_iter().filter_map(|(boot, (least, open))| handed_on(boot, least, open));
        let alone = alone.into_iter().map(|boot| (boot, Doubt::Alone));
        let doubts = cuts.chain(unmet).chain(alone).collect();
        Room { doubts, excuses: Excuses::default() }
    }
}

/// The choices of how many of these drains were sent, or `None` if only `least` is possible.
fn handed_on(boot: usize, least: u64, drains: BTreeSet<u64>) -> Option<(usize, Doubt)> {
    let mut cuts: Vec<u64> = drains.into_iter().filter(|drain| *drain > least).rev().collect();
    if cuts.is_empty() {
        return None;
    }
    cuts.push(least);
    Some((boot, Doubt::HandedOn(cuts)))
}
