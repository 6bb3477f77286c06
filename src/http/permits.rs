//! Bounds what HTTP clients can hold, so that there is always room for a health check.
//!
//! At most [`CONNECTIONS_MAX`] connections are open. When another one arrives, the one that is idle
//! for longest is closed: one whose client is slow to send or to read, or keeps it for later. A
//! request that runs commands holds a *permit*, and so does each viewer of live counts. There are
//! fewer permits than connections, so some connections are always idle. Health checks and metrics
//! need no permit.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Instant;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{AbortHandle, Id};

/// Maximum number of connections.
pub const CONNECTIONS_MAX: usize = 1_200;
/// Maximum number of requests that run commands, viewers included. Further ones wait.
const PERMITS_MAX: usize = 1_100;
/// Maximum number of viewers of live counts. They stay for long, so other requests need permits of
/// their own.
const VIEWERS_MAX: usize = 1_000;

/// The permits that are not taken.
pub(crate) struct Permits {
    all: Arc<Semaphore>,
    viewers: Arc<Semaphore>,
}

impl Default for Permits {
    fn default() -> Permits {
        Permits {
            all: Arc::new(Semaphore::new(PERMITS_MAX)),
            viewers: Arc::new(Semaphore::new(VIEWERS_MAX)),
        }
    }
}

impl Permits {
    /// Waits for a permit for a request of this connection.
    pub(crate) async fn take(&self, activity: Arc<ConnectionActivity>) -> RequestPermit {
        // This fails only if the semaphore is closed, which never happens.
        let permit = self.all.clone().acquire_owned().await.ok();
        activity.permits.fetch_add(1, Relaxed);
        RequestPermit { activity, _permit: permit }
    }

    /// Turns a request's permit into that of a viewer; `None` if there are too many.
    pub(crate) fn admit_viewer(&self, request: RequestPermit) -> Option<ViewerPermit> {
        let permit = self.viewers.clone().try_acquire_owned().ok()?;
        Some(ViewerPermit { _request: request, _permit: permit })
    }
}

/// What a connection is doing.
pub(crate) struct ConnectionActivity {
    /// Number of permits that the connection's requests hold. HTTP/2 has many requests at a time.
    permits: AtomicUsize,
    /// When the last request began or ended.
    last: Mutex<Instant>,
}

impl Default for ConnectionActivity {
    fn default() -> ConnectionActivity {
        ConnectionActivity { permits: AtomicUsize::new(0), last: Mutex::new(Instant::now()) }
    }
}

impl ConnectionActivity {
    /// Records that a request has begun or ended.
    pub(crate) fn note(&self) {
        *self.last.lock() = Instant::now();
    }
}

/// The permit of a request, until it is dropped.
pub(crate) struct RequestPermit {
    activity: Arc<ConnectionActivity>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Drop for RequestPermit {
    fn drop(&mut self) {
        self.activity.note();
        self.activity.permits.fetch_sub(1, Relaxed);
    }
}

/// The permit of a viewer, until it is dropped.
pub(crate) struct ViewerPermit {
    _request: RequestPermit,
    _permit: OwnedSemaphorePermit,
}

/// The open connections.
#[derive(Default)]
pub(crate) struct OpenConnections(HashMap<Id, (Arc<ConnectionActivity>, AbortHandle)>);

impl OpenConnections {
    /// Makes room for one more connection. Returns false if all are busy.
    pub(crate) fn make_room(&mut self) -> bool {
        if self.0.len() < CONNECTIONS_MAX {
            return true;
        }
        let idle = self.0.iter().filter(|(_, (activity, _))| activity.permits.load(Relaxed) == 0);
        let longest = idle.min_by_key(|(_, (activity, _))| *activity.last.lock());
        let Some((_, task)) = longest.map(|(id, _)| *id).and_then(|id| self.0.remove(&id)) else {
            return false;
        };
        task.abort();
        true
    }

    pub(crate) fn add(&mut self, activity: Arc<ConnectionActivity>, task: AbortHandle) {
        self.0.insert(task.id(), (activity, task));
    }

    /// Removes a connection that has ended.
    pub(crate) fn remove(&mut self, id: Id) {
        self.0.remove(&id);
    }
}
