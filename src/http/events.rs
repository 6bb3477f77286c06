//! Server-sent events with the counts of a few keys, or with the [members](mod@members) of one.
//!
//! All pages that show the same keys share one *watch*, which asks for the counts twice a second.
//! So a thousand viewers cost no more than one.

use super::access::Credentials;
use super::count::Count;
use super::counts::{self, CountReader, Reading};
use super::error::Failure;
use super::inputs::Inputs;
use super::members;
use super::parameters::Query;
use super::permits::ViewerPermit;
use super::routes::{App, Commands, client_address};
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Redirect, Response};
use futures_util::stream::unfold;
use futures_util::{Stream, StreamExt};
use parking_lot::Mutex;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;
use std::collections::{HashMap, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Maximum number of keys of one stream.
const KEYS_MAX: usize = 20;
/// Interval at which the counts are read.
const INTERVAL: Duration = Duration::from_millis(500);
/// Time after which a browser tries again if the counts cannot be read at present.
const RETRY: Duration = Duration::from_secs(2);
/// Time after which a browser that was refused for too many viewers or members tries again.
const RETRY_WHEN_FULL: Duration = Duration::from_secs(10);
/// Time in which a browser's stream has to begin. It is shorter than the limit for all requests,
/// whose status 408 would make the browser give up.
const START_MAX: Duration = Duration::from_secs(10);
const TOO_MANY: &str = "too many viewers of live counts: try again later";
const TOO_SLOW: &str = "the server has not answered in time: try again later";

/// Identifies a watch: the user with whose permissions it reads, and its keys.
type Subject = (Credentials, Vec<String>);

/// The running watches. Each sends its readings in the order of its keys.
#[derive(Default)]
pub(crate) struct Watches(Mutex<HashMap<Subject, watch::Sender<Vec<Reading>>>>);

/// Sends the count of each key `key=…`, and again whenever it changes.
///
/// `members=…` is only redirected. Proxies publish this path for its counts, and must not publish
/// names with it.
pub(crate) async fn counts(
    State(app): State<Arc<App>>,
    Query(pairs): Query<Vec<(String, String)>>,
    request: Parts,
) -> Result<Response, Failure> {
    if let Some((_, key)) = pairs.iter().find(|(name, _)| name == "members") {
        if pairs.len() > 1 {
            return Err(Failure::bad_request(
                "`members` cannot be repeated or combined with `key`",
            ));
        }
        let location = format!("members?key={}", utf8_percent_encode(key, NON_ALPHANUMERIC));
        return Ok(Redirect::permanent(&location).into_response());
    }
    stream(app, Shown::Counts(pairs.into_iter().map(|(_, key)| key).collect()), request).await
}

/// Sends the members of the key `key=…`, and their joins and leaves.
pub(crate) async fn members(
    State(app): State<Arc<App>>,
    inputs: Inputs,
    request: Parts,
) -> Result<Response, Failure> {
    let key = inputs.get("key", "a string", |_: &String| true)?;
    let key = key.ok_or_else(|| Failure::bad_request("`key` is missing"))?;
    stream(app, Shown::Members(key), request).await
}

/// What a stream shows, and of which keys.
enum Shown {
    Counts(Vec<String>),
    Members(String),
}

/// A browser's `EventSource` gives up for good after any status but 200. So if a failure is
/// temporary, it gets an empty stream with the time after which it tries again.
async fn stream(app: Arc<App>, shown: Shown, mut request: Parts) -> Result<Response, Failure> {
    let accepts = request.headers.get(header::ACCEPT).and_then(|accepted| accepted.to_str().ok());
    if !accepts.is_some_and(|accepted| accepted.contains("text/event-stream")) {
        return start(app, shown, &mut request).await;
    }
    match timeout(START_MAX, start(app, shown, &mut request)).await {
        Ok(Err(failure)) if failure.reason == TOO_MANY => Ok(retry(RETRY_WHEN_FULL, TOO_MANY)),
        Ok(Err(Failure { status: StatusCode::INSUFFICIENT_STORAGE, reason })) => {
            Ok(retry(RETRY_WHEN_FULL, &reason))
        }
        Ok(Err(failure)) if failure.is_temporary() => Ok(retry(RETRY, &failure.reason)),
        Ok(response) => response,
        Err(_) => Ok(retry(RETRY, TOO_SLOW)),
    }
}

async fn start(app: Arc<App>, shown: Shown, request: &mut Parts) -> Result<Response, Failure> {
    let Commands { connection, credentials, permit } =
        Commands::from_request_parts(request, &app).await?;
    if matches!(&shown, Shown::Counts(keys) if !(1..=KEYS_MAX).contains(&keys.len())) {
        return Err(Failure::bad_request(format!("name 1 to {KEYS_MAX} keys, as in ?key=a&key=b")));
    }
    let permit = app.permits.admit_viewer(permit);
    let permit = permit.ok_or_else(|| Failure::new(StatusCode::SERVICE_UNAVAILABLE, TOO_MANY))?;
    let keys = match shown {
        Shown::Counts(keys) => keys,
        Shown::Members(key) => {
            return Ok(respond(
                members::follow(app, connection, (credentials, key), permit).await?,
            ));
        }
    };
    let subject = (credentials.clone(), keys.clone());
    let addr = client_address(request);
    let query = counts::CountsQuery { app: app.clone(), addr, credentials, keys: keys.clone() };
    let mut reader = CountReader::new(query, connection);
    // The first reading also finds out whether the user may read the keys.
    let readings = reader.read().await?;
    let readings = watch(&app, subject, reader, readings);
    let events = unfold(Viewer::new(keys, readings, permit), |mut viewer| async {
        Some((viewer.next().await?, viewer))
    });
    Ok(respond(events))
}

fn respond(events: impl Stream<Item = Event> + Send + 'static) -> Response {
    let events = Sse::new(events.map(Ok::<_, Infallible>)).keep_alive(KeepAlive::default());
    // nginx would collect the events until its buffer is full.
    ([("X-Accel-Buffering", "no")], events).into_response()
}

/// Creates a stream that only tells the browser when to connect again, and why.
fn retry(after: Duration, reason: &str) -> Response {
    let event = Event::default().retry(after).comment(reason.replace(['\r', '\n'], " "));
    Sse::new(futures_util::stream::iter([Ok::<_, Infallible>(event)])).into_response()
}

/// Joins the watch on a subject, or starts it.
fn watch(
    app: &Arc<App>,
    subject: Subject,
    reader: CountReader,
    readings: Vec<Reading>,
) -> watch::Receiver<Vec<Reading>> {
    let mut watches = app.watches.0.lock();
    if let Some(known) = watches.get(&subject) {
        return known.subscribe();
    }
    let (sender, receiver) = watch::channel(readings);
    watches.insert(subject.clone(), sender);
    tokio::task::spawn_local(keep_watching(app.clone(), subject, reader));
    receiver
}

/// Reads the counts until nobody looks at them, or the server refuses them.
async fn keep_watching(app: Arc<App>, subject: Subject, mut reader: CountReader) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let readings = reader.read().await;
        let mut watches = app.watches.0.lock();
        let Some(sender) = watches.get(&subject) else { return };
        match readings {
            Ok(readings) if sender.receiver_count() > 0 => {
                sender.send_if_modified(|known| {
                    let has_changed = *known != readings;
                    *known = readings;
                    has_changed
                });
            }
            // Without the sender, the streams end, and browsers connect again.
            _ => {
                watches.remove(&subject);
                return;
            }
        }
    }
}

