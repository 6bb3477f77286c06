//! The end of a run: all faults are repaired, and after a while all nodes must agree on the right
//! values.

use super::allowances::{Allowance, Usage};
use super::keys::{COPIES, KeyId, TYPED_KEY_IDS, is_typed, show};
use super::oracle::{Choice, EventId, Fate, Spent, View, expect};
use super::plan::NodeIndex;
use super::reading::{look, state};
use super::room::Room;
use super::world::World;
use headcount_crdt::Generation;
use headcount_replication::Status;
use headcount_store::{Digest, Mode, Scope};

/// Maximum time until all nodes agree and nothing is pending.
const QUIET_WITHIN_MS: u64 = 120_000;
/// Time after which an operator empties the nodes that stay out.
const EMPTIED_AFTER_MS: u64 = 30_000;
const LOOK_EVERY_MS: u64 = 500;
/// Interval at which nodes without a log take snapshots meanwhile.
const SAVE_EVERY_MS: u64 = 3_000;
/// Maximum number of steps of a snapshot. One that takes more is waiting for the disk.
const SAVE_STEPS: usize = 100;
/// Maximum number of combinations of unknown outcomes that are tried.
const CHOICES_MAX: usize = 500_000;
/// Number of combinations above which a key counts as [`Allowance::ManyOutcomes`].
const MANY_CHOICES: usize = 1_000;

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Hash of all network traffic and its timing.
    pub trail: u64,
    /// Duration of the run in virtual time.
    pub took_ms: u64,
    pub usage: Usage,
}

impl World {
    /// Runs the plan to its end and checks the result. An error describes a violated guarantee or
    /// an exceeded budget.
    pub fn finish(&mut self) -> Result<Outcome, String> {
        let outcome = self.finish_without_budgets()?;
        outcome.usage.check()?;
        Ok(outcome)
    }

    /// The same, however many allowances the run needs.
    pub fn finish_without_budgets(&mut self) -> Result<Outcome, String> {
        let last_ms = self.plan.steps.last().map_or(0, |step| step.at_ms);
        self.run_until(last_ms + 1)?;
        self.heal();
        // Nodes that are leaving have left after this time.
        self.run_until(self.now_ms + 1_000)?;
        self.tidy_members();
        self.gather();
        // During this time a deadline may have passed at one node and not yet at another.
        self.run_until(self.now_ms + self.plan.setting.settle_ms)?;
        let until_ms = self.now_ms + QUIET_WITHIN_MS;
        let mut saves_ms = self.now_ms;
        while let Err(why) = self.is_quiet() {
            if self.now_ms >= until_ms {
                return Err(format!("does not come to rest: {why}"));
            }
            if self.now_ms + QUIET_WITHIN_MS == until_ms + EMPTIED_AFTER_MS {
                self.empty_outsiders()?;
            }
            // Nodes confirm only what is durable, and collect no tombstones while they take a
            // snapshot.
            let saves = self.now_ms >= saves_ms;
            if saves {
                saves_ms = self.now_ms + SAVE_EVERY_MS;
            }
            for index in 0..self.nodes.len() {
                let process = self.nodes[index].process.as_ref();
                match process.is_some_and(|process| process.keeps_log) {
                    true => self.persist(index),
                    false if saves => self.save_at_once(index),
                    false => {}
                }
            }
            self.run_until(self.now_ms + LOOK_EVERY_MS)?;
            self.gather();
        }
        self.note(|| "quiet".to_owned());
        self.check_values()?;
        self.check_deliveries()?;
        self.count_unknowns();
        let usage = self.tolerance.usage(self.history.len());
        Ok(Outcome { trail: self.trail.digest(), took_ms: self.now_ms, usage })
    }

