//! Decides where a request is executed, by the route in its command's row, and adds it to the
//! session's round (`request/forwarding.rs`) if that is another node.

use super::routing_primary::note_placement;
use super::*;
use crate::request::forwarding::{Forwarded, Holder, Last, Part, Parts, RemoteWatch, may_write};
use crate::request::merge::Merge;
use crate::request::placement::Placement;
use crate::shared::cluster_members::client_address_of;
use crate::shared::key_cursor::ScanOrder;
use crate::shared::lua::script_to_forward;
use crate::shared::scan_options::parse_cursor;
use crate::shared::stream_keys;
use crate::table::{Browse, CommandGroup, Needs, Route, ScriptName, Split};
use headcount_base::key_slot;
use headcount_replication::{Owner, Owners, SlotPhase, SlotTable};
use headcount_resp::KnownError;
use std::sync::Arc;

pub(super) const CROSS_SLOT: &str = KnownError::CrossSlot.text();

/// Where a request has to be executed.
pub(super) enum Destination {
    Here,
    /// The destination is decided after the session's round, which the request must not overtake.
    Later,
    /// In the group with this index in the round's owners.
    Group(usize),
    /// In these groups: one for each key.
    Split(Split, Vec<usize>),
    /// In each of these groups.
    Each(Box<(Vec<usize>, Merge)>),
    /// Nowhere, for the reason that this error gives.
    Refused(String),
}

