//! Reports commands to the slow log, the latency monitor, HOTKEYS and MONITOR.

use super::*;
use crate::dispatch::monitor_line;
use crate::request::redaction::shown;
use headcount_node::Cost;

/// Length of a line ending.
const CRLF: usize = 2;

impl Batch<'_, '_> {
    pub(super) fn note_if_slow(
        &mut self,
        entry: &CommandEntry,
        session: &Session,
        args: Args<'_>,
        elapsed: Duration,
    ) {
        let config = self.config.get(&self.node.config);
        let elapsed_us = u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX);
        let slower = u64::try_from(config.slowlog.slower_than_us)
            .is_ok_and(|threshold_us| elapsed_us >= threshold_us);
        let unix_seconds = self.now_ms / 1000;
        if slower && !entry.command.flags.has(Flags::SKIP_SLOWLOG) && !session.execution.is_own {
            let max_len = usize::try_from(config.slowlog.max_len).unwrap_or(usize::MAX);
            let shown = shown(entry, args);
            let words = shown.into_iter();
            self.node.slowlog.record(max_len, unix_seconds, elapsed_us, words, &session.client);
        }
        let (elapsed_ms, threshold_ms) = (elapsed_us / 1000, config.latency.monitor_threshold_ms);
        if threshold_ms != 0 && elapsed_ms >= threshold_ms {
            let fast = entry.command.flags.has(Flags::FAST);
            let event = if fast { "fast-command" } else { "command" };
            let latency_ms = u32::try_from(elapsed_ms).unwrap_or(u32::MAX);
            self.node.latency.record(event, unix_seconds, latency_ms);
        }
    }

    /// Adds the cost of a command to its keys, for HOTKEYS.
    pub(super) fn note_keys(
        &self,
        request: &ResolvedRequest<'_>,
        elapsed: Duration,
        reply_bytes: usize,
    ) {
        let request_bytes = request_len(request.args);
        let cpu_us = u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX);
        let cost = Cost { cpu_us, net_bytes: (request_bytes + reply_bytes) as u64 };
        self.node.hot_keys.record(request.keys(), cost, self.now_ms);
    }

    /// Sends a script to MONITOR before it runs, so that it precedes the commands that it calls.
    pub(super) fn show_script(&self, entry: &CommandEntry, session: &Session, args: Args<'_>) {
        let is_script = entry.command.reach == Reach::Script;
        if is_script && hidden_from_monitors(entry) && self.node.monitors.any() {
            self.feed_monitors(entry, session, args);
        }
    }

    pub(super) fn feed_monitors(&self, entry: &CommandEntry, session: &Session, args: Args<'_>) {
        if session.forwarding.is_own_part() || session.execution.is_own {
            return;
        }
        let words = shown(entry, args);
        let client = (!session.execution.in_script).then_some(&*session.client);
        let line = monitor_line::line(clock::since_epoch(), session.db, client, &words);
        self.node.monitors.feed(&line);
    }
}

/// Whether MONITOR hides the command. Redis considers administrative commands too dangerous to
/// show.
pub(super) fn hidden_from_monitors(entry: &CommandEntry) -> bool {
    let flags = entry.command.flags;
    flags.has(Flags::SKIP_MONITOR) || flags.has(Flags::ADMIN)
}

/// Length of a command as an array of bulk strings, which Redis counts as its network bytes.
fn request_len(args: Args<'_>) -> usize {
    let header =
        |number: usize| "*".len() + number.checked_ilog10().unwrap_or(0) as usize + 1 + CRLF;
    header(args.len())
        + args.iter().map(|word| header(word.len()) + word.len() + CRLF).sum::<usize>()
}
