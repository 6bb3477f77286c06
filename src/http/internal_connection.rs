//! An internal client connection, through which an HTTP request runs its commands with its user's
//! permissions.

use super::access::Credentials;
use super::error::Failure;
use axum::http::StatusCode;
use headcount_client::{Reply, read_reply};
use headcount_node::InternalConnector;
use headcount_resp::{ErrorCode, Protocol, ReplyScanner, ReplyWriter};
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

/// Number of bytes for which there is room in each read.
const READ_BYTES: usize = 4 << 10;
const UNANSWERED: &[u8] =
    b"UNKNOWN the server has not replied; the command may or may not have been executed";

/// A connection that has logged in.
pub(crate) struct InternalConnection {
    stream: UnixStream,
    /// Input that was received and not parsed yet.
    input: Vec<u8>,
    is_broken: bool,
    /// The timeout of SYNCED, if all commands but HELLO run within it.
    pub(crate) synced_ms: Option<String>,
}

impl InternalConnection {
    /// Connects and logs in. Without credentials, the commands run as the default user. `addr` is
    /// the address that CLIENT LIST shows.
    pub(crate) async fn open(
        connector: &InternalConnector,
        addr: String,
        credentials: &Credentials,
    ) -> Result<InternalConnection, Failure> {
        let stream = UnixStream::from_std(connector.connect(addr).await?)?;
        let mut connection =
            InternalConnection { stream, input: Vec::new(), is_broken: false, synced_ms: None };
        let mut hello: Vec<&[u8]> = vec![b"HELLO", b"3"];
        if let Some((user, password)) = credentials {
            hello.extend([b"AUTH", &user[..], &password[..]]);
        }
        match connection.call(&hello).await {
            // Redis's text explains the arguments of HELLO.
            Err(failure) if ErrorCode::NoAuth.matches(&failure.reason) => {
                Err(Failure::of_reply(b"NOAUTH Authentication required."))
            }
            Err(_) if connection.is_broken => {
                Err(io::Error::from(io::ErrorKind::ConnectionRefused).into())
            }
            Err(failure) => Err(failure),
            Ok(_) => Ok(connection),
        }
    }

    /// Whether sending or receiving has failed, so that no further command can run.
    pub(crate) fn is_broken(&self) -> bool {
        self.is_broken
    }

    /// Runs a command. An error reply becomes a [`Failure`].
    pub(crate) async fn call(&mut self, words: &[&[u8]]) -> Result<Reply, Failure> {
        let mut replies = self.call_all(&[words.to_vec()]).await?;
        replies.pop().ok_or_else(|| Failure::from(io::Error::from(io::ErrorKind::UnexpectedEof)))
    }

    /// Runs commands that are sent together. The first error reply becomes a [`Failure`].
    pub(crate) async fn call_all(
        &mut self,
        requests: &[Vec<&[u8]>],
    ) -> Result<Vec<Reply>, Failure> {
        let mut sent = Vec::new();
        for words in requests {
            let timeout = self.synced_ms.as_ref().filter(|_| !words.starts_with(&[b"HELLO"]));
            let wrapper = timeout.into_iter().flat_map(|ms| [b"SYNCED", ms.as_bytes()]);
            let words: Vec<&[u8]> = wrapper.chain(words.iter().copied()).collect();
            ReplyWriter::new(&mut sent, Protocol::Resp2).request(&words);
        }
        self.stream.write_all(&sent).await.inspect_err(|_| self.is_broken = true)?;
        let mut replies = Vec::with_capacity(requests.len());
        while replies.len() < requests.len() {
            replies.push(self.reply().await?);
        }
        Ok(replies)
    }

    async fn reply(&mut self) -> Result<Reply, Failure> {
        loop {
            let received = self.receive().await.inspect_err(|_| self.is_broken = true);
            match received.map_err(|_| Failure::of_reply(UNANSWERED))? {
                Reply::Push(_) => {}
                Reply::Error(text) => return Err(Failure::of_reply(&text)),
                reply => return Ok(reply),
            }
        }
    }

    /// Runs a command that returns an integer.
    pub(crate) async fn integer(&mut self, words: &[&[u8]]) -> Result<i64, Failure> {
        match self.call(words).await? {
            Reply::Integer(number) => Ok(number),
            other => Err(unexpected(&other)),
        }
    }

    async fn receive(&mut self) -> io::Result<Reply> {
        let mut scanner = ReplyScanner::default();
        loop {
            if let Some(len) = scanner.find_end(&self.input) {
                return read_reply(&mut self.input.drain(..len).as_slice());
            }
            self.input.reserve(READ_BYTES);
            if self.stream.read_buf(&mut self.input).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// Creates the failure for a reply that the command cannot have.
pub(crate) fn unexpected(reply: &Reply) -> Failure {
    let reason = format!("the server has sent an unexpected reply: {reply:?}");
    Failure::new(StatusCode::INTERNAL_SERVER_ERROR, reason)
}
