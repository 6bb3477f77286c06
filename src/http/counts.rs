//! Polls the counts of a few keys, for live counts.
//!
//! The keys are read by *source*: this node, each other group, and the voters of linearizable keys.
//! A source that does not answer keeps the connection on which it was asked, and the others go on
//! with a new one. So a reader has one connection while all is well, and at most one for each
//! source.

use super::access::Credentials;
use super::count::Count;
use super::error::Failure;
use super::internal_connection::{InternalConnection, unexpected};
use super::json::{of_reply, text};
use super::routes::App;
use headcount_base::key_slot;
use headcount_base::number::parse_i64;
use headcount_client::Reply;
use headcount_config::KeyLevel;
use headcount_node::Node;
use headcount_replication::Sender;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinError, JoinSet};
use tokio::time::timeout;

/// Time for which other nodes may hold up the reading of the remaining keys.
const PATIENCE: Duration = Duration::from_millis(250);

/// The last result for a key; `None` until its source has answered.
pub(crate) type Reading = Option<Result<Count, Failure>>;

/// The nodes on which the count of a key depends.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Here,
    Primary,
    Group(String),
    Voters,
}

impl Source {
    fn of(node: &Node, key: &[u8]) -> Source {
        if node.consensus.as_ref().is_some_and(|consensus| consensus.prefix_of(key).is_some()) {
            return Source::Voters;
        }
        let slot = key_slot(key);
        match node.cluster.as_ref().map(|cluster| &cluster.slot_table) {
            Some(table) if table.is_partial() && !table.answers(slot, Sender::Client) => {
                Source::Group(table.slot_map().assignment(slot).owner().to_owned())
            }
            Some(_) if node.level_of(key) == KeyLevel::Primary => Source::Primary,
            _ => Source::Here,
        }
    }
}

/// The keys that a reader polls, and the client as which it does so.
pub(crate) struct CountsQuery {
    pub(crate) app: Arc<App>,
    /// The address that CLIENT LIST shows.
    pub(crate) addr: String,
    pub(crate) credentials: Credentials,
    pub(crate) keys: Vec<String>,
}

/// The results for the keys of one source.
struct Answer {
    source: Source,
    /// The results, each with the position of its key.
    counts: Vec<(usize, Result<Count, Failure>)>,
    /// The connection, unless it broke.
    connection: Option<InternalConnection>,
}

/// Reads the counts of keys. Reads that are in progress end when it is dropped.
pub(crate) struct CountReader {
    query: Arc<CountsQuery>,
    readings: Vec<Reading>,
    idle_connections: Vec<InternalConnection>,
    /// The sources that have yet to answer. Each has a task in `tasks`.
    awaited: BTreeSet<Source>,
    tasks: JoinSet<Answer>,
}

impl CountReader {
    /// Creates a reader. `connection` has logged in with the credentials of the query.
    pub(crate) fn new(query: CountsQuery, connection: InternalConnection) -> CountReader {
        CountReader {
            readings: vec![None; query.keys.len()],
            query: Arc::new(query),
            idle_connections: vec![connection],
            awaited: BTreeSet::new(),
            tasks: JoinSet::new(),
        }
    }

    /// Reads the keys of all sources that have no read in flight, and returns the last result for
    /// each key. Fails if a key is refused for good, or if none of them can be read at present.
    pub(crate) async fn read(&mut self) -> Result<Vec<Reading>, Failure> {
        while let Some(answer) = self.tasks.try_join_next() {
            self.store(answer)?;
        }
        let mut sources: BTreeMap<Source, Vec<usize>> = BTreeMap::new();
        for (position, key) in self.query.keys.iter().enumerate() {
            let source = Source::of(&self.query.app.node, key.as_bytes());
            sources.entry(source).or_default().push(position);
        }
        let is_only_source = sources.len() == 1;
        for (source, positions) in sources {
            if !self.awaited.insert(source.clone()) {
                continue;
            }
            let connection = self.idle_connections.pop();
            self.tasks.spawn(ask(self.query.clone(), source.clone(), positions, connection));
            // While this node does not answer, further connections would only wait as well.
            if is_only_source || source == Source::Here {
                self.wait_for(&source).await?;
            } else if let Ok(answered) = timeout(PATIENCE, self.wait_for(&source)).await {
                answered?;
            }
        }
        let failures = || self.readings.iter().filter_map(|it| it.as_ref()?.as_ref().err());
        let is_total = failures().count() == self.readings.len();
        let lasting = failures().find(|failure| !failure.is_temporary());
        match lasting.or_else(|| failures().next().filter(|_| is_total)) {
            Some(failure) => Err(failure.clone()),
            None => Ok(self.readings.clone()),
        }
    }

    async fn wait_for(&mut self, source: &Source) -> Result<(), Failure> {
        while self.awaited.contains(source)
            && let Some(answer) = self.tasks.join_next().await
        {
            self.store(answer)?;
        }
        Ok(())
    }

    fn store(&mut self, answer: Result<Answer, JoinError>) -> Result<(), Failure> {
        let Answer { source, counts, connection } = answer?;
        self.awaited.remove(&source);
        self.idle_connections.extend(connection);
        for (position, count) in counts {
            self.readings[position] = Some(count);
        }
        Ok(())
    }
}

/// Reads the keys at these positions, on a new connection if there is none.
async fn ask(
    query: Arc<CountsQuery>,
    source: Source,
    positions: Vec<usize>,
    connection: Option<InternalConnection>,
) -> Answer {
    let mut connection = match connection {
        Some(connection) => Ok(connection),
        None => {
            let CountsQuery { app, addr, credentials, .. } = &*query;
            InternalConnection::open(app, addr.clone(), credentials, false).await
        }
    };
    let mut counts = Vec::with_capacity(positions.len());
    for position in positions {
        let count = match &mut connection {
            Ok(connection) => count(connection, query.keys[position].as_bytes()).await,
            Err(failure) => Err(failure.clone()),
        };
        counts.push((position, count));
    }
    Answer {
        source,
        counts,
        connection: connection.ok().filter(|connection| !connection.is_broken()),
    }
}

/// Returns the value of a counter, the number of members, fields or elements, or what is in use of
/// a limit.
async fn count(connection: &mut InternalConnection, key: &[u8]) -> Result<Count, Failure> {
    let kind = match connection.call(&[b"TYPE", key]).await? {
        Reply::Simple(kind) => text(&kind),
        other => return Err(unexpected(&other)),
    };
    let command: &[u8] = match kind.as_str() {
        "set" => b"SCARD",
        "zset" => b"ZCARD",
        "hash" => b"HLEN",
        "list" => b"LLEN",
        "stream" => b"XLEN",
        "limit" => return in_use(connection, key).await.map(Count::from),
        _ => {
            return match connection.call(&[b"GET", key]).await? {
                Reply::Null => Ok(0.into()),
                Reply::Bulk(value) if value.starts_with(b"HYLL") => {
                    connection.integer(&[b"PFCOUNT", key]).await.map(Count::from)
                }
                Reply::Bulk(value) => Count::parse(&value),
                other => Err(unexpected(&other)),
            };
        }
    };
    connection.integer(&[command, key]).await.map(Count::from)
}

/// Returns what is in use of a limit.
async fn in_use(connection: &mut InternalConnection, key: &[u8]) -> Result<i64, Failure> {
    let info = connection.call(&[b"COUNTER.INFO", key]).await?;
    let value = of_reply(&info)["value"].as_str().and_then(|value| parse_i64(value.as_bytes()));
    // The limit may have expired since its type was read.
    Ok(value.unwrap_or(0))
}
