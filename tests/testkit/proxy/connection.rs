//! Forwards the connections of a proxy.
//!
//! Each chunk of data gets its time of arrival when it is read. More is read only while the oldest
//! chunk waits for that time, so a delay does not lower the bandwidth, and a slow receiver still
//! puts the sender under back-pressure.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use socket2::SockRef;
use tokio::io::AsyncWriteExt;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::{Shared, Way};

const CHUNK_BYTES_MAX: usize = 64 << 10;
/// Maximum amount of delayed data in one direction of a connection, like a TCP window.
const IN_FLIGHT_BYTES_MAX: usize = 4 << 20;
/// A throttled chunk takes at most this long to send. The next one is read this much ahead of
/// time, so that a late timer leaves no bandwidth unused.
const SLICE: Duration = Duration::from_millis(10);

/// One direction of all connections from one IP address, which share its bandwidth.
#[derive(Default)]
struct Wire {
    busy_until: Mutex<Option<Instant>>,
}

impl Wire {
    /// Occupies the wire after all earlier data, and returns when it is free again.
    fn occupy(&self, time: Duration) -> Instant {
        let now = Instant::now();
        let mut busy_until = self.busy_until.lock().expect("no panic while it is held");
        let start = busy_until.map_or(now, |end| end.max(now));
        *busy_until.insert(start + time)
    }
}

/// Data in flight. An empty chunk marks the end of the input.
struct Chunk {
    bytes: Vec<u8>,
    sent_at: Instant,
    arrives_at: Instant,
}

/// Accepts connections and forwards them, until the future is dropped.
pub(super) async fn accept(listener: TcpListener, shared: Arc<Shared>) {
    let mut routes: HashMap<IpAddr, Arc<Route>> = HashMap::new();
    let mut connections = JoinSet::new();
    loop {
        let (stream, address) = listener.accept().await.expect("a connection");
        if shared.ways.borrow().of(address.ip()) == Way::NoNew {
            continue;
        }
        let route = routes.entry(address.ip()).or_insert_with_key(|source| {
            let (there, back) = Default::default();
            Arc::new(Route { source: *source, shared: shared.clone(), there, back })
        });
        connections.spawn(route.clone().carry(stream));
        while connections.try_join_next().is_some() {}
    }
}

/// What the connections from one IP address have in common.
struct Route {
    source: IpAddr,
    shared: Arc<Shared>,
    there: Wire,
    back: Wire,
}

impl Route {
    /// Waits until `holds` is true for the state of this route, and returns that state.
    async fn until(&self, holds: impl Fn(Way) -> bool) -> Way {
        let mut receiver = self.shared.ways.subscribe();
        let ways = receiver.wait_for(|ways| holds(ways.of(self.source))).await;
        ways.expect("the route holds the sender").of(self.source)
    }

    /// Waits until data may pass. Fails if the connection is to be reset.
    async fn passes(&self) -> io::Result<Way> {
        match self.until(|way| way != Way::Silent).await {
            Way::Reset => Err(io::ErrorKind::ConnectionReset.into()),
            way => Ok(way),
        }
    }

    /// Forwards a connection. Unless both sides close it regularly, both are reset.
    async fn carry(self: Arc<Route>, mut dialled: TcpStream) -> io::Result<()> {
        self.passes().await?;
        let target = self.shared.target.load(Ordering::Relaxed);
        let mut onward = TcpStream::connect((Ipv4Addr::LOCALHOST, target)).await?;
        for stream in [&dialled, &onward] {
            stream.set_nodelay(true)?;
            SockRef::from(stream).set_linger(Some(Duration::ZERO))?;
        }
        let ((dialled_in, dialled_out), (onward_in, onward_out)) =
            (dialled.split(), onward.split());
        let there = self.forward(dialled_in, onward_out, &self.there);
        let back = self.forward(onward_in, dialled_out, &self.back);
        tokio::select! {
            _ = self.until(|way| way == Way::Reset) => return Ok(()),
            closed = async { tokio::try_join!(there, back) } => closed?,
        };
        [dialled, onward].iter().try_for_each(|stream| SockRef::from(stream).set_linger(None))
    }

    /// Forwards one direction of a connection until its input ends.
    async fn forward(
        &self,
        input: ReadHalf<'_>,
        mut output: WriteHalf<'_>,
        wire: &Wire,
    ) -> io::Result<()> {
        let mut buffer = vec![0; CHUNK_BYTES_MAX];
        let (mut in_flight, mut in_flight_bytes) = (VecDeque::<Chunk>::new(), 0);
        loop {
            let (now, newest) = (Instant::now(), in_flight.back());
            let arrives_at = in_flight.front().map_or(now, |oldest| oldest.arrives_at);
            let reads_at = newest.map_or(now, |chunk| chunk.sent_at - SLICE);
            let may_read = in_flight_bytes < IN_FLIGHT_BYTES_MAX
                && newest.is_none_or(|chunk| !chunk.bytes.is_empty());
            tokio::select! {
                biased;
                () = reach(arrives_at), if !in_flight.is_empty() => {
                    let Chunk { bytes, .. } = in_flight.pop_front().expect("the oldest chunk");
                    // Data that was in flight when the route was blocked is held back as well.
                    self.passes().await?;
                    if bytes.is_empty() {
                        return output.shutdown().await;
                    }
                    output.write_all(&bytes).await?;
                    in_flight_bytes -= bytes.len();
                }
                chunk = self.read(reads_at, &input, &mut buffer, wire), if may_read => {
                    let chunk = chunk?;
                    in_flight_bytes += chunk.bytes.len();
                    in_flight.push_back(chunk);
                }
            }
        }
    }

    /// Reads a chunk, but not before `reads_at`. No data is lost if the future is dropped.
    async fn read(
        &self,
        reads_at: Instant,
        input: &ReadHalf<'_>,
        buffer: &mut [u8],
        wire: &Wire,
    ) -> io::Result<Chunk> {
        reach(reads_at).await;
        loop {
            input.readable().await?;
            let (bytes_per_s, delay) = match self.passes().await? {
                Way::Throttled { bytes_per_s, delay } => (Some(f64::from(bytes_per_s)), delay),
                Way::Slow(delay) => (None, delay),
                _ => (None, Duration::ZERO),
            };
            let room = bytes_per_s.map_or(usize::MAX, |rate| (rate * SLICE.as_secs_f64()) as usize);
            let count = match input.try_read(&mut buffer[..room.clamp(1, CHUNK_BYTES_MAX)]) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
                read => read?,
            };
            *self.shared.bytes().entry(self.source).or_default() += count as u64;
            let sent_at = bytes_per_s.map_or_else(Instant::now, |rate| {
                wire.occupy(Duration::from_secs_f64(count as f64 / rate))
            });
            let bytes = buffer[..count].to_vec();
            return Ok(Chunk { bytes, sent_at, arrives_at: sent_at + delay });
        }
    }
}

/// Waits until `time`. A timer alone would round a time that has just passed up to a millisecond.
async fn reach(time: Instant) {
    if time > Instant::now() {
        sleep_until(time).await;
    }
}
