//! Measures how long the running script or function takes, and kills it on request.
//!
//! At most one script or function runs at a time. It can be killed until its first write. After
//! that, killing it would leave the data half changed.

use headcount_config::Config;
use headcount_store::Overrun;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Release};
use std::sync::atomic::{AtomicBool, AtomicU8};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// Maximum time that loading a function library may take.
const LOAD_LIMIT: Duration = Duration::from_millis(500);
/// Maximum time for which a script may block other clients while the server shuts down.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(1);

mod stage {
    pub(crate) const NONE: u8 = 0;
    pub(crate) const READS: u8 = 1;
    pub(crate) const WROTE: u8 = 2;
    pub(crate) const KILLED: u8 = 3;
}

/// The reason why SCRIPT KILL or FUNCTION KILL has killed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotKilled {
    NoneRuns,
    /// The script has written, so killing it would leave the data half changed.
    HasWritten,
    /// FUNCTION KILL was used on a script, or SCRIPT KILL on a function.
    OfOtherKind,
}

/// Whether a script (EVAL) or a function (FCALL) runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptKind {
    Script,
    Function,
}

/// A running function, for FUNCTION STATS.
#[derive(Clone, Debug)]
pub struct Started {
    pub name: Box<str>,
    /// The request that called the function, as an encoded array.
    pub request: Vec<u8>,
}

/// The state of the script or function that runs, or of the library that is being loaded.
pub struct Running {
    stage: AtomicU8,
    current: Mutex<Option<Execution>>,
    /// Lets threads that wait for keys notice that the script has exceeded its time limit.
    overrun: Arc<Overrun>,
    /// Wakes all waiters when a script exceeds `busy-reply-threshold`.
    pub became_slow: Notify,
    /// Whether the log already has a warning about the running script.
    is_slow_logged: AtomicBool,
    /// Whether the server is shutting down, so that other clients wait for a script for at most
    /// `SHUTDOWN_LIMIT`.
    is_shutting_down: AtomicBool,
}

struct Execution {
    started: Instant,
    /// Duration after which the code is aborted; `None` if there is no limit.
    limit: Option<Duration>,
    /// `None` for a script.
    function: Option<Started>,
}

impl Execution {
    fn kind(&self) -> ScriptKind {
        match self.function {
            Some(_) => ScriptKind::Function,
            None => ScriptKind::Script,
        }
    }
}

impl Running {
    pub(super) fn new(overrun: Arc<Overrun>) -> Running {
        Running {
            stage: AtomicU8::new(stage::NONE),
            current: Mutex::default(),
            overrun,
            became_slow: Notify::new(),
            is_slow_logged: AtomicBool::new(false),
            is_shutting_down: AtomicBool::new(false),
        }
    }

