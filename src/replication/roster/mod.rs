//! The roster: which members are alive, how they rank, and which is the primary of each group.
//! Whatever names a primary reads it. docs/design/primary.md explains the rules.

mod election;

pub(crate) use election::Election;

use crate::wire::{Candidacy, Choice, Claim, Condition, Contact, Merit, Service, Tunnel};
use headcount_base::NodeId;
use std::cmp::Reverse;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// What one node knows of all members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roster {
    /// This node, then the others.
    pub(crate) entries: Arc<[RosterEntry]>,
    /// How often this node has seen the primary of its group change.
    pub failovers: u64,
    /// The number of nodes that follow this one, within `min-replicas-max-lag`.
    pub followers: usize,
    /// The nodes of this group whose majority the primary needs; none without `primary-quorum`.
    pub voters: Vec<NodeId>,
    /// Whether decisions are refused here, for lack of that majority.
    pub lacks_quorum: bool,
    /// A member of 0.5.0, which this node refuses until `primary-quorum` is turned on.
    pub refused: Option<NodeId>,
}

/// One member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RosterEntry {
    pub node: NodeId,
    pub group: String,
    /// The address of the member's `cluster-port`, and the nonce of its boot. This node's
    /// own entry has neither.
    pub address: String,
    pub boot_nonce: u64,
    /// Whether the member is in this node's region.
    pub(crate) is_near: bool,
    /// The tunnel through which this node reaches the member, if it needs one.
    pub tunnel: Option<Tunnel>,
    /// Whether the member reaches this node through a tunnel.
    pub dials_through_tunnel: bool,
    pub contact: Contact,
    pub service: Service,
    /// `replica-priority`.
    pub priority: u32,
    /// The node that this member takes for the primary, which may be itself.
    pub follows: Option<NodeId>,
    /// `None` until the member has announced one.
    pub(crate) candidacy: Option<Candidacy>,
}

/// FAILOVER has found no node that is connected, serves clients, and is as healthy as the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoSuccessor;

/// The default of `replica-priority`.
pub(crate) const USUAL_PRIORITY: u32 = 100;

impl Merit {
    /// The best node has the lowest key. As in Sentinel, priority 0 is the worst.
    fn key(self) -> (Condition, Reverse<u64>, u32) {
        (self.condition, Reverse(self.appointment), self.priority.wrapping_sub(1))
    }
}

impl RosterEntry {
    pub(crate) fn new(
        (node, group): (NodeId, &str),
        contact: Contact,
        service: Service,
        candidacy: Option<Candidacy>,
    ) -> RosterEntry {
        let priority = candidacy.map_or(USUAL_PRIORITY, |it| it.merit.priority);
        let follows = candidacy.and_then(|it| it.choice).map(|choice| choice.node);
        RosterEntry {
            node,
            group: group.to_owned(),
            address: String::new(),
            boot_nonce: 0,
            is_near: false,
            tunnel: None,
            dials_through_tunnel: false,
            contact,
            service,
            priority,
            follows,
            candidacy,
        }
    }

    /// Whether the member is connected and serves clients.
    pub fn is_online(&self) -> bool {
        self.contact == Contact::Connected && matches!(self.service, Service::Since(_))
    }

    pub(crate) fn condition(&self) -> Option<Condition> {
        self.candidacy.map(|it| it.merit.condition)
    }

    /// Whether the member still serves clients, but is leaving the cluster (CLUSTER LEAVE).
    pub fn is_leaving(&self) -> bool {
        matches!(self.service, Service::Since(_)) && self.condition() == Some(Condition::Stopping)
    }

    /// Whether the member is cut off, and neither is nor follows a primary that has a majority.
    pub(crate) fn lacks_majority(&self) -> bool {
        self.condition() >= Some(Condition::CutOff)
            && self.candidacy.is_some_and(|it| it.takeovers.is_none())
    }

    pub(crate) fn is_alive(&self) -> bool {
        self.contact != Contact::Lost
    }

    /// Whether the member has its data and follows a node, as far as is known.
    pub(crate) fn supports(&self, node: NodeId) -> bool {
        self.is_alive() && self.follows == Some(node) && self.service != Service::Loading
    }

