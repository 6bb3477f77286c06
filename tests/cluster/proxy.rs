//! A proxy between the nodes. It can cut, block or delay everything that one node sends to another.
//!
//! Each node announces the address of a listener of this proxy, and dials from an address of its
//! own (`bind-source-addr`), so the proxy knows both ends of every connection. Only the dialler
//! sends data on a connection between nodes, so a direction comprises all connections that one node
//! has dialled to another.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

/// Maximum number of nodes.
pub const NODES: usize = 5;

/// What happens to everything that one node sends to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    Open,
    /// All data arrives later by this time.
    Slow(Duration),
    /// Connections are reset, including new ones.
    Reset,
    /// Connections stay open, and the data on them is held back.
    Silent,
}

/// The state of the direction from each node to each other node.
type Ways = [[Way; NODES]; NODES];

/// The network between the nodes. It ends when this value is dropped.
pub struct Network {
    ways: watch::Sender<Ways>,
    listening: Vec<SocketAddr>,
    /// The port on which each node really listens, or 0 if there is none.
    targets: Arc<[AtomicU16; NODES]>,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Network {
    pub fn new() -> Network {
        let runtime = runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime");
        let listeners: Vec<TcpListener> =
            runtime.block_on(async { (0..NODES).map(|_| listen()).collect() });
        let listening =
            listeners.iter().map(|listener| listener.local_addr().expect("an address")).collect();
        let ways = watch::Sender::new([[Way::Open; NODES]; NODES]);
        let targets: Arc<[AtomicU16; NODES]> = Arc::default();
        let (stop, stopped) = oneshot::channel();
        let serving = serve(listeners, targets.clone(), ways.subscribe());
        let work = move || {
            runtime.block_on(async {
                tokio::select! {
                    () = serving => {}
                    _ = stopped => {}
                }
            });
        };
        let thread = Some(std::thread::spawn(work));
        Network { ways, listening, targets, stop: Some(stop), thread }
    }

    /// Returns the address that the node has to announce.
    pub fn address(&self, node: usize) -> SocketAddr {
        self.listening[node]
    }

    /// Sets the port on which the node listens.
    pub fn lead_to(&self, node: usize, port: u16) {
        self.targets[node].store(port, Ordering::Relaxed);
    }

    /// Sets what happens to data from `from` to `to`.
    pub fn set(&self, from: usize, to: usize, way: Way) {
        self.ways.send_modify(|ways| ways[from][to] = way);
    }

    /// Opens all directions.
    pub fn open(&self) {
        self.ways.send_replace([[Way::Open; NODES]; NODES]);
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            // A panic in that thread has already been printed.
            let _ = thread.join();
        }
    }
}

/// Returns the address from which a node dials.
pub fn source(node: usize) -> IpAddr {
    let last = u8::try_from(node + 2).expect("few nodes");
    IpAddr::V4(Ipv4Addr::new(127, 0, 0, last))
}

fn listen() -> TcpListener {
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    listener.set_nonblocking(true).expect("a listener");
    TcpListener::from_std(listener).expect("a listener")
}

async fn serve(
    listeners: Vec<TcpListener>,
    targets: Arc<[AtomicU16; NODES]>,
    ways: watch::Receiver<Ways>,
) {
    let mut listening = JoinSet::new();
    for (to, listener) in listeners.into_iter().enumerate() {
        listening.spawn(accept(listener, to, targets.clone(), ways.clone()));
    }
    listening.join_next().await;
}

async fn accept(
    listener: TcpListener,
    to: usize,
    targets: Arc<[AtomicU16; NODES]>,
    ways: watch::Receiver<Ways>,
) {
    let mut connections = JoinSet::new();
    loop {
        let (stream, source_address) = listener.accept().await.expect("a connection");
        let from = (0..NODES).find(|node| source(*node) == source_address.ip());
        let from = from.expect("nodes dial from addresses of their own");
        let direction = Direction { from, to, ways: ways.clone() };
        connections.spawn(carry(stream, targets.clone(), direction));
        while connections.try_join_next().is_some() {}
    }
}

/// One direction between two nodes, with the present state of all directions.
#[derive(Clone)]
struct Direction {
    from: usize,
    to: usize,
    ways: watch::Receiver<Ways>,
}

impl Direction {
    /// Waits until `holds` is true for the state of this direction, and returns that state.
    async fn until(&mut self, holds: impl Fn(Way) -> bool) -> Way {
        let (from, to) = (self.from, self.to);
        let ways = self.ways.wait_for(|ways| holds(ways[from][to])).await;
        ways.expect("who is served lives longer")[from][to]
    }

    /// Waits until data may pass. Fails if the connection is to be reset.
    async fn passes(&mut self) -> io::Result<Way> {
        match self.until(|way| way != Way::Silent).await {
            Way::Reset => Err(io::ErrorKind::ConnectionReset.into()),
            way => Ok(way),
        }
    }

    async fn delay(&mut self) -> io::Result<()> {
        if let Way::Slow(delay) = self.passes().await? {
            tokio::time::sleep(delay).await;
        }
        // Data that was in flight when the direction was blocked is held back as well.
        self.passes().await.map(drop)
    }
}

/// Forwards a connection from its beginning to its end.
async fn carry(dialled: TcpStream, targets: Arc<[AtomicU16; NODES]>, mut direction: Direction) {
    if direction.passes().await.is_err() {
        return;
    }
    let port = targets[direction.to].load(Ordering::Relaxed);
    let Ok(onward) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await else { return };
    for stream in [&dialled, &onward] {
        // However the connection ends, both sides are reset at once.
        let set = stream.set_nodelay(true);
        set.and_then(|()| SockRef::from(stream).set_linger(Some(Duration::ZERO)))
            .expect("a socket");
    }
    let (dialled_in, dialled_out) = dialled.into_split();
    let (onward_in, onward_out) = onward.into_split();
    let there = pass(dialled_in, onward_out, direction.clone());
    let back = pass(onward_in, dialled_out, direction.clone());
    tokio::select! {
        _ = direction.until(|way| way == Way::Reset) => {}
        _ = async { tokio::try_join!(there, back) } => {}
    }
}

async fn pass(
    mut input: OwnedReadHalf,
    mut output: OwnedWriteHalf,
    mut direction: Direction,
) -> io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    loop {
        let count = input.read(&mut buffer).await?;
        direction.delay().await?;
        if count == 0 {
            return output.shutdown().await;
        }
        output.write_all(&buffer[..count]).await?;
    }
}
