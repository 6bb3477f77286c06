//! Opens connections: dials, tunnels and handshakes.

use super::network::{End, RETRY_MS, Relay, Side};
use super::node::Process;
use super::plan::NodeIndex;
use super::world::{Event, World};
use headcount_replication::{Arrival, ConnectionId, Greeting, Now, PeerRefusal, Resume, Tunnel};

/// Time after which an unanswered connection attempt fails, without and with hardware.
const DIAL_MS: u64 = 2_000;
const CONNECT_MS: u64 = 1_000;
/// How long a node leaves a replaced tunnel open, as in src/peer/replaced.rs.
const DRAIN_MS: u64 = 1_000;

impl World {
    /// Begins the connections that a node's engine asks for.
    pub fn dial_all(&mut self, index: NodeIndex) {
        let now = self.now(index);
        let Some(process) = &mut self.nodes[index].process else { return };
        let dials = process.engine.dials(now);
        let tunnels = if self.has_tunnels { process.engine.due_tunnels(now) } else { Vec::new() };
        dials.iter().for_each(|dial| self.dial(index, &dial.address, None));
        tunnels.into_iter().for_each(|tunnel| self.ask_relay(index, tunnel));
    }

    /// The node that has this address.
    fn index_of(&self, address: &str) -> Option<NodeIndex> {
        self.nodes.iter().position(|node| node.address() == address)
    }

    /// Asks a node for a tunnel. Its answer takes no time.
    fn ask_relay(&mut self, index: NodeIndex, tunnel: Tunnel) {
        let node = self.index_of(&tunnel.relay_address);
        self.statistics.tunnels_asked += 1;
        let Some(node) = node else {
            self.operate(index, |engine, _, _| engine.peers.note_failed_tunnel(&tunnel));
            return;
        };
        let is_broken = self.network.is_cut(index, node) || self.network.is_rejected(index, node);
        let (now, is_reached) = (self.now(node), !self.is_paused(node) && !is_broken);
        let relay = self.nodes[node]
            .process
            .as_mut()
            .filter(|_| is_reached)
            .and_then(|it| it.engine.peers.address_for(tunnel.request, now).map(|_| it.number));
        match (relay, &mut self.nodes[index].process) {
            (Some(process), _) => {
                self.note(|| format!("node {index} tunnels through node {node}"));
                let address = tunnel.address.clone();
                self.dial(index, &address, Some(Relay { node, process, tunnel }));
            }
            (None, Some(process)) => process.engine.peers.note_failed_tunnel(&tunnel),
            (None, None) => {}
        }
    }

    fn dial(&mut self, index: NodeIndex, address: &str, relay: Option<Relay>) {
        let now = self.now(index);
        let (is_leaving, acceptor) = (self.nodes[index].is_gone, self.index_of(address));
        let Some(process) = self.nodes[index].process.as_mut().filter(|_| !is_leaving) else {
            return;
        };
        let Some(acceptor) = acceptor.filter(|acceptor| *acceptor != index) else {
            process.engine.refused(address, None, now);
            return;
        };
        let (greeting, number) = (process.engine.greeting(), process.number);
        let dialler = (index, number);
        let connection_id = self.network.dial(dialler, acceptor, address, greeting, self.now_ms);
        self.network.connections.entry(connection_id).and_modify(|it| it.relay = relay);
        let delay_ms = self.network.greeting_ms(connection_id, Side::Acceptor);
        self.at(self.now_ms + delay_ms, Event::Knock(connection_id));
    }

    /// A connection attempt arrives at the other node.
    pub fn knock(&mut self, connection_id: ConnectionId) {
        let Some(connection) = self.network.connections.get(&connection_id) else { return };
        let (from, to) = (connection.dialler, connection.acceptor);
        if connection.dialler_end == End::Closed {
            return self.drop_connection(connection_id);
        }
        if self.nodes[from].cannot_dial
            || [Side::Dialler, Side::Acceptor]
                .iter()
                .any(|it| self.network.is_cut_from(connection_id, *it))
        {
            return self.wait(connection_id, Event::Knock(connection_id));
        }
        if let Some(Relay { tunnel, .. }) = connection.relay.as_ref().filter(|_| !self.is_watched())
            && let Some(dialler) = &mut self.nodes[from].process
            && !dialler.engine.peers.wants_tunnel(tunnel)
        {
            return self.fail_dial(connection_id);
        }
        let (greeting, is_tunnel) = (connection.greeting.clone(), connection.relay.is_some());
        let (now, now_ms) = (self.now(to), self.now_ms);
        let (address, mut hops) = (connection.address.clone(), connection.hops_from(Side::Dialler));
        let delay_ms = self.network.greeting_ms(connection_id, Side::Dialler);
        // A node that is leaving accepts no connections.
        let is_vacant = self.nodes[to].is_gone
            || self.nodes[to].address() != address
            || hops.any(|(a, b)| self.network.is_rejected(a, b));
        let Some(process) = self.nodes[to].process.as_mut().filter(|_| !is_vacant) else {
            if !self.is_watched() && !is_tunnel {
                self.operate(from, |engine, _, _| engine.peers.note_vacant(&address));
            }
            return self.fail_dial(connection_id);
        };
        self.statistics.handshakes += 1;
        let charge = process.account.charge();
        let mine = process.engine.greeting();
        let replaced = process.engine.peers.replaced_by(&greeting, now);
        let arrival = if is_tunnel { Arrival::Tunnel } else { Arrival::Direct };
        let answer = process.engine.accept(connection_id, greeting, arrival, now);
        drop(charge);
        let answer = answer.map(|resume| (mine, resume));
        let number = process.number;
        if let Some(old) = replaced.filter(|_| answer.is_ok()) {
            let old = self.network.connections.entry(old);
            old.and_modify(|old| old.drained_until_ms = now_ms + DRAIN_MS);
        }
        self.note(|| format!("node {to} answers {from} on connection {connection_id}: {answer:?}"));
        if let Some(connection) = self.network.connections.get_mut(&connection_id) {
            if answer.is_ok() {
                let met = self.boots[number].met.entry(connection.dialler_process);
                met.or_insert(self.history.len());
            }
            connection.acceptor_process = Some(number);
            connection.acceptor_end = if answer.is_ok() { End::Open } else { End::Closed };
            connection.answer = Some(answer);
        }
        self.at(now_ms + delay_ms, Event::Answer(connection_id));
        self.follow_up(to);
    }