    /// The member as a candidate; `None` if it cannot be the primary.
    fn candidate(&self) -> Option<Choice> {
        let Candidacy { merit, choice, .. } = self.candidacy.unwrap_or_default();
        let claim = choice.filter(|it| it.node == self.node).map_or(Claim::None, |it| it.claim);
        let seniority = match self.service {
            Service::Since(seniority) => seniority,
            Service::Ending if claim != Claim::None => u64::MAX,
            Service::Ending | Service::Loading => return None,
        };
        let RosterEntry { node, contact, .. } = *self;
        self.is_alive().then_some(Choice { node, claim, merit, seniority, contact })
    }
}

/// Returns the best of some candidates of one group. This is the only ranking of nodes.
fn best(candidates: impl Iterator<Item = Choice>) -> Option<Choice> {
    candidates.min_by_key(|it| (it.claim, it.merit.key(), it.seniority, it.node, it.contact))
}

impl Roster {
    /// Builds a roster of connected nodes that rank by seniority, each given with its group.
    pub fn by_seniority<'g>(nodes: impl Iterator<Item = (NodeId, &'g str, Service)>) -> Roster {
        let entry = |(node, group, service)| {
            RosterEntry::new((node, group), Contact::Connected, service, None)
        };
        Roster { entries: nodes.map(entry).collect(), ..Roster::default() }
    }

    pub fn member(&self, node: NodeId) -> Option<&RosterEntry> {
        self.entries.iter().find(|entry| entry.node == node)
    }

    /// All members but this node.
    pub fn others(&self) -> impl Iterator<Item = &RosterEntry> {
        self.entries.iter().skip(1)
    }

    pub fn of_group(&self, group: &str) -> impl Iterator<Item = &RosterEntry> {
        self.entries.iter().filter(move |entry| entry.group == group)
    }

    /// A number that changes whenever a member starts, ends, is cut off or follows another primary.
    pub fn digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for entry in self.entries.iter() {
            (entry.node, entry.boot_nonce, entry.is_online(), entry.follows).hash(&mut hasher);
        }
        hasher.finish()
    }

    /// The primary of a group, or the node that is about to become it.
    pub fn primary_of(&self, group: &str) -> Option<NodeId> {
        self.first_of(group, |_| true)
    }

    /// The primary of a group if `is_usable` accepts it, and otherwise the best node that it does.
    pub fn first_of(
        &self,
        group: &str,
        is_usable: impl Fn(&RosterEntry) -> bool,
    ) -> Option<NodeId> {
        let own = self.entries.first().filter(|me| me.group == group).and_then(|me| me.follows);
        own.filter(|node| self.member(*node).is_some_and(&is_usable)).or_else(|| {
            let usable = self.of_group(group).filter(|entry| is_usable(entry));
            Some(best(usable.filter_map(RosterEntry::candidate))?.node)
        })
    }

    /// The node of a group that executes what this node forwards: the best usable one in this
    /// node's region, or else of all. One that is cut off or refuses writes is not preferred.
    pub fn target_in(
        &self,
        group: &str,
        is_usable: impl Fn(&RosterEntry) -> bool,
    ) -> Option<NodeId> {
        let is_near = |it: &RosterEntry| it.is_near && it.condition() < Some(Condition::DiskFails);
        self.first_of(group, |it| is_near(it) && is_usable(it))
            .or_else(|| self.first_of(group, is_usable))
    }

    /// The node to which the primary of a group can hand over: `wanted`, or the best one.
    pub(crate) fn successor(
        &self,
        group: &str,
        wanted: Option<NodeId>,
    ) -> Result<NodeId, NoSuccessor> {
        let primary = self.primary_of(group).and_then(|node| self.member(node));
        let is_fit = |entry: &RosterEntry| {
            entry.is_online()
                && wanted.map_or(entry.priority != 0, |node| node == entry.node)
                && primary
                    .is_none_or(|it| it.node != entry.node && entry.condition() <= it.condition())
        };
        self.first_of(group, is_fit).ok_or(NoSuccessor)
    }
}