impl<'b> Batch<'b, '_> {
    /// Which keys this node answers for; `None` if it has all, also in the session's round.
    #[inline]
    pub(super) fn slot_table(&self, session: &Session) -> Option<&'b SlotTable> {
        let table = &*self.node.cluster.as_ref()?.slot_table;
        let round = session.forwarding.round.as_ref();
        (table.is_partial() || round.is_some_and(|round| round.owners.is_partial()))
            .then_some(table)
    }

    /// Whether the node still answers for the keys of a request. They may have moved away between
    /// its dispatch and the moment at which they were locked.
    #[inline]
    pub(super) fn is_still_here(&self, request: &ResolvedRequest<'_>, session: &Session) -> bool {
        let is_local = || request.placement.get().is_some_and(|it| !it.needs_primary());
        self.node.cluster.is_none()
            || is_local() && self.slot_table(session).is_none()
            || self.has_slots_and_role(request, session)
    }

    #[inline(never)]
    fn has_slots_and_role(&self, request: &ResolvedRequest<'_>, session: &Session) -> bool {
        let is_here = |table: &SlotTable| {
            let needs_all = request.entry.command.route == Route::AllGroups(Needs::All);
            (session.forwarding.is_forwarded || !needs_all)
                && request.keys().all(|key| table.answers(key_slot(key), session.sender()))
        };
        let has_role = || self.has_role(self.placement(request, session), session);
        // After MULTI only WATCH gets here with keys, and it is refused wherever they are.
        self.slot_table(session).is_none_or(is_here) && has_role() || session.is_in_transaction()
    }

    /// Whether a request, or the transaction of EXEC, has keys, and none of them is used on this
    /// node now. The session's round keeps the owners by which that was decided.
    #[cold]
    pub(super) fn has_only_remote_keys(
        &self,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
    ) -> bool {
        if self.is_for_another_primary(request, session) {
            return !self.is_linearizable(request);
        }
        if self.slot_table(session).is_none() {
            return false;
        }
        let mut slots: Vec<u16> = request.keys().map(key_slot).collect();
        if let Some(queue) = session.transaction.queue.as_ref().filter(|_| request.entry.is_exec())
        {
            for queued in queue.requests() {
                let queued = ResolvedRequest::new(queued.entry, queue.args(queued));
                slots.extend(queued.keys().map(key_slot));
            }
        }
        let is_remote = |slot: &u16| {
            !matches!(self.locate(Some(*slot), Placement::NONE, session), Destination::Here)
        };
        !slots.is_empty() && !self.is_linearizable(request) && slots.iter().all(is_remote)
    }

    /// Counts a request that needs one group to have all keys.
    pub(super) fn count_cross_slot(&self, entry: &CommandEntry) {
        self.node.cluster.iter().for_each(|cluster| cluster.cross_slot.count(entry.command.name));
    }

    #[inline]
    pub(super) fn destination(
        &mut self,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
    ) -> Destination {
        if self.node.cluster.is_none() {
            return Destination::Here;
        }
        if self.redirects_to_primary(session)
            && let Some(moved) = self.moved_to_primary(request, session)
        {
            return Destination::Refused(moved);
        }
        if !self.needs_no_primary(self.placement(request, session)) {
            return self.route(request, session);
        }
        // These are the most frequent cases of `route`.
        match (request.entry.command.route, &*request.key_arguments, self.slot_table(session)) {
            (Route::ByKey, [_], None) | (Route::Split(_), [_, ..], None) => Destination::Here,
            (Route::Local, [], _) if session.forwarding.round.is_none() => Destination::Here,
            (Route::ByKey | Route::Split(_), [key], Some(table)) => {
                let key = request.args.get(key.at).unwrap_or_default();
                self.route_slot(key_slot(key), Placement::NONE, table, session)
            }
            _ => self.route(request, session),
        }
    }

    #[inline(never)]
    fn route(&mut self, request: &ResolvedRequest<'_>, session: &mut Session) -> Destination {
        let (entry, route) = (request.entry, request.entry.command.route);
        let refusal = match route {
            Route::ByKey if request.key_arguments.len() > 1 && only_slot(request).is_none() => {
                Some(CROSS_SLOT.to_owned())
            }
            Route::Refused(reason) => Some(refusal_with_groups(entry, reason)),
            _ => None,
        };
        if refusal.is_some() {
            self.count_cross_slot(entry);
        }
        let (table, placement) = (self.slot_table(session), self.placement(request, session));
        let among_groups = match (table, refusal, route, request.keys().next()) {
            (None, .., Some(_)) => Destination::Here,
            (Some(_), Some(text), ..) => Destination::Refused(text),
            (Some(table), _, Route::Split(split), _) if only_slot(request).is_none() => {
                split_by_keys(request, split, table, session)
            }
            (Some(table), .., Some(key)) => {
                return self.route_slot(key_slot(key), placement, table, session);
            }
            // MULTI changes nothing that the requests of a round depend on.
            _ if session.forwarding.round.is_some() && entry.full_name != "multi" => {
                Destination::Later
            }
            _ if session.forwarding.is_forwarded => {
                self.route_for_other_group(route, placement, session)
            }
            _ => self.route_without_keys(request, placement, session),
        };
        match among_groups {
            Destination::Here => self.locate(None, placement, session),
            // This node's piece must not overtake what the round has for the primary.
            Destination::Split(..)
                if session
                    .forwarding
                    .round
                    .iter()
                    .any(|it| it.has_part_for(Owners::OWN_PRIMARY)) =>
            {
                Destination::Later
            }
            other => other,
        }
    }

    /// Finds the groups for a request without keys. This node's own piece goes through a link
    /// within its thread, whose other end forwards it to the primary if that is needed.
    fn route_without_keys(
        &self,
        request: &ResolvedRequest<'_>,
        placement: Placement,
        session: &mut Session,
    ) -> Destination {
        let Some(cluster) = &self.node.cluster else { return Destination::Here };
        let table = &*cluster.slot_table;
        let covers_groups = table.is_partial()
            && placement.needs_primary()
            && self.config.last().is_some_and(|config| config.has_single_server_view());
        let route = request.entry.command.route;
        // The cache of a primary that does not answer can wait for a later script.
        let adds_primary = !placement.needs_primary()
            && self.follows_primary(session)
            && !cluster.primary.is_unserved();
        if covers_groups && matches!(route, Route::Browse(_)) {
            self.node.single_server.note_sum_asked();
        }
        let merge = match route {
            Route::AllGroups(needs) if table.is_partial() || adds_primary => Merge::Alike(needs),
            _ if !covers_groups => return Destination::Here,
            Route::Browse(Browse::Sum) => Merge::Sum,
            Route::Browse(Browse::Union) => Merge::Union,
            Route::Browse(Browse::Random) => Merge::Random,
            Route::Browse(Browse::Cursor) => return route_cursor(request, table, session),
            _ => return Destination::Here,
        };
        let groups = 0..session.forwarding.round(table).owners.groups.len();
        let groups = groups.chain(adds_primary.then_some(Owners::OWN_PRIMARY)).collect();
        Destination::Each(Box::new((groups, merge)))
    }

    fn route_slot(
        &mut self,
        slot: u16,
        placement: Placement,
        table: &SlotTable,
        session: &mut Session,
    ) -> Destination {
        let located = self.locate(Some(slot), placement, session);
        let group = match located {
            Destination::Group(group) if group != Owners::OWN_PRIMARY => group,
            _ => return located,
        };
        match self.redirection(slot, group, table, session) {
            Some(address) => Destination::Refused(format!("MOVED {slot} {address}")),
            None => located,
        }
    }

    /// Where a client has to ask for a slot itself; `None` if the node forwards its commands. While
    /// the slot is handed over, the other node may not have heard of it.
    fn redirection(
        &mut self,
        slot: u16,
        group: usize,
        table: &SlotTable,
        session: &Session,
    ) -> Option<String> {
        if !(session.may_be_redirected()
            && self.config.get(&self.node.config).cluster_member.redirects)
            || table.slot_map().assignment(slot).phase() == SlotPhase::HandingOver
        {
            return None;
        }
        let owners = &session.forwarding.round.as_ref()?.owners;
        client_address_of(self.node, session, owners.name(group))
    }

    /// Handles a request that this node does not execute now. `out` has the replies of the batch.
    pub(super) fn dispatch_elsewhere(
        &mut self,
        request: &ResolvedRequest<'_>,
        destination: Destination,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        let ResolvedRequest { entry, args, .. } = *request;
        let parts = match destination {
            Destination::Here | Destination::Later => return session.after = After::Repeat,
            Destination::Refused(text) => {
                if !take_silence(session) {
                    ReplyWriter::new(out, session.protocol).error(&text);
                }
                self.thread_stats.rejected(entry.index);
                return self.node.stats.error(&text);
            }
            Destination::Group(group) => self.add_whole(request, group, session),
            Destination::Split(split, groups) => add_split(request, split, &groups, session),
            Destination::Each(each) => add_for_each(request, *each, session),
        };
        let silent = take_silence(session);
        let (Some(round), Some(parts)) = (&mut session.forwarding.round, parts) else { return };
        // The statistics count the command when this node executes its own piece.
        let is_own = |part: &usize| round.parts[*part].group == Owners::OWN_GROUP;
        if !matches!(&parts, Parts::Several(several) if several.0.iter().any(is_own)) {
            self.stopwatch.before(entry, false, self.thread_stats);
            self.stopwatch.after(entry, false, false, self.thread_stats);
        }
        round.requests.push(Forwarded { entry, position: out.len(), silent, parts });
        if self.node.monitors.any() && !entry.command.flags.has(Flags::ADMIN) {
            self.feed_monitors(entry, session, args);
        }
    }

    /// Adds a request that one group executes to the session's round.
    fn add_whole(
        &self,
        request: &ResolvedRequest<'_>,
        group: usize,
        session: &mut Session,
    ) -> Option<Parts> {
        let ResolvedRequest { entry, args, .. } = *request;
        if group == Owners::OWN_PRIMARY {
            self.track_forwarded(request, session);
        }
        let (may_block, placement) = (may_block(request), self.placement(request, session));
        let resumes = may_block && placement.needs_primary();
        let round = session.forwarding.round.as_mut()?;
        let (index, part) = round.part_for(group);
        part.resumes = resumes;
        part.push(args.iter(), may_write(entry));
        self.note_script(entry, args, part);
        note_placement(placement, group, session);
        let round = session.forwarding.round.as_mut()?;
        if may_block {
            (round.last, session.after) = (Last::Blocking, After::AwaitForwarding);
        } else if entry.command.group == CommandGroup::Transactions {
            (round.last, session.after) = (Last::Watch, After::AwaitForwarding);
            for slot in request.keys().map(key_slot) {
                let first = RemoteWatch { slot, other_slot: None, holder: Holder::Pending };
                let watch = session.forwarding.watch.get_or_insert(first);
                watch.other_slot = watch.other_slot.or((watch.slot != slot).then_some(slot));
            }
        }
        Some(Parts::One(index))
    }

    /// Records the script or function that the other node needs for a request, if there is one.
    #[inline]
    pub(super) fn note_script(&self, entry: &CommandEntry, args: Args<'_>, part: &mut Part) {
        let Some(name) = entry.command.script else { return };
        part.calls_functions |= name == ScriptName::Function;
        let script = args.get(1).and_then(|word| script_to_forward(self.node, name, word));
        let is_new = |script: &_| !part.scripts.iter().any(|known| Arc::ptr_eq(known, script));
        if let Some(script) = script.filter(is_new) {
            part.scripts.push(script);
        }
    }
}

