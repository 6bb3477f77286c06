//! Dispatch of SYNCED (docs/design/synced.md).
//!
//! The command within the request is admitted and routed as if it had come alone. If another node
//! executes it, that node gets the wrapper too. If this node does, the connection waits, and then
//! dispatches the request again with the outcome in its session.

use super::routing::may_block;
use super::*;
use crate::request::forwarding::{Parts, may_write};
use crate::request::synced::{AwaitSynced, SyncedOutcome, WRAPPER_WORDS, timeout_ms};
use crate::table::CommandGroup;

const SEVERAL_GROUPS: &str = "CROSSSLOT SYNCED cannot write to the keys of several groups";
const CANNOT_WAIT: &str = "ERR SYNCED needs a connection";

/// Why a request is refused, with the command that the statistics count it for.
type Refused = (Option<&'static CommandEntry>, Refusal);

impl Batch<'_, '_> {
    #[cold]
    pub(super) fn execute_synced(
        &mut self,
        wrapper: &ResolvedRequest<'_>,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        let (outcome, start) = (session.synced.take(), out.len());
        let dispatched = self.dispatch_wrapped(wrapper, outcome.as_deref(), session, out);
        self.note_last(wrapper.entry, session);
        match (dispatched, &session.after) {
            (Err((entry, refusal)), _) => {
                self.refuse(entry, refusal, session, out);
                if take_silence(session) {
                    out.truncate(start);
                }
            }
            (Ok(()), After::Repeat) => return session.synced = outcome,
            (Ok(()), After::AwaitSynced(_)) => return,
            (Ok(()), _) => {
                self.stopwatch.before(wrapper.entry, false, self.thread_stats);
                self.stopwatch.after(wrapper.entry, false, false, self.thread_stats);
            }
        }
        session.synced = outcome.filter(|it| it.requests > 1).map(|mut it| {
            it.requests -= 1;
            it
        });
    }

    fn dispatch_wrapped(
        &mut self,
        wrapper: &ResolvedRequest<'_>,
        outcome: Option<&SyncedOutcome>,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) -> Result<(), Refused> {
        let refused = |text: String| (Some(wrapper.entry), Refusal::Error(text.into_bytes()));
        let timeout_ms = timeout_ms(wrapper.args).map_err(refused)?;
        let args = wrapper.args.from(WRAPPER_WORDS);
        let request = ResolvedRequest::new(resolve(args, None)?, args);
        self.admit(&request, session)?;
        check_wrappable(&request).map_err(refused)?;
        if self.is_linearizable(&request) {
            self.submit_linearizable(&request, session, out);
            return Ok(());
        }
        let as_primary = session.drains.as_primary.get();
        match self.destination(&request, session) {
            Destination::Here => {}
            Destination::Split(..) if may_write(request.entry) => {
                return Err(refused(SEVERAL_GROUPS.to_owned()));
            }
            elsewhere => {
                self.forward_wrapped(wrapper.args, &request, elsewhere, session, out);
                return Ok(());
            }
        }
        if let Some(cluster) = &self.node.cluster {
            let hand_overs = cluster.slot_table.owners().hand_overs;
            let Some(outcome) =
                outcome.filter(|it| it.error.is_some() || it.hand_overs == hand_overs)
            else {
                // The command has not run, so no majority has to confirm it.
                session.drains.as_primary.set(as_primary);
                return begin_wait(wrapper.args, timeout_ms, session).map_err(refused);
            };
            if let Some(error) = &outcome.error {
                session.drains.as_primary.set(as_primary);
                return Err(refused(error.clone()));
            }
        }
        self.run_wrapped(wrapper.args, &request, session, out);
        Ok(())
    }

    fn run_wrapped(
        &mut self,
        wrapper: Args<'_>,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        let (start, mode) = (out.len(), session.modes.reply);
        self.run_here(request, session, out);
        if let After::AwaitScript { request, .. } = &mut session.after {
            request.wrapper = Some(wrapper.to_words());
        }
        if !matches!(session.after, After::Repeat) {
            silence(request.entry, mode, session, out, start);
        }
    }

    /// Adds a request to the session's round, with the wrapper around each of its pieces.
    fn forward_wrapped(
        &mut self,
        wrapper: Args<'_>,
        request: &ResolvedRequest<'_>,
        destination: Destination,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        let earlier = session.forwarding.round.as_ref().map_or(0, |round| round.requests.len());
        self.dispatch_elsewhere(request, destination, session, out);
        let Some(round) = &mut session.forwarding.round else { return };
        let parts = match round.requests.get(earlier).map(|forwarded| &forwarded.parts) {
            None => &[],
            Some(Parts::One(part)) => std::slice::from_ref(part),
            Some(Parts::Several(several)) => &several.0[..],
        };
        for part in parts {
            round.parts[*part].wrap_last(wrapper.first(WRAPPER_WORDS));
        }
    }
}

fn begin_wait(wrapper: Args<'_>, timeout_ms: u64, session: &mut Session) -> Result<(), String> {
    if !session.can_repeat() {
        return Err(CANNOT_WAIT.to_owned());
    }
    let (request, silent) = (wrapper.to_words(), take_silence(session));
    session.after = After::AwaitSynced(Box::new(AwaitSynced { request, timeout_ms, silent }));
    Ok(())
}

/// Refuses a command that does not name the keys to wait for, or that has an effect later on.
fn check_wrappable(request: &ResolvedRequest<'_>) -> Result<(), String> {
    let command = request.entry.command;
    let why = match command.reach {
        Reach::Wrapped => "which is a wrapper itself",
        _ if command.group == CommandGroup::Transactions => "which belongs to a transaction",
        _ if may_block(request) => "which may block",
        _ if request.key_arguments.is_empty() => "which names no key",
        _ => return Ok(()),
    };
    Err(format!("ERR SYNCED cannot run '{}', {why}", request.entry.full_name))
}
