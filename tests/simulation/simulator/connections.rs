//! Carries frames over open connections, and closes them.

use super::network::{End, GIVE_UP_MS, RETRY_MS, Relay, Sent, Side};
use super::plan::NodeIndex;
use super::world::{Event, World};
use headcount_base::NodeId;
use headcount_replication::batch::split_batch;
use headcount_replication::message::{EmptyBatches, KIND_BATCH, KIND_EMPTY_BATCHES};
use headcount_replication::{Affected, ConnectionId, InputFault, PeerFrame};

/// Maximum size of a frame. All keys of a run together, with their tombstones, are smaller.
const FRAME_BYTES_MAX: usize = 100_000;
/// The kind of frames that carry no data.
const CONTROL: u8 = 1;

impl World {
    /// Processes the next frame of a connection if it has arrived.
    pub fn arrive(&mut self, connection_id: ConnectionId) -> Result<(), String> {
        let Some(connection) = self.network.connections.get(&connection_id) else { return Ok(()) };
        let (to, process) = (connection.acceptor, connection.acceptor_process);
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
        if !self.is_watched() {
            let (now, len) = (self.now(to), bytes.len() as u64);
            let process = self.nodes[to].process.iter_mut();
            process.for_each(|it| it.engine.peers.transferred(connection_id, len, now));
        }
        self.read_on(connection_id, &bytes)
    }

    /// Has a node process what has arrived on a connection, including these `bytes`.
    pub fn read_on(&mut self, connection_id: ConnectionId, bytes: &[u8]) -> Result<(), String> {
        let connection = self.network.connections.get(&connection_id);
        let Some(connection) = connection.filter(|it| it.acceptor_end == End::Open) else {
            return Ok(());
        };
        let (from, to) = (connection.dialler, connection.acceptor);
        let data_sent = connection.data_sent;
        let has_data = self.read(connection_id, to, bytes);
        data_sent.filter(|_| has_data).into_iter().for_each(|sent| self.note_shared(sent));
        self.follow_up(to);
        // The dialler's socket has room again, so the dialler can send more.
        self.follow_up(from);
        if self.is_watched() { self.check_pair(to, has_data) } else { Ok(()) }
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
                    let traced = (connection.dialler, to);
                    self.trace
                        .iter_mut()
                        .for_each(|it| it.push((traced.0, traced.1, frame.clone())));
                    self.receive(connection_id, to, &frame).err()
                }
                Err(error) => Some(error.to_string()),
            };
            if let Some(error) = error {
                self.note(|| format!("node {to} closes connection {connection_id}: {error}"));
                self.close(connection_id, Side::Acceptor);
                break;
            }
            let busy_until_ms = self.nodes[to].busy_until_us / 1_000;
            if busy_until_ms > self.now_ms {
                self.at(busy_until_ms, Event::Read(connection_id));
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
        let process = self.nodes[to].process.as_mut().filter(|_| !(self.drops)(frame));
        let Some(process) = process else { return Ok(()) };
        let (engine, keyspace) = (&mut process.engine, &process.keyspace);
        let charge = process.account.charge();
        let received = engine.receive(keyspace, connection_id, frame, now);
        drop(charge);
        let (kind, len) = (frame.kind, frame.payload.len());
        if let Some(hardware) = self.plan.setting.hardware {
            let (node, took_us) =
                (&mut self.nodes[to], len as u64 * hardware.merge_us_per_kb / 1_000);
            node.busy_until_us = node.busy_until_us.max(1_000 * self.now_ms) + took_us;
            let longest_ms = &mut self.statistics.longest_merge_ms;
            *longest_ms = (took_us / 1_000).max(*longest_ms);
            // The engine has asked to close a connection that it calls superseded.
            if let Some(fault) = received.as_ref().err().filter(|it| **it != InputFault::Superseded)
            {
                self.broken.get_or_insert_with(|| format!("node {to} refuses a frame: {fault}"));
            }
            return received.map(drop).map_err(|fault| fault.to_string());
        }
        let number = process.number;
        if let (KIND_BATCH, Ok(affected)) = (kind, &received)
            && let Ok((head, _)) = split_batch(&frame.payload)
        {
            self.survival.note_batch(number, head.epoch, head.seq);
            // A frame that is held back affects all peers, and may never be merged.
            let from = self.network.connections.get(&connection_id).map(|it| it.dialler_process);
            if let Some(from) = from.filter(|_| *affected == Affected::Sender) {
                self.note_merged(from, to, head.epoch, head.seq);
            }
        }
        if let (KIND_EMPTY_BATCHES, Ok(_)) = (kind, &received)
            && let Some(empty) = EmptyBatches::read(&frame.payload)
        {
            self.survival.note_batch(number, empty.epoch, empty.last);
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
        let Some(connection) = self.network.connections.get(&connection_id) else { return };
        let acceptor = NodeId::new(self.nodes[connection.acceptor].id);
        let bundled_max = if self.is_watched() { 8 } else { 32 };
        while self.network.has_room(connection_id) {
            let Some(process) = &mut self.nodes[index].process else { return };
            let Some(connection) = self.network.connections.get_mut(&connection_id) else { return };
            let (charge, engine) = (process.account.charge(), &mut process.engine);
            connection.writer.bundles = engine.peers.takes_bundles(acceptor);
            let frames = std::iter::from_fn(|| engine.next_frame(connection_id));
            let frames = Vec::from_iter(frames.take(if connection.writer.bundles {
                bundled_max
            } else {
                1
            }));
            drop(charge);
            if frames.is_empty() {
                return;
            }
            if frames.iter().any(|frame| frame.kind() != CONTROL) {
                let memory = self.nodes[index].memory;
                let earlier = connection.data_sent.replace((memory, self.history.len()));
                earlier.filter(|it| it.0 != memory).into_iter().for_each(|it| self.note_shared(it));
            }
            match self.network.send(connection_id, &frames, self.now_ms) {
                Sent::ArrivesAt(times) => {
                    times.into_iter().for_each(|at_ms| self.at(at_ms, Event::Arrive(connection_id)))
                }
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
            Side::Acceptor => now_ms.max(connection.drained_until_ms),
        };
        let delay_ms = self.network.hang_up_ms(connection_id);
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
}
