//! Clients add unique members to sets on all nodes, and read the sets with SYNCED.
//!
//! A write is acknowledged at once, before it is drained. A read must have all earlier ones, except
//! those that a crash has taken and those that only a removed node has.

use super::calls::{Call, Progress, serves};
use crate::random::Random;
use crate::recording::episodes::setting;
use crate::simulator::plan::{Fault, NodeIndex, Plan, Setting};
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use headcount_base::key_slot;
use headcount_replication::{Copies, SlotPhase};
use headcount_store::{KeyRef, MemberDeadline, Missing, Mode};

const KEYS: [&str; 2] = ["first", "second"];
const STEP_MS: u64 = 5;
const EPISODES: usize = 2;
/// The longest time after a fault until each node has answered a call.
const SETTLE_MS: u64 = 30_000;

/// What happens to one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    Isolate,
    CutLink,
    Pause,
    LossyLinks,
    Kill,
    /// The node loses its disk while one peer does not get its writes, which the others have.
    /// It is removed unless it starts again soon.
    WipeBehindCut,
    /// The node is cut off and removed, and joins again empty.
    Remove,
    /// The run has two groups, and the keys move in each episode.
    Move,
    /// The node is cut off from the other group while the keys are handed over.
    CutInHandOver,
}

/// An acknowledged write. Its index is the member that it has added.
struct Write {
    key: &'static str,
    process: usize,
    drain: u64,
    is_lost: bool,
}

struct Read {
    call: Call,
    /// Number of writes that were acknowledged before the call.
    writes: usize,
    /// The process whose writes count only if a peer had them at its removal, and how far that is.
    removed: Option<Removed>,
}

#[derive(Clone, Copy)]
struct Removed {
    node: NodeIndex,
    process: usize,
    incarnation: u64,
    kept_drain: u64,
}

impl Removed {
    /// Whether no member had confirmed a write of the removed node.
    fn has_alone(&self, write: &Write) -> bool {
        self.process == write.process && write.drain > self.kept_drain
    }
}

struct Run {
    world: World,
    random: Random,
    writes: Vec<Write>,
    reads: Vec<Read>,
    removed: Option<Removed>,
    /// For each node, the number of writes before its latest read that has passed.
    read_upto: Vec<usize>,
}

/// Plays a seed. An error describes a broken promise.
pub fn play(seed: u64, troubles: &[Trouble]) -> Result<(), String> {
    fix_hash_seed();
    let mut random = Random::new(seed, 51);
    let has_groups = troubles.iter().any(|it| matches!(it, Trouble::Move | Trouble::CutInHandOver));
    // A tiny window makes gaps in faults. It could not hold the batches that wait for a disk.
    let (syncs_before_sending, window_bytes) =
        [(false, 1_000_000), (false, 500), (true, 1_000_000)][(seed % 3) as usize];
    let setting = Setting {
        syncs_before_sending,
        window_bytes,
        unsent_kept_ms: 1_000,
        ..setting(seed, &mut random, has_groups)
    };
    let plan = Plan { seed, setting, steps: Vec::new() };
    let (world, read_upto) = (World::new(&plan, false), vec![0; plan.setting.nodes]);
    let (writes, reads) = (Vec::new(), Vec::new());
    let mut run = Run { world, random, writes, reads, removed: None, read_upto };
    run.world.run_until(6_000)?;
    (0..EPISODES).try_for_each(|_| {
        let trouble = run.random.pick(troubles);
        let outcome = run.episode(trouble, has_groups);
        outcome.map_err(|why| format!("{trouble:?}, {} ms: {why}", run.world.now_ms))
    })
}

