//! Decides whether a request for this node's group is executed here or on the group's primary
//! (docs/design/primary.md).

use super::*;
use crate::request::placement::Placement;
use crate::request::queue::Queue;
use crate::table::Route;
use headcount_config::Config;
use headcount_replication::{Owners, PrimaryRoute};

pub(super) const NO_REPLICAS: &str = "NOREPLICAS Not enough good replicas to write.";
const NO_QUORUM: &str =
    "NOQUORUM no majority of the group that has the keys can be reached; nothing was done";

impl Batch<'_, '_> {
    /// The configuration, if some of the session's requests have to run on the primary.
    #[inline]
    pub(super) fn primary_config(&self, session: &Session) -> Option<&Config> {
        self.node.cluster.as_ref()?;
        self.config.last().filter(|it| it.needs_primary() && !session.execution.is_importer)
    }

    #[inline]
    pub(super) fn placement(&self, request: &ResolvedRequest<'_>, session: &Session) -> Placement {
        // Within a transaction or script, DBSIZE and its like show the node that runs them.
        let is_for_this_node = || {
            matches!(request.entry.command.route, Route::Browse(_))
                && (session.modes.read_only || session.execution.in_exec)
        };
        let known = request.placement.get();
        let placement = known.unwrap_or_else(|| match self.primary_config(session) {
            Some(config) if !is_for_this_node() => Placement::of(request, config),
            _ => Placement::default(),
        });
        request.placement.set(Some(placement));
        placement
    }

    /// Decides what becomes of a request for the primary, which must not overtake one in the
    /// session's round. If it runs here, the session's replies may have to wait for a majority.
    pub(super) fn primary_route(&self, writes: bool, session: &Session) -> PrimaryRoute {
        let Some(cluster) = &self.node.cluster else { return PrimaryRoute::Here };
        let rules = self.config.last().map(|config| config.one_address.rules).unwrap_or_default();
        let followers_min = if writes { rules.followers_min() } else { 0 };
        let route = match session.execution.in_exec {
            // A script or transaction that has begun may outlast the lease.
            true => cluster.primary.route(followers_min, 0),
            false => cluster.primary_route(followers_min),
        };
        let round = session.forwarding.round.as_ref().filter(|_| !session.execution.in_exec);
        match route {
            PrimaryRoute::Here if round.is_some_and(|it| it.has_part_in_own_group()) => {
                PrimaryRoute::Wait
            }
            PrimaryRoute::Forward(_)
                if round.is_some_and(|it| it.has_part_for(Owners::OWN_GROUP)) =>
            {
                PrimaryRoute::Wait
            }
            PrimaryRoute::Here if rules.quorum => {
                session.drains.note_as_primary(Some(cluster.progress.ticket()));
                route
            }
            _ => route,
        }
    }

    /// Whether this node is still the primary for a request whose keys it has locked.
    pub(super) fn serves_as_primary(&self, session: &Session) -> bool {
        self.primary_route(false, session) == PrimaryRoute::Here
    }

    /// Whether a request, or the transaction of EXEC, is forwarded because this node follows a
    /// primary.
    pub(super) fn is_for_another_primary(
        &self,
        request: &ResolvedRequest<'_>,
        session: &Session,
    ) -> bool {
        let placement = match &session.transaction.queue {
            Some(queue) if request.entry.is_exec() => self.placement_of_exec(queue, session),
            _ => self.placement(request, session),
        };
        placement.needs_primary && self.follows_primary(session)
    }

    pub(super) fn follows_primary(&self, session: &Session) -> bool {
        self.primary_config(session).is_some()
            && self.node.cluster.iter().any(|cluster| cluster.primary.followed().is_some())
    }

    /// The kinds of keys that a transaction uses or watches.
    pub(super) fn placement_of_exec(&self, queue: &Queue, session: &Session) -> Placement {
        let Some(config) = self.primary_config(session) else { return Placement::default() };
        let remote = session.forwarding.watch.map(|_| Placement::PRIMARY).unwrap_or_default();
        let watched = Placement::of_keys(session.watched_names(), config).join(remote);
        Placement::of_queue(queue, config).join(watched)
    }

    /// Remembers the keys that a request for this group's primary may read, for CLIENT TRACKING.
    /// Without `single-server-view`, this node invalidates them when it merges their changes.
    pub(super) fn track_forwarded(&self, request: &ResolvedRequest<'_>, session: &Session) {
        let command = request.entry.command;
        if session.remembers()
            && (command.flags.has(Flags::READONLY) || command.script.is_some())
            && !self.node.view.is_on()
        {
            request.keys().for_each(|key| self.node.tracking.reads(&session.client, key));
        }
    }

    /// Finds out which node of this group executes a request, and begins a round unless that is
    /// this one.
    pub(super) fn locate_in_group(
        &self,
        placement: Placement,
        flags: Flags,
        session: &mut Session,
    ) -> Destination {
        let Some(cluster) = self.node.cluster.as_ref().filter(|_| placement.needs_primary) else {
            return Destination::Here;
        };
        match self.primary_route(flags.has(Flags::WRITE), session) {
            PrimaryRoute::Here => Destination::Here,
            PrimaryRoute::NoQuorum => Destination::Refused(NO_QUORUM.to_owned()),
            PrimaryRoute::NoReplicas => Destination::Refused(NO_REPLICAS.to_owned()),
            PrimaryRoute::Forward(_) => {
                session.forwarding.round(&cluster.slot_table);
                Destination::Group(Owners::OWN_PRIMARY)
            }
            PrimaryRoute::Wait => {
                session.forwarding.round(&cluster.slot_table).awaits_move = true;
                Destination::Later
            }
        }
    }
}

/// Ends the session's round after a request that the primary executes on keys of both kinds. The
/// client's next request may use one of them on this node.
pub(super) fn end_round_if_mixed(placement: Placement, session: &mut Session) {
    if let Some(round) = session.forwarding.round.as_mut().filter(|_| placement.is_mixed())
        && round.has_part_for(Owners::OWN_PRIMARY)
    {
        round.part_for(Owners::OWN_PRIMARY).1.is_mixed = true;
        session.after = After::AwaitRound;
    }
}
