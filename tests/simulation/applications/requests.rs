//! Takes a user's command to a node that has its key, and keeps the transcript of each key.

use super::counted;
use super::scenario::{PATIENCE_MS, Scenario};
use crate::simulator::plan::NodeIndex;
use crate::simulator::transcript::describe;
use headcount_base::key_slot;
use headcount_replication::{Owner, Sender};
use headcount_store::{KeyRef, Keys};
use headcount_testkit::life::{Command, Reply};

/// The interval at which a request looks again for a node that has its key.
const RETRY_MS: u64 = 10;

impl Scenario {
    fn takes_clients(&self, node: NodeIndex) -> bool {
        self.world.serves(node) && self.shunned != Some(node)
    }

    /// The node that executes a command on a key for a client of `node`, if there is one now.
    pub fn executor(&self, node: NodeIndex, key: &str) -> Option<NodeIndex> {
        let slot = key_slot(key.as_bytes());
        let owners = |node| self.world.process(node).engine.handles().slot_table.owners();
        let first = self.takes_clients(node).then(|| owners(node))?;
        let group = match first.of(slot, Sender::Client) {
            Owner::ThisNode => return Some(node),
            Owner::Settling => return None,
            Owner::Group(group) => first.name(group),
        };
        (0..self.nodes()).map(|offset| (node + offset) % self.nodes()).find(|other| {
            self.world.group_of(*other) == group
                && self.takes_clients(*other)
                && !self.are_apart(node, *other)
                && owners(*other).of(slot, Sender::Peer) == Owner::ThisNode
        })
    }

    /// Finds the node that executes a command. A client whose node is down, or is away and lacks
    /// the key, turns to the next one. Otherwise it waits for a hand-over, and so do all users.
    pub fn route(&mut self, mut node: NodeIndex, key: &str) -> Result<NodeIndex, String> {
        let until_ms = self.now_ms() + PATIENCE_MS;
        loop {
            if let Some(executor) = self.executor(node, key) {
                return Ok(executor);
            }
            if !self.takes_clients(node) || self.is_away(node) {
                node = (node + 1) % self.nodes();
                if self.executor(node, key).is_some() {
                    continue;
                }
            }
            if self.now_ms() > until_ms {
                return Err(format!("nobody serves {key}{}", self.describe()));
            }
            let was_away = self.is_away(node);
            self.wait_until(self.now_ms() + RETRY_MS)?;
            node = if self.is_away(node) && !was_away { self.steady_node() } else { node };
        }
    }

    /// Runs a function on a key for a client of a node.
    pub fn run<R>(
        &mut self,
        node: NodeIndex,
        key: &str,
        command: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R,
    ) -> Result<R, String> {
        let node = self.route(node, key)?;
        Ok(self.world.with_key(node, key, command))
    }

    /// Runs a command, whose time to live is in milliseconds. Also returns the node that has
    /// executed it.
    pub fn call(
        &mut self,
        node: NodeIndex,
        name: &str,
        command: Command<'_>,
    ) -> Result<(NodeIndex, Reply), String> {
        let key = counted::key_of(name);
        let node = self.route(node, key)?;
        let reply =
            self.world.with_key(node, key, |keys, key| counted::run(keys, key, name, command));
        let reply = reply.map_err(|error| format!("{command:?} of {name}: {error:?}"))?;
        self.transcribe(node, name, &format!("{command:?} = {reply:?}"));
        Ok((node, reply))
    }

    /// Adds a line to the transcript of a key, with its state if a single seed is run.
    pub fn transcribe(&mut self, node: NodeIndex, name: &str, text: &str) {
        let mut line = format!("{} on {node}: {text}", self.now_ms());
        if self.shows_states
            && let Some(process) = &self.world.nodes[node].process
        {
            let state = process.keyspace.states().get(0, counted::key_of(name).as_bytes());
            line.extend(state.map(|it| format!("\n    {}", describe(&it))));
        }
        self.transcripts.entry(name.to_owned()).or_default().push(line);
    }

    pub fn demand_expired(&mut self, node: NodeIndex, name: &str) -> Result<(), String> {
        let (_, reply) = self.call(node, name, Command::Ttl)?;
        self.demand(reply == Reply::NO_KEY, name, "never expires")
    }

    /// Fails with the commands of a key unless a demand `holds`.
    pub fn demand(&self, holds: bool, name: &str, otherwise: &str) -> Result<(), String> {
        let transcript = || self.transcripts.get(name).map(|lines| lines.join("\n"));
        match holds {
            true => Ok(()),
            false => Err(format!("{name} {otherwise}\n{}", transcript().unwrap_or_default())),
        }
    }
}
