//! The simulated network. A connection delivers frames in order, but possibly late, slowly or not
//! at all.

use super::oracle::EventId;
use super::plan::{Hardware, NodeIndex, Setting};
use crate::engines::encode;
use crate::random::Random;
use headcount_replication::{
    ConnectionId, EncodedFrame, FrameReader, FrameWriter, Greeting, PeerRefusal, Resume, Tunnel,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Time after which TCP retransmits a lost segment.
const RETRANSMISSION_MS: u64 = 200;
/// Interval at which TCP retries.
pub const RETRY_MS: u64 = 100;
/// Time after which a sender closes a connection on which nothing gets through.
pub const GIVE_UP_MS: u64 = 9_000;
/// One in so many lost frames also resets its connection.
const LOSSES_TO_A_RESET: u64 = 6;
const FRAME_BYTES_MAX: usize = 64 << 20;
/// On [`Hardware`], a large frame arrives in segments, each of which is a sign of life.
const SEGMENT_BYTES: usize = 16 << 10;
const PACKET_BYTES: usize = 1_448;

/// One of the two ends of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Dialler,
    Acceptor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The handshake is not complete.
    Waiting,
    Open,
    Closed,
}

/// A connection. Only the dialler sends data on it.
pub struct Connection {
    pub dialler: NodeIndex,
    pub acceptor: NodeIndex,
    pub address: String,
    pub relay: Option<Relay>,
    /// The boots at the two ends.
    pub dialler_process: usize,
    pub acceptor_process: Option<usize>,
    pub dialler_end: End,
    pub acceptor_end: End,
    pub dialled_ms: u64,
    pub greeting: Greeting,
    pub answer: Option<Result<(Greeting, Resume), PeerRefusal>>,
    /// Frames in transit in the order of their arrival.
    pub flights: VecDeque<Flight>,
    /// The size of these frames together.
    flight_bytes: usize,
    /// The dialler's data set and the length of the history when it last sent data.
    pub data_sent: Option<(usize, EventId)>,
    pub reader: FrameReader,
    pub writer: FrameWriter,
    buffered_bytes: usize,
    last_arrival_ms: u64,
    /// When the last segment has left, counted in the time that a byte takes.
    busy_until: u64,
    /// Time since which the next frame has been unable to get through.
    pub stuck_since_ms: Option<u64>,
    /// Until then the acceptor leaves its socket open, although its engine has closed it.
    pub drained_until_ms: u64,
    random: Random,
}

/// The third node through which a connection runs, and its boot.
#[derive(Clone)]
pub struct Relay {
    pub node: NodeIndex,
    pub process: usize,
    pub tunnel: Tunnel,
}

/// A frame in transit.
pub struct Flight {
    pub bytes: Vec<u8>,
    pub arrives_ms: u64,
}

/// What has passed a link.
#[derive(Clone, Copy, Default)]
pub struct Traffic {
    pub bytes: usize,
    pub packets: usize,
}

/// The result of sending a frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sent {
    /// The times at which its segments arrive.
    ArrivesAt(Vec<u64>),
    /// The connection breaks.
    Reset,
}

/// The state of all paths between nodes, and all connections.
pub struct Network {
    pub connections: BTreeMap<ConnectionId, Connection>,
    cuts: BTreeSet<(NodeIndex, NodeIndex)>,
    /// The ways on which connections are refused.
    rejected: BTreeSet<(NodeIndex, NodeIndex)>,
    bytes_per_ms: BTreeMap<(NodeIndex, NodeIndex), u64>,
    pub loss_permille: u32,
    pub mangle_permille: u32,
    delay_ms: (u64, u64),
    /// What the way from one node to another takes beyond the usual delay.
    pub ways_ms: BTreeMap<(NodeIndex, NodeIndex), u64>,
    hardware: Option<Hardware>,
    /// What was sent on each link, on [`Hardware`].
    pub traffic: BTreeMap<(NodeIndex, NodeIndex), Traffic>,
    buffer_bytes: usize,
    random: Random,
    seed: u64,
    last_connection_id: ConnectionId,
}