    /// Marks a script, or `function` if given, as running from `started` until the result is
    /// dropped.
    pub fn begin(&self, config: &Config, started: Instant, function: Option<Started>) -> Run<'_> {
        let limit_ms = u64::try_from(config.busy_reply_threshold_ms).ok().filter(|ms| *ms > 0);
        let limit = limit_ms.map(Duration::from_millis);
        self.start(limit, Execution { started, limit: None, function })
    }

    /// Marks a library as being loaded until the result is dropped. Loading is aborted after
    /// `LOAD_LIMIT`.
    pub fn begin_load(&self) -> Run<'_> {
        let (started, limit) = (Instant::now(), Some(LOAD_LIMIT));
        self.start(None, Execution { started, limit, function: None })
    }

    /// Starts the timer. After `limit`, if any, clients that wait for the script get an error.
    fn start(&self, limit: Option<Duration>, execution: Execution) -> Run<'_> {
        let limit = match self.is_shutting_down.load(Acquire) {
            true => Some(limit.map_or(SHUTDOWN_LIMIT, |limit| limit.min(SHUTDOWN_LIMIT))),
            false => limit,
        };
        let mut running = self.current.lock();
        self.overrun.begin(execution.started, limit);
        *running = Some(execution);
        drop(running);
        self.stage.store(stage::READS, Release);
        Run { running: self }
    }

    /// Whether a script or a function runs.
    pub fn kind(&self) -> ScriptKind {
        self.current.lock().as_ref().map_or(ScriptKind::Script, Execution::kind)
    }

    /// The running function, and the time since it began.
    pub fn function(&self) -> Option<(Started, Duration)> {
        let execution = self.current.lock();
        let execution = execution.as_ref()?;
        Some((execution.function.clone()?, execution.started.elapsed()))
    }

    /// Called before the script writes. Returns false if it was killed.
    pub fn writes(&self) -> bool {
        let wrote = self.stage.compare_exchange(stage::READS, stage::WROTE, AcqRel, Acquire);
        !matches!(wrote, Err(stage::KILLED))
    }

    /// Time for which a script has run, if it is so long that other clients get BUSY errors.
    pub(crate) fn busy_for(&self) -> Option<Duration> {
        let execution = self.current.lock();
        let execution = execution.as_ref().filter(|_| self.overrun.is_raised())?;
        Some(execution.started.elapsed())
    }

    pub fn has_written(&self) -> bool {
        self.stage.load(Acquire) == stage::WROTE
    }

    /// Kills the running script or function if it is of this kind (SCRIPT KILL, FUNCTION KILL).
    pub fn kill_one(&self, kind: ScriptKind) -> Result<(), NotKilled> {
        match self.stage.load(Acquire) {
            stage::READS | stage::KILLED if self.kind() != kind => Err(NotKilled::OfOtherKind),
            _ => self.kill(),
        }
    }

    /// Kills the running script or function, unless it has written.
    pub fn kill(&self) -> Result<(), NotKilled> {
        match self.stage.compare_exchange(stage::READS, stage::KILLED, AcqRel, Acquire) {
            Ok(_) | Err(stage::KILLED) => Ok(()),
            Err(stage::WROTE) => Err(NotKilled::HasWritten),
            Err(_) => Err(NotKilled::NoneRuns),
        }
    }

    /// Whether the running code was killed or has exceeded its limit. The interpreter calls this
    /// regularly, and aborts the code if so.
    pub fn must_end(&self) -> bool {
        self.check_time_limit();
        let is_late = |it: &Execution| it.limit.is_some_and(|limit| it.started.elapsed() >= limit);
        self.stage.load(Acquire) == stage::KILLED
            || self.current.lock().as_ref().is_some_and(is_late)
    }

    /// Logs a warning and wakes waiting clients if the running script has exceeded its time limit.
    /// A timer calls this too, because a script may be inside a long call of a Lua library.
    pub fn check_time_limit(&self) {
        let execution = self.current.lock();
        let Some(execution) = execution.as_ref().filter(|_| self.overrun.look()) else { return };
        if !self.is_slow_logged.swap(true, AcqRel) {
            let elapsed_ms = execution.started.elapsed().as_millis();
            let kind = if execution.kind() == ScriptKind::Function { "FUNCTION" } else { "SCRIPT" };
            tracing::warn!(
                "Slow script detected: still in execution after {elapsed_ms} milliseconds. You can try killing the \
                 script using the {kind} KILL command."
            );
            self.became_slow.notify_waiters();
        }
    }

    /// Called when the server shuts down. From now on, clients wait for a script for at most
    /// `SHUTDOWN_LIMIT`.
    pub fn begin_shutdown(&self) {
        self.is_shutting_down.store(true, Release);
        let execution = self.current.lock();
        if execution.is_some() && !self.overrun.is_raised() {
            self.overrun.begin(Instant::now(), Some(SHUTDOWN_LIMIT));
        }
    }
}

/// Marks a script as running until it is dropped.
pub struct Run<'r> {
    running: &'r Running,
}

impl Drop for Run<'_> {
    fn drop(&mut self) {
        let mut execution = self.running.current.lock();
        *execution = None;
        self.running.overrun.end();
        self.running.is_slow_logged.store(false, Release);
        self.running.stage.store(stage::NONE, Release);
    }
}