    /// Counts what the oracle has left open, whether or not the result has made use of it.
    fn count_unknowns(&self) {
        let room = self.room();
        let is_open = |id: &EventId| {
            !self.is_lost(*id) && room.fate(*id, room.choices() - 1, self) != Fate::Counts
        };
        (0..self.history.len()).filter(is_open).for_each(|_| self.tolerance.count(Allowance::Open));
        for key_id in self.untyped_keys().filter(|it| !self.history.has_deadlines(*it)) {
            if room.of(key_id, self).choices() > MANY_CHOICES {
                self.tolerance.count(Allowance::ManyOutcomes);
            }
        }
    }

    /// The strings, counters and sets that commands have written to.
    fn untyped_keys(&self) -> impl Iterator<Item = KeyId> {
        self.history.key_ids().filter(|key_id| !is_typed(*key_id))
    }

    /// Takes a whole snapshot without letting other nodes act between its steps.
    pub fn save_at_once(&mut self, index: NodeIndex) {
        self.save(index);
        for _ in 0..SAVE_STEPS {
            let process = self.nodes[index].process.as_ref();
            let saving = process
                .filter(|process| process.log.as_ref().is_some_and(|log| log.snapshot.is_some()));
            let Some(number) = saving.map(|process| process.number) else { return };
            self.go_on_saving(number);
        }
    }

    fn running(&self) -> Vec<NodeIndex> {
        let running = self.nodes.iter().filter(|node| node.process.is_some());
        running.map(|node| node.index).collect()
    }

    /// The nodes whose values count.
    fn shown(&self) -> Vec<NodeIndex> {
        self.holders().map(|node| node.index).collect()
    }

    /// Checks that all nodes agree and nothing is pending. An error says what is.
    fn is_quiet(&self) -> Result<(), String> {
        let running = self.running();
        for index in &running {
            let Some(process) = &self.nodes[*index].process else { continue };
            let status = process.engine.status(self.now(*index)).with_keys(&process.keyspace);
            let kept = self.ends_alone(*index);
            waits_for_nothing(&status, running.len(), kept)
                .map_err(|why| format!("node {index}: {why}{}", self.invisible(*index)))?;
        }
        self.is_gathered()?;
        let running = self.shown();
        let digests: Vec<Digest> = running.iter().map(|index| self.digest(*index)).collect();
        match digests.windows(2).all(|pair| pair[0] == pair[1]) {
            true => self.check_slots(&running),
            false => Err(format!("digests differ: {}", self.differences(&running))),
        }
    }

    /// Describes the keys that a node stores although users see nothing of them.
    fn invisible(&self, index: NodeIndex) -> String {
        let wall_ms = self.now(index).wall_ms;
        let Some(process) = &self.nodes[index].process else { return String::new() };
        let states = (0..=COPIES).map(|at| (at, state(&process.keyspace, at, wall_ms.get())));
        let invisible = states
            .filter(|(_, key)| !key.generations().is_empty() && key.kind(wall_ms.get()).is_none());
        invisible.map(|(at, key)| format!("\n  {}: {key:?}", show(at))).collect()
    }

    /// Counts the keys that have a generation without content whose deadline is still to come.
    /// Their tombstones are kept until then.
    fn ends_alone(&self, index: NodeIndex) -> usize {
        let wall_ms = self.now(index).wall_ms;
        let Some(process) = &self.nodes[index].process else { return 0 };
        let ends_alone = |key_id: &KeyId| {
            let key = state(&process.keyspace, *key_id, wall_ms.get());
            let is_to_end =
                |life: &Generation| life.deadline().at_ms().is_some_and(|at| at > wall_ms.get());
            let is_empty = |life: &Generation| {
                !life.counter().has_value()
                    && life.collections().each().all(|(_, members)| members.is_empty())
            };
            key.generations().iter().any(|life| is_empty(life) && is_to_end(life))
        };
        (0..=COPIES).filter(ends_alone).count()
    }

    /// Returns a digest of what clients of the node see.
    pub fn digest(&self, index: NodeIndex) -> Digest {
        let wall_ms = self.now(index).wall_ms;
        let process = self.nodes[index].process.as_ref();
        process.map_or_else(Digest::default, |process| {
            process.keyspace.open(Scope::All(&[]), Mode::Shared, wall_ms.get()).digester().digest()
        })
    }

