//! The timer of events and history. It tells the recorder when it must not write, and runs it on a
//! node without a `cluster-port`.

use crate::beat::Beat;
use headcount_base::MonoMs;
use headcount_node::Node;
use headcount_node::clock::{unix_ms, wall_ms};
use headcount_replication::{EventRecorder, Now};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Interval at which the node checks whether it may record events.
const CHECK: Duration = Duration::from_millis(100);
/// The shortest pause between two steps, and the longest wait for a script.
const PAUSE: Duration = Duration::from_millis(2);
/// Interval at which pending sums are written, which no drain does on a node without a disk.
const SUMS_MS: u64 = 500;

/// Runs at each [`CHECK`], and sooner if the recorder has work.
pub(crate) async fn record(node: Arc<Node>, beat: Rc<Beat>) {
    let (keyspace, started) = (&node.keyspace, Instant::now());
    let mono_ms = || MonoMs::new(u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX));
    let (mut recorder, mut sums_ms) = (EventRecorder::default(), MonoMs::ZERO);
    loop {
        match recorder.due_ms().map(|due_ms| due_ms.since(mono_ms())) {
            Some(left_ms) => sleep(Duration::from_millis(left_ms).max(PAUSE)).await,
            None => beat.pause(CHECK).await,
        }
        if recorder.is_idle(keyspace) || node.is_loading() {
            continue;
        }
        let hold = hold(&node);
        keyspace.recording.status.lock().hold = hold;
        if !keyspace.has_peers()
            && let Some(_beside_scripts) = keyspace.locks.block_scripts_for(PAUSE)
        {
            let now = Now::new(wall_ms(), mono_ms());
            recorder.advance_alone(keyspace, now);
            if now.mono_ms >= sums_ms || recorder.is_idle(keyspace) {
                keyspace.histories().write_all_sums();
                sums_ms = now.mono_ms + SUMS_MS;
            }
        }
        node.tracking.broadcast();
    }
}

/// Why the node accepts no writes, if it does not.
fn hold(node: &Node) -> Option<&'static str> {
    if node.is_out_of_memory() {
        Some("this node has reached maxmemory")
    } else if node.disk().is_some_and(|disk| disk.refusal().is_some()) {
        Some("this node cannot write its log")
    } else {
        node.pause.holds(true, unix_ms()).then_some("CLIENT PAUSE holds back writes")
    }
}
