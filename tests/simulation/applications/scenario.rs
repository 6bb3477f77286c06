//! A cluster, and the users who act on it in the order of time, one day after the other.

use super::features::{Features, Primary};
use super::troubles::Trouble;
use crate::simulator::node::Node;
use crate::simulator::plan::{NodeIndex, Plan};
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use headcount_testkit::random::Random;
use std::collections::{BTreeMap, BTreeSet};

/// The time for which users begin something new on a day.
const DAY_MS: u64 = 30_000;
/// The time after that by which all short-lived keys have expired.
const REST_MS: u64 = 12_000;
/// The time in which new nodes have met and serve clients.
const FORMED_MS: u64 = 10_000;
/// The time in which a write reaches all nodes of a region, plus what their clocks differ.
const SLACK_MS: u64 = 120;
/// The longest time for which a write to another region is held back in a bundle.
const BUNDLE_MS: u64 = 50;
/// The longest time that anybody waits for the cluster.
pub const PATIENCE_MS: u64 = 90_000;

/// A client of the cluster.
pub trait User {
    /// Acts, and returns when to act next on this day. An error describes a wrong reply.
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String>;

    /// Deletes keys at a time when nothing else happens, as a nightly job does.
    fn clean_up(&mut self, _: &mut Scenario) -> Result<(), String> {
        Ok(())
    }

    /// Checks what a node shows when all users have rested for a while.
    fn audit(&self, _: &mut Scenario, _: NodeIndex) -> Result<(), String> {
        Ok(())
    }
}

/// Something that happens to the cluster during a day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Incident {
    TroubleBegins,
    TroubleEnds,
    Move,
}

pub struct Scenario {
    pub world: World,
    pub features: Features,
    /// Draws what users do.
    pub random: Random,
    /// Draws what operators and machines do.
    pub chance: Random,
    pub trouble: Trouble,
    /// Users begin nothing new on this day after this time.
    pub end_ms: u64,
    /// The node that an operator has taken from its clients, because it is going to lose its data.
    pub shunned: Option<NodeIndex>,
    /// The incidents that are still to come on this day, the next one last.
    incidents: Vec<(u64, Incident)>,
    /// What has happened to the cluster so far.
    pub diary: Vec<String>,
    /// The commands and replies of each key.
    pub transcripts: BTreeMap<String, Vec<String>>,
    /// Whether transcripts have the state after each command, as when one seed is run.
    pub shows_states: bool,
}

