//! CLUSTER NODES: one line for each member, in Redis's format.

use super::{ALWAYS, BASE, gets_tls_ports, long_id, status};
use crate::shared::cluster_members::{MemberState, of_peer, shards};
use crate::table::Command;
use crate::{Call, CommandError};
use headcount_base::NodeId;
use headcount_replication::{ClientAddress, Health, PeerStatus, Service, Status};

pub(crate) const NODES: Command = Command {
    name: "nodes",
    arity: 2,
    flags: ALWAYS,
    summary: "Describes every known node in one line of text.",
    complexity: "O(N) for N nodes",
    tips: &["nondeterministic_output"],
    run: nodes,
    ..BASE
};

fn nodes(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let status = status(call)?;
    let lines = lines(&status, gets_tls_ports(call), call.now_ms());
    let text: String = lines.iter().map(|line| format!("{}\n", line.text)).collect();
    call.reply.verbatim(b"txt", text.as_bytes());
    Ok(())
}

/// The line of CLUSTER NODES that describes one node.
pub(crate) struct NodeLine {
    /// The primary of the node's group.
    pub(crate) primary: NodeId,
    pub(crate) is_replica: bool,
    pub(crate) text: String,
}

/// Returns the lines of all members, starting with this node. They have the ports for clients with
/// TLS or for those without.
pub(crate) fn lines(status: &Status, uses_tls: bool, now_ms: u64) -> Vec<NodeLine> {
    let shards = shards(status, uses_tls);
    let role = |group: &str| {
        let shard = shards.iter().find(|shard| shard.group == group);
        let primary =
            shard.and_then(|shard| shard.members.first()).map_or(NodeId::default(), |it| it.node);
        Role { primary, slots: shard.map_or(&[], |shard| &*shard.slots) }
    };
    let place = |clients, address| place(clients, address, uses_tls);
    let place_here = place(&status.clients, &status.address);
    let role_here = role(&status.group);
    let myself = line(status.node, &place_here, &role_here, ["myself,", ""], 0, "connected");
    let peers = status.peers.iter().map(|peer| {
        let heard_ms = peer.last_contact_ms.map_or(0, |ago_ms| now_ms.saturating_sub(ago_ms));
        let link = if peer.in_up() && peer.out_up() { "connected" } else { "disconnected" };
        let (place, role) = (place(&peer.clients, &peer.address), role(&peer.group));
        match failure(peer) {
            Some(failure) => line(peer.node, &place, &role, ["", failure], heard_ms, link),
            None => handshake(peer.node, &place, heard_ms, link),
        }
    });
    std::iter::once(myself).chain(peers).collect()
}

/// The primary and the slots of a node's group.
struct Role<'s> {
    primary: NodeId,
    slots: &'s [(u16, u16)],
}

/// Formats a line. `flags` are the flags before and after the role, which is `master` or `slave`.
/// The time of the last ping and the config epoch are always 0, because Headcount's replication has
/// neither.
fn line(
    node: NodeId,
    place: &str,
    role: &Role<'_>,
    flags: [&str; 2],
    heard_ms: u64,
    link: &str,
) -> NodeLine {
    let (id, [before, after], is_replica) = (long_id(node), flags, node != role.primary);
    let text = match is_replica {
        true => {
            let primary = long_id(role.primary);
            format!("{id} {place} {before}slave{after} {primary} 0 {heard_ms} 0 {link}")
        }
        false => {
            let slots = role.slots.iter().map(|(first, last)| match first == last {
                true => format!(" {first}"),
                false => format!(" {first}-{last}"),
            });
            let slots: String = slots.collect();
            format!("{id} {place} {before}master{after} - 0 {heard_ms} 0 {link}{slots}")
        }
    };
    NodeLine { primary: role.primary, is_replica, text }
}

/// Formats the line of a node that does not serve clients yet.
fn handshake(node: NodeId, place: &str, heard_ms: u64, link: &str) -> NodeLine {
    let text = format!("{} {place} handshake - 0 {heard_ms} 0 {link}", long_id(node));
    NodeLine { primary: NodeId::default(), is_replica: false, text }
}

