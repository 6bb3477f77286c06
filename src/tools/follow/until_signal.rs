//! Runs `headcount follow` in either direction until the user stops it.

use super::error::FollowError;
use super::left_out::LeftOut;
use crate::cli::MigrateOptions;
use std::convert::Infallible;
use std::panic::resume_unwind;
use std::thread;
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

/// How long the work may go on after a signal, in order to apply the changes from before it.
const GRACE: Duration = Duration::from_secs(2);
/// The time within which the work learns of a change.
const NOTICE: Duration = Duration::from_millis(100);

/// The main loop of one direction, which ends by itself only if it fails.
type Work = fn(&MigrateOptions, &LeftOut) -> Result<Infallible, FollowError>;

/// Runs `work` until SIGINT or SIGTERM. The caller then has to end the process, and with it the
/// thread of `work`, which is safe to kill at any moment. Fails if `work` has failed, has left
/// something out, or is behind.
pub(crate) fn until_stopped(options: &MigrateOptions, work: Work) -> Result<(), FollowError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
    runtime.map_err(FollowError::Start)?.block_on(async {
        let mut interrupt = signal(SignalKind::interrupt()).map_err(FollowError::Start)?;
        let mut terminate = signal(SignalKind::terminate()).map_err(FollowError::Start)?;
        let left_out = LeftOut::default();
        let (options, counted) = (options.clone(), left_out.clone());
        let (running, ended) = oneshot::channel::<()>();
        let thread = thread::Builder::new().name("follow".to_owned()).spawn(move || {
            // The sender is dropped when the thread ends, also by a panic.
            let _running = running;
            work(&options, &counted)
        });
        let thread = thread.map_err(FollowError::Start)?;
        tokio::select! {
            _ = interrupt.recv() => finish(&left_out),
            _ = terminate.recv() => finish(&left_out),
            _ = ended => thread.join().unwrap_or_else(|panic| resume_unwind(panic)).map(drop),
        }
    })
}

/// Waits briefly for the changes that were made before now, and fails unless all have arrived.
fn finish(left_out: &LeftOut) -> Result<(), FollowError> {
    let stopped = Instant::now();
    let is_in_step = || left_out.is_applied_until(stopped + NOTICE);
    while !is_in_step() && stopped.elapsed() < GRACE {
        thread::sleep(NOTICE / 4);
    }
    left_out.result()?;
    if is_in_step() { Ok(()) } else { Err(FollowError::Behind) }
}
