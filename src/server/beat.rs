//! The clock of the server's timers.
//!
//! All timers count their periods from one moment, so that they share their wake-ups. A node
//! *rests* if neither clients nor peers give it anything to do. Its timers then run only once a
//! second, until the next request or the next data from a peer.

use headcount_store::WriteSignal;
use std::cell::Cell;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

/// The interval at which a node that does not rest checks for activity.
const ACTIVE: Duration = Duration::from_millis(100);
/// A node rests after this many checks that have found none. Ending a rest costs a wake-up, so
/// requests that come every few checks do not let it begin.
const QUIET_CHECKS: u32 = 5;
/// The shortest period of a timer at rest.
pub(crate) const RESTING: Duration = Duration::from_secs(1);

/// Tells the timers of one thread when to run.
pub(crate) struct Beat {
    origin: Instant,
    is_resting: Cell<bool>,
    /// Notified (all waiters) when a rest ends.
    rest_ended: Notify,
}

impl Beat {
    pub(crate) fn new() -> Beat {
        Beat { origin: Instant::now(), is_resting: Cell::new(false), rest_ended: Notify::new() }
    }

    pub(crate) fn is_resting(&self) -> bool {
        self.is_resting.get()
    }

    /// Waits for the end of the period in which `begun` lies, or longer while the node rests.
    pub(crate) async fn pause_from(&self, begun: Instant, period: Duration) {
        if self.is_resting.get() && period < RESTING {
            tokio::select! {
                () = sleep_until(self.next(RESTING, begun)) => return,
                () = self.rest_ended.notified() => {}
            }
        }
        sleep_until(self.next(period, begun)).await;
    }

    /// Waits for the end of the present period, or longer while the node rests.
    pub(crate) async fn pause(&self, period: Duration) {
        self.pause_from(Instant::now(), period).await;
    }

    /// Begins and ends rests, and never returns. `has_work` tells whether a timer may have to act
    /// within [`RESTING`] even if `activity` is not raised.
    pub(crate) async fn follow(&self, activity: &WriteSignal, has_work: impl Fn() -> bool) {
        let mut quiet_checks = 0;
        loop {
            tokio::select! {
                () = self.pause(ACTIVE) => {}
                () = activity.raised(), if self.is_resting.get() => {}
            }
            if activity.is_raised() || has_work() {
                activity.lower();
                quiet_checks = 0;
                self.is_resting.set(false);
                self.rest_ended.notify_waiters();
            } else {
                quiet_checks = QUIET_CHECKS.min(quiet_checks + 1);
                self.is_resting.set(quiet_checks == QUIET_CHECKS);
            }
        }
    }

    /// The end of the period in which `now` lies.
    fn next(&self, period: Duration, now: Instant) -> Instant {
        let into_ns = (now - self.origin).as_nanos() % period.as_nanos().max(1);
        now + period - Duration::from_nanos(u64::try_from(into_ns).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use std::task::{Context, Waker};

    #[test]
    fn a_late_cycle_does_not_shift_the_next_one() {
        let (beat, ms) = (Beat::new(), Duration::from_millis);
        for (begun_ms, next_ms) in [(0, 100), (101, 200), (299, 300)] {
            assert_eq!(beat.next(ms(100), beat.origin + ms(begun_ms)), beat.origin + ms(next_ms));
        }
    }

    #[tokio::test]
    async fn activity_ends_a_rest_at_once() {
        let (beat, activity) = (Beat::new(), WriteSignal::default());
        let mut following = pin!(beat.follow(&activity, || false));
        while !beat.is_resting.get() {
            let _ = tokio::time::timeout(ACTIVE, &mut following).await;
        }
        let mut rest_ended = pin!(beat.rest_ended.notified());
        activity.raise();
        let context = &mut Context::from_waker(Waker::noop());
        assert!(following.poll(context).is_pending());
        assert!(!beat.is_resting.get());
        assert!(rest_ended.as_mut().poll(context).is_ready());
    }
}
