//! Runs the commands of a plan, and tells the oracle where each has run.

use super::clients::Client;
use super::oracle::{Author, Origin};
use super::plan::{Command, NodeIndex};
use super::room::LARGE_WINDOW_BYTES;
use super::world::World;

impl World {
    pub fn command(&mut self, client_of: NodeIndex, command: &Command) -> Result<(), String> {
        let Some(index) = self.answers(client_of, command) else { return Ok(()) };
        let now = self.now(index);
        let now_ms = now.wall_ms;
        if let (Some(process), Command::TouchPair { .. }) = (&self.nodes[index].process, command) {
            self.boots[process.number].has_touched_pair = true;
        }
        self.look_for_folded_additions(index);
        let boots = &self.boots;
        let is_leaving = self.nodes[index].is_gone;
        let Some(process) = self.nodes[index].process.as_mut().filter(|_| !is_leaving) else {
            return Ok(());
        };
        if !process.engine.handles().readiness.is_ready() {
            // The server refuses commands until the node is ready.
            return Ok(());
        }
        let is_alone = process.engine.status(now).peers.is_empty();
        let is_restarted =
            boots[..process.number].iter().any(|boot| boot.memory == boots[process.number].memory);
        self.is_pair_split |= is_restarted && matches!(command, Command::TouchPair { .. });
        let settings = process.engine.settings();
        let replica = settings.node.in_epoch(settings.epoch);
        let drain = process.engine.handles().progress.ticket();
        let origin = Origin { process: process.number, epoch: replica.epoch, drain };
        if let Command::Delivery { dice } = *command {
            return self.deliver(index, origin, dice);
        }
        let delivers_in_order = self.plan.setting.window_bytes >= LARGE_WINDOW_BYTES
            && !self.survival.has_emptied_a_group;
        let mut client = Client {
            delivers_in_order,
            keyspace: &process.keyspace,
            history: &mut self.history,
            tolerance: &self.tolerance,
            author: Author { origin, replica, now_ms: now_ms.get(), is_alone },
            last_stamp: &mut process.last_stamp,
            kept_deadlines: Vec::new(),
        };
        let (first, is_logging) = (client.history.len(), self.log.is_some());
        let done = client.run(command);
        let kept_deadlines = client.kept_deadlines;
        process.write_redo(now);
        self.note_acknowledged(index);
        for id in (first..self.history.len()).filter(|_| is_logging) {
            let text = self.history.show(id);
            self.note(|| format!("node {index} acknowledges {text}"));
        }
        done?;
        kept_deadlines
            .into_iter()
            .try_for_each(|kept| self.check_kept_deadline((index, first), kept))
    }
}
