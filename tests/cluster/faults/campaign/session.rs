//! Clients of nodes that may be killed or paused, or whose disks may be full, and records of what
//! these clients have written.

use std::fmt;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use headcount_client::{Client, Reply};

use super::timeline::Timeline;

/// Pause between two attempts to reach a node that is not running.
const RETRY: Duration = Duration::from_millis(20);

/// The outcome of a command.
#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    Reply(Reply),
    /// The command was certainly not executed, for this reason.
    Refused(String),
    /// The command may have been executed, or may still be.
    Unknown,
}

impl Answer {
    pub fn integer(&self) -> Option<i64> {
        match self {
            Answer::Reply(Reply::Integer(number)) => Some(*number),
            _ => None,
        }
    }

    /// Returns the text of a string reply, or `Some(None)` if there is no such key.
    pub fn text(&self) -> Option<Option<String>> {
        match self {
            Answer::Reply(Reply::Bulk(text)) => Some(Some(String::from_utf8_lossy(text).into())),
            Answer::Reply(Reply::Null) => Some(None),
            _ => None,
        }
    }
}

/// A client of one node that reconnects whenever its connection fails.
pub struct Session {
    socket: PathBuf,
    timeout: Duration,
    client: Option<Client>,
    /// Number of connections made so far.
    connections: u64,
}

impl Session {
    pub fn new(socket: PathBuf, timeout: Duration) -> Session {
        Session { socket, timeout, client: None, connections: 0 }
    }

    /// Sends a command. Without a connection, it first tries to connect.
    pub fn ask<W: AsRef<[u8]>>(&mut self, words: &[W]) -> Answer {
        let Some(mut client) = self.client.take().or_else(|| self.open()) else {
            sleep(RETRY);
            return Answer::Refused("no connection".to_owned());
        };
        // After a timeout the connection is not used again, because the next reply on it would be
        // the late one.
        let Ok(reply) = client.call(words) else { return Answer::Unknown };
        self.client = Some(client);
        match reply {
            Reply::Error(text) if text.starts_with(b"UNKNOWN") => Answer::Unknown,
            Reply::Error(text) => Answer::Refused(String::from_utf8_lossy(&text).into_owned()),
            reply => Answer::Reply(reply),
        }
    }

    /// Sends a command, given as words separated by blanks.
    pub fn tell(&mut self, command: &str) -> Answer {
        self.ask(&command.split(' ').collect::<Vec<_>>())
    }

    fn open(&mut self) -> Option<Client> {
        let mut client = Client::connect_unix(&self.socket).ok()?;
        client.set_timeout(Some(self.timeout)).ok()?;
        self.connections += 1;
        Some(client)
    }
}

/// A write that was executed, or may have been.
#[derive(Clone, Debug)]
pub struct Write {
    pub key: String,
    pub command: String,
    /// The number that the command adds or sets.
    pub value: i64,
    /// Index of the node that the command was sent to.
    pub node: usize,
    /// When the command was sent, on the campaign's timeline.
    pub asked: Duration,
    /// When the reply arrived.
    pub answered: Option<Duration>,
    /// When WAIT had confirmed that all other nodes have the write.
    pub confirmed: Option<Duration>,
}

impl Write {
    /// Whether the write must still be visible once all faults are over.
    pub fn must_survive(&self, timeline: &Timeline) -> bool {
        self.answered.is_some_and(|at| !timeline.may_lose(self.node, at, self.confirmed))
    }
}

impl fmt::Display for Write {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        write!(out, "{} on node {} at {:.3} s", self.command, self.node, self.asked.as_secs_f64())?;
        match (self.answered, self.confirmed) {
            (None, _) => write!(out, ", not answered"),
            (Some(at), None) => write!(out, ", answered at {:.3} s", at.as_secs_f64()),
            (Some(_), Some(at)) => write!(out, ", confirmed by {:.3} s", at.as_secs_f64()),
        }
    }
}

/// Returns the writes on one key, in order of time.
pub fn writes_on<'w>(writers: &'w [Writer], key: &str) -> Vec<&'w Write> {
    let all = writers.iter().flat_map(|writer| &writer.writes);
    let mut writes: Vec<&Write> = all.filter(|write| write.key == key).collect();
    writes.sort_by_key(|write| write.asked);
    writes
}

/// Formats writes, one on each line.
pub fn list(writes: &[&Write]) -> String {
    writes.iter().map(|write| format!("\n    {write}")).collect()
}

/// A client of one node that records its writes.
pub struct Writer {
    pub node: usize,
    pub session: Session,
    pub writes: Vec<Write>,
    timeline: Timeline,
    /// Number of other nodes.
    others: i64,
    /// Index of the first write that was made on the present connection and is not confirmed.
    unconfirmed: usize,
    connections: u64,
}

impl Writer {
    pub fn new(node: usize, others: usize, session: Session, timeline: Timeline) -> Writer {
        let others = others as i64;
        let (writes, unconfirmed, connections) = (Vec::new(), 0, 0);
        Writer { node, session, writes, timeline, others, unconfirmed, connections }
    }

    /// Sends a write, and records it unless it certainly was not executed.
    pub fn write(&mut self, key: &str, value: i64, command: &str) -> Answer {
        let asked = self.timeline.now();
        let answer = self.session.tell(command);
        if self.connections != self.session.connections {
            // WAIT covers only writes of its own connection.
            (self.connections, self.unconfirmed) = (self.session.connections, self.writes.len());
        }
        let answered = matches!(answer, Answer::Reply(_)).then(|| self.timeline.now());
        if !matches!(answer, Answer::Refused(_)) {
            let (key, command) = (key.to_owned(), command.to_owned());
            let (node, confirmed) = (self.node, None);
            self.writes.push(Write { key, command, value, node, asked, answered, confirmed });
        }
        answer
    }

    /// Waits until all other nodes have this connection's writes. Returns false if that takes
    /// longer than `timeout_ms`.
    pub fn confirm(&mut self, timeout_ms: u64) -> bool {
        let command = format!("WAIT {} {timeout_ms}", self.others);
        let is_confirmed = self.session.tell(&command).integer() == Some(self.others);
        if is_confirmed && self.connections == self.session.connections {
            let now = Some(self.timeline.now());
            self.writes[self.unconfirmed..].iter_mut().for_each(|write| write.confirmed = now);
            self.unconfirmed = self.writes.len();
            return true;
        }
        false
    }
}
