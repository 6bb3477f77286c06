//! Measures the time from a write until all present nodes show it.

use super::balancer::Balancer;
use super::cluster::{Answer, Command};
use std::io;

const KEY: &str = "lag";

/// A write that some nodes have not shown yet.
pub struct Probe {
    /// The value, which is greater than that of all earlier probes.
    value: u64,
    written_ms: u64,
    lacking: Vec<usize>,
    /// When to read next. The pauses grow with the lag, so that reading costs the nodes little.
    pub due_ms: u64,
}

impl Probe {
    pub fn write(balancer: &mut Balancer<'_>) -> io::Result<Probe> {
        let value = balancer.now_ms();
        balancer.call(0, KEY, Command::Set { value: &value.to_string(), ttl_s: None })?;
        let written_ms = balancer.now_ms();
        Ok(Probe { value, written_ms, lacking: balancer.present_nodes(), due_ms: written_ms + 1 })
    }

    /// Reads the key on the nodes that lacked the write. Returns whether all show it now.
    pub fn poll(&mut self, balancer: &mut Balancer<'_>) -> io::Result<bool> {
        let (present, lacking) = (balancer.present_nodes(), std::mem::take(&mut self.lacking));
        for node in lacking.into_iter().filter(|node| present.contains(node)) {
            let sent_ms = balancer.now_ms();
            match balancer.cluster.call(node, &[(KEY, Command::Get)])? {
                Answer::Replies(replies) if replies[0].count() >= self.value => {}
                _ => self.lacking.push(node),
            }
            balancer.note_wait(sent_ms);
        }
        self.due_ms = balancer.now_ms() + 1 + self.age_ms(balancer) / 10;
        Ok(self.lacking.is_empty())
    }

    pub fn age_ms(&self, balancer: &Balancer<'_>) -> u64 {
        balancer.now_ms() - self.written_ms
    }
}
