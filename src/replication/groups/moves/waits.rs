//! Tells operators why slots do not move on.

use super::{MoveFacts, MoveProgress, Moves};
use headcount_base::{MonoMs, NodeId};

impl Moves {
    /// Describes for operators what the moves are waiting for.
    pub(crate) fn waits_for(&self, facts: &impl MoveFacts) -> Vec<String> {
        if !facts.slot_map().is_moving() {
            return Vec::new();
        }
        let mut awaited = Vec::new();
        let mut wait_for = |what: &str, is_done: &dyn Fn(NodeId) -> bool| {
            let late = facts.others().filter(|node| !is_done(*node));
            awaited.extend(late.map(|node| format!("node {node:08x} {what}")));
        };
        let Some(exchange) = self.step.exchange() else {
            wait_for("to be back", &|node| facts.is_up(node));
            wait_for("to fetch its keys", &|node| !facts.is_up(node) || !facts.is_copying(node));
            if self.is_copying(facts) {
                wait_for("to send its keys", &|it| {
                    !facts.is_up(it) || facts.has_compared(it, MonoMs::ZERO)
                });
            }
            if awaited.is_empty() {
                awaited.push("all nodes to hear of the move".to_owned());
            }
            return awaited;
        };
        if exchange.fetched_in.is_none() {
            wait_for("to send its keys", &|node| facts.has_compared(node, exchange.since_ms));
        }
        let has_batch = |node| facts.has_batch(node, exchange.last_batch);
        wait_for("to confirm this node's writes", &has_batch);
        let has_exchanged = |node| facts.has_reached(node, MoveProgress::Exchanged);
        wait_for("to have exchanged its keys", &has_exchanged);
        awaited
    }
}
