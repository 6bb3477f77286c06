//! Keeps unauthenticated connections from filling the log.
//!
//! Every unauthenticated connection can make the server log a line. Only a few such lines a minute
//! are logged. The first of each kind always is, so that many of one kind do not hide a
//! configuration error. The others are counted, and the timers log their number.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// Number of lines a minute, apart from the first of each kind.
const LINES: usize = 3;
const PERIOD: Duration = Duration::from_secs(60);

/// The limits of all ports whose connections are logged.
#[derive(Debug, Default)]
pub struct LogLimits {
    /// Lines about clients.
    pub clients: LogLimit,
    /// Lines about connections to the `cluster-port`.
    pub peers: LogLimit,
}

/// Limits the lines that connections to one port cause.
#[derive(Debug, Default)]
pub struct LogLimit(Mutex<Period>);

/// What was logged in the current minute.
#[derive(Debug, Default)]
struct Period {
    /// When the period began; `None` if nothing was logged since the last period.
    begun: Option<Instant>,
    lines: usize,
    kinds: Vec<&'static str>,
    left_out: u64,
}

impl LogLimits {
    /// Logs how many lines were left out, at the end of their minute.
    pub fn report(&self) {
        let now = Instant::now();
        for (limit, port) in [(&self.clients, "port for clients"), (&self.peers, "cluster-port")] {
            if let Some(left_out) = limit.end(now) {
                tracing::warn!(
                    "{left_out} more messages about connections to the {port} were left out in the last minute"
                );
            }
        }
    }
}

impl LogLimit {
    /// Whether to log another line of this kind. A line that is not admitted is counted.
    pub fn admits(&self, kind: &'static str) -> bool {
        self.admits_at(kind, Instant::now())
    }

    fn admits_at(&self, kind: &'static str, now: Instant) -> bool {
        let mut period = self.0.lock();
        period.begun.get_or_insert(now);
        let is_first = !period.kinds.contains(&kind);
        if is_first {
            period.kinds.push(kind);
        } else if period.lines < LINES {
            period.lines += 1;
        } else {
            period.left_out += 1;
            return false;
        }
        true
    }

    /// Ends the minute if it is over. Returns how many lines were left out, if any were.
    fn end(&self, now: Instant) -> Option<u64> {
        let mut period = self.0.lock();
        if period.begun.is_none_or(|begun| now.duration_since(begun) < PERIOD) {
            return None;
        }
        let Period { left_out, .. } = std::mem::take(&mut *period);
        (left_out > 0).then_some(left_out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_lines_a_minute_are_logged_and_the_others_counted() {
        let (limit, begun) = (LogLimit::default(), Instant::now());
        let at = |ms| begun + Duration::from_millis(ms);
        let admitted = (0..1000).filter(|ms| limit.admits_at("secret", at(*ms))).count();
        assert_eq!(admitted, 1 + LINES);
        assert!(limit.admits_at("version", at(1000)), "the first of another kind");
        assert!(!limit.admits_at("version", at(1001)));
        assert_eq!(limit.end(at(59_999)), None, "the minute is not over");
        assert_eq!(limit.end(at(60_000)), Some(1000 - 1 - LINES as u64 + 1));
        assert_eq!(limit.end(at(200_000)), None, "reported once");
        assert!(limit.admits_at("secret", at(200_000)));
        assert_eq!(limit.end(at(260_000)), None, "nothing was left out");
    }
}
