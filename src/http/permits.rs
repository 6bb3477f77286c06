//! Bounds what HTTP clients can hold, so that there is always room for a health check.
//!
//! At most [`CONNECTIONS_MAX`] connections are open. When another one arrives, the one that is idle
//! for longest is closed: one whose client is slow to send or to read, or keeps it for later. A
//! request that runs commands holds a *place*, and so does each viewer of live counts. There are
//! fewer places than connections, so some connections are always idle. Health checks and metrics
//! need no place.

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
pub const PLACES_MAX: usize = 1_100;
/// Maximum number of viewers of live counts. They stay for long, so others need places of their
/// own.
const VIEWERS_MAX: usize = 1_000;

/// The free places.
pub struct Places {
    all: Arc<Semaphore>,
    viewers: Arc<Semaphore>,
}

impl Default for Places {
    fn default() -> Places {
        Places {
            all: Arc::new(Semaphore::new(PLACES_MAX)),
            viewers: Arc::new(Semaphore::new(VIEWERS_MAX)),
        }
    }
}

impl Places {
    /// Waits for a place for a request of this connection.
    pub async fn take(&self, activity: Arc<Activity>) -> Place {
        // This fails only if the semaphore is closed, which never happens.
        let permit = self.all.clone().acquire_owned().await.ok();
        activity.places.fetch_add(1, Relaxed);
        Place { activity, _permit: permit }
    }

    /// Turns a request's place into that of a viewer; `None` if there are too many.
    pub fn admit_viewer(&self, place: Place) -> Option<ViewerPlace> {
        let permit = self.viewers.clone().try_acquire_owned().ok()?;
        Some(ViewerPlace { _place: place, _permit: permit })
    }
}

/// What a connection is doing.
pub struct Activity {
    /// Number of places that its requests hold. HTTP/2 has many requests at a time.
    places: AtomicUsize,
    /// When the last request began or ended.
    last: Mutex<Instant>,
}

impl Default for Activity {
    fn default() -> Activity {
        Activity { places: AtomicUsize::new(0), last: Mutex::new(Instant::now()) }
    }
}

impl Activity {
    /// Notes that a request has begun or ended.
    pub fn note(&self) {
        *self.last.lock() = Instant::now();
    }
}

/// The place of a request, until it is dropped.
pub struct Place {
    activity: Arc<Activity>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Drop for Place {
    fn drop(&mut self) {
        self.activity.note();
        self.activity.places.fetch_sub(1, Relaxed);
    }
}

/// The place of a viewer, until it is dropped.
pub struct ViewerPlace {
    _place: Place,
    _permit: OwnedSemaphorePermit,
}

/// The open connections.
#[derive(Default)]
pub struct Connections(HashMap<Id, (Arc<Activity>, AbortHandle)>);

impl Connections {
    /// Makes room for one more connection. Returns false if all are busy.
    pub fn make_room(&mut self) -> bool {
        if self.0.len() < CONNECTIONS_MAX {
            return true;
        }
        let idle = self.0.iter().filter(|(_, (activity, _))| activity.places.load(Relaxed) == 0);
        let longest = idle.min_by_key(|(_, (activity, _))| *activity.last.lock());
        let Some((_, task)) = longest.map(|(id, _)| *id).and_then(|id| self.0.remove(&id)) else {
            return false;
        };
        task.abort();
        true
    }

    pub fn add(&mut self, activity: Arc<Activity>, task: AbortHandle) {
        self.0.insert(task.id(), (activity, task));
    }

    /// Forgets a connection that has ended.
    pub fn remove(&mut self, id: Id) {
        self.0.remove(&id);
    }
}
