//! Keeps a target from running a round that its origin has given up (D6).
//!
//! An origin that hears nothing from its primary closes the channel, and runs a SET itself. After
//! the cut, the round may arrive long before that CLOSE. The primary would then run the SET again,
//! on top of the client's later DEL. So after a silence, the target has the origin echo a frame
//! first. Each CLOSE that the origin has sent until then arrives before the echo.

use super::frame::kind;
use super::pipe::Pipe;
use std::cell::Cell;
use std::time::{Duration, Instant};

/// An origin gives up only after a silence that is longer than this.
const SILENCE: Duration = Duration::from_secs(1);

/// What a target knows about how recently its link has worked.
#[derive(Default)]
pub(super) struct Silence {
    /// When the last update or echo has arrived; `None` if the origin sends no echoes.
    heard: Cell<Option<Instant>>,
    awaits_echo: Cell<bool>,
}

impl Silence {
    /// Asks for an echo if the link has been silent.
    pub(super) fn check(&self, pipe: &Pipe) {
        let Some(heard) = self.heard.get() else { return };
        if heard.elapsed() >= SILENCE && !self.awaits_echo.replace(true) {
            pipe.send(kind::ECHO, 0, &(), &[]);
        }
    }

    /// Records that a round with updates or decisions has arrived.
    pub(super) fn note_round(&self, pipe: &Pipe) {
        self.check(pipe);
        self.heard.set(self.heard.get().map(|_| Instant::now()));
    }

    /// Records that the origin has echoed a frame, or has announced that it will.
    pub(super) fn note_echo(&self) {
        self.heard.set(Some(Instant::now()));
        self.awaits_echo.set(false);
    }

    pub(super) fn awaits_echo(&self) -> bool {
        self.awaits_echo.get()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_wait_for_an_echo_only_after_a_silence() {
        let (silence, pipe) = (Silence::default(), Pipe::default());
        silence.note_round(&pipe);
        assert!(!silence.awaits_echo(), "the origin knows no echoes");
        silence.note_echo();
        silence.note_round(&pipe);
        assert!(!silence.awaits_echo());
        silence.heard.set(Instant::now().checked_sub(SILENCE));
        for _ in 0..2 {
            silence.note_round(&pipe);
            assert!(silence.awaits_echo(), "a second round may be as old as the first");
        }
        silence.note_echo();
        assert!(!silence.awaits_echo());
    }
}