    /// Checks that the digests that nodes compare in anti-entropy rounds are equal too.
    fn check_slots(&self, running: &[NodeIndex]) -> Result<(), String> {
        let root = |index: &NodeIndex, db: u16| {
            let process = self.nodes[*index].process.as_ref();
            process.map(|process| process.keyspace.digests().root(db))
        };
        for db in 0..super::keys::DATABASES {
            let roots: Vec<_> = running.iter().map(|index| root(index, db)).collect();
            if roots.windows(2).any(|pair| pair[0] != pair[1]) {
                let keys = self.differences(running);
                return Err(format!("digests of slots differ in database {db}: {roots:?}{keys}"));
            }
        }
        Ok(())
    }

    pub fn differences(&self, running: &[NodeIndex]) -> String {
        let mut differences = String::new();
        for key_id in self.history.key_ids() {
            if is_typed(key_id) {
                let now_ms = self.wall_ms();
                let processes =
                    running.iter().filter_map(|index| self.nodes[*index].process.as_ref());
                let mut states: Vec<_> =
                    processes.map(|it| state(&it.keyspace, key_id, now_ms)).collect();
                states.dedup_by_key(|key| key.fingerprint(b"", now_ms));
                if states.len() > 1 {
                    differences
                        .extend(states.iter().map(|key| format!("\n  {}: {key:?}", show(key_id))));
                }
                continue;
            }
            let views: Vec<_> = running.iter().map(|index| self.view(*index, key_id)).collect();
            if views.windows(2).any(|pair| pair[0] != pair[1]) {
                differences += &format!("\n  {}: {views:?}", show(key_id));
            }
        }
        differences
    }

    /// What a client of a node sees of a key.
    pub fn view(&self, index: NodeIndex, key_id: KeyId) -> Result<View, String> {
        let wall_ms = self.now(index).wall_ms;
        let Some(process) = &self.nodes[index].process else { return Ok(View::Nothing) };
        look(&process.keyspace, key_id, wall_ms.get())
    }

    /// Checks that each key has the value that follows from the acknowledged commands.
    fn check_values(&self) -> Result<(), String> {
        let Some(first) = self.shown().first().copied() else { return Ok(()) };
        self.check_tokens()?;
        for key_id in TYPED_KEY_IDS.chain([COPIES]) {
            self.check_typed(key_id)?;
        }
        let mut views = Vec::new();
        for key_id in self.untyped_keys() {
            let shown = self.visible_values(key_id);
            if shown.windows(2).any(|pair| pair[0] != pair[1]) {
                return Err(format!("{}: nodes show {shown:?}", show(key_id)));
            }
            let view = self.view(first, key_id)?;
            if self.history.has_deadlines(key_id) {
                self.check_replies(key_id, &view)?;
                continue;
            }
            self.tolerance
                .judge(|| self.check_value(key_id, &view))
                .map_err(|room| self.describe_mismatch(key_id, &view, &room))?;
            views.push((key_id, view));
        }
        self.check_whole_drains(views)
    }

    /// Checks that only whole drains are missing, and the same ones in every key.
    fn check_whole_drains(&self, mut views: Vec<(KeyId, View)>) -> Result<(), String> {
        let room = self.room();
        let Some(boot) = room.one_cut() else { return Ok(()) };
        let room = room.with_unmet(boot, self);
        let fit = |views: &[(KeyId, View)]| {
            (0..room.choices()).any(|choice| {
                views.iter().all(|(key_id, view)| self.fits(*key_id, view, &room, choice))
            })
        };
        let is_promised = self.survival.losses() == 1
            && self.survival.emptied() == 1
            && self.has_delivered_in_order(boot);
        // A key that fits no cut even alone has been counted under another allowance.
        views.retain(|view| is_promised || fit(std::slice::from_ref(view)));
        match fit(&views) {
            true => {}
            false if is_promised => return Err(format!("drains were handed on in part: {room:?}")),
            false => self.tolerance.count_once(Allowance::PartialBatch),
        }
        Ok(())
    }

