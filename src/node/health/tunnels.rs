//! The nodes that reach each other only through a third one. Each node reports its own tunnels, so
//! all nodes show the same problem.

use super::away::{RECONNECT_MS, probe_command};
use super::board::Check;
use super::facts::{Facts, Member};
use super::rises::Rises;
use super::text::some_of;
use super::{Problem, Severity};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

pub(crate) const CHECKS: &[Check] = &[tunnelled];

/// The ids of a node, of the peer that it cannot dial, and of the member that relays between them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Tunnel {
    pub from: String,
    pub to: String,
    pub relay: String,
}

impl Tunnel {
    pub(super) fn all(facts: &Facts) -> Vec<Tunnel> {
        let id = |member: Member<'_>| format!("{:08x}", member.node);
        let of = |it: Route<'_>| Tunnel { from: id(it.from), to: id(it.to), relay: id(it.relay) };
        routes(facts).into_iter().map(of).collect()
    }
}

/// The members of a [`Tunnel`].
#[derive(Clone, Copy)]
struct Route<'f> {
    from: Member<'f>,
    to: Member<'f>,
    relay: Member<'f>,
}

/// Returns the reported tunnels, those of this node first.
fn routes(facts: &Facts) -> Vec<Route<'_>> {
    let member = |node| facts.members().find(|member| member.node == node);
    let routes = facts.current_reports().flat_map(|(from, report)| {
        let relays = report.relays.iter();
        relays.filter_map(move |(to, relay)| {
            Some(Route { from, to: member(*to)?, relay: member(*relay)? })
        })
    });
    routes.collect()
}

fn tunnelled(facts: &Facts, _: &Rises) -> Option<Problem> {
    let mut links = routes(facts);
    // A link that is broken in both directions is named once.
    let mut seen = BTreeSet::new();
    links.retain(|Route { from, to, .. }| {
        seen.insert((from.node.min(to.node), from.node.max(to.node)))
    });
    let Route { from, to, relay } = links.first()?;
    let (title, listed) = if links.len() == 1 {
        let title = format!("{} reaches {} only through {}", from.name(), to.name(), relay.name());
        (title, String::new())
    } else {
        let pairs = links.iter().map(|it| format!("{} to {}", it.from.name(), it.to.name()));
        let title = format!("{} pairs of nodes reach each other only through a third", links.len());
        (title, format!(" The links are {}.", some_of(pairs)))
    };
    let problem = Problem::new(Severity::Warning, "link-tunnelled", title)
        .effect(format!(
            "The direct link is broken. Writes, events and messages take longer, and depend on the \
             node in between.{listed}"
        ))
        .advice(format!(
            "Repair the route or the firewall. The nodes then connect directly by themselves, \
             within 30 seconds. This tests the link on {}:",
            from.name()
        ))
        .command(probe_command(to.address));
    Some(problem.after(RECONNECT_MS))
}

#[cfg(test)]
mod tests {
    use super::super::peers::tests::{facts, peer};
    use super::super::{away, groups, peers};
    use super::*;
    use headcount_base::NodeId;
    use headcount_replication::PeerStatus;

    fn report(facts: &mut Facts, [from, to, relay]: [u32; 3]) {
        let report = facts.reports.entry(NodeId::new(from)).or_default();
        report.relays.insert(NodeId::new(to), NodeId::new(relay));
    }

    #[test]
    fn a_link_between_other_nodes_is_named_once() {
        let mut facts = facts(vec![peer(1), peer(2), peer(3)]);
        assert!(tunnelled(&facts, &Rises::default()).is_none());
        report(&mut facts, [1, 2, 3]);
        report(&mut facts, [2, 1, 3]);
        let problem = tunnelled(&facts, &Rises::default()).expect("a problem");
        assert_eq!(
            problem.title,
            "10.0.0.1:8001 (00000001) reaches 10.0.0.2:8001 (00000002) only through \
             10.0.0.3:8001 (00000003)"
        );
        assert_eq!(problem.command.as_deref(), Some("nc -zvw3 10.0.0.2 8001"));
        assert_eq!(Tunnel::all(&facts).len(), 2);
        report(&mut facts, [3, 1, 0]);
        let problem = tunnelled(&facts, &Rises::default()).expect("a problem");
        assert_eq!(problem.title, "2 pairs of nodes reach each other only through a third");
    }

    #[test]
    fn a_tunnel_causes_no_other_problem() {
        let mut facts = facts(vec![PeerStatus { relay: Some(NodeId::new(2)), ..peer(1) }, peer(2)]);
        report(&mut facts, [0, 1, 2]);
        facts.refusals.insert(peer(1).address, "connection refused".to_owned());
        let checks = [CHECKS, away::CHECKS, away::OWN_CHECKS, groups::CHECKS, peers::CHECKS];
        let found = checks.concat().into_iter().filter_map(|it| it(&facts, &Rises::default()));
        assert_eq!(found.map(|problem| problem.kind).collect::<Vec<_>>(), ["link-tunnelled"]);
    }
}
