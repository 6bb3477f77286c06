//! What a connection does for SYNCED, on a simulated node.

use crate::simulator::plan::NodeIndex;
use crate::simulator::world::{Event, World};
use headcount_base::key_slot;
use headcount_replication::{Sender, SyncedCall};

/// The timeout of each call.
const TIMEOUT_MS: u64 = 2_000;

/// A call that waits on a node.
pub struct Call {
    pub node: NodeIndex,
    pub key: String,
    process: usize,
    hand_overs: u64,
    until_ms: u64,
    call: SyncedCall,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    Waiting,
    /// The command runs now.
    Passed,
    /// The call has timed out, its node has ended, or it has to be dispatched again.
    Failed,
}

/// Whether a node would execute a command on a key now, for a client or for another node.
pub fn serves(world: &World, node: NodeIndex, key: &str) -> bool {
    let process = world.nodes[node].process.as_ref().filter(|_| !world.is_paused(node));
    process.is_some_and(|it| {
        it.engine.handles().readiness.is_ready()
            && it.engine.handles().slot_table.answers(key_slot(key.as_bytes()), Sender::Peer)
    })
}

impl Call {
    /// Begins a call, if the node serves the key.
    pub fn begin(world: &mut World, node: NodeIndex, key: &str) -> Option<Call> {
        let (now_ms, is_served) = (world.now_ms, serves(world, node, key));
        let process = world.nodes[node].process.as_mut().filter(|_| is_served)?;
        let call = Call {
            node,
            key: key.to_owned(),
            process: process.number,
            hand_overs: process.engine.handles().slot_table.owners().hand_overs,
            until_ms: now_ms + TIMEOUT_MS,
            call: process.engine.handles().synced_calls.begin(),
        };
        process.wake_ms = now_ms;
        world.at(now_ms, Event::Wake(node));
        Some(call)
    }

    /// Says what the call waits for.
    pub fn describe(&self) -> String {
        format!("on node {}: {:?}", self.node, self.call.missing())
    }

    pub fn progress(&self, world: &World) -> Progress {
        let process = world.nodes[self.node].process.as_ref();
        let Some(process) = process.filter(|it| it.number == self.process) else {
            return Progress::Failed;
        };
        let has_stayed = process.engine.handles().slot_table.owners().hand_overs == self.hand_overs;
        match self.call.is_passed() {
            _ if world.is_paused(self.node) => Progress::Waiting,
            true if has_stayed && serves(world, self.node, &self.key) => Progress::Passed,
            false if world.now_ms < self.until_ms => Progress::Waiting,
            _ => Progress::Failed,
        }
    }
}