impl Scenario {
    pub fn new(seed: u64, features: Features) -> Result<Scenario, String> {
        fix_hash_seed();
        let (mut random, mut chance) = (Random::new(seed, 68), Random::new(seed, 69));
        let (delay_ms, skew_ms) = (random.pick(&[0, 4, 20]), random.pick(&[0, 3, 50]));
        let (mut world, nodes) =
            (World::new(&Plan::fixed(features.setting(), seed, &[]), false), features.nodes());
        for way in (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to))) {
            *world.network.ways_ms.entry(way).or_default() += random.between(0, delay_ms);
        }
        for node in &mut world.nodes {
            node.offset_ms = random.between(0, skew_ms) as i64;
            node.id = chance.next() as u32;
            node.seeds = (0..3).filter(|seed| *seed != node.index).collect();
        }
        (0..nodes).for_each(|node| world.start(node));
        world.run_until(FORMED_MS)?;
        Ok(Scenario {
            world,
            features,
            random,
            chance,
            trouble: Trouble::NONE,
            end_ms: 0,
            shunned: None,
            incidents: Vec::new(),
            diary: Vec::new(),
            transcripts: BTreeMap::new(),
            shows_states: std::env::var_os("HEADCOUNT_SEED").is_some(),
        })
    }

    /// Lets the users work for a day with this trouble, and then rest.
    pub fn pass_day(
        &mut self,
        trouble: Trouble,
        users: &mut [&mut Box<dyn User>],
    ) -> Result<(), String> {
        self.note(format!("a day with {trouble:?}"));
        let (now_ms, during_ms) = (self.now_ms(), &trouble.during_ms);
        self.incidents = vec![
            (during_ms.start, Incident::TroubleBegins),
            (during_ms.end, Incident::TroubleEnds),
        ];
        if self.features.has_groups {
            self.incidents.push((now_ms + self.chance.below(DAY_MS), Incident::Move));
        }
        self.incidents.sort_by(|one, other| other.cmp(one));
        (self.trouble, self.end_ms) = (trouble, now_ms + DAY_MS);
        let mut next_ms = vec![Some(now_ms); users.len()];
        while let Some((at_ms, user)) =
            (0..users.len()).filter_map(|it| Some((next_ms[it]?, it))).min()
        {
            self.wait_until(at_ms)?;
            if self.now_ms() > self.end_ms + PATIENCE_MS {
                return Err(format!("user {user} does not finish its work{}", self.describe()));
            }
            next_ms[user] = users[user].act(self)?;
        }
        self.wait_until((self.end_ms + REST_MS).max(self.now_ms()))?;
        self.wait_until_whole()?;
        (self.trouble, self.shunned) = (Trouble::NONE, None);
        self.audit(users)
    }

    pub fn audit(&mut self, users: &[&mut Box<dyn User>]) -> Result<(), String> {
        users.iter().try_for_each(|user| (0..self.nodes()).try_for_each(|it| user.audit(self, it)))
    }

    pub fn wait_until(&mut self, until_ms: u64) -> Result<(), String> {
        while let Some((at_ms, incident)) = self.incidents.pop_if(|(at_ms, _)| *at_ms <= until_ms) {
            self.world.run_until(at_ms.max(self.now_ms()))?;
            match incident {
                Incident::TroubleBegins => self.begin_trouble()?,
                Incident::TroubleEnds => {
                    self.trouble.during_ms.end = self.now_ms();
                    self.end_trouble()?;
                }
                Incident::Move => self.move_slots(),
            }
        }
        self.world.run_until(until_ms.max(self.now_ms()))
    }

    /// Lets time pass, in which nothing else happens to the cluster, until a condition holds.
    pub fn wait_for(
        &mut self,
        what: &str,
        mut holds: impl FnMut(&mut Scenario) -> bool,
    ) -> Result<(), String> {
        let until_ms = self.now_ms() + PATIENCE_MS;
        while !holds(self) {
            if self.now_ms() > until_ms {
                return Err(format!("{what} takes for ever{}", self.describe()));
            }
            self.world.run_until(self.now_ms() + 50)?;
        }
        Ok(())
    }

    /// Waits until all nodes serve clients and reach all members, these vote, and no keys move.
    pub fn wait_until_whole(&mut self) -> Result<(), String> {
        self.wait_for("the recovery", |Scenario { world, features, .. }| {
            (0..world.nodes.len()).all(|node| {
                let peers = || world.status(node).peers;
                world.serves(node)
                    && !world.process(node).engine.membership.slot_map().is_moving()
                    && peers().len() + 1 == world.nodes.len()
                    && peers().iter().all(|peer| peer.is_reached())
                    && (features.primary != Primary::WithQuorum || has_all_voters(world, node))
            })
        })
    }

    /// Describes what each node knows of the others, for a cluster that makes no progress.
    pub fn describe(&self) -> String {
        let describe = |node: &Node| {
            let engine = &node.process.as_ref()?.engine;
            let (serves, voters) =
                (self.world.serves(node.index), &engine.leadership.roster().voters);
            let is_moving = engine.membership.slot_map().is_moving();
            let standoff = self.world.status(node.index).standoff;
            let (index, id) = (node.index, node.id);
            Some(format!(
                "\nnode {index} ({id}) serves: {serves}, moving: {is_moving}, {standoff:?}, voters: {voters:?}"
            ))
        };
        self.world.nodes.iter().filter_map(describe).collect()
    }

    pub fn note(&mut self, text: String) {
        self.diary.push(format!("{}: {text}", self.now_ms()));
    }

    pub fn now_ms(&self) -> u64 {
        self.world.now_ms
    }

    pub fn nodes(&self) -> usize {
        self.world.nodes.len()
    }

    pub fn any_node(&mut self) -> NodeIndex {
        self.random.index(self.nodes())
    }

    /// The time in which a write reaches all nodes, plus what their clocks differ.
    pub fn slack_ms(&self) -> u64 {
        SLACK_MS + self.features.far_ms + if self.features.far_ms > 0 { BUNDLE_MS } else { 0 }
    }

    /// Whether some node may lack the writes of another at any time from `since_ms` until now.
    pub fn was_divided(&self, since_ms: u64) -> bool {
        self.trouble.divides()
            && self.now_ms() + self.slack_ms() >= self.trouble.during_ms.start
            && since_ms <= self.trouble.recovered_ms()
    }

    /// Whether one of these nodes may not get the present writes of the other for a while.
    pub fn are_apart(&self, one: NodeIndex, other: NodeIndex) -> bool {
        self.is_away(one) != self.is_away(other)
    }

    /// Whether a node and the others may not get each other's present writes for a while.
    pub fn is_away(&self, node: NodeIndex) -> bool {
        node == self.trouble.node && self.was_divided(self.now_ms())
    }

    /// Whether a node goes away at about this time.
    pub fn begins_fault(&self, at_ms: u64) -> bool {
        self.was_divided(at_ms) && at_ms.abs_diff(self.trouble.during_ms.start) <= self.slack_ms()
    }

    /// A node that is never away on this day.
    pub fn steady_node(&mut self) -> NodeIndex {
        (self.trouble.node + 1 + self.random.index(self.nodes() - 1)) % self.nodes()
    }

    /// The given node, or a steady one while the cluster is divided.
    pub fn steady_or(&mut self, node: NodeIndex) -> NodeIndex {
        if self.was_divided(self.now_ms()) { self.steady_node() } else { node }
    }
}

/// Whether a node takes exactly the nodes of its group for the voters.
fn has_all_voters(world: &World, node: NodeIndex) -> bool {
    let group = world.nodes.iter().filter(|it| it.group == world.group_of(node));
    let voters = world.process(node).engine.leadership.roster().voters.iter().map(|it| it.get());
    BTreeSet::from_iter(group.map(|it| it.id)) == voters.collect()
}
