//! The generic cell rate algorithm of CL.THROTTLE, which ordinary and linearizable keys share.
//!
//! It needs one number: the time at which the bucket will be full again. A request moves that time
//! by an interval for each unit that it takes, or back for each that it returns.

const NS: i128 = 1_000_000_000;
const NS_PER_MS: i128 = 1_000_000;

/// The rate, and the quantity that a request takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ThrottleRequest {
    /// Units that the full bucket has.
    pub(crate) burst: i64,
    /// Nanoseconds in which the bucket gets another unit.
    pub(crate) interval_ns: i64,
    /// Units to take; negative to give units back.
    pub quantity: i64,
}

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleVerdict {
    /// The reply of CL.THROTTLE.
    pub numbers: [i64; 5],
    /// What has to be stored, if the request has taken or given back anything.
    pub bucket: Option<ThrottleBucket>,
}

/// A bucket that a request has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleBucket {
    /// When the bucket is full, in Unix nanoseconds.
    pub full_at_ns: i64,
    /// Whether the bucket was full before the request.
    pub was_full: bool,
    /// The key's deadline: when a bucket that is empty now would be full.
    pub expires_at_ms: u64,
}

impl ThrottleRequest {
    /// A request to a bucket that gets `count` units in `period_s` seconds. Returns `None` if a
    /// unit takes more nanoseconds than 63 bits hold.
    pub fn new(burst: i64, count: i64, period_s: i64, quantity: i64) -> Option<ThrottleRequest> {
        let interval_ns = (i128::from(period_s) * NS).checked_div(count.into())?;
        Some(ThrottleRequest { burst, interval_ns: interval_ns.try_into().ok()?, quantity })
    }

    /// Decides a request. `full_at_ns` is the stored time. Returns `None` if a time that has to be
    /// stored is out of range.
    pub fn judge(&self, full_at_ns: Option<i64>, now_ms: u64) -> Option<ThrottleVerdict> {
        let now_ns = i128::from(now_ms) * NS_PER_MS;
        let interval_ns = i128::from(self.interval_ns.max(1));
        let [bucket_ns, needed_ns] =
            [self.burst, self.quantity].map(|units| interval_ns * i128::from(units));
        let before_ns = full_at_ns.map_or(0, |at_ns| (i128::from(at_ns) - now_ns).max(0));
        let late_ns = before_ns + needed_ns - bucket_ns;
        let passes = late_ns <= 0;
        let full_in_ns = if passes { (before_ns + needed_ns).max(0) } else { before_ns };
        let bucket = match full_in_ns != before_ns {
            true => Some(ThrottleBucket {
                full_at_ns: (now_ns + full_in_ns).try_into().ok()?,
                was_full: before_ns == 0,
                expires_at_ms: i64::try_from((now_ns + bucket_ns.max(0)) / NS_PER_MS + 1)
                    .ok()?
                    .unsigned_abs(),
            }),
            false => None,
        };
        let integer = |number: i128| i64::try_from(number).unwrap_or(i64::MAX);
        let seconds = |ns: i128| integer((ns + NS - 1) / NS);
        let left = integer(((bucket_ns - full_in_ns) / interval_ns).max(0));
        let retry_s = if passes || needed_ns > bucket_ns { -1 } else { seconds(late_ns) };
        let numbers = [i64::from(!passes), self.burst, left, retry_s, seconds(full_in_ns)];
        Some(ThrottleVerdict { numbers, bucket })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_800_000_000_000;

    /// The example of redis-cell's README: bursts of 16, 30 in 60 seconds.
    #[test]
    fn a_burst_passes_and_then_the_rate_holds() {
        let request = ThrottleRequest::new(16, 30, 60, 1).expect("a rate");
        let judge = |full_at, now_ms| request.judge(full_at, now_ms).expect("times in range");
        let mut full_at = None;
        for left in (0..16).rev() {
            let verdict = judge(full_at, NOW_MS);
            assert_eq!(verdict.numbers, [0, 16, left, -1, 2 * (16 - left)]);
            full_at = verdict.bucket.map(|bucket| bucket.full_at_ns);
        }
        assert_eq!(
            judge(full_at, NOW_MS),
            ThrottleVerdict { numbers: [1, 16, 0, 2, 32], bucket: None }
        );
        assert!(judge(full_at, NOW_MS + 1_999).bucket.is_none());
        assert!(judge(full_at, NOW_MS + 2_000).bucket.is_some());
    }

    #[test]
    fn units_are_given_back_until_the_bucket_is_full() {
        let judge = |quantity, full_at| {
            let request = ThrottleRequest::new(16, 30, 60, quantity).expect("a rate");
            let verdict = request.judge(full_at, NOW_MS).expect("times in range");
            (verdict.numbers, verdict.bucket.map(|bucket| bucket.full_at_ns))
        };
        let (_, after_five) = judge(5, None);
        assert_eq!(judge(-2, after_five), ([0, 16, 13, -1, 6], judge(3, None).1));
        let (numbers, after_all) = judge(i64::MIN, after_five);
        assert_eq!(numbers, [0, 16, 16, -1, 0]);
        assert_eq!(judge(17, after_all), ([1, 16, 16, -1, 0], None));
        assert_eq!(judge(-1, None), ([0, 16, 16, -1, 0], None));
    }

    #[test]
    fn more_than_a_burst_never_passes() {
        let verdict = ThrottleRequest::new(3, 1, 1, 4).and_then(|it| it.judge(None, NOW_MS));
        assert_eq!(verdict, Some(ThrottleVerdict { numbers: [1, 3, 3, -1, 0], bucket: None }));
    }

    #[test]
    fn the_largest_numbers_do_not_overflow() {
        assert_eq!(ThrottleRequest::new(i64::MAX, 1, i64::MAX, 1), None);
        let request = ThrottleRequest { burst: i64::MAX, interval_ns: i64::MAX, quantity: 1 };
        assert_eq!(request.judge(Some(i64::MAX), NOW_MS), None);
        let verdict = ThrottleRequest { quantity: i64::MAX, ..request }.judge(Some(i64::MAX), 0);
        assert_eq!(verdict.map(|verdict| verdict.numbers[0]), Some(1));
        for (burst, quantity) in
            [(i64::MIN + 1, i64::MAX), (i64::MAX, i64::MIN), (i64::MIN + 1, i64::MIN)]
        {
            let verdict = ThrottleRequest { burst, quantity, ..request }.judge(None, NOW_MS);
            assert_eq!(verdict.map(|verdict| verdict.bucket), Some(None));
        }
    }
}
