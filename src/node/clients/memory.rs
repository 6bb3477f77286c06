//! The total memory of all clients, and the eviction of clients when it exceeds
//! `maxmemory-clients`.

use super::{ClientHandle, Clients, flag};
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicU64};

/// The measured memory of a client that no longer counts.
const GONE: i64 = -1;

/// The total memory of all clients, as each was last measured.
#[derive(Default)]
pub(crate) struct ClientMemory {
    total_bytes: AtomicI64,
    evicted: AtomicU64,
    /// Held while clients are evicted. If several threads did so at once, each would close some,
    /// and too many in all.
    choosing: Mutex<()>,
}

impl Clients {
    /// Measures the memory of `client`, and evicts clients if all together exceed `limit_bytes` (0:
    /// no limit). Connections call this after their buffers have changed.
    pub fn measure(&self, client: &ClientHandle, limit_bytes: u64) {
        if limit_bytes == 0 || client.killed() {
            return;
        }
        self.update(client);
        if self.is_over(limit_bytes) {
            self.evict(limit_bytes);
        }
    }

    /// Measures the memory of all clients. A timer calls this, because other threads change it too,
    /// for example by filling an inbox.
    pub fn measure_all(&self, limit_bytes: u64) {
        if limit_bytes == 0 {
            return;
        }
        for client in self.all() {
            if client.killed() { self.subtract(&client) } else { self.update(&client) }
        }
        if self.is_over(limit_bytes) {
            self.evict(limit_bytes);
        }
    }

    /// Adds to the total what a client has grown by. Several threads may do so at once.
    fn update(&self, client: &ClientHandle) {
        let mut now = 0;
        let replaced = client.measured_bytes.try_update(Relaxed, Relaxed, |before| {
            now = bytes_of(client);
            (before != GONE).then_some(now)
        });
        if let Ok(before) = replaced {
            self.memory.total_bytes.fetch_add(now - before, Relaxed);
        }
    }

    /// Subtracts a client that has disconnected, or was killed, from the total.
    pub(super) fn subtract(&self, client: &ClientHandle) {
        let before = client.measured_bytes.swap(GONE, Relaxed);
        self.memory.total_bytes.fetch_sub(before.max(0), Relaxed);
    }

    fn is_over(&self, limit_bytes: u64) -> bool {
        u64::try_from(self.memory.total_bytes.load(Relaxed)).is_ok_and(|total| total > limit_bytes)
    }

    /// Number of clients that were evicted.
    pub fn evicted(&self) -> u64 {
        self.memory.evicted.load(Relaxed)
    }

    /// Resets the number of evicted clients (CONFIG RESETSTAT).
    pub fn reset_evicted(&self) {
        self.memory.evicted.store(0, Relaxed);
    }

    /// Closes the largest clients, one after the other, until the total is within the limit.
    fn evict(&self, limit_bytes: u64) {
        let _alone = self.memory.choosing.lock();
        // Another thread may have made room meanwhile.
        if !self.is_over(limit_bytes) {
            return;
        }
        let mut clients = self.all();
        clients.retain(|client| !client.has(flag::NO_EVICT | flag::KILLED));
        clients.sort_by_key(|client| Reverse(client.measured_bytes.load(Relaxed)));
        for client in clients {
            if !self.is_over(limit_bytes) {
                return;
            }
            tracing::info!("Evicting client {} (id {})", client.addr, client.id);
            client.kill();
            self.subtract(&client);
            self.memory.evicted.fetch_add(1, Relaxed);
        }
    }
}

fn bytes_of(client: &ClientHandle) -> i64 {
    i64::try_from(client.memory_bytes()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NewClient;

    fn client(clients: &Clients, bytes: usize) -> std::sync::Arc<ClientHandle> {
        let (addr, laddr) = (String::new(), String::new());
        let new = NewClient { addr, laddr, unix_socket: false, created_ms: 1 };
        let client = clients.register(new, 1_000).expect("there is room");
        client.activity.query_bytes.store(bytes, Relaxed);
        client
    }

    #[test]
    fn the_largest_go_until_there_is_room() {
        let clients = Clients::default();
        let all = [5_000, 90_000, 40_000, 60_000].map(|bytes| client(&clients, bytes));
        all[1].set_flag(flag::NO_EVICT, true);
        all.iter().for_each(|client| clients.measure(client, 210_000));
        assert!(all.iter().all(|client| !client.killed()));
        clients.measure_all(140_000);
        let killed = all.iter().map(|client| client.killed()).collect::<Vec<_>>();
        assert_eq!(killed, [false, false, false, true]);
        clients.measure(&all[0], 1);
        let killed = all.iter().map(|client| client.killed()).collect::<Vec<_>>();
        assert_eq!(killed, [true, false, true, true]);
        assert_eq!(clients.evicted(), 3);
        all.iter().for_each(|client| clients.remove(client.id));
        assert_eq!(clients.memory.total_bytes.load(Relaxed), 0);
    }

    #[test]
    fn the_timer_loses_no_measurement_of_another_thread() {
        let clients = Clients::default();
        let all: Vec<_> = (0..500).map(|_| client(&clients, 0)).collect();
        for _ in 0..50 {
            std::thread::scope(|scope| {
                let timer = scope.spawn(|| clients.measure_all(u64::MAX));
                for client in all.iter().cycle().take_while(|_| !timer.is_finished()) {
                    client.activity.query_bytes.fetch_add(1, Relaxed);
                    clients.measure(client, u64::MAX);
                }
            });
            let sum: i64 = all.iter().map(|client| bytes_of(client)).sum();
            assert_eq!(clients.memory.total_bytes.load(Relaxed), sum);
        }
    }

    #[test]
    fn a_client_that_has_gone_is_not_counted_again() {
        let clients = Clients::default();
        let gone = client(&clients, 1_000);
        clients.remove(gone.id);
        clients.measure(&gone, u64::MAX);
        assert_eq!(clients.memory.total_bytes.load(Relaxed), 0);
    }

    #[test]
    fn without_a_limit_nobody_goes() {
        let clients = Clients::default();
        let only = client(&clients, 1 << 30);
        clients.measure(&only, 0);
        clients.measure_all(0);
        assert!(!only.killed());
    }
}