impl Network {
    pub fn new(seed: u64, setting: &Setting) -> Network {
        let regions = &setting.regions;
        let ways = (0..regions.len()).flat_map(|from| (0..regions.len()).map(move |to| (from, to)));
        let is_far = |(from, to): &(NodeIndex, NodeIndex)| regions[*from] != regions[*to];
        Network {
            connections: BTreeMap::new(),
            cuts: BTreeSet::new(),
            rejected: BTreeSet::new(),
            bytes_per_ms: BTreeMap::new(),
            loss_permille: 0,
            mangle_permille: 0,
            delay_ms: setting.delay_ms,
            ways_ms: ways.filter(is_far).map(|way| (way, setting.far_ms)).collect(),
            hardware: setting.hardware,
            traffic: BTreeMap::new(),
            buffer_bytes: setting.buffer_bytes,
            random: Random::new(seed, 2),
            seed,
            last_connection_id: 0,
        }
    }

    pub fn cut(&mut self, from: NodeIndex, to: NodeIndex) {
        self.cuts.insert((from, to));
    }

    pub fn is_cut(&self, from: NodeIndex, to: NodeIndex) -> bool {
        self.cuts.contains(&(from, to))
    }

    /// Whether what one side of a connection sends does not get through.
    pub fn is_cut_from(&self, connection_id: ConnectionId, side: Side) -> bool {
        if self.cuts.is_empty() {
            return false;
        }
        let hops = self.connections.get(&connection_id).map(|it| it.hops_from(side));
        hops.into_iter().flatten().any(|hop| self.cuts.contains(&hop))
    }

    pub fn reject(&mut self, a: NodeIndex, b: NodeIndex) {
        self.rejected.extend([(a, b), (b, a)]);
    }

    pub fn is_rejected(&self, from: NodeIndex, to: NodeIndex) -> bool {
        self.rejected.contains(&(from, to))
    }

    /// Ends the cuts and rejections between two nodes.
    pub fn mend(&mut self, a: NodeIndex, b: NodeIndex) {
        for way in [(a, b), (b, a)] {
            self.cuts.remove(&way);
            self.rejected.remove(&way);
        }
    }

    pub fn heal(&mut self) {
        self.cuts.clear();
        self.rejected.clear();
    }

    pub fn slow(&mut self, from: NodeIndex, to: NodeIndex, bytes_per_ms: Option<u64>) {
        match bytes_per_ms {
            Some(bytes) => drop(self.bytes_per_ms.insert((from, to), bytes)),
            None => drop(self.bytes_per_ms.remove(&(from, to))),
        }
    }

    /// Ends all cuts, limits and losses.
    pub fn repair(&mut self) {
        self.heal();
        self.bytes_per_ms.clear();
        (self.loss_permille, self.mangle_permille) = (0, 0);
    }

    /// Draws the time that a small message takes in one direction.
    pub fn delay_ms(&mut self) -> u64 {
        self.random.between(self.delay_ms.0, self.delay_ms.1)
    }

    /// What the way of a connection takes beyond the usual delay.
    fn way_ms(&self, connection: &Connection) -> u64 {
        connection.hops_from(Side::Dialler).filter_map(|hop| self.ways_ms.get(&hop)).sum()
    }

    /// Draws the time until one side gets the other's greeting. The acceptor gets it last of all
    /// that the dialler sends in the handshake, and a tunnel needs a connection to its relay first.
    pub fn greeting_ms(&mut self, connection_id: ConnectionId, to: Side) -> u64 {
        let ways = 2 * self.hardware.map_or(0, |it| it.handshake_trips);
        let far_ms = self.connections.get(&connection_id).map_or(0, |it| match to {
            Side::Dialler => ways.min(1) * self.way_ms(it),
            Side::Acceptor => {
                let first =
                    it.relay.as_ref().and_then(|by| self.ways_ms.get(&(it.dialler, by.node)));
                ways.saturating_sub(1) * self.way_ms(it) + ways * first.unwrap_or(&0)
            }
        });
        self.delay_ms() + far_ms
    }

    /// Draws the time until one side learns that the other has closed a connection.
    pub fn hang_up_ms(&mut self, connection_id: ConnectionId) -> u64 {
        let connection = self.connections.get(&connection_id).filter(|_| self.hardware.is_some());
        connection.map_or(0, |it| self.way_ms(it)) + self.delay_ms()
    }

