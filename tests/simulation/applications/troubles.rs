//! The one fault of a day, which strikes one node for a while.

use super::features::Features;
use super::scenario::Scenario;
use crate::simulator::plan::{Fault, NodeIndex};
use headcount_base::NodeId;
use headcount_testkit::random::Random;
use std::ops::Range;

const HOUR_MS: i64 = 3_600_000;
/// The time that a node has to send its last writes when it shuts down.
pub const SHUTDOWN_MS: u64 = 300;
/// The time that nodes get to reconnect and catch up after a fault.
const RECOVERY_MS: u64 = 4_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    None,
    /// The node's connections are reset, and new ones are refused.
    Reject,
    /// The node's packets are dropped.
    Silence,
    /// The packets between the node and the next one are dropped.
    BrokenLink,
    Pause,
    Kill,
    Restart,
    /// The machine's clock is ahead by so many milliseconds.
    Clock(i64),
    /// The node is lost with its disk. An operator removes it, and starts a new one.
    Replace,
    /// The node is cut off, and an operator removes it. Then it returns.
    Remove,
}

#[derive(Clone, Debug)]
pub struct Trouble {
    pub kind: Kind,
    pub node: NodeIndex,
    pub during_ms: Range<u64>,
}

impl Trouble {
    pub const NONE: Trouble = Trouble { kind: Kind::None, node: 0, during_ms: 0..0 };

    /// Draws one of the faults that any cluster meets.
    pub fn draw_usual(random: &mut Random, now_ms: u64) -> Trouble {
        use Kind::{Clock, Kill, Pause, Reject};
        let ahead_ms = random.pick(&[2 * HOUR_MS, -2 * HOUR_MS, 3_000, -3_000]);
        let kind = random.pick(&[Kind::None, Reject, Reject, Pause, Kill, Clock(ahead_ms)]);
        let from_ms = now_ms + random.between(1_000, 8_000);
        let (node, for_ms) = (random.index(3), random.between(100, 16_000));
        Trouble { kind, node, during_ms: from_ms..from_ms + for_ms }
    }

    pub fn draw(random: &mut Random, now_ms: u64, features: &Features) -> Trouble {
        use Kind::{BrokenLink, Remove, Replace, Restart, Silence};
        let usual = Trouble::draw_usual(random, now_ms);
        let other = random.pick(&[Silence, Silence, BrokenLink, Restart, Replace, Remove]);
        let kind = if random.chance(500) { usual.kind } else { other };
        Trouble { kind, node: random.index(features.nodes()), ..usual }
    }

    /// Whether the node misses the writes of the others. A wrong clock is no reason for that.
    pub fn divides(&self) -> bool {
        !matches!(self.kind, Kind::None | Kind::Clock(_))
    }

    /// When all nodes have each other's writes again.
    pub fn recovered_ms(&self) -> u64 {
        self.during_ms.end + RECOVERY_MS
    }
}

impl Scenario {
    pub fn begin_trouble(&mut self) -> Result<(), String> {
        let Trouble { kind, node, .. } = self.trouble;
        let next = (node + 1) % self.nodes();
        if matches!(kind, Kind::Replace | Kind::Remove) {
            self.shunned = Some(node);
            self.hand_over(node)?;
        }
        match kind {
            Kind::None => {}
            Kind::Reject | Kind::Remove => self.reject(node)?,
            Kind::Silence => self.world.fault(Fault::Split { side: 1 << node })?,
            Kind::BrokenLink => {
                self.world.network.cut(node, next);
                self.world.network.cut(next, node);
            }
            Kind::Pause => self.world.freeze(node),
            Kind::Kill | Kind::Replace => self.kill(node)?,
            Kind::Restart => self.world.begin_shutdown(node, SHUTDOWN_MS),
            Kind::Clock(ms) => self.world.nodes[node].offset_ms += ms,
        }
        if kind == Kind::Remove {
            self.forget(node);
        }
        Ok(())
    }

    pub fn end_trouble(&mut self) -> Result<(), String> {
        let Trouble { kind, node, .. } = self.trouble;
        match kind {
            Kind::None => {}
            Kind::Reject | Kind::Silence | Kind::BrokenLink | Kind::Remove => {
                self.world.network.heal()
            }
            Kind::Pause => self.world.resume(node),
            Kind::Kill | Kind::Restart => {
                // A node that takes too long to shut down is killed.
                self.kill(node)?;
                self.world.start(node);
            }
            Kind::Clock(ms) => self.world.nodes[node].offset_ms -= ms,
            Kind::Replace => self.replace(node),
        }
        Ok(())
    }

    fn reject(&mut self, node: NodeIndex) -> Result<(), String> {
        let mut others = (0..self.nodes()).filter(|other| *other != node);
        others.try_for_each(|b| self.world.fault(Fault::Reject { a: node, b }))
    }

    /// Kills a node right after a sync. No design could make up for an acknowledged write that a
    /// crash has lost.
    pub fn kill(&mut self, node: NodeIndex) -> Result<(), String> {
        self.world.sync(node);
        self.world.end(node, true)
    }

    /// Waits until the others have what only this node has, as an operator does before a removal.
    pub fn hand_over(&mut self, node: NodeIndex) -> Result<(), String> {
        self.world.sync(node);
        self.wait_for("a hand-over of a node's writes", |scenario| {
            (0..scenario.nodes()).for_each(|other| scenario.world.sync(other));
            scenario.world.status(node).peers.iter().all(|peer| peer.unconfirmed_batches == 0)
        })
    }

    /// Runs CLUSTER FORGET for a node on the next one.
    fn forget(&mut self, node: NodeIndex) {
        let (id, on) = (NodeId::new(self.world.nodes[node].id), (node + 1) % self.nodes());
        self.world.operate(on, |engine, _, _| engine.forget(id));
    }

    /// Removes a node that is down, and starts an empty one at another address.
    pub fn replace(&mut self, node: NodeIndex) {
        self.forget(node);
        self.world.replace(node, self.chance.next() as u32);
    }
}
