//! Decides where a transaction is executed, and forwards it.
//!
//! The node that has the keys runs the commands on keys, as one transaction. If that succeeds, the
//! client's node runs the commands that concern the connection or the node, and puts all replies in
//! the order of the queue.

use super::routing::{CROSS_SLOT, refusal_with_groups};
use super::routing_primary::note_placement;
use super::*;
use crate::request::forwarding::{Forwarded, Holder, Last, Parts};
use crate::request::queue::{Queue, Queued};
use crate::request::shared_users;
use headcount_base::key_slot;
use headcount_replication::Owners;
use headcount_resp::items;
use headcount_store::WatchedKey;

/// Where a transaction has to run.
pub(super) enum ExecDestination {
    Here,
    /// The destination is decided after the session's round, which the transaction must not
    /// overtake.
    Later,
    /// In the group with this index in the round's owners.
    Group(usize),
    /// Nowhere, because changes of its watched keys may have gone unnoticed.
    WatchLost,
    /// Nowhere, for the reason that this error gives.
    Refused(String),
}

impl Batch<'_, '_> {
    /// Decides where a transaction has to run.
    pub(super) fn destination_of_exec(
        &self,
        exec: &CommandEntry,
        queue: &Queue,
        session: &mut Session,
    ) -> ExecDestination {
        if self.node.cluster.is_none() {
            return ExecDestination::Here;
        }
        match shared_users::check_queue(queue, session) {
            Ok(true) => {}
            Ok(false) => return ExecDestination::Later,
            Err(text) => return ExecDestination::Refused(text.to_owned()),
        }
        let (slot, refusal) = self.slot_of(exec, queue, session);
        let is_remote_watch = session.forwarding.watch.is_some();
        let table = self.slot_table(session);
        // Only commands on keys can run while earlier ones are in progress.
        if session.forwarding.round.as_ref().is_some_and(|it| !it.requests.is_empty())
            && (is_remote_watch || queue.requests().iter().any(Queued::stays_local))
        {
            return ExecDestination::Later;
        }
        let destination =
            self.locate(table.and(slot), self.placement_of_exec(queue, session), session);
        match (table.and(refusal), destination) {
            (Some(text), _) | (_, Destination::Refused(text)) => ExecDestination::Refused(text),
            (_, Destination::Here) if is_remote_watch => ExecDestination::WatchLost,
            (_, Destination::Here) => ExecDestination::Here,
            (_, Destination::Group(group)) if self.loses_watch(group, session) => {
                ExecDestination::WatchLost
            }
            (_, Destination::Group(group)) => destination_in(group, queue, session),
            _ => ExecDestination::Later,
        }
    }

    /// Whether a transaction for another node has to fail because of keys that are watched here.
    /// Local keys are always watched here, and are checked now.
    fn loses_watch(&self, group: usize, session: &Session) -> bool {
        let placer = self.placer(session).filter(|_| group == Owners::OWN_PRIMARY);
        session.watches()
            && (placer.is_none_or(|it| it.place_watch(session.watched_names()).needs_primary())
                || session.client.watch().has_changed())
    }

    /// Returns the slot of a transaction's keys, and why it is refused if there are several groups.
    fn slot_of(
        &self,
        exec: &CommandEntry,
        queue: &Queue,
        session: &Session,
    ) -> (Option<u16>, Option<String>) {
        let (mut first, mut has_several) = (None, false);
        let mut note = |slot| has_several |= *first.get_or_insert(slot) != slot;
        session.watched_slots().for_each(&mut note);
        for request in queue.requests() {
            if let Some(reason) = request.entry.command.route.refusal_when_nested() {
                self.count_cross_slot(request.entry);
                return (None, Some(refusal_with_groups(request.entry, reason)));
            }
            let request = ResolvedRequest::new(request.entry, queue.args(request));
            request.keys().map(key_slot).for_each(&mut note);
        }
        if has_several {
            self.count_cross_slot(exec);
            return (None, Some(CROSS_SLOT.to_owned()));
        }
        (first, None)
    }

