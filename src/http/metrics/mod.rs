//! Metrics for Prometheus: what INFO and LATENCY HISTOGRAM say, with the names and units that are
//! usual there, and the problems.

mod cluster;
pub(crate) mod row;
pub(crate) mod table;
mod text;

use super::access::{Credentials, Login};
use super::error::Failure;
use super::internal_connection::unexpected;
use super::json;
use super::monitor::call;
use super::routes::{App, HttpClient};
use axum::Extension;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use headcount_base::Latencies;
use headcount_client::Reply;
use headcount_command::server::info::{InfoReport, InfoValue};
use headcount_command::{After, LocalClient};
use headcount_node::Node;
use headcount_node::health::{PROBLEM_KINDS, Severity};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};
use text::Exposition;
use tokio::task::spawn_blocking;

/// The buckets of LATENCY HISTOGRAM that are shown, from a microsecond to a second. They are the
/// same on all nodes and for all commands, so that histograms can be added.
const BUCKETS: RangeInclusive<usize> = 10..=30;

pub(crate) const PATH: &str = "/metrics";

const FORMAT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Time for which a response is reused. INFO delays clients, so it must not run for each request.
const FRESH: Duration = Duration::from_secs(1);

/// The last response, when it was created, and for which user.
#[derive(Default)]
pub(crate) struct LastScrape(Mutex<Option<(Credentials, Instant, Bytes)>>);

impl LastScrape {
    /// Returns the last response if the same user has just read it.
    fn fresh(&self, credentials: &Credentials) -> Option<Bytes> {
        let last = self.0.lock();
        let (user, at, text) = last.as_ref()?;
        (user == credentials && at.elapsed() < FRESH).then(|| text.clone())
    }
}

pub(crate) async fn scrape(
    State(app): State<Arc<App>>,
    Extension(peer): Extension<Arc<HttpClient>>,
    Login(credentials): Login,
) -> Result<Response, Failure> {
    let addr = peer.shown_address.clone();
    let mut client = app.monitoring.log_in(&app.node, addr, &credentials).await?;
    let text = match app.last_scrape.fresh(&credentials).filter(|_| client.session.authenticated) {
        Some(text) => text,
        None => spawn_blocking(move || read(&app, &mut client, credentials)).await??,
    };
    Ok(([(header::CONTENT_TYPE, FORMAT)], text).into_response())
}

/// Returns the metrics, and keeps them for the same user's next requests.
fn read(app: &App, client: &mut LocalClient, credentials: Credentials) -> Result<Bytes, Failure> {
    let text = match collect(app, client) {
        // A failed scrape would hide the problem `busy-script`.
        Err(failure) if failure.is_busy() => {
            return Ok(identity_and_problems(&app.node).finish().into());
        }
        collected => Bytes::from(collected?),
    };
    *app.last_scrape.0.lock() = Some((credentials, Instant::now(), text.clone()));
    Ok(text)
}

fn collect(app: &App, client: &mut LocalClient) -> Result<String, Failure> {
    // The command runs as the user, so that permissions apply and a running script is respected.
    client.session.execution.takes_info_values = true;
    let reply = call(client, &[b"INFO", b"everything"])?;
    let After::TakeInfo(info) = std::mem::take(&mut client.session.after) else {
        return Err(unexpected(&reply));
    };
    let histograms = call(client, &[b"LATENCY", b"HISTOGRAM"])?;
    let mut text = identity_and_problems(&app.node);
    write_table(&mut text, &info);
    write_databases(&mut text, &info);
    cluster::write(&mut text, &info);
    write_commands(&mut text, &info, &histograms);
    if let Some(expires_s) = app.node.tls.expiry().map(|expiry| expiry.at_s) {
        text.family(&table::CERTIFICATE_EXPIRY);
        text.sample(&table::CERTIFICATE_EXPIRY, &[], expires_s as f64);
    }
    Ok(text.finish())
}

