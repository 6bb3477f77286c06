//! The life cycle of connections: dialling, the handshake, frames and closing.

use super::network::{End, GIVE_UP_MS, Relay, Sent, Side};
use super::node::{Process, index_of};
use super::plan::NodeIndex;
use super::world::{Event, World};
use headcount_base::NodeId;
use headcount_replication::Arrival;
use headcount_replication::batch::split_batch;
use headcount_replication::message::{EmptyBatches, KIND_BATCH, KIND_EMPTY_BATCHES};
use headcount_replication::{ConnectionId, Greeting, Now, PeerFrame, PeerRefusal, Resume, Tunnel};

/// Time after which an unanswered connection attempt fails.
const DIAL_MS: u64 = 2_000;
/// Interval at which TCP retries.
const RETRY_MS: u64 = 100;
/// Maximum size of a frame. All keys of a run together, with their tombstones, are smaller.
const FRAME_BYTES_MAX: usize = 100_000;
/// The kind of frames that carry no data.
const CONTROL: u8 = 1;

impl World<'_> {
    /// Begins the connections that a node's engine asks for.
    pub fn dial_all(&mut self, index: NodeIndex) {
        let now = self.now(index);
        let Some(process) = &mut self.nodes[index].process else { return };
        let dials = process.engine.dials(now);
        let has_tunnels = !self.plan.setting.regions.is_empty();
        let tunnels = if has_tunnels { process.engine.due_tunnels(now) } else { Vec::new() };
        dials.iter().for_each(|dial| self.dial(index, &dial.address, None));
        tunnels.into_iter().for_each(|tunnel| self.ask_relay(index, tunnel));
    }

    /// Asks a node for a tunnel. Its answer takes no time.
    fn ask_relay(&mut self, index: NodeIndex, tunnel: Tunnel) {
        let node = index_of(&tunnel.relay_address).expect("the address of a node");
        let (now, is_reached) =
            (self.now(node), !self.is_paused(node) && !self.network.is_cut(index, node));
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
        let is_leaving = self.nodes[index].is_gone;
        let Some(process) = self.nodes[index].process.as_mut().filter(|_| !is_leaving) else {
            return;
        };
        let Some(acceptor) = index_of(address).filter(|acceptor| *acceptor != index) else {
            process.engine.refused(address, None, now);
            return;
        };
        let (greeting, number) = (process.engine.greeting(), process.number);
        let dialler = (index, number);
        let connection_id = self.network.dial(dialler, acceptor, address, greeting, self.now_ms);
        self.network.connections.entry(connection_id).and_modify(|it| it.relay = relay);
        let delay_ms = self.network.delay_ms();
        self.at(self.now_ms + delay_ms, Event::Knock(connection_id));
    }

    /// A connection attempt arrives at the other node.
    pub fn knock(&mut self, connection_id: ConnectionId) {
        let Some(connection) = self.network.connections.get(&connection_id) else { return };
        let (from, to) = (connection.dialler, connection.acceptor);
        if connection.dialler_end == End::Closed {
            return self.drop_connection(connection_id);
        }
        if [Side::Dialler, Side::Acceptor]
            .iter()
            .any(|it| self.network.is_cut_from(connection_id, *it))
        {
            return self.wait(connection_id, connection.dialled_ms, Event::Knock(connection_id));
        }
        let (greeting, is_tunnel) = (connection.greeting.clone(), connection.relay.is_some());
        let (now, now_ms) = (self.now(to), self.now_ms);
        let delay_ms = self.network.delay_ms();
        // A node that is leaving accepts no connections.
        let is_leaving = self.nodes[to].is_gone;
        let Some(process) = self.nodes[to].process.as_mut().filter(|_| !is_leaving) else {
            return self.fail_dial(connection_id);
        };
        let mine = process.engine.greeting();
        let answer = match is_tunnel {
            true => process.engine.accept(connection_id, greeting, Arrival::Tunnel, now),
            false => process.engine.accept(connection_id, greeting, Arrival::Direct, now),
        };
        let answer = answer.map(|resume| (mine, resume));
        let number = process.number;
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
            return self.wait(connection_id, connection.dialled_ms, Event::Answer(connection_id));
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

    /// Processes the next frame of a connection if it has arrived.
    pub fn arrive(&mut self, connection_id: ConnectionId) -> Result<(), String> {
        let Some(connection) = self.network.connections.get(&connection_id) else { return Ok(()) };
        let (from, to) = (connection.dialler, connection.acceptor);
        let process = connection.acceptor_process;
        let is_due = connection.flights.front().is_some_and(|f| f.arrives_ms <= self.now_ms);
        if connection.acceptor_end != End::Open || !is_due {
            return Ok(());
        }
        if let Some(Relay { node, process, .. }) = connection.relay
            && self.nodes[node].process.as_ref().is_none_or(|it| it.number != process)
        {
            self.reset(connection_id);
            return Ok(());
        }
        let Some(bytes) = self.network.arrive(connection_id, self.now_ms) else {
            self.stay_stuck(connection_id);
            return Ok(());
        };
        self.trail.update(&self.now_ms.to_le_bytes());
        self.trail.update(&connection_id.to_le_bytes());
        self.trail.update(&bytes);
        if self.nodes[to].process.as_ref().map(|process| process.number) != process {
            return Ok(());
        }
        let has_data = self.read(connection_id, to, &bytes);
        self.follow_up(to);
        // The dialler's socket has room again, so the dialler can send more.
        self.follow_up(from);
        self.check_pair(to, has_data)
    }

    /// Hands the frames in `bytes` to a node. Returns false if all were control messages.
    fn read(&mut self, connection_id: ConnectionId, to: NodeIndex, bytes: &[u8]) -> bool {
        let Some(connection) = self.network.connections.get_mut(&connection_id) else {
            return false;
        };
        connection.reader.push(bytes);
        let mut has_data = false;
        while let Some(connection) = self.network.connections.get_mut(&connection_id) {
            let error = match connection.reader.next_frame() {
                Ok(None) => break,
                Ok(Some(frame)) => {
                    has_data |= frame.kind != CONTROL;
                    self.receive(connection_id, to, &frame).err()
                }
                Err(error) => Some(error.to_string()),
            };
            if let Some(error) = error {
                self.note(|| format!("node {to} closes connection {connection_id}: {error}"));
                self.close(connection_id, Side::Acceptor);
                break;
            }
        }
        has_data
    }

    fn receive(
        &mut self,
        connection_id: ConnectionId,
        to: NodeIndex,
        frame: &PeerFrame,
    ) -> Result<(), String> {
        let now = self.now(to);
        let Some(process) = &mut self.nodes[to].process else { return Ok(()) };
        let (engine, keyspace) = (&mut process.engine, &process.keyspace);
        let received = engine.receive(keyspace, connection_id, frame, now);
        let (kind, len) = (frame.kind, frame.payload.len());
        if let (KIND_BATCH, Ok(_)) = (kind, &received)
            && let Ok((head, _)) = split_batch(&frame.payload)
        {
            self.survival.note_batch(process.number, head.epoch, head.seq);
        }
        if let (KIND_EMPTY_BATCHES, Ok(_)) = (kind, &received)
            && let Some(empty) = EmptyBatches::read(&frame.payload)
        {
            self.survival.note_batch(process.number, empty.epoch, empty.last);
        }
        if len > FRAME_BYTES_MAX + self.token_bytes {
            // No run writes that much data, so something accumulates.
            self.broken.get_or_insert_with(|| format!("node {to} is sent a frame of {len} bytes"));
        }
        // Control messages are too frequent to be logged.
        if kind != CONTROL {
            self.note(|| {
                format!(
                    "node {to} receives kind {kind}, {len} bytes, on connection {connection_id}"
                )
            });
        }
        received.map(drop).map_err(|fault| fault.to_string())
    }

    /// Does what the engine asks for after any event: closes connections and sends frames.
    pub fn follow_up(&mut self, index: NodeIndex) {
        if self.is_paused(index) {
            return;
        }
        let Some(process) = &mut self.nodes[index].process else { return };
        process.engine.membership.note_files_aside();
        if process.engine.wants_sync() {
            self.persist(index);
        }
        let Some(process) = &mut self.nodes[index].process else { return };
        let (number, closings) = (process.number, process.engine.peers.take_closings());
        let incarnation = process.engine.settings().incarnation;
        let is_renewed = std::mem::replace(&mut process.incarnation, incarnation) != incarnation;
        if is_renewed && process.engine.catching_up.is_new() {
            self.give_up(index);
            self.deliveries.restart_reader(index);
            self.note(|| format!("node {index} gives up its data"));
        } else if is_renewed {
            self.note(|| format!("node {index} continues with its old copy"));
        }
        let number = self.nodes[index].process.as_ref().map_or(number, |it| it.number);
        self.follow_stream(index);
        for (connection_id, reason) in closings {
            let side = match self.network.connections.get(&connection_id) {
                Some(connection) if connection.dialler == index => Side::Dialler,
                _ => Side::Acceptor,
            };
            self.note(|| format!("node {index} closes connection {connection_id}: {reason}"));
            self.close(connection_id, side);
        }
        for connection_id in self.network.open_from(number) {
            self.send_all(index, connection_id);
        }
    }

    fn send_all(&mut self, index: NodeIndex, connection_id: ConnectionId) {
        while self.network.has_room(connection_id) {
            let Some(process) = &mut self.nodes[index].process else { return };
            let Some(connection) = self.network.connections.get_mut(&connection_id) else { return };
            let engine = &mut process.engine;
            connection.writer.bundles =
                engine.peers.takes_bundles(NodeId::new(connection.acceptor as u32 + 1));
            let frames = std::iter::from_fn(|| engine.next_frame(connection_id));
            let frames = Vec::from_iter(frames.take(if connection.writer.bundles { 8 } else { 1 }));
            if frames.is_empty() {
                return;
            }
            match self.network.send(connection_id, &frames, self.now_ms) {
                Sent::ArrivesAt(at_ms) => self.at(at_ms, Event::Arrive(connection_id)),
                Sent::Reset => return self.reset(connection_id),
            }
        }
    }

    /// Resets a connection. Each side learns of it after a delay.
    pub fn reset(&mut self, connection_id: ConnectionId) {
        for side in [Side::Dialler, Side::Acceptor] {
            let delay_ms = self.network.delay_ms();
            self.at(self.now_ms + delay_ms, Event::HangUp(connection_id, side));
        }
    }

    /// Closes one side of a connection. The other side learns of it after everything in transit to
    /// it has arrived.
    pub fn close(&mut self, connection_id: ConnectionId, side: Side) {
        let now_ms = self.now_ms;
        let Some(connection) = self.network.connections.get_mut(&connection_id) else { return };
        let was = std::mem::replace(connection.end(side), End::Closed);
        if was == End::Closed {
            return;
        }
        let (node, process) = (connection.node(side), connection.process(side));
        let (address, relay) = (connection.address.clone(), connection.relay.clone());
        let last_ms = connection.last_arrival_ms().max(now_ms);
        let at_ms = match side {
            Side::Dialler => last_ms,
            Side::Acceptor => now_ms,
        };
        let delay_ms = self.network.delay_ms();
        self.at(at_ms + delay_ms, Event::HangUp(connection_id, side.other()));
        let now = self.now(node);
        if let Some(running) = &mut self.nodes[node].process
            && Some(running.number) == process
        {
            match (was, side) {
                (End::Open, _) => running.engine.closed(connection_id, now),
                // The connection attempt has failed.
                (_, Side::Dialler) => running.fail_dial(&address, relay, now),
                _ => {}
            }
        }
        self.network.tidy(connection_id);
    }

    /// One side learns that the connection is closed.
    pub fn hang_up(&mut self, connection_id: ConnectionId, side: Side) {
        let Some(connection) = self.network.connections.get_mut(&connection_id) else { return };
        if *connection.end(side) == End::Closed {
            return self.network.tidy(connection_id);
        }
        let node = connection.node(side);
        if self.network.is_cut_from(connection_id, side.other()) {
            return self.at(self.now_ms + RETRY_MS, Event::HangUp(connection_id, side));
        }
        self.close(connection_id, side);
        self.follow_up(node);
    }

    /// Retries a frame that does not get through, until the sender gives up.
    fn stay_stuck(&mut self, connection_id: ConnectionId) {
        let Some(connection) = self.network.connections.get(&connection_id) else { return };
        let (node, since_ms) = (connection.dialler, connection.stuck_since_ms);
        if since_ms.is_some_and(|since_ms| self.now_ms >= since_ms + GIVE_UP_MS) {
            self.close(connection_id, Side::Dialler);
            return self.follow_up(node);
        }
        self.at(self.now_ms + RETRY_MS, Event::Arrive(connection_id));
    }

    /// Retries a handshake that does not get through, until the dialler gives up.
    fn wait(&mut self, connection_id: ConnectionId, dialled_ms: u64, event: Event) {
        if self.now_ms >= dialled_ms + DIAL_MS {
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
        let Some(tunnel) = tunnel else {
            return self.engine.opened(connection_id, address, peer, resume, now);
        };
        let opened = self.engine.opened(connection_id, &tunnel.address, peer, resume, now);
        match opened {
            Ok(()) => self.engine.peers.note_tunnel(&tunnel, now),
            Err(_) => self.engine.peers.note_failed_tunnel(&tunnel),
        }
        opened
    }

    fn fail_dial(&mut self, address: &str, relay: Option<Relay>, now: Now) {
        match relay {
            Some(relay) => self.engine.peers.note_failed_tunnel(&relay.tunnel),
            None => self.engine.refused(address, None, now),
        }
    }
}
