//! Periodic tasks of the server: expiry, eviction, statistics, and idle clients. On a node that
//! rests, none of them runs more than once a second (see `beat`).

use crate::beat::{Beat, RESTING};
use headcount_command::blocking;
use headcount_command::request::permission::catalog;
use headcount_command::script::look_at_functions;
use headcount_config::Config;
use headcount_node::clock::unix_ms;
use headcount_node::{ClientHandle, Node};
use headcount_store::{MemoryUse, Room};
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep};

/// Number of entries that the expiry cycle checks between two readings of the clock.
const STEP_ENTRIES: usize = 1000;
/// Interval of the samples from which INFO computes rates.
const SAMPLE: Duration = Duration::from_millis(100);
/// Interval at which deferred memory is freed.
const GARBAGE: Duration = Duration::from_millis(100);
/// Poll interval while a running script delays clients that wait for keys.
const SERVING: Duration = Duration::from_millis(10);
/// Interval at which a node with Sentinel clients checks which node is the primary.
const PRIMARY_CHECK: Duration = Duration::from_millis(100);
/// Interval at which idle clients are closed.
const IDLE_CHECK: Duration = Duration::from_secs(1);
/// Interval at which the node looks for problems.
const HEALTH_CHECK: Duration = Duration::from_secs(1);

/// Interval at which the dates of TLS certificates are checked.
const CERTIFICATE_CHECK: Duration = Duration::from_secs(86_400);

/// Starts all timers in the current `LocalSet`. None of them ends by itself.
pub(crate) fn start(node: &Arc<Node>) -> JoinSet<()> {
    let (mut timers, beat) = (JoinSet::new(), Rc::new(Beat::new()));
    timers.spawn_local(follow_activity(node.clone(), beat.clone()));
    timers.spawn_local(expire(node.clone(), beat.clone()));
    timers.spawn_local(free_garbage(node.clone(), beat.clone()));
    timers.spawn_local(serve_waiting(node.clone()));
    timers.spawn_local(sample(node.clone(), beat.clone()));
    timers.spawn_local(follow_cluster(node.clone(), beat.clone()));
    timers.spawn_local(crate::recording::record(node.clone(), beat.clone()));
    timers.spawn_local(close_idle(node.clone(), beat.clone()));
    timers.spawn_local(watch_certificates(node.clone()));
    timers.spawn_local(check_health(node.clone(), beat));
    timers
}

/// Lets the timers rest while the node has no requests, no data from peers, and no other work.
async fn follow_activity(node: Arc<Node>, beat: Rc<Beat>) {
    let keyspace = &node.keyspace;
    let expires_soon =
        |at_ms: u64| Duration::from_millis(at_ms.saturating_sub(unix_ms())) < 2 * RESTING;
    let has_work = || {
        keyspace.expirer().next_expiry_ms().is_some_and(expires_soon)
            || keyspace.locks.runs_script()
            || keyspace.is_flushing()
            || keyspace.deferred_frees.waiting() > 0
            || keyspace.recording.rules().is_some()
            || node.is_loading()
            || node.is_out_of_memory()
            || node.sentinel.is_in_use()
    };
    beat.follow(&node.activity, has_work).await;
}

/// Looks for problems, on a thread that no client waits for.
async fn check_health(node: Arc<Node>, beat: Rc<Beat>) {
    loop {
        let (node, is_resting) = (node.clone(), beat.is_resting());
        let check = move || node.health.check(&node, catalog(), is_resting);
        if let Err(error) = tokio::task::spawn_blocking(check).await {
            tracing::error!("The check for problems has failed. This is a bug: {error}");
        }
        beat.pause(HEALTH_CHECK).await;
    }
}

/// Logs warnings before a TLS certificate expires.
async fn watch_certificates(node: Arc<Node>) {
    let mut ticks = interval(CERTIFICATE_CHECK);
    loop {
        ticks.tick().await;
        node.tls.warn_of_expiry(unix_ms() / 1000);
    }
}

