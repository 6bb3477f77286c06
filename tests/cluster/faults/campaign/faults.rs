//! Causes faults on nodes and undoes them.

use std::thread::sleep;
use std::time::Duration;

use super::machines::{Machines, cluster_address};
use super::schedule::{End, Fault, Step};
use super::session::Answer;
use crate::support::wait_until;

/// Maximum time for a change of the voters.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time that nodes get after a partition to exchange the writes that they missed.
const CATCH_UP_TIME: Duration = Duration::from_secs(2);
/// Time after which the voters no longer take a lost voter for reachable.
const SILENCE: Duration = Duration::from_secs(1);
/// Time after which the other nodes know that a clock is right again.
const HEARTBEATS: Duration = Duration::from_millis(500);

impl Machines {
    /// Causes the fault of a step, and undoes it after the step's duration.
    ///
    /// # Errors
    ///
    /// Returns a description if a node does not stop, start or change the voters as it should.
    pub fn run_fault(&mut self, step: &Step) -> Result<(), String> {
        sleep(step.after);
        self.timeline.begin_step();
        let lasts = step.lasts;
        match step.fault {
            Fault::CutHost { node } => self.cut_host(node, lasts),
            Fault::CutLink { nodes: [one, other] } => {
                self.set_link_between(one, other, false);
                sleep(lasts);
                self.set_link_between(one, other, true);
            }
            Fault::CutOneWay { from, to } => self.cut_one_way(from, to, lasts),
            Fault::Pause { node } => {
                self.pause(node);
                sleep(lasts);
                self.resume(node);
            }
            Fault::Restart { node, by } => return self.restart(node, by, lasts),
            Fault::RestartBeforeCut { node, by } => {
                self.restart(node, by, Duration::from_millis(200))?;
                sleep(Duration::from_millis(200));
                self.cut_host(node, lasts);
            }
            Fault::FailDisk { node } => return self.crash_with_failing_disk(node, lasts),
            Fault::LoseDisk { node } => return self.lose_disk(node, lasts),
            Fault::JumpClock { node, by_s } => {
                self.jump_clock(node, by_s)?;
                sleep(lasts);
                self.jump_clock(node, 0)?;
                sleep(HEARTBEATS);
            }
            Fault::ReplaceVoter { node } => {
                self.change_voters("REMOVE", node, "there is no such voter")?;
                sleep(lasts);
                return self.change_voters("ADD", node, "it is a voter already");
            }
        }
        Ok(())
    }

    /// Undoes all faults that a failed step may have left. Returns a description of each node that
    /// has ended or does not serve clients.
    pub fn heal(&mut self) -> Vec<String> {
        let mut failures = Vec::new();
        for node in 0..self.count() {
            self.lan.set_link(node, true);
            self.resume(node);
            self.set_clock(node, 0);
            if !self.runs(node) {
                failures.push(format!("node {node} has ended by itself:\n{}", self.log(node)));
                self.run(node);
            }
            failures.extend(self.serves(node).err());
        }
        failures
    }

    /// Cuts or restores the link between two nodes. Other nodes still reach both.
    pub fn set_link_between(&self, one: usize, other: usize, is_up: bool) {
        self.lan.set_blocked(one, other, !is_up);
        self.lan.set_blocked(other, one, !is_up);
    }

    /// Sets a node's clock, and waits until the node has measured that against a peer. This takes
    /// seconds, in which the next fault could otherwise make a second clock wrong.
    fn jump_clock(&self, node: usize, by_s: i64) -> Result<(), String> {
        self.set_clock(node, by_s);
        let mut session = self.session(node, Duration::from_secs(2));
        wait_until("the clock has jumped", || {
            let info = session.tell("INFO replication").text().flatten().unwrap_or_default();
            let offsets = info.split(',').filter_map(|it| it.strip_prefix("clock_offset_ms="));
            offsets.flat_map(str::parse::<i64>).any(|ms| ms.abs_diff(-1_000 * by_s) <= 1_000)
        })
        .map_err(|why| format!("node {node}: {why}"))
    }

    fn cut_host(&self, node: usize, lasts: Duration) {
        self.lan.set_link(node, false);
        sleep(lasts);
        self.lan.set_link(node, true);
    }

    fn cut_one_way(&self, from: usize, to: usize, lasts: Duration) {
        self.lan.set_blocked(to, from, true);
        sleep(lasts);
        self.lan.set_blocked(to, from, false);
    }

    fn restart(&mut self, node: usize, by: End, pause: Duration) -> Result<(), String> {
        let ended = self.end(node, by);
        sleep(pause);
        self.run(node);
        ended.and(self.serves(node))
    }

    /// Kills a node while its disk fails, and starts it again with the data that is on the disk.
    /// Clients then retry the requests that the node had not answered.
    fn crash_with_failing_disk(&mut self, node: usize, lasts: Duration) -> Result<(), String> {
        self.fail_disk(node);
        sleep(lasts);
        self.end(node, End::Killed)?;
        self.lan.set_link(node, false);
        self.timeline.falls_behind(node);
        self.run(node);
        let served = self.serves(node);
        sleep(Duration::from_millis(500));
        self.lan.set_link(node, true);
        sleep(CATCH_UP_TIME);
        self.timeline.caught_up();
        served
    }

    fn lose_disk(&mut self, node: usize, lasts: Duration) -> Result<(), String> {
        self.end(node, End::Killed)?;
        // The node also loses writes that were synced.
        self.timeline.crashed(node);
        self.wipe(node);
        sleep(lasts);
        self.run(node);
        self.serves(node)?;
        if self.is_linearizable {
            // At first the others may take the address for that of the lost voter.
            self.change_voters("ADD", node, "it is a voter already")?;
            sleep(SILENCE);
            self.change_voters("ADD", node, "it is a voter already")?;
        }
        Ok(())
    }

    /// Requests a change of voters from another node until it succeeds. The error `is_done` shows
    /// that an earlier attempt has succeeded.
    fn change_voters(&self, change: &str, node: usize, is_done: &str) -> Result<(), String> {
        let mut session = self.session((node + 1) % self.count(), CHANGE_TIMEOUT);
        let command = format!("CLUSTER VOTER {change} {}", cluster_address(node));
        let mut last = Answer::Unknown;
        let changed = wait_until("the voters have changed", || {
            last = session.tell(&command);
            match &last {
                Answer::Reply(_) => true,
                Answer::Refused(why) => why.contains(is_done),
                Answer::Unknown => false,
            }
        });
        changed.map_err(|why| format!("{command}: {why}: {last:?}"))
    }
}