    /// Whether the node still answers for all keys of a transaction, which it has just locked.
    pub(super) fn has_keys_of(
        &self,
        queue: &Queue,
        watched: &[WatchedKey],
        session: &Session,
    ) -> bool {
        if let Some(placer) = self.placer(session) {
            let watched = placer.place_watch(watched.iter().map(|it| it.key().name));
            if !self.has_role(placer.place_queue(queue).join(watched), session) {
                return false;
            }
        }
        let Some(table) = self.slot_table(session) else { return true };
        let is_elsewhere = |request: &Queued, args: Args<'_>| {
            !self.is_still_here(&ResolvedRequest::new(request.entry, args), session)
        };
        let is_here = |key: &WatchedKey| table.answers(key_slot(key.key().name), session.sender());
        watched.iter().all(is_here) && !queue.any(is_elsewhere)
    }

    /// Adds a transaction to the session's round. `position` is the length of the batch's replies.
    /// Returns the queue unless the round needs it.
    pub(super) fn forward_transaction(
        &self,
        exec: &'static CommandEntry,
        mut queue: Box<Queue>,
        (group, position): (usize, usize),
        session: &mut Session,
    ) -> Option<Box<Queue>> {
        let (silent, placement) = (take_silence(session), self.placement_of_exec(&queue, session));
        if group == Owners::OWN_PRIMARY {
            queue.address_to_primary();
            for request in queue.requests().iter().filter(|_| session.remembers()) {
                self.track_forwarded(
                    &ResolvedRequest::new(request.entry, queue.args(request)),
                    session,
                );
            }
        }
        let watched_on = match session.forwarding.watch.map(|watch| watch.holder) {
            Some(Holder::Channel(channel)) => Some(channel),
            _ => None,
        };
        let Some(round) = &mut session.forwarding.round else { return Some(queue) };
        let (index, part) = round.part_for(group);
        part.push_transaction(&queue, exec);
        for request in queue.requests() {
            self.note_script(request.entry, queue.args(request), part);
        }
        round.requests.push(Forwarded { entry: exec, position, silent, parts: Parts::One(index) });
        let (rest, spare) = match queue.requests().iter().any(Queued::stays_local) {
            true => (Some(queue), None),
            false => (None, Some(queue)),
        };
        if watched_on.is_some() || rest.is_some() {
            (round.last, session.after) =
                (Last::Transaction { watched_on, rest }, After::AwaitForwarding);
        }
        note_placement(placement, group, session);
        spare
    }

    /// Runs the commands of a forwarded transaction that stay on this node, and appends the reply
    /// of EXEC to `out`. `remote` is the array with which the other node has answered.
    pub fn finish_transaction(
        &mut self,
        queue: &Queue,
        remote: &[u8],
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        ReplyWriter::new(out, session.protocol).array(queue.requests().len());
        let (mut replies, mut after) = (items(remote), After::Nothing);
        session.execution.in_exec = true;
        for request in queue.requests() {
            let reply = if request.goes_with_keys() { replies.next() } else { None };
            if request.stays_local() {
                self.run_queued(request, queue.args(request), session, None, out);
                after.absorb(&mut session.after);
            } else if session.modes.reply != ReplyMode::Off {
                out.extend_from_slice(reply.unwrap_or(b"$-1\r\n"));
            }
        }
        (session.execution.in_exec, session.after) = (false, after);
        self.end_late_tracking(queue, session);
    }
}

/// Checks whether a transaction can run in another group.
fn destination_in(group: usize, queue: &Queue, session: &Session) -> ExecDestination {
    // The commands on keys run first, and so would not see the new user or protocol.
    let logs_in = |request: &&Queued| request.entry.command.flags.has(Flags::NO_AUTH);
    if let Some(request) = queue.requests().iter().find(logs_in) {
        let name = request.entry.command.name.to_ascii_uppercase();
        let owner = if group == Owners::OWN_PRIMARY { "the primary" } else { "another group" };
        return ExecDestination::Refused(format!(
            "{name} cannot be part of a transaction on keys of {owner}. Send it before MULTI"
        ));
    }
    match session.forwarding.watch.map(|watch| watch.holder) {
        None | Some(Holder::Channel(_)) => ExecDestination::Group(group),
        Some(Holder::Pending | Holder::Lost) => ExecDestination::WatchLost,
    }
}