/// One stream of events.
struct Viewer {
    keys: Vec<String>,
    readings: watch::Receiver<Vec<Reading>>,
    /// The last reading that was sent for each key.
    sent: Vec<Reading>,
    waiting: VecDeque<Event>,
    _permit: ViewerPermit,
}

impl Viewer {
    fn new(
        keys: Vec<String>,
        mut readings: watch::Receiver<Vec<Reading>>,
        permit: ViewerPermit,
    ) -> Viewer {
        readings.mark_changed();
        let sent = vec![None; keys.len()];
        Viewer { keys, readings, sent, waiting: VecDeque::new(), _permit: permit }
    }

    /// Waits for the next event; `None` when the watch has ended.
    async fn next(&mut self) -> Option<Event> {
        while self.waiting.is_empty() {
            self.readings.changed().await.ok()?;
            let readings = self.readings.borrow_and_update();
            for ((key, reading), sent) in self.keys.iter().zip(&*readings).zip(&mut self.sent) {
                if sent != reading {
                    sent.clone_from(reading);
                    self.waiting.extend(reading.as_ref().map(|count| event(key, count)));
                }
            }
        }
        self.waiting.pop_front()
    }
}

fn event(key: &str, count: &Result<Count, Failure>) -> Event {
    match count {
        Ok(count) => Event::default().data(
            json!({ "key": key, "count": count.to_json(), "text": count.text() }).to_string(),
        ),
        // Pages treat every data event as a count, so a failure is sent as a comment.
        Err(failure) => {
            Event::default().comment(json!({ "key": key, "error": failure.reason }).to_string())
        }
    }
}
