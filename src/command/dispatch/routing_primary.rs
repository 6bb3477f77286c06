//! Decides whether a request for this node's group is executed here or on the group's primary
//! (docs/design/primary.md).

use super::target::PrimaryUse;
use super::*;
use crate::request::merge::Merge;
use crate::request::placement::Placement;
use crate::request::queue::Queue;
use crate::table::Route;
use headcount_config::Config;
use headcount_replication::Owners;
use headcount_replication::forwarding::Target;

impl Batch<'_, '_> {
    /// The configuration, if some of the session's requests have to run on the primary.
    #[inline]
    pub(super) fn primary_config(&self, session: &Session) -> Option<&Config> {
        self.node.cluster.as_ref()?;
        self.config.last().filter(|it| it.needs_primary() && !session.execution.is_own)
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

    /// Whether this node is still the primary for a request whose keys it has locked.
    pub(super) fn serves_as_primary(&self, session: &Session) -> bool {
        self.target(None, PrimaryUse::Read, session) == Target::Here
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

    /// Finds the nodes for a forwarded request without keys. Another group reaches this one through
    /// a node of its own region, but its scripts may run on the primary. So SCRIPT KILL and its
    /// like go there, too.
    pub(super) fn route_for_other_group(
        &self,
        route: Route,
        placement: Placement,
        session: &mut Session,
    ) -> Destination {
        let (Route::AllGroups(needs), Some(cluster), Some(origin)) =
            (route, &self.node.cluster, session.forwarding.origin)
        else {
            return Destination::Here;
        };
        let (table, me) = (&*cluster.slot_table, self.node.keyspace.me().node_id());
        let slot_map = table.slot_map();
        if placement.needs_primary
            || !self.follows_primary(session)
            || slot_map.group_of(origin) == slot_map.group_of(me)
        {
            return Destination::Here;
        }
        session.forwarding.round(table);
        let nodes = vec![Owners::OWN_GROUP, Owners::OWN_PRIMARY];
        Destination::Each(Box::new((nodes, Merge::Alike(needs))))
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
            && !self.node.single_server.is_on()
        {
            request.keys().for_each(|key| self.node.tracking.reads(&session.client, key));
        }
    }
}

/// Ends the session's forwarding round after a request that the primary executes on keys of both
/// kinds. The client's next request may use one of them on this node.
pub(super) fn end_round_if_mixed(placement: Placement, session: &mut Session) {
    if let Some(round) = session.forwarding.round.as_mut().filter(|_| placement.is_mixed())
        && round.has_part_for(Owners::OWN_PRIMARY)
    {
        round.part_for(Owners::OWN_PRIMARY).1.is_mixed = true;
        session.after = After::AwaitForwarding;
    }
}