    /// Checks that one of the possible outcomes gives the key its value. The error has all of them.
    fn check_value(&self, key_id: KeyId, view: &View) -> Result<(), Box<Room>> {
        let room = self.room().of(key_id, self);
        // The first outcomes differ only in the first doubts. If there are too many to try, steps
        // of a large prime vary all doubts at once.
        let all = room.choices();
        let further = all.saturating_sub(CHOICES_MAX).min(CHOICES_MAX);
        let spread = (1..=further).map(|at| at * 1_000_000_007 % all);
        let mut choices = (0..all.min(CHOICES_MAX)).chain(spread);
        match choices.any(|choice| self.fits(key_id, view, &room, choice)) {
            true => Ok(()),
            false => Err(Box::new(room)),
        }
    }

    fn describe_mismatch(&self, key_id: KeyId, view: &View, room: &Room) -> String {
        let mut error = format!(
            "{} shows {view:?}, not {:?} (or what follows from {room:?})",
            show(key_id),
            self.expected(key_id, room, 0, Spent::Kept)
        );
        for choice in 0..room.choices().min(8) {
            let fates: Vec<Fate> =
                { self.history.of(key_id) }.map(|(id, _)| room.fate(id, choice, self)).collect();
            error +=
                &format!("\n  {fates:?}: {:?}", self.expected(key_id, room, choice, Spent::Kept));
        }
        for index in self.shown() {
            let wall_ms = self.now(index).wall_ms;
            let process = self.nodes[index].process.as_ref();
            let state = process.map(|process| state(&process.keyspace, key_id, wall_ms.get()));
            error += &format!("\n  node {index} at {wall_ms}: {state:?}");
        }
        for (id, _) in self.history.of(key_id) {
            error += &format!("\n  {}", self.history.show(id));
        }
        error
    }

    /// Unix time by the clock of the first running node.
    pub fn wall_ms(&self) -> u64 {
        self.shown().first().map_or(0, |index| self.now(*index).wall_ms.get())
    }

    /// Whether a key has a value that is right for this choice of unknown outcomes.
    fn fits(&self, key_id: KeyId, view: &View, room: &Room, choice: usize) -> bool {
        let fits = |spent| self.expected(key_id, room, choice, spent) == *view;
        fits(Spent::Kept)
            || self.has_long_absences()
                && fits(Spent::GoneOnOneSide)
                && self.tolerance.allows(Allowance::EndedOnOneSide)
    }

    /// Computes the value that a key must have for this choice of unknown outcomes.
    fn expected(&self, key_id: KeyId, room: &Room, choice: usize, spent: Spent) -> View {
        let fate = |id: EventId| room.fate(id, choice, self);
        let choice = Choice { spent, fate: &fate, is_present: &|id| room.excuses.is_present(id) };
        expect(&self.history, key_id, choice).view(&self.history)
    }
}

fn waits_for_nothing(status: &Status, nodes: usize, kept: usize) -> Result<(), String> {
    let unconfirmed = status.peers.iter().find(|peer| peer.unconfirmed_batches > 0);
    let down = status.peers.iter().find(|peer| !peer.out_up() || !peer.in_up());
    if status.peers.len() + 1 != nodes || down.is_some() {
        return Err(format!("is not connected with all: {:?}", status.peers));
    }
    if let Some(peer) = unconfirmed {
        return Err(format!("is not confirmed: {peer:?}"));
    }
    if !status.view_agreed {
        return Err("members are not agreed upon".to_owned());
    }
    if status.keys_waiting > 0 {
        return Err(format!("{} keys are not drained", status.keys_waiting));
    }
    match status.tombstones_waiting {
        waiting if waiting as usize <= kept => Ok(()),
        waiting => Err(format!("{waiting} tombstones wait")),
    }
}