    /// Starts a connection attempt and returns the number of the connection.
    pub fn dial(
        &mut self,
        (dialler, dialler_process): (NodeIndex, usize),
        acceptor: NodeIndex,
        address: &str,
        greeting: Greeting,
        now_ms: u64,
    ) -> ConnectionId {
        self.last_connection_id += 1;
        let connection_id = self.last_connection_id;
        let connection = Connection {
            dialler,
            acceptor,
            address: address.to_owned(),
            relay: None,
            dialler_process,
            acceptor_process: None,
            dialler_end: End::Waiting,
            acceptor_end: End::Waiting,
            dialled_ms: now_ms,
            greeting,
            answer: None,
            flights: VecDeque::new(),
            flight_bytes: 0,
            data_sent: None,
            reader: FrameReader::new(FRAME_BYTES_MAX),
            writer: FrameWriter::default(),
            buffered_bytes: 0,
            last_arrival_ms: now_ms,
            busy_until: 0,
            stuck_since_ms: None,
            drained_until_ms: 0,
            random: Random::new(self.seed, 1_000 + connection_id),
        };
        self.connections.insert(connection_id, connection);
        connection_id
    }

    /// Whether the dialler's socket has room for another frame.
    pub fn has_room(&mut self, connection_id: ConnectionId) -> bool {
        let is_acknowledged = !self.is_cut_from(connection_id, Side::Acceptor);
        let Some(connection) = self.connections.get_mut(&connection_id) else { return false };
        // Without an acknowledgement the sender has to keep a frame in its buffer, even if it has
        // arrived.
        if is_acknowledged {
            connection.buffered_bytes = connection.flight_bytes;
        }
        connection.dialler_end == End::Open && connection.buffered_bytes < self.buffer_bytes
    }

    /// Sends frames that are written together.
    pub fn send(
        &mut self,
        connection_id: ConnectionId,
        frames: &[EncodedFrame],
        now_ms: u64,
    ) -> Sent {
        let way_ms = self.connections.get(&connection_id).map_or(0, |it| self.way_ms(it));
        let Some(connection) = self.connections.get_mut(&connection_id) else { return Sent::Reset };
        let way = (connection.dialler, connection.acceptor);
        connection.writer.shortens = self.hardware.is_some();
        let bytes = encode(&mut connection.writer, frames);
        connection.buffered_bytes += bytes.len();
        let random = &mut connection.random;
        let mut delay_ms = random.between(self.delay_ms.0, self.delay_ms.1) + way_ms;
        if let Some(bytes_per_ms) = self.bytes_per_ms.get(&way) {
            delay_ms += bytes.len() as u64 / bytes_per_ms;
        }
        while random.chance(self.loss_permille) {
            delay_ms += RETRANSMISSION_MS;
            if random.below(LOSSES_TO_A_RESET) == 0 {
                return Sent::Reset;
            }
        }
        let Some(Hardware { bytes_per_ms, .. }) = self.hardware else {
            return Sent::ArrivesAt(vec![connection.launch(bytes, now_ms + delay_ms)]);
        };
        for hop in connection.hops_from(Side::Dialler) {
            let traffic = self.traffic.entry(hop).or_default();
            traffic.bytes += bytes.len();
            traffic.packets += bytes.len().div_ceil(PACKET_BYTES);
        }
        let launch = |segment: &[u8]| {
            connection.busy_until =
                connection.busy_until.max(now_ms * bytes_per_ms) + segment.len() as u64;
            connection.launch(segment.to_vec(), connection.busy_until / bytes_per_ms + delay_ms)
        };
        Sent::ArrivesAt(bytes.chunks(SEGMENT_BYTES).map(launch).collect())
    }

    /// Takes the next frame out of the acceptor's socket, unless the path is cut.
    pub fn arrive(&mut self, connection_id: ConnectionId, now_ms: u64) -> Option<Vec<u8>> {
        let is_cut = self.is_cut_from(connection_id, Side::Dialler);
        let connection = self.connections.get_mut(&connection_id)?;
        if is_cut {
            connection.stuck_since_ms.get_or_insert(now_ms);
            return None;
        }
        connection.stuck_since_ms = None;
        if connection.flights.len() > 1 && connection.random.chance(self.mangle_permille) {
            connection.flights.swap(0, 1);
        }
        let flight = connection.flights.pop_front()?;
        let mut bytes = flight.bytes;
        connection.flight_bytes -= bytes.len();
        if connection.random.chance(self.mangle_permille) {
            bytes.extend_from_within(..);
        }
        Some(bytes)
    }