    /// The acceptor's reply arrives at the dialler.
    pub fn answer(&mut self, connection_id: ConnectionId) {
        let Some(connection) = self.network.connections.get(&connection_id) else { return };
        let (from, to) = (connection.dialler, connection.acceptor);
        if connection.dialler_end == End::Closed {
            return;
        }
        if self.network.is_cut_from(connection_id, Side::Acceptor) {
            return self.wait(connection_id, Event::Answer(connection_id));
        }
        let (address, answer) = (connection.address.clone(), connection.answer.clone());
        let (now, number) = (self.now(from), connection.dialler_process);
        let tunnel = connection.relay.as_ref().map(|relay| relay.tunnel.clone());
        if tunnel.is_some() && !matches!(answer, Some(Ok(_))) {
            return self.fail_dial(connection_id);
        }
        let Some(process) = &mut self.nodes[from].process else { return };
        if process.number != number {
            return;
        }
        let opened = match answer {
            Some(Ok((peer, resume))) => {
                let other =
                    self.network.connections.get(&connection_id).and_then(|it| it.acceptor_process);
                let other = other.map(|other| (other, peer.incarnation));
                let opened = process.open(connection_id, (&address, tunnel), (peer, resume), now);
                let drain = process.engine.handles().progress.ticket();
                if other.is_some_and(|it| opened.is_ok() && self.survival.met(number, it, drain)) {
                    self.note_late_meeting(from, to);
                }
                opened
            }
            refusal => {
                let refusal = refusal.and_then(Result::err);
                process.engine.refused(&address, refusal, now);
                self.drop_connection(connection_id);
                return self.follow_up(from);
            }
        };
        if let Some(connection) = self.network.connections.get_mut(&connection_id) {
            connection.dialler_end = End::Open;
        }
        if opened.is_err() {
            self.close(connection_id, Side::Dialler);
        }
        self.follow_up(from);
    }

    /// Retries a handshake that does not get through, until the dialler gives up.
    pub fn wait(&mut self, connection_id: ConnectionId, event: Event) {
        let Some(connection) = self.network.connections.get(&connection_id) else { return };
        let patience_ms = if self.is_watched() { DIAL_MS } else { CONNECT_MS };
        if self.now_ms >= connection.dialled_ms + patience_ms {
            return self.fail_dial(connection_id);
        }
        self.at(self.now_ms + RETRY_MS, event);
    }

    fn fail_dial(&mut self, connection_id: ConnectionId) {
        let Some(connection) = self.network.connections.get_mut(&connection_id) else { return };
        let (node, address) = (connection.dialler, connection.address.clone());
        let (number, relay) = (connection.dialler_process, connection.relay.clone());
        connection.dialler_end = End::Closed;
        if connection.acceptor_end == End::Open {
            self.at(self.now_ms + RETRY_MS, Event::HangUp(connection_id, Side::Acceptor));
        } else {
            self.drop_connection(connection_id);
        }
        let now = self.now(node);
        if let Some(process) = &mut self.nodes[node].process
            && process.number == number
        {
            process.fail_dial(&address, relay, now);
        }
        self.follow_up(node);
    }

    fn drop_connection(&mut self, connection_id: ConnectionId) {
        self.network.connections.remove(&connection_id);
    }
}

impl Process {
    /// Reports a connection that was dialled at an address, or through a tunnel.
    fn open(
        &mut self,
        connection_id: ConnectionId,
        (address, tunnel): (&str, Option<Tunnel>),
        (peer, resume): (Greeting, Resume),
        now: Now,
    ) -> Result<(), PeerRefusal> {
        let _charge = self.account.charge();
        let Some(tunnel) = tunnel else {
            return self.engine.opened(connection_id, address, peer, resume, now);
        };
        let opened = self.engine.opened(connection_id, &tunnel.address, peer, resume, now);
        let opened = opened.map(|()| self.engine.peers.note_tunnel(&tunnel, now));
        opened.inspect_err(|_| self.engine.peers.note_failed_tunnel(&tunnel))
    }

    pub fn fail_dial(&mut self, address: &str, relay: Option<Relay>, now: Now) {
        match relay {
            Some(relay) => self.engine.peers.note_failed_tunnel(&relay.tunnel),
            None => self.engine.refused(address, None, now),
        }
    }
}
