//! Scenarios whose messages can be read in the files of `traces/`: each block has commands, a line
//! `---`, and what the nodes have sent. `UPDATE_GOLDENFILES=1` in the environment rewrites them.

mod describe;

use crate::engines::{Node, at, deliver, dial, settings};
use describe::Describer;
use headcount_base::key_slot;
use headcount_replication::{ConnectionId, ReplicationSettings, Sender};
use std::error::Error;

const TICK_MS: u64 = 50;

#[derive(goldenscript::Command)]
enum Command {
    /// Starts one node of each of these groups, numbered from 1, and connects them.
    Cluster(Vec<String>),
    Incr(usize, String),
    /// Shows a key on all nodes.
    Get(String),
    /// Has a node move the slot of a key to a group.
    Move(usize, String, String),
    /// Lets this number of milliseconds pass.
    Run(u64),
}

#[derive(Default)]
struct Cluster {
    nodes: Vec<Node>,
    now_ms: u64,
    describer: Describer,
}

fn connection(from: usize, to: usize) -> ConnectionId {
    (10 * from + to) as ConnectionId
}

impl Cluster {
    fn ways(&self) -> Vec<(usize, usize)> {
        let all = 1..=self.nodes.len();
        let ways = all.clone().flat_map(|from| all.clone().map(move |to| (from, to)));
        ways.filter(|(from, to)| from != to).collect()
    }

    fn dial(&mut self, from: usize, to: usize) {
        let [one, other] = self.nodes.get_disjoint_mut([from - 1, to - 1]).expect("two nodes");
        dial(one, other, connection(from, to), self.now_ms).expect("it is admitted");
    }

    fn run(&mut self, ms: u64) -> String {
        let mut trace = String::new();
        for _ in 0..ms / TICK_MS {
            self.now_ms += TICK_MS;
            self.nodes.iter_mut().for_each(|node| node.tick(self.now_ms));
            while self.exchange(&mut trace) {}
        }
        trace
    }

    /// Delivers what the nodes have to send. Returns false if that is nothing.
    fn exchange(&mut self, trace: &mut String) -> bool {
        let mut has_sent = false;
        for (from, to) in self.ways() {
            while let Some(frame) = self.nodes[from - 1].engine.next_frame(connection(from, to)) {
                if let Some(text) = self.describer.describe(&frame, connection(from, to)) {
                    *trace += &format!("n{from} → n{to} {text}\n");
                }
                deliver(&frame, &mut self.nodes[to - 1], connection(from, to), self.now_ms);
                has_sent = true;
            }
        }
        has_sent
    }

    fn show(&self, key: &str) -> String {
        let show = |(node, number): (&Node, usize)| {
            let state = node.keyspace.states().get(0, key.as_bytes());
            let table = node.engine.handles().slot_table;
            let answers = node.engine.handles().readiness.is_ready()
                && table.answers(key_slot(key.as_bytes()), Sender::Client);
            let value = node.value(key.as_bytes(), self.now_ms);
            let value = if value.is_empty() { "nil" } else { &value };
            let state = state.map_or("nothing".to_owned(), |state| describe::state(&state));
            let reply = if answers { format!("answers {value}") } else { "does not answer".into() };
            format!("n{number} {reply}, and stores {state}\n")
        };
        self.nodes.iter().zip(1..).map(show).collect()
    }
}

impl goldenscript::Runner for Cluster {
    type Command = Command;

    fn run(
        &mut self,
        command: &Command,
        _: &goldenscript::Context,
    ) -> Result<String, Box<dyn Error>> {
        let now_ms = self.now_ms;
        match command {
            Command::Cluster(groups) => {
                let start = |(group, node): (&String, u32)| {
                    let (group, sync_interval_ms) = (group.clone(), 3_600_000);
                    Node::with(
                        ReplicationSettings { group, sync_interval_ms, ..settings(node, 1) },
                        0,
                    )
                };
                self.nodes = groups.iter().zip(1..).map(start).collect();
                self.ways().into_iter().for_each(|(from, to)| self.dial(from, to));
                Cluster::run(self, 2_000);
            }
            Command::Incr(node, key) => self.nodes[node - 1].count(key.as_bytes(), now_ms),
            Command::Get(key) => return Ok(self.show(key)),
            Command::Move(on, key, group) => {
                let Node { engine, keyspace } = &mut self.nodes[on - 1];
                let slots = [key_slot(key.as_bytes())].into_iter().collect();
                engine.assign_slots(keyspace, &slots, group, at(now_ms))?;
            }
            Command::Run(ms) => return Ok(Cluster::run(self, *ms)),
        }
        Ok(String::new())
    }
}

#[test]
fn a_slot_moves() -> std::io::Result<()> {
    goldenscript::run(&mut Cluster::default(), "replication/traces/move")
}
