//! Yields the core between the steps of long work, for at most half of the time.
//!
//! On a busy machine, a thread that yields waits for milliseconds. If it did so after each step of
//! some microseconds, replication and the log would stall for seconds.

use std::cell::Cell;
use std::time::Instant;

thread_local! {
    static BUDGET: Budget = Budget::default();
}

/// Lets other threads have this core, unless this thread has just waited long for it.
pub(super) fn yield_core() {
    BUDGET.with(|budget| budget.spend(Instant::now, std::thread::yield_now));
}

#[derive(Default)]
struct Budget {
    /// From then on, as much time has passed since the last yield as that yield took.
    next_yield: Cell<Option<Instant>>,
}

impl Budget {
    fn spend(&self, now: impl Fn() -> Instant, yield_now: impl FnOnce()) {
        let before = now();
        if self.next_yield.get().is_none_or(|next| next <= before) {
            yield_now();
            let after = now();
            self.next_yield.set(Some(after + (after - before)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    /// Counts the yields in 1,000 steps of 10 microseconds each.
    fn yields(each_takes: Duration) -> usize {
        let (budget, clock, mut count) = (Budget::default(), Cell::new(Instant::now()), 0);
        for _ in 0..1_000 {
            clock.set(clock.get() + Duration::from_micros(10));
            let wait = || {
                clock.set(clock.get() + each_takes);
                count += 1;
            };
            budget.spend(|| clock.get(), wait);
        }
        count
    }

    #[test]
    fn an_idle_core_is_offered_after_each_step() {
        assert_eq!(yields(Duration::from_micros(1)), 1_000);
    }

    #[test]
    fn on_a_busy_core_the_waits_take_as_long_as_the_work() {
        assert_eq!(yields(Duration::from_millis(5)), 2);
    }
}
