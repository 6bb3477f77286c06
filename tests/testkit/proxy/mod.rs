//! A TCP proxy that cuts, stalls, delays and throttles connections, and counts their bytes.
//!
//! A [`Proxy`] stands in front of one port. A [`Network`] has one for each node of a cluster.

mod connection;
mod network;
#[cfg(test)]
mod tests;

pub use network::{Network, source};

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::runtime;
use tokio::sync::{oneshot, watch};

use crate::free_port;

/// What happens to the data of connections, in both directions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Way {
    #[default]
    Open,
    /// All data arrives later by this time.
    Slow(Duration),
    /// The connections from one IP address share this bandwidth in each direction, which must not
    /// be 0. Their data then takes `delay` to arrive.
    Throttled { bytes_per_s: u32, delay: Duration },
    /// Connections are reset, including new ones.
    Reset,
    /// New connections are closed, and the others go on.
    NoNew,
    /// Connections stay open, and the data on them is held back.
    Silent,
}

/// What happens to a connection, by the IP address that has dialled it.
#[derive(Default)]
struct Ways {
    by_source: HashMap<IpAddr, Way>,
    otherwise: Way,
}

impl Ways {
    fn of(&self, source: IpAddr) -> Way {
        self.by_source.get(&source).copied().unwrap_or(self.otherwise)
    }
}

/// What a proxy shares with its thread.
#[derive(Default)]
struct Shared {
    target: AtomicU16,
    ways: watch::Sender<Ways>,
    /// The bytes in both directions, by the IP address that has dialled their connection.
    bytes: Mutex<HashMap<IpAddr, u64>>,
}

impl Shared {
    fn bytes(&self) -> MutexGuard<'_, HashMap<IpAddr, u64>> {
        self.bytes.lock().expect("no panic while it is held")
    }
}

/// A proxy for a port of 127.0.0.1. Dropping the value resets all its connections.
pub struct Proxy {
    address: SocketAddr,
    shared: Arc<Shared>,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Proxy {
    /// Starts an open proxy for the port `target`.
    ///
    /// # Errors
    /// Fails if the system refuses a socket.
    pub fn start(target: u16) -> io::Result<Proxy> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
        let listener = runtime.block_on(TcpListener::bind(address))?;
        let shared = Arc::new(Shared { target: target.into(), ..Shared::default() });
        runtime.spawn(connection::accept(listener, shared.clone()));
        let (stop, stopped) = oneshot::channel();
        let thread = thread::spawn(move || runtime.block_on(stopped).unwrap_or_default());
        Ok(Proxy { address, shared, stop: Some(stop), thread: Some(thread) })
    }

    /// Returns the address on which the proxy listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the port on which the proxy listens.
    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// Forwards new connections to another port. With 0 they are closed.
    pub fn lead_to(&self, target: u16) {
        self.shared.target.store(target, Ordering::Relaxed);
    }

    /// Sets what happens to all connections.
    pub fn set(&self, way: Way) {
        self.shared.ways.send_replace(Ways { by_source: HashMap::new(), otherwise: way });
    }

    /// Sets what happens to the connections that are dialled from one IP address.
    pub fn set_from(&self, source: IpAddr, way: Way) {
        self.shared.ways.send_modify(|ways| ways.by_source.extend([(source, way)]));
    }

    /// Returns the number of bytes that the proxy has taken from both sides.
    pub fn bytes(&self) -> u64 {
        self.shared.bytes().values().sum()
    }

    /// Returns the part of [`Proxy::bytes`] whose connections were dialled from one IP address.
    pub fn bytes_from(&self, source: IpAddr) -> u64 {
        self.shared.bytes().get(&source).copied().unwrap_or(0)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            // A panic in that thread has already been printed.
            let _ = thread.join();
        }
    }
}
