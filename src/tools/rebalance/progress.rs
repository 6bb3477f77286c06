//! Shows the progress of slot moves: as a bar on a terminal, otherwise as an occasional line.

use crate::remote::bar;
use headcount_node::health::text::{grouped, time};
use headcount_node::health::{Move, MovePhase};
use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

const REDRAW_INTERVAL: Duration = Duration::from_millis(500);
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Shows the progress on standard error. Dropping the display clears the bar.
pub(crate) struct MoveProgressDisplay {
    is_terminal: bool,
    shown: Instant,
    /// The explanation of a stall that was printed last.
    stall: Option<String>,
}

impl MoveProgressDisplay {
    pub(crate) fn begin() -> MoveProgressDisplay {
        MoveProgressDisplay {
            is_terminal: io::stderr().is_terminal(),
            shown: Instant::now(),
            stall: None,
        }
    }

    /// Whether it is time to show the progress again.
    pub(crate) fn is_due(&self) -> bool {
        self.shown.elapsed() >= if self.is_terminal { REDRAW_INTERVAL } else { REPORT_INTERVAL }
    }

    /// Shows that `slots` slots are moving. `moves` is empty if the server gives no details.
    pub(crate) fn show(&mut self, slots: u64, moves: &[Move]) {
        self.shown = Instant::now();
        let (clear, mut text) = (if self.is_terminal { "\r\x1b[K" } else { "" }, String::new());
        let stall = moves.iter().find_map(|it| it.stalled_on.clone());
        // The cause has a line of its own, because a bar that wraps cannot be redrawn.
        if let Some(cause) = stall.as_ref().filter(|_| stall != self.stall) {
            text = format!("The move waits for {cause}. `headcount status` says what to do\n");
        }
        self.stall = stall;
        let (percent, line) = describe(slots, moves);
        text += &match self.is_terminal {
            true => format!("{} {line}", bar(percent, 100)),
            false => line + "\n",
        };
        // The moves continue even if standard error is closed.
        let _ = write!(io::stderr(), "{clear}{text}");
    }
}

impl Drop for MoveProgressDisplay {
    fn drop(&mut self) {
        if self.is_terminal {
            // The moves continue even if standard error is closed.
            let _ = write!(io::stderr(), "\r\x1b[K");
        }
    }
}

/// Returns the percentage of keys that are copied, and a short description.
fn describe(slots: u64, moves: &[Move]) -> (u64, String) {
    let end = match moves.first() {
        Some(Move { stalled_on: Some(_), .. }) => ", stalled".to_owned(),
        Some(Move { phase: MovePhase::HandingOver, .. }) => ", handing over".to_owned(),
        Some(Move { seconds_left: Some(left_s @ 2..), .. }) => {
            format!(", {} left", time(left_s.saturating_mul(1000)))
        }
        _ => String::new(),
    };
    match Move::sum(moves).filter(|(_, keys)| *keys > 0) {
        Some((copied, keys)) => {
            let percent = Move::percent_of(copied, keys);
            (percent, format!("{percent} % of {} keys{end}", grouped(keys)))
        }
        None => (0, format!("{} slots are moving{end}", grouped(slots))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_moves_make_one_short_line() {
        let copying = |keys_copied| Move {
            from: "main".to_owned(),
            to: "b".to_owned(),
            slots: 5_000,
            phase: MovePhase::Copying,
            keys: Some(30_000),
            keys_copied,
            percent: None,
            seconds_left: Some(12),
            stalled_on: None,
        };
        let moves = [copying(Some(30_000)), copying(Some(15_000))];
        assert_eq!(describe(10_000, &moves), (75, "75 % of 60,000 keys, 12 s left".to_owned()));
        let stalled = Move { stalled_on: Some("a node".to_owned()), ..copying(None) };
        assert_eq!(describe(5_000, &[stalled]).1, "5,000 slots are moving, stalled");
        assert_eq!(describe(5_000, &[]).1, "5,000 slots are moving");
    }
}