/// Begins a response with the metrics that need no command.
fn identity_and_problems(node: &Node) -> Exposition {
    let mut text = Exposition::default();
    text.family(&table::BUILD_INFO);
    text.sample(&table::BUILD_INFO, &[env!("CARGO_PKG_VERSION")], 1.0);
    text.family(&table::NODE_INFO);
    if let Some(own) = node.cluster.as_ref().map(|cluster| cluster.status_without_keys()) {
        let id = format!("{:08x}", own.node);
        text.sample(&table::NODE_INFO, &[&id, &own.address, &own.group], 1.0);
    }
    let problems = node.health.problems();
    text.family(&table::PROBLEM);
    for kind in PROBLEM_KINDS {
        let severity = match problems.severity_of(kind.name) {
            None => 0.0,
            Some(Severity::Hint) => 1.0,
            Some(Severity::Warning) => 2.0,
            Some(Severity::Critical) => 3.0,
        };
        text.sample(&table::PROBLEM, &[kind.name], severity);
    }
    text
}

/// Returns a value as the text of a label, which is empty if there is no value.
fn label(value: Option<&InfoValue>) -> String {
    value.map(InfoValue::to_string).unwrap_or_default()
}

/// Writes the metrics whose fields INFO has. The table lists metrics of the same name together.
fn write_table(text: &mut Exposition, info: &InfoReport) {
    let mut last = "";
    for row in table::SECTIONS.iter().flat_map(|(_, rows)| *rows).filter(|row| row.is_copied()) {
        let Some(number) = row.number(info.get(row.field)) else { continue };
        if row.metric != last {
            text.family(row);
            last = row.metric;
        }
        text.sample(row, &[row.label_value], number);
    }
}

fn write_databases(text: &mut Exposition, info: &InfoReport) {
    for (row, field) in [(&table::KEYS, "keys"), (&table::KEYS_EXPIRING, "expires")] {
        text.family(row);
        for (number, database) in info.family("db") {
            if let Some(value) = row.number(database.part(field)) {
                text.sample(row, &[number], value);
            }
        }
    }
}

/// Returns the bound of each of the [`BUCKETS`] in seconds, with the number of calls up to it.
/// `steps` has only the bounds at which that number grows, in microseconds.
fn common_buckets(steps: &[(Reply, Reply)]) -> Vec<(f64, i64)> {
    let calls_within = |bound_us: i64| {
        let mut within = steps.iter().rev().filter_map(|step| match step {
            (Reply::Integer(step_us), Reply::Integer(calls)) if *step_us <= bound_us => {
                Some(*calls)
            }
            _ => None,
        });
        within.next().unwrap_or(0)
    };
    let bounds = BUCKETS.map(|bucket| Latencies::bound_us(bucket).cast_signed());
    bounds.map(|bound_us| (bound_us as f64 / 1e6, calls_within(bound_us))).collect()
}

/// Writes the duration of each command as a histogram. Rejected and failed calls are not in it.
fn write_commands(text: &mut Exposition, info: &InfoReport, histograms: &Reply) {
    let stats: BTreeMap<&str, &InfoValue> = info.family("cmdstat_").collect();
    let number = |command: &str, field: &str| stats.get(command)?.part(field)?.number();
    text.family(&table::COMMAND_DURATION);
    let Reply::Map(commands) = histograms else { return };
    for (command, histogram) in commands {
        let (Reply::Bulk(command) | Reply::Simple(command), Reply::Map(parts)) =
            (command, histogram)
        else {
            continue;
        };
        let command = json::text(command);
        let sum = number(&command, "usec").unwrap_or(0.0) / 1e6;
        let (mut count, mut buckets) = (0, Vec::new());
        for part in parts {
            match part {
                (_, Reply::Integer(calls)) => count = *calls,
                (_, Reply::Map(steps)) => buckets = common_buckets(steps),
                _ => {}
            }
        }
        text.histogram(&table::COMMAND_DURATION, &[&command], &buckets, count, sum);
    }
    for (row, field) in
        [(&table::COMMAND_REJECTED, "rejected_calls"), (&table::COMMAND_FAILED, "failed_calls")]
    {
        text.family(row);
        for command in stats.keys() {
            if let Some(calls) = number(command, field) {
                text.sample(row, &[command], calls);
            }
        }
    }
}
