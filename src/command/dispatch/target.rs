//! Gathers the [`RoutingFacts`] of a request, and prepares the session's forwarding round for its
//! target.

use super::*;
use crate::request::placement::Placement;
use crate::session::Counts;
use headcount_base::MonoMs;
use headcount_node::Cluster;
use headcount_replication::forwarding::{Class, RoutingFacts, Target};
use headcount_replication::{Owner, Owners, PrimaryRoute, Urgency};

pub(super) const NO_REPLICAS: &str = "NOREPLICAS Not enough good replicas to write.";
pub(super) const NO_QUORUM: &str = "NOQUORUM this command needs a majority of the group that has the keys; \
     nothing was done. Keys of local-prefix need none. If the other nodes are lost for good, run \
     CLUSTER FAILOVER TAKEOVER";

impl Batch<'_, '_> {
    /// Decides what becomes of a request. If it runs here as the primary, the
    /// session's replies may have to wait for a probe.
    #[inline]
    pub(super) fn target(
        &self,
        owner: Option<Owner>,
        placement: Placement,
        session: &Session,
    ) -> Target {
        let Some(cluster) = self.node.cluster.as_ref().filter(|_| placement.class != Class::Count)
        else {
            return RoutingFacts { owner, ..RoutingFacts::default() }.target();
        };
        let (drains, in_exec) = (&session.drains, session.execution.in_exec);
        let role = self.route_by_role(cluster, placement, in_exec);
        let round = session.forwarding.round.as_ref().filter(|_| !in_exec);
        let holds_replies = role == PrimaryRoute::Here && cluster.primary.holds_replies();
        let needs_counts = holds_replies && placement.has_keys_by_class && !in_exec;
        let facts = RoutingFacts {
            owner,
            role,
            lacks_counts: needs_counts && drains.counts.get() != Counts::Fetched,
            has_own_part: round.is_some_and(|it| it.has_part_for(Owners::OWN_GROUP)),
            has_primary_part: round.is_some_and(|it| it.has_part_for(Owners::OWN_PRIMARY)),
        };
        let target = facts.target();
        drains.has_used_role.update(|it| it || target == Target::AsPrimary);
        match target {
            Target::AsPrimary if holds_replies => {
                drains.note_as_primary(placement.class, Some(cluster.progress.ticket()));
                self.node.begin_holding_messages(cluster);
            }
            Target::AfterProbe => drains.counts.set(Counts::Wanted),
            // The request may run in a later tenure, for which an earlier probe does not count.
            Target::AfterHandover => drains.counts.set(Counts::Missing),
            _ => {}
        }
        target
    }

    /// Tells the peers' thread that a command has run whose writes must not wait as counts do.
    #[inline]
    pub(super) fn note_if_urgent(&self, command: &Command, session: &Session) {
        let Some(cluster) = &self.node.cluster else { return };
        // The primary's updates leave with their probe, and a script is noted when it has ended.
        let is_covered =
            || session.drains.as_primary.get().is_some() || session.execution.in_script;
        match command.urgency() {
            Some(Urgency::Limit) => cluster.limit_written.raise(),
            Some(Urgency::Update) if !is_covered() => cluster.update_written.raise(),
            _ => {}
        }
    }

    fn route_by_role(
        &self,
        cluster: &Cluster,
        placement: Placement,
        in_exec: bool,
    ) -> PrimaryRoute {
        if placement.class == Class::Decision
            && placement.has_unreleased_keys
            && let Some(route) = cluster.slot_table.route_of_unreleased()
        {
            return route;
        }
        let rules = self.config.last().filter(|_| placement.writes_primary_keys);
        let followers_min = rules.map_or(0, |config| config.one_address.rules.followers_min());
        let mono_ms = match placement.class {
            // A script or transaction that has begun may outlast the lease.
            _ if in_exec => MonoMs::ZERO,
            Class::Read => self.arrived_ms(cluster),
            _ => cluster.mono_ms(),
        };
        cluster.primary.route(placement.class, followers_min, mono_ms)
    }

    /// A monotonic time at which all requests of the batch had arrived. A read lease that held then
    /// is enough for them, so the clock is read only once.
    #[inline]
    fn arrived_ms(&self, cluster: &Cluster) -> MonoMs {
        *self.arrived_ms.get_or_init(|| cluster.mono_ms())
    }

    /// Whether a request is a count, or a read that this node answers from its own data.
    #[inline]
    pub(super) fn needs_no_primary(&self, placement: Placement) -> bool {
        let reads_here = |cluster: &Cluster| {
            cluster.primary.route(Class::Read, 0, self.arrived_ms(cluster)) == PrimaryRoute::Local
        };
        match placement.class {
            Class::Count => true,
            Class::Read => self.node.cluster.as_deref().is_none_or(reads_here),
            Class::Update | Class::Decision => false,
        }
    }

    /// Finds out where a request is executed, and begins a round if it is forwarded or has to wait.
    /// Without a `slot`, it stays in this group.
    pub(super) fn locate(
        &self,
        slot: Option<u16>,
        placement: Placement,
        session: &mut Session,
    ) -> Destination {
        let Some(cluster) = &self.node.cluster else { return Destination::Here };
        let (table, sender) = (&*cluster.slot_table, session.sender());
        let remote = slot.filter(|slot| !session.runs_here(*slot, table));
        let owner = remote.map(|slot| session.forwarding.round(table).owners.of(slot, sender));
        match self.target(owner, placement, session) {
            Target::Local | Target::AsPrimary => Destination::Here,
            Target::Group(group) => Destination::Group(group),
            Target::Primary(_) => {
                session.forwarding.round(table);
                Destination::Group(Owners::OWN_PRIMARY)
            }
            Target::AfterForwarding | Target::AfterProbe => Destination::Later,
            Target::AfterHandover => {
                session.forwarding.round(table).awaits_move = true;
                Destination::Later
            }
            Target::NoQuorum => Destination::Refused(NO_QUORUM.to_owned()),
            Target::NoReplicas => Destination::Refused(NO_REPLICAS.to_owned()),
        }
    }
}
