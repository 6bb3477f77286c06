//! Turns key presses and signals into the actions of the demo.

use rustix::termios::{self, LocalModes, OptionalActions, Termios};
use std::cell::OnceCell;
use std::io::{self, IsTerminal, Read};
use std::os::fd::AsFd;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// Maximum number of keys that wait to be handled.
pub(super) const QUEUE_MAX: usize = 16;
const FOREGROUND_POLL: Duration = Duration::from_millis(200);
const ESCAPE: u8 = 0x1b;

/// What the user asks for. Nodes are named by their index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    StopOrStart(usize),
    CutOrReconnect(usize),
    PauseOrResume,
    Quit,
}

/// The source of actions. Dropping it restores the terminal. Its two threads end with the process,
/// because a read of standard input cannot be cancelled.
pub(super) struct Input {
    actions: Receiver<Action>,
    original_modes: OnceCell<Termios>,
}

impl Input {
    pub(super) fn start() -> io::Result<Input> {
        let (sender, actions) = sync_channel(QUEUE_MAX);
        quit_on_signals(sender.clone())?;
        thread::Builder::new().name("keys".to_owned()).spawn(move || read_keys(&sender))?;
        Ok(Input { actions, original_modes: OnceCell::new() })
    }

    /// Waits for an action, for at most `timeout`.
    pub(super) fn next(&self, timeout: Duration) -> Option<Action> {
        // This is repeated because a shell resets the terminal when it suspends the demo.
        if is_foreground(io::stdin())
            && let Ok(mut modes) = termios::tcgetattr(io::stdin())
        {
            self.original_modes.get_or_init(|| modes.clone());
            modes.local_modes -= LocalModes::ICANON | LocalModes::ECHO;
            // If the terminal refuses, keys take effect after Enter.
            let _ = termios::tcsetattr(io::stdin(), OptionalActions::Now, &modes);
        }
        self.actions.recv_timeout(timeout).ok()
    }
}

impl Drop for Input {
    fn drop(&mut self) {
        if let Some(modes) = self.original_modes.get().filter(|_| is_foreground(io::stdin())) {
            let _ = termios::tcsetattr(io::stdin(), OptionalActions::Now, modes);
        }
    }
}

/// Whether a file is a terminal that this process may use. The system suspends a background job
/// that reads or configures its terminal.
pub(super) fn is_foreground(file: impl AsFd) -> bool {
    termios::tcgetpgrp(file) == Ok(rustix::process::getpgrp())
}

fn read_keys(sender: &SyncSender<Action>) -> Option<()> {
    let mut buffer = [0; 64];
    loop {
        while io::stdin().is_terminal() && !is_foreground(io::stdin()) {
            thread::sleep(FOREGROUND_POLL);
        }
        let len = io::stdin().read(&mut buffer).ok().filter(|len| *len > 0)?;
        actions_of(&buffer[..len]).try_for_each(|action| sender.send(action)).ok()?;
    }
}

/// Interprets the bytes of one read. Keys such as Delete send an escape sequence with digits.
fn actions_of(bytes: &[u8]) -> impl Iterator<Item = Action> {
    bytes.iter().take_while(|byte| **byte != ESCAPE).filter_map(|byte| match byte {
        b'1'..=b'3' => Some(Action::StopOrStart(usize::from(byte - b'1'))),
        b'a'..=b'c' => Some(Action::CutOrReconnect(usize::from(byte - b'a'))),
        b'p' => Some(Action::PauseOrResume),
        b'q' => Some(Action::Quit),
        _ => None,
    })
}

fn quit_on_signals(sender: SyncSender<Action>) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let context = runtime.enter();
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    drop(context);
    let wait = move || {
        runtime.block_on(async {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
            }
        });
        sender.send(Action::Quit)
    };
    thread::Builder::new().name("signals".to_owned()).spawn(wait).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delete_key_stops_no_node() {
        let actions: Vec<_> = actions_of(b"3x\na\x1b[3~").collect();
        assert_eq!(actions, [Action::StopOrStart(2), Action::CutOrReconnect(0)]);
    }
}