impl Run {
    fn episode(&mut self, trouble: Trouble, has_groups: bool) -> Result<(), String> {
        let nodes = self.read_upto.len();
        let node = self.random.index(nodes);
        let other = (node + 1 + self.random.index(nodes - 1)) % nodes;
        self.pass(300)?;
        if has_groups {
            self.move_keys(trouble == Trouble::CutInHandOver)?;
        }
        let for_ms = self.random.pick(&[100, 700, 2_500]);
        match trouble {
            Trouble::Move => {}
            Trouble::Isolate => self.world.fault(Fault::Split { side: 1 << node })?,
            Trouble::CutLink => self.world.fault(Fault::Cut { from: node, to: other })?,
            Trouble::Pause => self.world.fault(Fault::Pause { node, for_ms })?,
            Trouble::LossyLinks => self.world.fault(Fault::Loss { permille: 50 })?,
            Trouble::Kill => self.crash(Fault::Kill { node }, node)?,
            Trouble::WipeBehindCut => {
                self.world.fault(Fault::Cut { from: node, to: other })?;
                self.pass(600)?;
                self.crash(Fault::Wipe { node }, node)?;
                self.pass(100)?;
                if for_ms > 100 {
                    self.world.fault(Fault::Forget { on: other, node })?;
                }
            }
            Trouble::Remove => self.remove(node, other)?,
            Trouble::CutInHandOver => {
                let group = self.world.group_of(node);
                for to in Vec::from_iter((0..nodes).filter(|it| self.world.group_of(*it) != group))
                {
                    self.world.fault(Fault::Cut { from: node, to })?;
                }
            }
        }
        self.pass(for_ms)?;
        self.world.heal();
        self.settle()
    }

    /// Moves the keys to the other group, and waits for the hand-over or for a random time.
    fn move_keys(&mut self, awaits_hand_over: bool) -> Result<(), String> {
        let (now, slots) = (self.world.now(0), KEYS.map(|key| key_slot(key.as_bytes())));
        let process = self.world.nodes[0].process.as_mut().ok_or("node 0 is down")?;
        let is_here = process.engine.membership.slot_map().assignment(slots[0]).to() == "main";
        let (all, to) = (slots.into_iter().collect(), if is_here { "b" } else { "main" });
        let assigned = process.engine.assign_slots(&process.keyspace, &all, to, now);
        assigned.map_err(|error| format!("{error:?}"))?;
        let is_copying = |world: &World| {
            let mut engines = world.nodes[0].process.iter().map(|it| &it.engine);
            engines.any(|it| {
                it.membership.slot_map().assignment(slots[0]).phase() == SlotPhase::Copying
            })
        };
        let until_ms = self.world.now_ms + SETTLE_MS;
        while awaits_hand_over && is_copying(&self.world) && self.world.now_ms < until_ms {
            self.pass(STEP_MS)?;
        }
        let for_ms = self.random.below(if awaits_hand_over { 300 } else { 1_500 });
        self.pass(for_ms)
    }

    /// Ends a process. Its writes are lost unless a peer has them, or a disk that is kept.
    fn crash(&mut self, fault: Fault, node: NodeIndex) -> Result<(), String> {
        let Some(process) = &self.world.nodes[node].process else { return Ok(()) };
        let progress = process.engine.handles().progress;
        let durable = if matches!(fault, Fault::Kill { .. }) { progress.durable() } else { 0 };
        let read_by_all = self.read_by_all();
        for write in self.writes.iter_mut().skip(read_by_all) {
            let is_kept =
                write.drain <= durable || progress.confirmed_by(write.drain, Copies::Nodes) > 0;
            write.is_lost |= write.process == process.number && !is_kept;
        }
        self.world.fault(fault)
    }

    fn remove(&mut self, node: NodeIndex, on: NodeIndex) -> Result<(), String> {
        let process = self.world.nodes[node].process.as_ref().ok_or("the node is down")?;
        let (progress, incarnation) = (process.engine.handles().progress, process.incarnation);
        let is_kept = |drain: &u64| progress.confirmed_by(*drain, Copies::Nodes) > 0;
        let kept_drain = (0..progress.ticket()).rfind(is_kept).unwrap_or(0);
        self.removed = Some(Removed { node, process: process.number, incarnation, kept_drain });
        self.world.fault(Fault::Split { side: 1 << node })?;
        // The calls that wait for the node time out, and its connections are closed.
        self.pass(2_500)?;
        self.world.fault(Fault::Forget { on, node })
    }

    /// Number of writes that each node of the keys' group has read.
    fn read_by_all(&self) -> usize {
        let servers = (0..self.read_upto.len()).filter(|it| self.keeps_keys(*it));
        servers.map(|node| self.read_upto[node]).min().unwrap_or(0)
    }

    fn keeps_keys(&self, node: NodeIndex) -> bool {
        let slot = key_slot(KEYS[0].as_bytes());
        let mut engines = self.world.nodes.iter().flat_map(|it| &it.process).map(|it| &it.engine);
        engines.any(|it| {
            it.membership.slot_map().assignment(slot).is_kept_by(self.world.group_of(node))
        })
    }

