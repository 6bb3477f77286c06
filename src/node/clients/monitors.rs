//! Clients that receive every executed command (MONITOR).

use super::ClientHandle;
use bytes::Bytes;
use parking_lot::RwLock;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// All clients in MONITOR mode.
#[derive(Default)]
pub struct Monitors {
    count: AtomicUsize,
    clients: RwLock<Vec<Arc<ClientHandle>>>,
}

impl Monitors {
    /// Whether there are any monitors. This costs one relaxed load, for the hot path.
    pub fn any(&self) -> bool {
        self.count.load(Ordering::Relaxed) != 0
    }

    /// Sends every command to `client` from now on.
    pub fn add(&self, client: Arc<ClientHandle>) {
        client.open_inbox();
        let mut clients = self.clients.write();
        if clients.iter().all(|other| other.id != client.id) {
            clients.push(client);
        }
        self.count.store(clients.len(), Ordering::Relaxed);
    }

    /// Sends no more commands to the client with this id (RESET, or the end of the connection).
    pub fn remove(&self, id: u64) {
        let mut clients = self.clients.write();
        clients.retain(|client| client.id != id);
        self.count.store(clients.len(), Ordering::Relaxed);
    }

    /// Sends one encoded line to all monitors.
    pub fn feed(&self, line: &Bytes) {
        for client in self.clients.read().iter() {
            client.push(line.clone());
        }
    }
}
