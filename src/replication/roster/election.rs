//! Chooses the node that this one follows. The choice decides only who tries to be the primary:
//! votes make that safe.
//!
//! A node chooses among itself, the members that are not lost, and the choices of its connected
//! peers, unless these have lost them too. So a primary stays while a common peer follows it. The
//! primary of a majority ranks first, then any other primary. Only the primary itself gives way to
//! a better node, and never for seniority.
//!
//! Seniority is a number above that of all known peers, of which the wall clock is only a lower
//! bound. A node takes a new one if it meets a peer with a higher number that has served for
//! longer, by their monotonic clocks.
//!
//! A node *loses its rank* if it was stalled for a whole lease without keepalives, or loses most of
//! its group. It then announces that it has only just begun to serve clients. Connections return
//! one by one, so with its old rank some nodes would follow it, and the others its successor.

use super::{RosterEntry, best};
use crate::wire::{Choice, Claim, Condition, Contact, Merit, Service};
use headcount_base::{MonoMs, NodeId, is_planted};

/// What a node remembers between two choices.
#[derive(Debug, Default)]
pub(crate) struct Election {
    /// Whether this node has been the primary ever since it last chose itself.
    is_incumbent: bool,
    is_cut_off: bool,
    appointment: u64,
    /// When an appointment lapses unless this node is the primary.
    appointed_until_ms: MonoMs,
    /// The last node that was known to be the primary.
    primary: Option<NodeId>,
    failovers: u64,
}

impl Election {
    pub(crate) fn failovers(&self) -> u64 {
        self.failovers
    }

    pub(crate) fn is_incumbent(&self) -> bool {
        self.is_incumbent
    }

    /// Ranks this node before all equally healthy ones of its group.
    pub(crate) fn appoint<'r>(
        &mut self,
        group: impl Iterator<Item = &'r RosterEntry>,
        until_ms: MonoMs,
    ) {
        let numbers = group.filter_map(|entry| entry.candidacy).map(|it| it.merit.appointment);
        self.appointment = numbers.fold(0, u64::max).saturating_add(1);
        self.appointed_until_ms = until_ms;
    }

    pub(crate) fn end_appointment(&mut self) {
        self.appointment = 0;
    }

    /// Gives up all that ranks this node before a successor.
    pub(crate) fn resign(&mut self) {
        (self.is_incumbent, self.appointment) = (false, 0);
    }

    /// Returns whether this node has just lost most of its group, whose other members are `peers`.
    pub(crate) fn is_newly_cut_off(&mut self, peers: &[&RosterEntry]) -> bool {
        let running = peers.iter().filter(|peer| peer.service != Service::Ending);
        let alive = running.clone().filter(|peer| peer.is_alive()).count();
        let is_cut_off = 2 * (alive + 1) < running.count() + 1;
        !std::mem::replace(&mut self.is_cut_off, is_cut_off) && is_cut_off
    }

    pub(crate) fn merit(&self, condition: Condition, priority: u32) -> Merit {
        let condition = if self.is_cut_off { condition.max(Condition::CutOff) } else { condition };
        Merit { condition, appointment: self.appointment, priority }
    }

    /// This node as a candidate; `None` while it loads.
    pub(crate) fn own(
        &self,
        (node, service, merit): (NodeId, Service, Merit),
        peers: &[&RosterEntry],
    ) -> Option<Choice> {
        let seniority = match service {
            Service::Loading => return None,
            Service::Since(seniority) => seniority,
            Service::Ending => u64::MAX,
        };
        let followers = connected_choices(peers).filter(|(_, it)| it.node == node).count();
        let claim = match self.is_incumbent {
            true if 2 * (followers + 1) > peers.len() + 1 => Claim::OfMajority,
            true => Claim::OfMinority,
            false => Claim::None,
        };
        Some(Choice { node, claim, merit, seniority, contact: Contact::Connected })
    }

    /// Chooses among this node, its peers, and the nodes that these follow. A primary hands over to
    /// an equally healthy node only if `may_succeed` is true of that node.
    pub(crate) fn choose(
        me: NodeId,
        own: Option<Choice>,
        peers: &[&RosterEntry],
        mut may_succeed: impl FnMut(NodeId) -> bool,
    ) -> Option<Choice> {
        let direct = || peers.iter().filter_map(|peer| peer.candidate());
        let relayed = connected_choices(peers).filter_map(|(_, choice)| {
            let contact = peers.iter().find(|peer| peer.node == choice.node)?.contact;
            // Two nodes must not keep a dead primary alive by each other's word.
            let is_first_hand = choice.contact != Contact::Lost && !is_planted!(PeersChoiceIgnored);
            (is_first_hand && contact != Contact::Connected).then_some(Choice { contact, ..choice })
        });
        let first = best(direct().chain(relayed).chain(own))?;
        if first.node != me {
            return Some(first);
        }
        // A primary does not hand over for seniority alone.
        let is_better = |it: &Choice| {
            it.contact == Contact::Connected
                && it.merit.key() < first.merit.key()
                && (it.merit.condition < first.merit.condition || may_succeed(it.node))
        };
        best(direct().filter(is_better)).or(Some(first))
    }

    /// Whether this node has lost its link to a primary that one of its peers still reaches.
    pub(crate) fn is_cut_off_from(primary: Choice, peers: &[&RosterEntry]) -> bool {
        let reaches = |(peer, choice): (&RosterEntry, Choice)| {
            peer.is_online() && choice.node == primary.node && choice.contact == Contact::Connected
        };
        primary.contact != Contact::Connected && connected_choices(peers).any(reaches)
    }

    /// Records the choice of the node `me`, and whether it `serves` as the primary.
    pub(crate) fn note(
        &mut self,
        me: NodeId,
        choice: Option<Choice>,
        serves: bool,
        now_ms: MonoMs,
    ) {
        let is_chosen = choice.is_some_and(|it| it.node == me);
        self.is_incumbent = is_chosen && (self.is_incumbent || serves);
        if !is_chosen && now_ms >= self.appointed_until_ms {
            self.end_appointment();
        }
        let primary = choice.filter(|it| self.is_incumbent || it.claim != Claim::None);
        if let Some(Choice { node, .. }) = primary {
            self.failovers += u64::from(self.primary.replace(node).is_some_and(|old| old != node));
        }
    }
}

fn connected_choices<'r>(
    peers: &[&'r RosterEntry],
) -> impl Iterator<Item = (&'r RosterEntry, Choice)> {
    let connected = peers.iter().filter(|peer| peer.contact == Contact::Connected);
    connected.filter_map(|peer| Some((*peer, peer.candidacy?.choice?)))
}
