//! Decides whether a request for this node's group is executed here or on the group's primary
//! (docs/design/primary.md).

use super::*;
use crate::request::forwarding::Forwarding;
use crate::request::merge::Merge;
use crate::request::placement::{Placement, Placer};
use crate::request::queue::Queue;
use crate::shared::cluster_members::client_address_of;
use crate::table::Route;
use headcount_base::{UnixMs, key_slot};
use headcount_node::Cluster;
use headcount_replication::forwarding::Class;
use headcount_replication::{Owners, PrimaryRoute};

impl Batch<'_, '_> {
    /// What places the session's requests, if some of them may have to run on the primary.
    #[inline]
    pub(super) fn placer(&self, session: &Session) -> Option<Placer<'_>> {
        let cluster = self.node.cluster.as_ref().filter(|_| !session.execution.is_own)?;
        let levels = &self.config.last().filter(|it| it.needs_primary())?.one_address.levels;
        let (role, slot_table) = (&*cluster.primary, &*cluster.slot_table);
        Some(Placer { levels, role, slot_table, scripts: &self.node.scripts, now_ms: self.now_ms })
    }

    #[inline]
    pub(super) fn placement(&self, request: &ResolvedRequest<'_>, session: &Session) -> Placement {
        // Within a transaction or script, DBSIZE and its like show the node that runs them.
        let is_for_this_node = || {
            matches!(request.entry.command.route, Route::Browse(_))
                && (session.modes.read_only || session.execution.in_exec)
        };
        let known = request.placement.get();
        let placement = known.unwrap_or_else(|| match self.placer(session) {
            Some(placer) if !is_for_this_node() => self.in_session(placer.place(request), session),
            _ => Placement::NONE,
        });
        request.placement.set(Some(placement));
        placement
    }

    /// Raises the class of a request because of the session's earlier requests.
    ///
    /// A count or read goes along with what the session's round has for the primary (D5). A read
    /// after WATCH must not get old data, so it is a decision unless this node is in step (D4).
    #[inline]
    pub(super) fn in_session(&self, placement: Placement, session: &Session) -> Placement {
        let Forwarding { round, watch, .. } = &session.forwarding;
        let is_behind = |cluster: &Cluster| !cluster.primary.is_in_step(cluster.mono_ms());
        let class = match placement.class {
            class if !placement.has_keys_by_class => class,
            Class::Read
                if watch.is_some() && self.node.cluster.as_deref().is_some_and(is_behind) =>
            {
                Class::Decision
            }
            Class::Read if self.is_tracked_on_primary(session) => Class::Update,
            class if round.as_ref().is_some_and(|it| it.has_part_for(Owners::OWN_PRIMARY)) => {
                class.behind_forwarded()
            }
            class => class,
        };
        Placement { class, ..placement }
    }

    /// Whether the session's next read goes from this follower to the primary, because of NOLOOP.
    /// Only the primary knows which client has made an update, and so can hide it from that client.
    #[inline]
    fn is_tracked_on_primary(&self, session: &Session) -> bool {
        session.remembers()
            && self.node.single_server.is_on()
            && self.follows_primary(session)
            && session.client.tracking().is_some_and(|options| options.no_loop)
    }

    /// Whether this node may still execute a request whose keys it has locked.
    #[inline]
    pub(super) fn has_role(&self, placement: Placement, session: &Session) -> bool {
        !placement.needs_primary() || self.target(None, placement, session).is_here()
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
        let route = self.node.cluster.as_ref().map(|it| it.primary_route(placement.class));
        matches!(route, Some(PrimaryRoute::Forward(_)))
    }

    pub(super) fn follows_primary(&self, session: &Session) -> bool {
        self.placer(session).is_some_and(|placer| placer.role.followed().is_some())
    }

    /// Whether this node sends the session's client to its primary, because it has been the primary
    /// itself since the client connected. A cluster client would otherwise stay until this node
    /// stops.
    #[inline]
    pub(super) fn redirects_to_primary(&self, session: &Session) -> bool {
        let is_former_primary = |Placer { role, .. }: Placer<'_>| {
            role.followed().is_some()
                && !role.is_unserved()
                && role.was_held_since(UnixMs::new(session.client.created_ms))
        };
        // A client without a local address is a part of this process, such as the HTTP server.
        self.config.last().is_some_and(|config| config.cluster_member.redirects)
            && self.placer(session).is_some_and(is_former_primary)
            && session.may_be_redirected()
            && !session.client.laddr.is_empty()
    }

    /// The error MOVED for a request on keys of this node's group, unless they are local. After
    /// READONLY, reads stay on this node.
    #[cold]
    pub(super) fn moved_to_primary(
        &self,
        request: &ResolvedRequest<'_>,
        session: &Session,
    ) -> Option<String> {
        let (placement, slot) =
            (self.placement(request, session), key_slot(request.keys().next()?));
        let stays = session.modes.read_only && request.entry.command.flags.has(Flags::READONLY)
            || placement.class == Class::Count && !placement.has_keys_by_class
            || self.slot_table(session).is_some_and(|table| !session.runs_here(slot, table));
        let group = &self.config.last().filter(|_| !stays)?.cluster_member.group;
        Some(format!("MOVED {slot} {}", client_address_of(self.node, session, group)?))
    }

    /// Finds the nodes for a forwarded request without keys. Another group reaches this one through
    /// a node of its own region, but its scripts may run on the primary. So SCRIPT LOAD and
    /// FLUSH go there, too.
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
        if placement.needs_primary()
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
        let Some(placer) = self.placer(session) else { return Placement::NONE };
        let remote =
            session.forwarding.watch.map_or(Placement::NONE, |_| placer.place_remote_watch());
        let watched = placer.place_watch(session.watched_names()).join(remote);
        self.in_session(placer.place_queue(queue).join(watched), session)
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

/// Notes the placement of the request that was last added to the part for a `group`. The round
/// ends if the primary gets local keys, because the client's next request may use them here.
pub(super) fn note_placement(placement: Placement, group: usize, session: &mut Session) {
    let Some(round) = &mut session.forwarding.round else { return };
    let (_, part) = round.part_for(group);
    part.place_last(placement);
    if group == Owners::OWN_PRIMARY {
        part.has_keys_by_class |= placement.has_keys_by_class;
        if placement.is_mixed() {
            (part.is_mixed, session.after) = (true, After::AwaitForwarding);
        }
    }
}
