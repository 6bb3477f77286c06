//! A connection to Redis or Valkey as one of its replicas.
//!
//! After the handshake the server sends either all its data as an RDB file and then its stream of
//! changes, or only the changes since a position. It has to hear from a replica at least once a
//! minute (`repl-timeout`).

use crate::cli::Login;
use crate::follow::checkpoint::ReplicationOffset;
use crate::follow::error::FollowError;
use crate::remote::{self, RemoteError};
use headcount_client::Client;
use headcount_resp::{ErrorCode, KnownError};
use std::io::ErrorKind::{Interrupted, TimedOut, WouldBlock};
use std::io::{self, BufRead, Write};
use std::time::{Duration, Instant};

/// Interval between acknowledgements.
const ACKNOWLEDGE: Duration = Duration::from_secs(1);
/// Interval between acknowledgements until the stream begins. The source starts the stream only
/// after an acknowledgement, and ignores those that arrive before it has cleaned up.
const FIRST_ACKNOWLEDGE: Duration = Duration::from_millis(50);
/// Maximum time that a read waits for changes. Acknowledgements may have to wait as long.
const READ: Duration = Duration::from_millis(10);
/// Size of the client's buffer. After a read that fills it, more input is probably waiting.
const BUFFER_BYTES: usize = 8 << 10;
/// Time for the server to prepare its data.
const SNAPSHOT: Duration = Duration::from_secs(600);
/// Length of the delimiter that ends data whose length was not known in advance.
const DELIMITER_BYTES: usize = 40;

/// A version that is above all others. Valkey writes its data for the version of the replica, and
/// cannot write deadlines of hash fields for an old one.
const NEWEST: &str = "255.255.255";
/// A port that does not exist. Sentinel takes every replica that names one for a server to which it
/// can fail over.
const NO_PORT: &str = "65536";
/// Codes of temporary errors: the server is loading its data, or is itself a replica that has not
/// synchronised yet. It will accept a replica later.
const TEMPORARY: [ErrorCode; 5] = [
    ErrorCode::NoMasterLink,
    ErrorCode::Loading,
    ErrorCode::MasterDown,
    ErrorCode::TryAgain,
    ErrorCode::Busy,
];

pub(crate) struct ReplicaLink {
    client: Client,
    acknowledged: Instant,
    /// Whether any changes have arrived.
    has_begun: bool,
}

/// How the source answers PSYNC.
pub(crate) enum SyncMode {
    /// The source sends the changes since the requested position. The id may be new.
    Partial(ReplicationOffset),
    /// The source sends all its data as of this position, and then the changes since.
    Full(ReplicationOffset),
}

impl ReplicaLink {
    /// Connects, and asks for what has changed since `position`, or for everything.
    pub(crate) fn connect(
        login: &Login,
        position: Option<&ReplicationOffset>,
    ) -> Result<(ReplicaLink, SyncMode), FollowError> {
        let mut client = remote::connect_redis(login)?;
        for words in [
            &["REPLCONF", "listening-port", NO_PORT][..],
            &["REPLCONF", "capa", "eof", "capa", "psync2"],
            &["REPLCONF", "version", NEWEST],
        ] {
            // Old servers do not know these options, and do without.
            client.call(words).map_err(RemoteError::Broken)?;
        }
        let (id, next) = match position {
            Some(position) => (position.id.clone(), (position.offset + 1).to_string()),
            None => ("?".to_owned(), "-1".to_owned()),
        };
        client.set_timeout(Some(SNAPSHOT)).map_err(RemoteError::Broken)?;
        let psync: &[&str] = &["PSYNC", &id, &next];
        client.send(&[psync]).map_err(RemoteError::Broken)?;
        let mut source = ReplicaLink { client, acknowledged: Instant::now(), has_begun: false };
        let answer = source.line()?;
        let words: Vec<&str> = answer.split_whitespace().collect();
        let mode = match (words.as_slice(), position) {
            (["+FULLRESYNC", id, offset], _) => {
                let offset = offset.parse().map_err(|_| FollowError::Protocol(answer.clone()))?;
                SyncMode::Full(ReplicationOffset { id: (*id).to_owned(), offset, db: 0 })
            }
            (["+CONTINUE"], Some(position)) => SyncMode::Partial(position.clone()),
            (["+CONTINUE", id], Some(position)) => {
                SyncMode::Partial(ReplicationOffset { id: (*id).to_owned(), ..position.clone() })
            }
            _ => {
                let reason = answer.trim_start_matches('-').to_owned();
                let is_temporary = ErrorCode::of(&reason).is_some_and(|it| TEMPORARY.contains(&it));
                return Err(match is_temporary || KnownError::CannotSync.matches(&reason) {
                    true => FollowError::NotReady(reason),
                    false => FollowError::Refused(reason),
                });
            }
        };
        Ok((source, mode))
    }

