//! The applications' way to the nodes: a load balancer that skips nodes which do not answer.

use super::cluster::{Answer, Cluster, Command, Fault, NODES, Reply};
use super::phases::Step;
use super::report::Wrong;
use crate::random::Random;
use std::collections::BTreeMap;
use std::io;

/// Pause before a command is sent again, after no node has taken it.
const RETRY_MS: u64 = 10;
/// A run fails if no node takes a command for this long.
const PATIENCE_MS: u64 = 120_000;
/// The replies to so many commands of an audit fit into a socket's buffer.
const PIPELINE: usize = 200;

pub struct Balancer<'c> {
    pub cluster: &'c mut dyn Cluster,
    pub random: Random,
    /// The longest time that a command has taken, with its retries, since this was last reset.
    pub longest_wait_ms: u64,
    pub wrong: BTreeMap<Wrong, u64>,
    /// The node that has none of the keys.
    pub keyless: Option<usize>,
    withdrawn: Option<usize>,
    /// The node that has users of its own.
    split: Option<usize>,
    /// The node that is paused, killed or cut off.
    absent: Option<usize>,
    /// The replica whose link to its primary is broken. No user reads from it, so audits skip it.
    stale: Option<usize>,
    /// The node to which the application is connected.
    node: usize,
}

impl<'c> Balancer<'c> {
    pub fn new(cluster: &'c mut dyn Cluster) -> Balancer<'c> {
        Balancer {
            cluster,
            random: Random::new(1, 0),
            longest_wait_ms: 0,
            wrong: BTreeMap::new(),
            keyless: None,
            withdrawn: None,
            split: None,
            absent: None,
            stale: None,
            node: 0,
        }
    }

    pub fn take_step(&mut self, step: Step) -> io::Result<()> {
        match step {
            Step::Withdraw(node) => self.withdrawn = Some(node),
            Step::Admit => self.withdrawn = None,
            Step::Split(node) => self.split = Some(node),
            Step::Reunite => self.split = None,
            Step::BreakLink => {
                self.stale = self.cluster.primary().map(|_| NODES - 1);
                self.cluster.set_link(true)?;
            }
            Step::MendLink => {
                self.stale = None;
                self.cluster.set_link(false)?;
            }
            Step::Apply(fault, node) => {
                let is_absent = matches!(fault, Fault::Pause | Fault::Kill | Fault::Cut);
                self.absent = is_absent.then_some(node);
                self.cluster.apply(fault, node)?;
            }
        }
        Ok(())
    }

    pub fn now_ms(&self) -> u64 {
        self.cluster.now_ms()
    }

    /// Whether users may miss the writes of others because of a partition.
    pub fn is_split(&self) -> bool {
        self.split.is_some()
    }

    /// Returns the nodes that no fault keeps from getting the majority's writes.
    pub fn present_nodes(&self) -> Vec<usize> {
        (0..NODES).filter(|node| ![self.absent, self.keyless].contains(&Some(*node))).collect()
    }

    pub fn count_wrong(&mut self, wrong: Wrong, count: u64) {
        if count > 0 {
            *self.wrong.entry(wrong).or_default() += count;
        }
    }

    /// Takes a connection to any node from the pool, for the commands that follow.
    pub fn take_connection(&mut self) {
        self.node = self.random.index(NODES);
    }

    /// Runs a command for a user: on the current connection, or else on the next node that the user
    /// reaches and that answers.
    pub fn call(&mut self, user: usize, key: &str, command: Command<'_>) -> io::Result<Reply> {
        let is_reached = |node: &usize| match (self.cluster.primary(), self.split) {
            (Some(primary), _) => *node == primary,
            (None, Some(split)) => (*node == split) == (user % NODES == split),
            (None, None) => ![self.withdrawn, self.keyless].contains(&Some(*node)),
        };
        let nodes = (0..NODES).map(|offset| (self.node + offset) % NODES);
        let nodes: Vec<usize> = nodes.filter(is_reached).collect();
        let sent_ms = self.now_ms();
        let mut replies = self.call_any(&nodes, &[(key, command)])?;
        self.note_wait(sent_ms);
        replies.pop().ok_or_else(|| io::Error::other("a command has no reply"))
    }

    pub fn note_wait(&mut self, since_ms: u64) {
        self.longest_wait_ms = self.longest_wait_ms.max(self.now_ms() - since_ms);
    }

    /// Reads keys on all present nodes. Returns the nodes' replies for each key.
    pub fn read_everywhere<'k>(
        &mut self,
        keys: impl Iterator<Item = &'k String>,
        command: Command<'_>,
    ) -> io::Result<Vec<Vec<Reply>>> {
        let commands: Vec<_> = keys.map(|key| (key.as_str(), command)).collect();
        let mut by_key = vec![Vec::new(); commands.len()];
        let mut nodes = self.present_nodes();
        nodes.retain(|node| Some(*node) != self.stale);
        for (commands, by_key) in commands.chunks(PIPELINE).zip(by_key.chunks_mut(PIPELINE)) {
            for node in &nodes {
                let replies = self.call_any(&[*node], commands)?;
                by_key.iter_mut().zip(replies).for_each(|(all, reply)| all.push(reply));
            }
        }
        Ok(by_key)
    }

    /// Counts each of the keys as wrong that any present node still has, and deletes it so that it
    /// counts once.
    pub fn expect_gone(&mut self, keys: &[String], wrong: Wrong) -> io::Result<()> {
        for (key, replies) in keys.iter().zip(self.read_everywhere(keys.iter(), Command::Ttl)?) {
            if replies.iter().any(|reply| *reply != Reply::NO_KEY) {
                self.count_wrong(wrong, 1);
                self.call(0, key, Command::Del)?;
            }
        }
        Ok(())
    }

    fn call_any(
        &mut self,
        nodes: &[usize],
        commands: &[(&str, Command<'_>)],
    ) -> io::Result<Vec<Reply>> {
        let (deadline_ms, mut error) = (self.now_ms() + PATIENCE_MS, None);
        while self.now_ms() < deadline_ms {
            for node in nodes {
                match self.cluster.call(*node, commands)? {
                    Answer::Replies(replies) => {
                        self.node = *node;
                        self.count_wrong(Wrong::Refused, error.is_some().into());
                        return Ok(replies);
                    }
                    Answer::Error(message) => error = Some(message),
                    Answer::Unavailable => {}
                }
            }
            self.cluster.wait_until(self.now_ms() + RETRY_MS)?;
        }
        let reason = error.unwrap_or_else(|| "down or loading".to_owned());
        Err(io::Error::other(format!("none of the nodes {nodes:?} takes commands: {reason}")))
    }
}
