//! What the server has done in the last hour, for the dashboard.

use super::error::Failure;
use super::json::ok;
use super::load::{Load, LoadCounters};
use super::routes::{App, Commands};
use axum::extract::State;
use axum::response::Response;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{MissedTickBehavior, interval};

const INTERVAL: Duration = Duration::from_secs(10);
/// Number of samples in an hour.
const SAMPLES_MAX: usize = 360;

/// The samples of the server's load in the last hour.
#[derive(Default)]
pub(crate) struct LoadHistory(Mutex<Recorded>);

#[derive(Default)]
struct Recorded {
    /// The samples, the oldest first.
    samples: VecDeque<Load>,
    /// The totals at the last two samples, the older first.
    totals: [LoadCounters; 2],
}

impl LoadHistory {
    /// The load since the sample before the last, and the samples after `after_ms` (Unix time).
    pub(crate) fn since(&self, app: &App, after_ms: u64) -> (Load, Vec<Load>) {
        let recorded = self.0.lock();
        let mut now = Load::between(&recorded.totals[0], &LoadCounters::of(&app.node));
        now.commands_per_second = app.node.stats.rates().commands_per_second;
        let samples = recorded.samples.iter().filter(|sample| sample.time_ms > after_ms);
        (now, samples.cloned().collect())
    }
}

/// Takes samples until the task is dropped.
pub(crate) async fn record(app: Arc<App>) {
    app.history.0.lock().totals = [LoadCounters::of(&app.node), LoadCounters::of(&app.node)];
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // The first tick comes immediately.
    ticks.tick().await;
    loop {
        ticks.tick().await;
        let totals = LoadCounters::of(&app.node);
        let mut recorded = app.history.0.lock();
        if recorded.samples.len() == SAMPLES_MAX {
            recorded.samples.pop_front();
        }
        let sample = Load::between(&recorded.totals[1], &totals);
        recorded.samples.push_back(sample);
        recorded.totals.swap(0, 1);
        recorded.totals[1] = totals;
    }
}

/// Returns the samples, followed by one of the current load. The user needs the permission to run
/// INFO.
pub(crate) async fn list(
    State(app): State<Arc<App>>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    commands.permit_info().await?;
    let (now, mut samples) = app.history.since(&app, 0);
    samples.push(now);
    Ok(ok(&Value::Array(samples.iter().map(Load::to_json).collect())))
}
