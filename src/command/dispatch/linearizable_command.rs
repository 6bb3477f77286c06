//! Dispatch of commands on linearizable keys. Consecutive ones in a pipeline are submitted as one
//! batch.

use super::*;

impl Batch<'_, '_> {
    /// Whether a command has a linearizable key.
    pub(super) fn is_linearizable(&self, request: &ResolvedRequest<'_>) -> bool {
        let consensus = self.node.consensus.as_ref();
        consensus.is_some_and(|consensus| {
            linearizable::prefix(consensus, request).is_some()
                && !linearizable::renames_out(consensus, request)
        })
    }

    /// Whether the command must wait for the replies to earlier commands on linearizable keys,
    /// because it cannot join them.
    #[inline]
    pub fn must_wait(&self, planned: Planned, session: &Session, args: Args<'_>) -> bool {
        let After::AwaitLinearizable(pending) = &session.after else { return false };
        let joins = |entry: &'static CommandEntry| {
            pending.is_open() && self.is_linearizable(&ResolvedRequest::new(entry, args))
        };
        !planned.entry.is_some_and(joins)
    }

    /// Adds the command to the session's batch. If it is invalid, writes the error to `out`.
    pub(super) fn submit_linearizable(
        &mut self,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        let ResolvedRequest { entry, args, .. } = *request;
        self.stopwatch.before(entry, false, self.thread_stats);
        let silent = take_silence(session);
        let now_ms = headcount_node::clock::unix_ms();
        let asked = linearizable::ask(session, entry, args, now_ms, silent);
        if !silent && let Err(CommandError::Reply(text)) = &asked {
            ReplyWriter::new(out, session.protocol).error(text);
            self.node.stats.error(text);
        }
        self.stopwatch.after(entry, false, asked.is_err(), self.thread_stats);
        if self.node.monitors.any() && !showing::hidden_from_monitors(entry) {
            self.feed_monitors(entry, session, args);
        }
    }
}