/// Finds the group in which a SCAN of all groups goes on.
fn route_cursor(
    request: &ResolvedRequest<'_>,
    table: &SlotTable,
    session: &mut Session,
) -> Destination {
    let (cursor, slot_map) = (parse_cursor(&request.args[1]).unwrap_or(0), table.slot_map());
    let name = ScanOrder::of_cluster(&slot_map).group_of(cursor);
    match session.forwarding.round(table).owners.groups.iter().position(|known| known == name) {
        Some(Owners::OWN_GROUP) => Destination::Here,
        Some(group) => Destination::Group(group),
        None => Destination::Later,
    }
}

/// The slot of a request's keys; `None` if they are in several, or there are none.
fn only_slot(request: &ResolvedRequest<'_>) -> Option<u16> {
    let mut slots = request.keys().map(key_slot);
    slots.next().filter(|first| slots.all(|slot| slot == *first))
}

/// The error for a command that needs one group to have all keys.
pub(super) fn refusal_with_groups(entry: &CommandEntry, reason: &str) -> String {
    let name = entry.command.name.to_ascii_uppercase();
    format!("ERR {name} is not allowed while several groups of nodes divide the keys: {reason}")
}

/// Whether a request may wait for a key.
pub(super) fn may_block(request: &ResolvedRequest<'_>) -> bool {
    let command = request.entry.command;
    command.flags.has(Flags::BLOCKING)
        && (command.group != CommandGroup::Stream
            || stream_keys::timeouts(request.args).next().is_some())
}

