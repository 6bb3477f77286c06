//! CLUSTER MEET: its client waits for the result of the first attempt to reach the other node.

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// The result of an attempt to connect. The error says why one of the nodes refuses it.
pub type Met = Result<(), String>;

/// Clients that wait for CLUSTER MEET, by the address that they gave.
#[derive(Default)]
pub struct Meetings {
    waiting: Mutex<Vec<(String, oneshot::Sender<Met>)>>,
}

impl Meetings {
    /// Returns a receiver for the result of the next attempt to reach `address`.
    pub fn wait_for(&self, address: &str) -> oneshot::Receiver<Met> {
        let (done, met) = oneshot::channel();
        let mut waiting = self.waiting.lock();
        waiting.retain(|(_, done)| !done.is_closed());
        waiting.push((address.to_owned(), done));
        met
    }

    /// Sends the result to all clients that wait for `address`.
    pub fn end(&self, address: &str, met: &Met) {
        let mut waiting = self.waiting.lock();
        for (_, done) in waiting.extract_if(.., |(wanted, _)| wanted == address) {
            // Sending fails if the client has disconnected.
            let _ = done.send(met.clone());
        }
    }
}