/// Returns the failure flag of a node, which is empty if the node is online. `None` means that the
/// node was never reached or is loading its data.
fn failure(peer: &PeerStatus) -> Option<&'static str> {
    match of_peer(peer).state {
        _ if peer.last_contact_ms.is_none() => None,
        MemberState::Online => Some(""),
        MemberState::Loading => None,
        MemberState::Failed if peer.health == Health::Down => Some(",fail"),
        MemberState::Failed if peer.service == Service::Ending => Some(",fail"),
        MemberState::Failed => Some(",fail?"),
    }
}

/// Formats `ip:port@cport`. Of a node that was never reached, only the address that this node dials
/// is known, so its client port is shown as 0.
fn place(clients: &ClientAddress, address: &str, uses_tls: bool) -> String {
    let (host, cluster_port) = address.rsplit_once(':').unwrap_or((address, "0"));
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    let host = if clients.host.is_empty() { host } else { &clients.host };
    // A peer announces its own host, which must not be able to inject another field or line.
    let breaks = |letter: char| letter.is_whitespace() || letter.is_control();
    format!("{host}:{}@{cluster_port}", clients.port_for(uses_tls)).replace(breaks, "?")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::cluster_members::tests::{peer, with_roster};

    #[test]
    fn a_line_has_the_fields_of_redis() {
        let clients = ClientAddress::default();
        let met = PeerStatus { last_contact_ms: None, in_age_ms: None, clients, ..peer(2) };
        let gone = PeerStatus { health: Health::Down, out_age_ms: None, ..peer(3) };
        let loading = PeerStatus { service: Service::Loading, ..peer(5) };
        let status = Status {
            node: NodeId::new(0xab),
            group: "main".to_owned(),
            address: "[::1]:7001".to_owned(),
            clients: ClientAddress { host: "::1".to_owned(), port: 6379, tls_port: 6390 },
            service: Service::Since(9),
            peers: vec![met, gone, peer(4), loading],
            ..Status::default()
        };
        let status = with_roster(status);
        let shown = lines(&status, false, 1_000_100);
        let expected = "\
            00000000000000000000000000000000000000ab ::1:6379@7001 myself,slave 0000000000000000000000000000000000000004 0 0 0 connected\n\
            0000000000000000000000000000000000000002 10.0.0.2:0@7000 handshake - 0 0 0 disconnected\n\
            0000000000000000000000000000000000000003 10.0.0.3:6379@7000 slave,fail 0000000000000000000000000000000000000004 0 1000000 0 disconnected\n\
            0000000000000000000000000000000000000004 10.0.0.4:6379@7000 master - 0 1000000 0 connected 0-16383\n\
            0000000000000000000000000000000000000005 10.0.0.5:6379@7000 handshake - 0 1000000 0 connected";
        assert_eq!(shown.iter().map(|line| &*line.text).collect::<Vec<_>>().join("\n"), expected);
        assert_eq!(shown.iter().filter(|line| line.is_replica).count(), 2);
    }

    #[test]
    fn what_a_peer_says_of_itself_stays_one_field() {
        let forged =
            ClientAddress { host: "10.0.0.9:1@1 myself\nx".to_owned(), port: 1, tls_port: 2 };
        assert_eq!(place(&forged, "a:1", false), "10.0.0.9:1@1?myself?x:1@1");
        assert_eq!(place(&forged, "a:1", true), "10.0.0.9:1@1?myself?x:2@1");
    }

    #[test]
    fn suspicion_has_a_question_mark() {
        let flag = |peer| failure(&peer);
        assert_eq!(flag(PeerStatus { health: Health::Suspect, ..peer(1) }), Some(",fail?"));
        assert_eq!(flag(PeerStatus { in_age_ms: None, ..peer(1) }), Some(",fail?"));
        assert_eq!(flag(PeerStatus { service: Service::Ending, ..peer(1) }), Some(",fail"));
    }
}