/// Removes expired keys, and evicts keys while memory exceeds `maxmemory`. This runs `hz` times a
/// second, and takes at most the part of the time that `active-expire-effort` allows. As in Redis,
/// that is a quarter, and 2 % more for each step.
async fn expire(node: Arc<Node>, beat: Rc<Beat>) {
    loop {
        let config = node.config();
        let period = Duration::from_secs(1) / config.background.hz.max(1);
        let begun = Instant::now();
        let percent = 25 + 2 * config.background.active_expire_effort.saturating_sub(1);
        let end = begun + period * percent / 100;
        let is_on = !node.are_timers_paused.load(Relaxed);
        if is_on && node.active_expiry.load(Relaxed) {
            expire_until(&node, end);
            note_if_slow(&node, &config, "expire-cycle", begun);
        }
        if is_on && config.maxmemory_bytes != 0 {
            let begun = Instant::now();
            evict_until(&node, &config, end);
            note_if_slow(&node, &config, "eviction-cycle", begun);
        }
        node.tracking.broadcast_overdue();
        beat.pause_from(begun, period).await;
    }
}

/// Records an event for LATENCY if it took longer than `latency-monitor-threshold`.
fn note_if_slow(node: &Node, config: &Config, event: &'static str, begun: Instant) {
    let (took, threshold_ms) = (begun.elapsed(), config.latency.monitor_threshold_ms);
    if threshold_ms != 0 && took >= Duration::from_millis(threshold_ms) {
        let latency_ms = u32::try_from(took.as_millis()).unwrap_or(u32::MAX);
        node.latency.record(event, unix_ms() / 1000, latency_ms);
    }
}

/// Continues evictions that commands had no time to finish.
fn evict_until(node: &Node, config: &Config, end: Instant) {
    while node.make_room(config, unix_ms(), false) == Room::Unfinished && Instant::now() < end {}
}

fn expire_until(node: &Node, end: Instant) {
    let begun = Instant::now();
    let mut more = true;
    while more && Instant::now() < end {
        more = node.keyspace.expirer().expire(unix_ms(), STEP_ENTRIES) >= STEP_ENTRIES;
    }
    node.timer_stats.record_expiry_cycle(begun.elapsed(), more);
}

/// Serves clients that wait for keys (BLPOP and its like).
///
/// Usually the thread that changes a key serves them at once. This task serves the others: those
/// whose key came from a peer, was changed by a thread without clients, or became available
/// during a pause.
async fn serve_waiting(node: Arc<Node>) {
    loop {
        poll_fn(|context| node.keyspace.watchers().wakeups().poll_changed(context)).await;
        node.pause.ended(true).await;
        blocking::serve(&node);
        node.tracking.broadcast();
        if node.keyspace.watchers().wakeups().has_any() {
            // A running script holds the keys.
            sleep(SERVING).await;
        }
    }
}

/// Frees memory that UNLINK and FLUSHALL ASYNC have left, on a thread that no client waits for.
/// Also removes watches that could not be removed when their client disconnected, because a script
/// held the shard.
async fn free_garbage(node: Arc<Node>, beat: Rc<Beat>) {
    loop {
        beat.pause(GARBAGE).await;
        node.keyspace.watchers().remove_stale_watchers();
        if node.keyspace.deferred_frees.waiting() > 0 {
            let node = node.clone();
            let freed =
                tokio::task::spawn_blocking(move || node.keyspace.deferred_frees.free_all()).await;
            if let Err(error) = freed {
                tracing::error!("Memory could not be freed: {error}");
            }
        }
    }
}

