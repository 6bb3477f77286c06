//! Handling of signals.
//!
//! Most signals terminate a process that does not handle them, and acknowledged writes that have
//! not reached the log would be lost. So the server handles all signals, except those that report a
//! crash (SIGSEGV, SIGABRT) and those that cannot be handled (SIGKILL).

use headcount_system::{IGNORED_SIGNALS, SHUTDOWN_SIGNALS};
use rustix::process::Signal;
use std::io;
use std::task::{Context, Poll};
use tokio::signal::unix::{self, SignalKind, signal};

/// Signals that make the server save its data and exit.
const SHUTDOWN: [(Signal, &str); 4] = [
    (Signal::TERM, "SIGTERM"),
    (Signal::INT, "SIGINT"),
    (Signal::QUIT, "SIGQUIT"),
    // The limit of CPU time is reached. The system kills the process a little later.
    (Signal::XCPU, "SIGXCPU"),
];

/// Signals that are only logged. Each log message reopens a log file that was moved, so SIGHUP and
/// SIGUSR1 have the effect that log rotation tools expect.
const LOGGED: [(Signal, &str); 3] =
    [(Signal::HUP, "SIGHUP"), (Signal::USR1, "SIGUSR1"), (Signal::USR2, "SIGUSR2")];

/// Signals without effect. Because SIGXFSZ is ignored, a write beyond the file size limit returns
/// an error, which the server handles like that of a full disk.
const IGNORED: [Signal; 5] =
    [Signal::XFSZ, Signal::ALARM, Signal::VTALARM, Signal::PROF, Signal::IO];

/// The name of a received signal, and whether the server shuts down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Received {
    Shutdown(&'static str),
    Logged(&'static str),
}

/// Receives the signals of this process.
pub(crate) struct Signals(Vec<(unix::Signal, Received)>);

impl Signals {
    /// Installs the signal handlers in the current tokio runtime. From now on none of these signals
    /// ends the process, even before [`Signals::next`] is called.
    pub(crate) fn install() -> io::Result<Signals> {
        for ignored in IGNORED.iter().chain(IGNORED_SIGNALS) {
            // Tokio keeps the handler installed after its receiver is dropped.
            drop(signal(SignalKind::from_raw(ignored.as_raw()))?);
        }
        let shutdown = SHUTDOWN.iter().chain(SHUTDOWN_SIGNALS);
        let shutdown = shutdown.map(|&(kind, name)| (kind, Received::Shutdown(name)));
        let logged = LOGGED.map(|(kind, name)| (kind, Received::Logged(name)));
        let handled = shutdown.chain(logged).map(|(kind, received)| {
            signal(SignalKind::from_raw(kind.as_raw())).map(|signal| (signal, received))
        });
        handled.collect::<io::Result<_>>().map(Signals)
    }

    /// Waits for the next signal that is not ignored.
    pub(crate) async fn next(&mut self) -> Received {
        std::future::poll_fn(|context| self.poll_next(context)).await
    }

    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Received> {
        for (signal, received) in &mut self.0 {
            if signal.poll_recv(context).is_ready() {
                return Poll::Ready(*received);
            }
        }
        Poll::Pending
    }
}