    /// Goes on until nothing moves, and each node has read what was written until then.
    fn settle(&mut self) -> Result<(), String> {
        let (until_ms, mut written) = (self.world.now_ms + SETTLE_MS, self.writes.len());
        while self.read_by_all() <= written {
            if self.world.now_ms > until_ms {
                let missing: Vec<_> = self.reads.iter().map(|it| it.call.describe()).collect();
                return Err(format!("reads fail after the fault: {missing:?}"));
            }
            self.pass(STEP_MS)?;
            let mut processes = self.world.nodes.iter().flat_map(|it| &it.process);
            if self.removed.is_some()
                || processes.any(|it| it.engine.membership.slot_map().is_moving())
            {
                written = self.writes.len();
            }
        }
        Ok(())
    }

    fn pass(&mut self, for_ms: u64) -> Result<(), String> {
        for _ in 0..for_ms / STEP_MS {
            let (node, key) = (self.random.index(self.read_upto.len()), self.random.pick(&KEYS));
            if self.random.chance(250) && serves(&self.world, node, key) {
                self.write(node, key);
            }
            let node = self.random.index(self.read_upto.len());
            if self.random.chance(100) {
                let (writes, removed) = (self.writes.len(), self.removed);
                let call = Call::begin(&mut self.world, node, key);
                self.reads.extend(call.map(|call| Read { call, writes, removed }));
            }
            if self.world.now_ms % 1_000 < STEP_MS {
                for node in Vec::from_iter((0..5).filter(|it| !self.world.is_paused(*it))) {
                    self.world.persist(node);
                }
            }
            self.world.run_until(self.world.now_ms + STEP_MS)?;
            self.finish_reads()?;
            if let Some(removed) = self.removed.filter(|it| self.has_given_up(it)) {
                self.writes.iter_mut().for_each(|it| it.is_lost |= removed.has_alone(it));
                self.removed = None;
            }
        }
        Ok(())
    }

    /// Whether the removed node has given up its data.
    fn has_given_up(&self, removed: &Removed) -> bool {
        let process = self.world.nodes[removed.node].process.as_ref();
        process.is_some_and(|it| it.incarnation != removed.incarnation)
    }

    fn write(&mut self, node: NodeIndex, key: &'static str) {
        let process = self.world.nodes[node].process.as_ref().expect("it runs");
        let (name, member) = (KeyRef::new(0, key.as_bytes()), self.writes.len().to_le_bytes());
        let mut keys =
            process.keyspace.open(name, Mode::Exclusive, self.world.now(node).wall_ms.get());
        keys.edit_set(name, Missing::Create, |set| set.insert(&member, MemberDeadline::Set(None)))
            .expect("a set");
        let drain = process.engine.handles().progress.ticket();
        self.writes.push(Write { key, process: process.number, drain, is_lost: false });
    }

    fn finish_reads(&mut self) -> Result<(), String> {
        for read in std::mem::take(&mut self.reads) {
            match read.call.progress(&self.world) {
                Progress::Waiting => self.reads.push(read),
                Progress::Failed => {}
                Progress::Passed => {
                    self.check(&read)?;
                    let upto = &mut self.read_upto[read.call.node];
                    *upto = read.writes.max(*upto);
                }
            }
        }
        Ok(())
    }

    fn check(&self, read: &Read) -> Result<(), String> {
        let Call { node, key, .. } = &read.call;
        let process = self.world.nodes[*node].process.as_ref().expect("it runs");
        let name = KeyRef::new(0, key.as_bytes());
        let keys =
            process.keyspace.open(name, Mode::Exclusive, self.world.now(*node).wall_ms.get());
        let set = keys.set(name).expect("a set");
        let is_away = |write: &Write| read.removed.is_some_and(|it| it.has_alone(write));
        let is_missing = |(index, write): &(usize, &Write)| {
            write.key == key
                && !(write.is_lost || is_away(write))
                && !set.as_ref().is_some_and(|set| set.contains(&index.to_le_bytes()))
        };
        let Some((index, write)) = self.writes[..read.writes].iter().enumerate().find(is_missing)
        else {
            return Ok(());
        };
        let writer = self.world.boots[write.process].node;
        Err(format!("node {node} reads {key} without write {index} of node {writer}"))
    }
}