/// Finds the group of each key of a request.
fn split_by_keys(
    request: &ResolvedRequest<'_>,
    split: Split,
    table: &SlotTable,
    session: &mut Session,
) -> Destination {
    if !(request.args.len() - 1).is_multiple_of(split.step()) {
        let name = &request.entry.full_name;
        return Destination::Refused(format!("ERR wrong number of arguments for '{name}' command"));
    }
    if request.keys().all(|key| session.runs_here(key_slot(key), table)) {
        return Destination::Here;
    }
    let sender = session.sender();
    let round = session.forwarding.round(table);
    let group_of = |key| match round.owners.of(key_slot(key), sender) {
        Owner::ThisNode => Some(Owners::OWN_GROUP),
        Owner::Group(group) => Some(group),
        Owner::Settling => None,
    };
    let Some(groups) = request.keys().map(group_of).collect::<Option<Vec<usize>>>() else {
        round.awaits_move = true;
        return Destination::Later;
    };
    match groups[..] {
        [first, ..] if groups.iter().any(|group| *group != first) => {
            Destination::Split(split, groups)
        }
        [Owners::OWN_GROUP, ..] | [] => Destination::Later,
        [only, ..] => Destination::Group(only),
    }
}

/// Adds a piece with its keys for each of `groups` to the session's round.
fn add_split(
    request: &ResolvedRequest<'_>,
    split: Split,
    groups: &[usize],
    session: &mut Session,
) -> Option<Parts> {
    let (round, args) = (session.forwarding.round.as_mut()?, request.args);
    let (mut pieces, mut sources) = (Vec::<(usize, Vec<&[u8]>)>::new(), Vec::new());
    for (group, at) in groups.iter().zip((1..args.len()).step_by(split.step())) {
        let known = pieces.iter().position(|(known, _)| known == group);
        let piece = known.unwrap_or_else(|| {
            pieces.push((*group, args.first(1).iter().collect()));
            pieces.len() - 1
        });
        pieces[piece].1.extend(args.from(at).first(split.step()).iter());
        sources.push(piece);
    }
    let add = |(group, words): (usize, Vec<&[u8]>)| {
        let (index, part) = round.part_for(group);
        part.push(words.into_iter(), may_write(request.entry));
        index
    };
    let parts = pieces.into_iter().map(add).collect();
    let merge = match split {
        Split::Sum => Merge::Sum,
        Split::Values => Merge::Values(sources),
        Split::Triples => Merge::Results(sources),
        Split::Pairs => Merge::Alike(Needs::All),
    };
    Some(Parts::Several(Box::new((parts, merge))))
}

/// Adds a request for each of `groups` to the session's round.
fn add_for_each(
    request: &ResolvedRequest<'_>,
    (groups, merge): (Vec<usize>, Merge),
    session: &mut Session,
) -> Option<Parts> {
    let round = session.forwarding.round.as_mut()?;
    let add = |group| {
        let (index, part) = round.part_for(group);
        part.push(request.args.iter(), may_write(request.entry));
        index
    };
    let parts = groups.into_iter().map(add).collect();
    session.after = After::AwaitForwarding;
    Some(Parts::Several(Box::new((parts, merge))))
}
