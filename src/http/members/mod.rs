//! The live list of a key's members, as server-sent events.
//!
//! All viewers of a key who have the same login share one `MemberList`. Its `ListReader` scans the
//! key, and then applies the recorded events in the order of their ids. It skips late entries with
//! lower ids than it has applied, so an outdated event cannot undo a later one.
//!
//! Events alone would not keep the list right: they can be late, trimmed or flushed, a minority
//! records none, and the scan may see a visit that is too short to have any. So the reader keeps
//! scanning the key. A member that differs in two scans, without an event in between, is corrected,
//! and the viewers get the list again.
//!
//! A viewer has no queue, only a position in the list and in its latest events. One that falls
//! behind these gets the list again too.

mod list;
mod names;
mod reader;

use super::access::Credentials;
use super::error::Failure;
use super::internal_connection::InternalConnection;
use super::permits::ViewerPermit;
use super::routes::App;
use axum::http::StatusCode;
use axum::response::sse::Event;
use futures_util::Stream;
use futures_util::stream::unfold;
use list::{MemberList, Position};
use names::{Budget, Names};
use parking_lot::Mutex;
use reader::ListReader;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Time after which a reader gives up on a scan or a read of events.
const STEP_MAX: Duration = Duration::from_secs(10);

/// Identifies a list: the user with whose permissions it is read, and its key.
type Subject = (Credentials, String);

/// The lists that have viewers.
#[derive(Default)]
pub(crate) struct MemberLists {
    lists: Mutex<HashMap<Subject, watch::Sender<MemberList>>>,
    budget: Budget,
}

/// Returns the events for one viewer. They end when the key cannot be read any more.
pub(crate) async fn follow(
    app: Arc<App>,
    mut connection: InternalConnection,
    (credentials, key): Subject,
    permit: ViewerPermit,
) -> Result<impl Stream<Item = Event>, Failure> {
    require_events(&app, &key)?;
    reader::check_access(&mut connection, &key).await?;
    let mut list = subscribe(&app, (credentials, key.clone()), connection);
    let status = list.wait_for(|list| list.status.is_some()).await;
    status.ok().and_then(|list| list.status.clone()).ok_or_else(too_slow)??;
    let viewer = ListViewer { key, list, position: Position::default(), _permit: permit };
    Ok(unfold(viewer, |mut viewer| async { Some((viewer.next().await?, viewer)) }))
}

fn require_events(app: &App, key: &str) -> Result<(), Failure> {
    let reason = "the joins and leaves of this key are not recorded: see events-prefix";
    let has_events = app.node.config().recording.has_events(key.as_bytes());
    has_events.then_some(()).ok_or_else(|| Failure::bad_request(reason))
}

fn too_slow() -> Failure {
    let reason = "the members could not be read in time: try again later";
    Failure::new(StatusCode::SERVICE_UNAVAILABLE, reason)
}

/// Returns the list of a subject. A new one is shared before it is read, so that viewers who
/// reconnect together cause one scan.
fn subscribe(
    app: &Arc<App>,
    subject: Subject,
    connection: InternalConnection,
) -> watch::Receiver<MemberList> {
    let MemberLists { lists, budget } = &app.member_lists;
    let mut lists = lists.lock();
    if let Some(known) = lists.get(&subject) {
        return known.subscribe();
    }
    let (list, receiver) = watch::channel(MemberList::new(Names::new(budget)));
    lists.insert(subject.clone(), list.clone());
    let app = app.clone();
    tokio::task::spawn_local(async move {
        let status = keep_reading(&app, connection, &subject.1, &list).await;
        app.member_lists.lists.lock().remove(&subject);
        list.send_modify(|list| list.status = Some(status));
    });
    receiver
}

/// Keeps a list up to date while it has viewers.
async fn keep_reading(
    app: &App,
    connection: InternalConnection,
    key: &str,
    list: &watch::Sender<MemberList>,
) -> Result<(), Failure> {
    let start = ListReader::start(connection, key, list, &app.member_lists.budget);
    let mut reader = timeout(STEP_MAX, start).await.map_err(|_| too_slow())??;
    while !list.is_closed() {
        require_events(app, key)?;
        timeout(STEP_MAX, reader.step()).await.map_err(|_| too_slow())??;
    }
    Ok(())
}

/// One stream of events.
struct ListViewer {
    key: String,
    list: watch::Receiver<MemberList>,
    position: Position,
    _permit: ViewerPermit,
}

impl ListViewer {
    /// Waits for the next event; `None` when the reader has ended.
    async fn next(&mut self) -> Option<Event> {
        // A long list must not hold up the other requests of this thread.
        if self.position.is_in_list() {
            tokio::task::yield_now().await;
        }
        loop {
            let next = self.list.borrow_and_update().advance(&self.key, &mut self.position);
            if let Some((name, data)) = next {
                return Some(Event::default().event(name).data(data));
            }
            self.list.changed().await.ok()?;
        }
    }
}