    /// Reads the next line that is not empty. The server sends empty ones while it is busy.
    fn line(&mut self) -> Result<String, FollowError> {
        loop {
            let mut line = Vec::new();
            let read = self.client.input().read_until(b'\n', &mut line);
            if read.map_err(RemoteError::Broken)? == 0 {
                return Err(RemoteError::Broken(io::ErrorKind::UnexpectedEof.into()).into());
            }
            let line = String::from_utf8_lossy(&line).trim().to_owned();
            if !line.is_empty() {
                return Ok(line);
            }
        }
    }

    /// Writes the server's data, an RDB file, to `out`.
    pub(crate) fn receive_data(&mut self, out: &mut impl Write) -> Result<(), FollowError> {
        let head = self.line()?;
        if let Some(delimiter) = head.strip_prefix("$EOF:") {
            return self.receive_until(delimiter.as_bytes(), out);
        }
        let length = head.strip_prefix('$').and_then(|digits| digits.parse().ok());
        let mut left: usize = length.ok_or(FollowError::Protocol(head))?;
        while left > 0 {
            let read = self.read(left)?;
            out.write_all(&read).map_err(FollowError::Write)?;
            left -= read.len();
        }
        Ok(())
    }

    /// Waits for input, and returns at most `max` bytes of it.
    fn read(&mut self, max: usize) -> Result<Vec<u8>, RemoteError> {
        let input = self.client.input();
        let read = match input.fill_buf().map_err(RemoteError::Broken)? {
            [] => return Err(RemoteError::Broken(io::ErrorKind::UnexpectedEof.into())),
            read => read[..max.min(read.len())].to_vec(),
        };
        input.consume(read.len());
        Ok(read)
    }

    fn receive_until(&mut self, delimiter: &[u8], out: &mut impl Write) -> Result<(), FollowError> {
        if delimiter.len() != DELIMITER_BYTES {
            return Err(FollowError::Protocol(
                "the delimiter of its data's end is malformed".to_owned(),
            ));
        }
        // The last bytes are held back, because they may be the delimiter.
        let mut held: Vec<u8> = Vec::new();
        loop {
            // The delimiter is the last thing that is sent until the replica answers.
            held.extend(self.read(usize::MAX)?);
            let whole = held.len().saturating_sub(DELIMITER_BYTES);
            out.write_all(&held[..whole]).map_err(FollowError::Write)?;
            held.drain(..whole);
            if held == delimiter {
                return Ok(());
            }
        }
    }

    /// Appends what has arrived to `changes`, after a short wait if there is nothing. Returns
    /// whether that was all.
    pub(crate) fn receive_changes(&mut self, changes: &mut Vec<u8>) -> Result<bool, RemoteError> {
        self.client.set_timeout(Some(READ)).map_err(RemoteError::Broken)?;
        match self.read(usize::MAX) {
            Ok(read) => {
                changes.extend_from_slice(&read);
                self.has_begun = true;
                Ok(read.len() < BUFFER_BYTES)
            }
            // A read is interrupted if the process was suspended for a while.
            Err(RemoteError::Broken(error))
                if matches!(error.kind(), WouldBlock | TimedOut | Interrupted) =>
            {
                Ok(true)
            }
            Err(error) => Err(error),
        }
    }

    /// Acknowledges the changes up to `offset`, if that is due or the server has asked for it.
    pub(crate) fn acknowledge(&mut self, offset: u64, is_asked: bool) -> Result<(), RemoteError> {
        let interval = if self.has_begun { ACKNOWLEDGE } else { FIRST_ACKNOWLEDGE };
        if is_asked || self.acknowledged.elapsed() >= interval {
            let offset = offset.to_string();
            let words: &[&str] = &["REPLCONF", "ACK", &offset];
            self.client.send(&[words]).map_err(RemoteError::Broken)?;
            self.acknowledged = Instant::now();
        }
        Ok(())
    }
}
