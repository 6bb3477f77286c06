//! The clock of a round, and the failures that its faults excuse.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// By how much a client may record a reply later than the node sent it.
const SLACK: Duration = Duration::from_millis(150);

#[derive(Default)]
struct Events {
    steps: Vec<Duration>,
    /// Nodes that lost what was only in their memory, and the times at which their processes had
    /// ended.
    crashes: Vec<(usize, Duration)>,
    /// Nodes that answered clients before they could fetch what the others had, with the times at
    /// which this began and ended.
    behind: Vec<(usize, Duration, Option<Duration>)>,
}

/// The events of a round. All times count from its beginning.
#[derive(Clone)]
pub struct Timeline {
    begun: Instant,
    events: Arc<Mutex<Events>>,
}

impl Timeline {
    pub fn start() -> Timeline {
        Timeline { begun: Instant::now(), events: Arc::default() }
    }

    pub fn now(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Returns the time at which each step of the schedule began.
    pub fn steps(&self) -> Vec<Duration> {
        self.events().steps.clone()
    }

    pub fn begin_step(&self) {
        self.events().steps.push(self.now());
    }

    /// Records that the process of a node has just ended, and that writes which no other node has
    /// are lost.
    pub fn crashed(&self, node: usize) {
        self.events().crashes.push((node, self.now()));
    }

    /// Records that a node is about to start without reaching any other.
    pub fn falls_behind(&self, node: usize) {
        self.events().behind.push((node, self.now(), None));
    }

    /// Records that every node is in contact with the others again.
    pub fn caught_up(&self) {
        let now = self.now();
        for (_, _, until) in &mut self.events().behind {
            until.get_or_insert(now);
        }
    }

    /// Whether a crash may have taken a write that `node` acknowledged, because it happened before
    /// all others had confirmed the write.
    pub fn may_lose(&self, node: usize, answered: Duration, confirmed: Option<Duration>) -> bool {
        self.events().crashes.iter().any(|&(crashed, at)| {
            crashed == node && answered <= at + SLACK && confirmed.is_none_or(|it| it > at + SLACK)
        })
    }

    /// Whether `node` may have lacked data of the others at the time `at`.
    pub fn is_behind(&self, node: usize, at: Duration) -> bool {
        self.events().behind.iter().any(|&(behind, from, until)| {
            behind == node && from <= at && until.is_none_or(|until| at <= until + SLACK)
        })
    }

    fn events(&self) -> MutexGuard<'_, Events> {
        self.events.lock().expect("no panic while it is held")
    }
}
