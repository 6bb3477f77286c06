//! Gathers the [`RoutingFacts`] of a request, and prepares the session's forwarding round for its
//! target.

use super::*;
use headcount_base::MonoMs;
use headcount_replication::forwarding::{RoutingFacts, Target};
use headcount_replication::{Owner, Owners};

pub(super) const NO_REPLICAS: &str = "NOREPLICAS Not enough good replicas to write.";
pub(super) const NO_QUORUM: &str =
    "NOQUORUM no majority of the group that has the keys can be reached; nothing was done";

/// What a request asks of the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PrimaryUse {
    None,
    Read,
    Write,
}

impl PrimaryUse {
    pub(super) fn new(needs_primary: bool, writes: bool) -> PrimaryUse {
        match (needs_primary, writes) {
            (false, _) => PrimaryUse::None,
            (true, false) => PrimaryUse::Read,
            (true, true) => PrimaryUse::Write,
        }
    }
}

impl Batch<'_, '_> {
    /// Decides what becomes of a request. If it runs here as the primary, the session's replies may
    /// have to wait for a majority.
    pub(super) fn target(
        &self,
        owner: Option<Owner>,
        used: PrimaryUse,
        session: &Session,
    ) -> Target {
        let Some(cluster) = self.node.cluster.as_ref().filter(|_| used != PrimaryUse::None) else {
            return RoutingFacts { owner, ..RoutingFacts::default() }.target();
        };
        let rules = self.config.last().map(|config| config.one_address.rules).unwrap_or_default();
        let followers_min = if used == PrimaryUse::Write { rules.followers_min() } else { 0 };
        let role = Some(match session.execution.in_exec {
            // A script or transaction that has begun may outlast the lease.
            true => cluster.primary.route(followers_min, MonoMs::ZERO),
            false => cluster.primary_route(followers_min),
        });
        let round = session.forwarding.round.as_ref().filter(|_| !session.execution.in_exec);
        let has_own_part = round.is_some_and(|it| it.has_part_for(Owners::OWN_GROUP));
        let has_primary_part = round.is_some_and(|it| it.has_part_for(Owners::OWN_PRIMARY));
        let target = RoutingFacts { owner, role, has_own_part, has_primary_part }.target();
        if rules.quorum && target == Target::Here {
            session.drains.note_as_primary(Some(cluster.progress.ticket()));
        }
        target
    }

    /// Finds out where a request is executed, and begins a round if it is forwarded or has to wait.
    /// Without a slot, it stays in this group.
    pub(super) fn locate(
        &self,
        slot: Option<u16>,
        used: PrimaryUse,
        session: &mut Session,
    ) -> Destination {
        let Some(cluster) = &self.node.cluster else { return Destination::Here };
        let (table, sender) = (&*cluster.slot_table, session.sender());
        let remote = slot.filter(|slot| !session.runs_here(*slot, table));
        let owner = remote.map(|slot| session.forwarding.round(table).owners.of(slot, sender));
        match self.target(owner, used, session) {
            Target::Here => Destination::Here,
            Target::Group(group) => Destination::Group(group),
            Target::Primary(_) => {
                session.forwarding.round(table);
                Destination::Group(Owners::OWN_PRIMARY)
            }
            Target::AfterForwarding => Destination::Later,
            Target::AfterHandover => {
                session.forwarding.round(table).awaits_move = true;
                Destination::Later
            }
            Target::NoQuorum => Destination::Refused(NO_QUORUM.to_owned()),
            Target::NoReplicas => Destination::Refused(NO_REPLICAS.to_owned()),
        }
    }
}
