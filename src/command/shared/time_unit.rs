//! Converts the times of commands between seconds and milliseconds.

use crate::CommandError;

/// The unit in which a command accepts or returns a time. The store uses milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeUnit {
    Seconds,
    Milliseconds,
}

impl TimeUnit {
    /// Returns the time that is `amount` units after `base_ms`, in Unix milliseconds. With a base
    /// of 0, `amount` is a Unix time. The result is negative for times before 1970, and `None` if
    /// it does not fit into 64 bits.
    pub(crate) fn deadline_ms(self, amount: i64, base_ms: u64) -> Option<i64> {
        let amount_ms = match self {
            TimeUnit::Seconds => amount.checked_mul(1000)?,
            TimeUnit::Milliseconds => amount,
        };
        amount_ms.checked_add_unsigned(base_ms)
    }

    /// Returns the Unix time in milliseconds that is `amount` units from now, as Dragonfly's
    /// commands specify it. Fails if `amount` is less than 1, or too large.
    pub(crate) fn deadline_from_now(self, amount: i64, now_ms: u64) -> Result<u64, CommandError> {
        let at_ms = self.deadline_ms(amount, now_ms).filter(|_| amount >= 1);
        at_ms.and_then(|at_ms| u64::try_from(at_ms).ok()).ok_or(CommandError::NOT_INTEGER)
    }

    /// Converts milliseconds to this unit, rounding half up as TTL and EXPIRETIME do.
    pub(crate) fn of_ms(self, ms: u64) -> i64 {
        let amount = match self {
            TimeUnit::Seconds => ms / 1000 + u64::from(ms % 1000 >= 500),
            TimeUnit::Milliseconds => ms,
        };
        i64::try_from(amount).unwrap_or(i64::MAX)
    }
}

/// How a number specifies a time: like that of the option EX, PX, EXAT or PXAT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeOption {
    pub(crate) unit: TimeUnit,
    /// Whether the time is relative to now instead of 1970.
    from_now: bool,
}

impl TimeOption {
    pub(crate) const EX: TimeOption = TimeOption { unit: TimeUnit::Seconds, from_now: true };
    pub(crate) const PX: TimeOption = TimeOption { unit: TimeUnit::Milliseconds, from_now: true };
    pub(crate) const EXAT: TimeOption = TimeOption { unit: TimeUnit::Seconds, from_now: false };
    pub(crate) const PXAT: TimeOption =
        TimeOption { unit: TimeUnit::Milliseconds, from_now: false };

    /// Parses the name of the option. Returns `None` for any other word.
    pub(crate) fn parse(word: &[u8]) -> Option<TimeOption> {
        match word.to_ascii_lowercase().as_slice() {
            b"ex" => Some(TimeOption::EX),
            b"px" => Some(TimeOption::PX),
            b"exat" => Some(TimeOption::EXAT),
            b"pxat" => Some(TimeOption::PXAT),
            _ => None,
        }
    }

    /// Returns the Unix time in milliseconds from which the number counts.
    pub(crate) fn base_ms(self, now_ms: u64) -> u64 {
        if self.from_now { now_ms } else { 0 }
    }
}

/// Returns Redis's error for a deadline that does not fit into 64 bits.
pub(crate) fn invalid_expire_time(command: &str) -> CommandError {
    CommandError::text(format!("ERR invalid expire time in '{command}' command"))
}

#[cfg(test)]
mod tests {
    use super::TimeUnit::{Milliseconds, Seconds};

    /// The limits of EXPIRE, EXPIREAT, PEXPIRE and PEXPIREAT in Redis 7.0.15.
    #[test]
    fn deadlines_overflow_where_redis_says_so() {
        assert_eq!(Seconds.deadline_ms(10, 1_700_000_000_000), Some(1_700_000_010_000));
        assert_eq!(Seconds.deadline_ms(-10, 1_000), Some(-9_000));
        assert_eq!(Seconds.deadline_ms(9_223_372_036_854_775, 0), Some(9_223_372_036_854_775_000));
        assert_eq!(Seconds.deadline_ms(9_223_372_036_854_775, 1_700_000_000_000), None);
        assert_eq!(Seconds.deadline_ms(9_223_372_036_854_776, 0), None);
        assert_eq!(
            Seconds.deadline_ms(-9_223_372_036_854_775, 1),
            Some(-9_223_372_036_854_774_999)
        );
        assert_eq!(Seconds.deadline_ms(i64::MIN, 0), None);
        assert_eq!(Milliseconds.deadline_ms(i64::MAX, 0), Some(i64::MAX));
        assert_eq!(Milliseconds.deadline_ms(i64::MAX, 1), None);
        assert_eq!(Milliseconds.deadline_ms(i64::MIN, 5), Some(i64::MIN + 5));
    }

    /// Redis computes `(ms + 500) / 1000`. The last case is EXPIRETIME after `PEXPIREAT k
    /// 9223372036854775807`.
    #[test]
    fn seconds_round_half_up() {
        for (ms, seconds) in [(0, 0), (499, 0), (500, 1), (1499, 1), (1500, 2)] {
            assert_eq!(Seconds.of_ms(ms), seconds, "{ms}");
        }
        assert_eq!(Seconds.of_ms(i64::MAX as u64), 9_223_372_036_854_776);
        assert_eq!(Milliseconds.of_ms(i64::MAX as u64), i64::MAX);
    }
}