/// Samples the rates that INFO reports, measures the memory of all clients, and tells the store
/// how much of `maxmemory` is left.
async fn sample(node: Arc<Node>, beat: Rc<Beat>) {
    loop {
        node.stats.sample(unix_ms());
        node.log_limits.report();
        node.scripts.running.check_time_limit();
        // Skipped while a script runs, because it may hold some of the keys to count.
        if let Some(_beside_scripts) = node.keyspace.locks.block_scripts_now() {
            let now_ms = unix_ms();
            node.tokens.counted(node.keyspace.tokens().measure(now_ms), node.is_loading(), now_ms);
        }
        // Loads functions that peers have added, so that INFO counts them before their first call.
        let _ = look_at_functions(&node, unix_ms());
        let config = node.config();
        node.clients.measure_all(config.maxmemory_clients.of(config.maxmemory_bytes));
        let limit_bytes = config.maxmemory_bytes;
        let counted_bytes = node.counted_memory().bytes;
        let over = limit_bytes != 0 && counted_bytes > limit_bytes;
        let memory = MemoryUse { used_bytes: counted_bytes, max_bytes: limit_bytes };
        node.keyspace.memory.set((limit_bytes > 0).then_some(memory));
        node.timer_stats.record_memory_excess(over, std::time::Instant::now());
        beat.pause(SAMPLE).await;
    }
}

/// Tells Sentinel clients when the primary has changed, and closes the idle clients of users that
/// another node has deleted.
async fn follow_cluster(node: Arc<Node>, beat: Rc<Beat>) {
    let mut noticed = [None; 2];
    loop {
        headcount_command::announce_primary(&node, &mut noticed);
        headcount_command::shared_users::follow(&node);
        beat.pause(PRIMARY_CHECK).await;
    }
}

/// Closes clients that have been idle for longer than `timeout`.
async fn close_idle(node: Arc<Node>, beat: Rc<Beat>) {
    loop {
        beat.pause(IDLE_CHECK).await;
        let timeout_s = node.config().timeout_s;
        if timeout_s != 0 && !node.are_timers_paused.load(Relaxed) {
            close_idle_for(&node, u64::from(timeout_s) * 1000);
        }
    }
}

fn close_idle_for(node: &Node, timeout_ms: u64) {
    let now_ms = unix_ms();
    for client in node.clients.all() {
        if is_idle(&client, now_ms, timeout_ms) {
            tracing::debug!("Closing idle client {}", client.addr);
            client.kill();
        }
    }
}

/// Whether a client is idle. Monitors and subscribers only receive, and a client whose command
/// waits is not idle either. For a client of another node, that node decides.
fn is_idle(client: &ClientHandle, now_ms: u64, timeout_ms: u64) -> bool {
    use headcount_node::clients::flag::{AWAITS_REPLY, BLOCKED, FORWARDED, MONITOR, PUBSUB};
    // The flags are read first, because the end of a wait sets the time and then clears its flag.
    if client.has(MONITOR | BLOCKED | AWAITS_REPLY | PUBSUB | FORWARDED) {
        return false;
    }
    let last_ms = client.activity.last_interaction_ms.load(Relaxed);
    now_ms.saturating_sub(last_ms) > timeout_ms
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_node::NewClient;
    use headcount_node::clients::flag;

    #[test]
    fn only_who_could_speak_is_idle() {
        let new = NewClient {
            addr: String::new(),
            laddr: String::new(),
            unix_socket: false,
            created_ms: 1000,
        };
        let client = ClientHandle::new(1, new);
        assert!(!is_idle(&client, 3000, 2000));
        assert!(is_idle(&client, 3001, 2000));
        // The clock was set back.
        assert!(!is_idle(&client, 10, 2000));
        for listens in [flag::MONITOR, flag::PUBSUB] {
            client.set_flag(listens, true);
            assert!(!is_idle(&client, 3001, 2000));
            client.set_flag(listens, false);
        }
        for waits in [flag::BLOCKED, flag::AWAITS_REPLY] {
            client.activity.last_interaction_ms.store(1000, Relaxed);
            client.set_flag(waits, true);
            assert!(!is_idle(&client, 3001, 2000));
            client.end_wait(waits);
            assert!(!is_idle(&client, unix_ms(), 2000), "it has only just been answered");
        }
    }
}
