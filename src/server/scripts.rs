//! The thread that runs scripts which may take long, one after the other.
//!
//! Waking the thread takes longer than most scripts do, so calls of one script that follow each
//! other in a pipeline arrive together.
//!
//! If the running script exceeds `busy-reply-threshold`, clients whose scripts have not begun are
//! answered with BUSY.

use headcount_command::{Batch, Drains, ScriptDone, ScriptRequest};
use headcount_node::clock::unix_ms;
use headcount_node::{CachedConfig, Node, Receipts};
use headcount_store::DrainExtent;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::AcqRel, Ordering::Acquire};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot};

/// Number of scripts that may wait in the queue. When it is full, connections wait to enter it.
const WAITING: usize = 1024;
/// Poll interval while the server waits for the last script to end.
const ENDING: Duration = Duration::from_millis(10);
/// Time that a script which has written may go on when the server stops: as long as Redis waits for
/// its replicas.
const WRITER_MAX: Duration = Duration::from_secs(10);
/// Time that a killed script has to end when the server stops. A Lua library may delay it.
const KILLED_MAX: Duration = Duration::from_secs(1);
/// Minimum time between two drains that are made before scripts.
const DRAIN_EVERY: Duration = Duration::from_millis(100);
/// Stack size of the thread, because Lua and its libraries recurse.
const STACK_BYTES: usize = 64 << 20;

/// A handle for running scripts on the thread.
#[derive(Clone)]
pub(crate) struct ScriptRunner {
    inbox: mpsc::Sender<Job>,
}

struct Job {
    request: ScriptRequest,
    turn: Arc<Turn>,
    done: oneshot::Sender<ScriptDone>,
}

/// Decides between the thread, which begins a script, and its connection, which gives it up: only
/// the first one succeeds.
#[derive(Default)]
struct Turn(AtomicU8);

impl Turn {
    const BEGUN: u8 = 1;
    const GIVEN_UP: u8 = 2;

    fn begin(&self) -> bool {
        self.0.compare_exchange(0, Turn::BEGUN, AcqRel, Acquire).is_ok()
    }

    fn give_up(&self) -> bool {
        self.0.compare_exchange(0, Turn::GIVEN_UP, AcqRel, Acquire).is_ok()
    }
}

pub(crate) struct ScriptThread(JoinHandle<()>);

impl ScriptThread {
    /// Starts the thread. It ends when the last [`ScriptRunner`] is dropped.
    pub(crate) fn start(node: &Arc<Node>) -> io::Result<(ScriptThread, ScriptRunner)> {
        let (inbox, jobs) = mpsc::channel(WAITING);
        let node = node.clone();
        let builder = std::thread::Builder::new().name("scripts".to_owned());
        let thread = builder.stack_size(STACK_BYTES).spawn(move || work(&node, jobs))?;
        Ok((ScriptThread(thread), ScriptRunner { inbox }))
    }

    /// Kills the running script unless it has written, and waits for the thread to end. A
    /// script that does not end in time is abandoned with its keys locked, so that nobody sees
    /// half of its changes.
    pub(crate) fn stop(self, node: &Node) {
        let running = &node.scripts.running;
        // This fails if no script runs, or if it has written and goes on.
        let _ = running.kill();
        let abandons = node.shutdown.requested().is_some_and(|asked| asked.abandons_script);
        let patience = if running.has_written() && !abandons { WRITER_MAX } else { KILLED_MAX };
        let begun = Instant::now();
        while !self.0.is_finished() {
            if begun.elapsed() >= patience {
                tracing::warn!("A script did not end in time: its writes are discarded");
                return;
            }
            std::thread::sleep(ENDING);
        }
        if self.0.join().is_err() {
            tracing::error!("The thread of scripts panicked");
        }
    }
}

impl ScriptRunner {
    /// Runs a script on the thread, and waits for its result. Replies with BUSY if another script
    /// exceeds `busy-reply-threshold` before this one begins.
    pub(crate) async fn run(&self, request: ScriptRequest, node: &Node) -> ScriptDone {
        let protocol = request.protocol();
        let (done, mut answer) = oneshot::channel();
        let turn = Arc::new(Turn::default());
        let job = Job { request, turn: turn.clone(), done };
        let mut became_slow = std::pin::pin!(node.scripts.running.became_slow.notified());
        became_slow.as_mut().enable();
        let sent = tokio::select! {
            sent = self.inbox.send(job) => sent.is_ok(),
            () = became_slow.as_mut() => false,
        };
        if !sent {
            return busy(node, protocol);
        }
        tokio::select! {
            biased;
            done = &mut answer => return done.unwrap_or_else(|_| busy(node, protocol)),
            () = became_slow => {}
        }
        if turn.give_up() {
            return busy(node, protocol);
        }
        answer.await.unwrap_or_else(|_| busy(node, protocol))
    }
}

fn busy(node: &Node, protocol: headcount_resp::Protocol) -> ScriptDone {
    let mut reply = Vec::new();
    let text = headcount_command::busy(node);
    node.stats.error(text);
    headcount_resp::ReplyWriter::new(&mut reply, protocol).error(text);
    ScriptDone {
        reply,
        further: 0,
        drains: Drains::default(),
        closes: false,
        moved: None,
        receipts: Receipts::default(),
    }
}

/// Drains all changes for the log. If the next script runs for long, the keys that it holds cannot
/// be drained until it ends.
fn drain(node: &Node) {
    if let Some(disk) = node.disk() {
        let _no_script = node.keyspace.locks.block_scripts();
        disk.cluster.engine.lock().flush(&node.keyspace, DrainExtent::Whole, disk.cluster.now());
    }
}

fn work(node: &Node, mut jobs: mpsc::Receiver<Job>) {
    let thread_stats = node.stats.for_thread();
    let mut config = CachedConfig::default();
    let mut drained = Instant::now();
    while let Some(Job { request, turn, done }) = jobs.blocking_recv() {
        if !turn.begin() {
            continue;
        }
        if drained.elapsed() >= DRAIN_EVERY {
            drain(node);
            drained = Instant::now();
        }
        let mut batch = Batch::new(node, &thread_stats, &mut config, unix_ms());
        let ran = batch.execute_handed_over(request);
        batch.finish();
        // Sending fails if the client has disconnected.
        let _ = done.send(ran);
    }
}
