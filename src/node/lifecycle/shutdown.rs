//! Shutdown of the server: requested once, awaited by every loop.

use crate::Node;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

/// The options of a shutdown, from SHUTDOWN or a signal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShutdownRequest {
    /// Do not wait until peers have received all writes (SHUTDOWN NOW).
    pub now: bool,
    /// Do not wait for a running script; its writes are given up.
    pub abandons_script: bool,
    /// Shut down even if data could not be saved.
    pub force: bool,
}

/// Whether the server has to stop, and requests to save the data first.
pub struct Shutdown {
    request: watch::Sender<Option<ShutdownRequest>>,
    /// A request that is granted once the data is saved.
    save_request: Mutex<Option<ShutdownRequest>>,
    /// Notified when `save_request` is set.
    save_requested: Notify,
    /// How often the server refused to stop because its data could not be saved.
    refusals: watch::Sender<u64>,
}

impl Default for Shutdown {
    fn default() -> Shutdown {
        Shutdown {
            request: watch::Sender::new(None),
            save_request: Mutex::default(),
            save_requested: Notify::new(),
            refusals: watch::Sender::new(0),
        }
    }
}

impl Shutdown {
    /// Makes every loop end. Only the first request counts.
    pub fn request(&self, request: ShutdownRequest) {
        self.request.send_if_modified(|asked| {
            let first = asked.is_none();
            asked.get_or_insert(request);
            first
        });
    }

    /// Asks the server to save its data and then stop. Returns the number of earlier refusals, for
    /// [`Shutdown::refused`].
    pub fn request_after_saving(&self, request: ShutdownRequest) -> u64 {
        let refusals = *self.refusals.borrow();
        *self.save_request.lock() = Some(request);
        self.save_requested.notify_one();
        refusals
    }

    /// Called by the server: waits for the next request of
    /// [`Shutdown::request_after_saving`].
    pub async fn next_save_request(&self) -> ShutdownRequest {
        loop {
            if let Some(request) = self.save_request.lock().take() {
                return request;
            }
            self.save_requested.notified().await;
        }
    }

    /// Called by the server when it does not stop, because its data could not be saved.
    pub fn refuse(&self) {
        self.refusals.send_modify(|refusals| *refusals += 1);
    }

    /// Waits until the server has refused to stop more than `before` times.
    pub async fn refused(&self, before: u64) {
        let mut refusals = self.refusals.subscribe();
        // The sender lives as long as `self`, so waiting cannot fail.
        let _ = refusals.wait_for(|refusals| *refusals > before).await;
    }

    /// The request by which the server stops; `None` while it runs.
    pub fn requested(&self) -> Option<ShutdownRequest> {
        *self.request.borrow()
    }

    /// Waits until the server has to stop.
    pub async fn wait(&self) -> ShutdownRequest {
        let mut changes = self.request.subscribe();
        // The sender lives as long as `self`, so waiting cannot fail.
        let asked = changes.wait_for(Option::is_some).await;
        asked.ok().and_then(|asked| *asked).unwrap_or_default()
    }
}

impl Node {
    /// Whether the server has to write a snapshot before it stops. `save` and `nosave` are the
    /// modifiers of SHUTDOWN.
    pub fn saves_at_end(&self, save: bool, nosave: bool) -> bool {
        let Some(disk) = self.disk() else { return false };
        let config = self.config();
        let has_points = !config.save_points().is_empty();
        let has_stale_file = !disk.is_logging() || config.redis_files.are_exported;
        has_stale_file && !self.is_reading() && !nosave && (save || has_points)
    }
}