    /// Connections that have an end in this boot.
    pub fn connections_of(&self, process: usize) -> Vec<ConnectionId> {
        let is_its = |connection: &Connection| {
            connection.dialler_process == process || connection.acceptor_process == Some(process)
        };
        self.connections
            .iter()
            .filter(|(_, c)| is_its(c))
            .map(|(connection_id, _)| *connection_id)
            .collect()
    }

    /// Connections on which this boot can send.
    pub fn open_from(&self, process: usize) -> Vec<ConnectionId> {
        let is_open = |c: &Connection| c.dialler_process == process && c.dialler_end == End::Open;
        self.connections
            .iter()
            .filter(|(_, c)| is_open(c))
            .map(|(connection_id, _)| *connection_id)
            .collect()
    }

    /// The connections that pass the link between two nodes.
    pub fn connections_over(&self, a: NodeIndex, b: NodeIndex) -> Vec<ConnectionId> {
        let passes =
            |it: &Connection| it.hops_from(Side::Dialler).any(|it| it == (a, b) || it == (b, a));
        self.connections.iter().filter(|(_, it)| passes(it)).map(|(id, _)| *id).collect()
    }

    /// Connections between two nodes in either direction.
    pub fn connections_between(&self, a: NodeIndex, b: NodeIndex) -> Vec<ConnectionId> {
        let is_one =
            |c: &Connection| (c.dialler, c.acceptor) == (a, b) || (c.dialler, c.acceptor) == (b, a);
        self.connections
            .iter()
            .filter(|(_, c)| is_one(c))
            .map(|(connection_id, _)| *connection_id)
            .collect()
    }

    /// Removes a connection that both ends have closed.
    pub fn tidy(&mut self, connection_id: ConnectionId) {
        if self.connections.get(&connection_id).is_some_and(Connection::is_over) {
            self.connections.remove(&connection_id);
        }
    }
}

impl Connection {
    pub fn end(&mut self, side: Side) -> &mut End {
        match side {
            Side::Dialler => &mut self.dialler_end,
            Side::Acceptor => &mut self.acceptor_end,
        }
    }

    pub fn node(&self, side: Side) -> NodeIndex {
        match side {
            Side::Dialler => self.dialler,
            Side::Acceptor => self.acceptor,
        }
    }

    pub fn process(&self, side: Side) -> Option<usize> {
        match side {
            Side::Dialler => Some(self.dialler_process),
            Side::Acceptor => self.acceptor_process,
        }
    }

    /// The links that what one side sends has to pass.
    pub fn hops_from(&self, side: Side) -> impl Iterator<Item = (NodeIndex, NodeIndex)> + use<> {
        let (from, to) = (self.node(side), self.node(side.other()));
        let relay = self.relay.as_ref().map(|relay| relay.node);
        [(from, relay.unwrap_or(to))].into_iter().chain(relay.map(|relay| (relay, to)))
    }

    /// Puts bytes in transit, and returns when they arrive, which is after all earlier ones.
    fn launch(&mut self, bytes: Vec<u8>, earliest_ms: u64) -> u64 {
        self.last_arrival_ms = self.last_arrival_ms.max(earliest_ms);
        self.flight_bytes += bytes.len();
        self.flights.push_back(Flight { bytes, arrives_ms: self.last_arrival_ms });
        self.last_arrival_ms
    }

    fn is_over(&self) -> bool {
        self.dialler_end == End::Closed && self.acceptor_end == End::Closed
    }

    /// Time at which the last frame in transit arrives.
    pub fn last_arrival_ms(&self) -> u64 {
        self.last_arrival_ms
    }
}

impl Side {
    pub fn other(self) -> Side {
        match self {
            Side::Dialler => Side::Acceptor,
            Side::Acceptor => Side::Dialler,
        }
    }
}
