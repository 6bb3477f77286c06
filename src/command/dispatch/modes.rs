//! Connection modes: CLIENT REPLY, CLIENT CACHING and subscriptions.

use super::*;
use crate::request::queue::{Queue, Queued};

/// Ends the effect of CLIENT CACHING, which covers the next command or the next transaction.
pub(super) fn end_caching(session: &mut Session, planned: Planned) {
    let is_forwarded = session.forwarding.round.as_ref().is_some_and(|it| !it.requests.is_empty());
    if is_forwarded {
        // A target tracks all reads of a forwarding round or none, so the round ends with this
        // request.
        session.forwarding.is_round_caching = true;
        if matches!(session.after, After::Nothing) {
            session.after = After::AwaitForwarding;
        }
    }
    let is_client = |entry: &CommandEntry| entry.full_name.starts_with("client|");
    session.modes.caching &=
        session.transaction.queue.is_some() || planned.entry.is_some_and(is_client);
}

impl Batch<'_, '_> {
    /// Drops the cache of a client whose forwarded transaction has changed which reads are tracked.
    /// The other node has run the reads before that change.
    pub(super) fn end_late_tracking(&self, queue: &Queue, session: &mut Session) {
        let changes_tracking = |request: &Queued| {
            matches!(&*request.entry.full_name, "client|caching" | "client|tracking")
        };
        if self.node.single_server.is_on() && queue.requests().iter().any(changes_tracking) {
            session.modes.caching = false;
            self.node.tracking.invalidate_client(session.client.id);
        }
    }
}

/// Whether a RESP2 client may run the command while it is subscribed.
pub(super) fn allowed_to_subscribers(entry: &CommandEntry) -> bool {
    let flags = entry.command.flags;
    flags.has(Flags::PUSHES) || flags.has(Flags::FOR_SUBSCRIBERS)
}

/// Removes a reply that CLIENT REPLY suppresses. `before` is the reply mode from before the
/// command.
pub(super) fn silence(
    entry: &CommandEntry,
    before: ReplyMode,
    session: &mut Session,
    out: &mut Vec<u8>,
    start: usize,
) {
    if session.modes.reply == ReplyMode::On {
        return;
    }
    let is_push = entry.command.flags.has(Flags::PUSHES) && out.get(start) != Some(&b'-');
    if !is_push {
        out.truncate(start);
    }
    let said_again = entry.full_name == "client|reply";
    if before == ReplyMode::SkipNext && session.modes.reply == before && !said_again {
        session.modes.reply = ReplyMode::On;
    }
}

/// Whether the reply is turned off. CLIENT REPLY SKIP applies to one command.
pub(super) fn take_silence(session: &mut Session) -> bool {
    let silent = session.is_silent();
    if session.modes.reply == ReplyMode::SkipNext {
        session.modes.reply = ReplyMode::On;
    }
    silent
}
