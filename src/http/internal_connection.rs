//! The connection through which an HTTP request runs its commands with its user's permissions.
//!
//! Each request opens one and logs in, so no request inherits a user or a session. That is cheap,
//! because the connection is a buffer in memory whose other end the commands' thread serves, and
//! most requests run on that thread too.

use super::access::Credentials;
use super::error::Failure;
use super::json::text;
use super::routes::App;
use axum::http::StatusCode;
use headcount_client::{Reply, read_reply};
use headcount_command::shared_users;
use headcount_node::{Account, Node};
use headcount_resp::{Protocol, ReplyScanner, ReplyToken, ReplyWriter};
use std::io;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::{mpsc, oneshot};

/// A size that most requests and replies do not exceed.
const USUAL_BYTES: usize = 256;
const UNANSWERED: &[u8] =
    b"UNKNOWN the server has not replied; the command may or may not have been executed";

/// The client that an HTTP request is to the server.
pub struct RequestClient {
    /// The address that CLIENT LIST shows.
    pub addr: String,
    /// The user who has logged in, if any has.
    pub account: Option<Arc<Account>>,
    /// Whether the client only watches the server, so that its commands stay out of the slow log.
    pub is_monitoring: bool,
}

/// Opens a connection that speaks RESP3; returns `None` if `maxclients` is reached.
pub type Connect = Box<dyn Fn(RequestClient) -> Option<DuplexStream>>;

/// A request for a connection. See [`RequestClient`] for its fields.
pub(crate) struct Opening {
    addr: String,
    credentials: Credentials,
    is_monitoring: bool,
    /// The sender is dropped without a message if the server refuses the connection.
    reply: oneshot::Sender<Opened>,
}

struct Opened {
    stream: DuplexStream,
    /// Whether there are credentials, and they are right.
    is_admitted: bool,
}

/// Opens the connections that requests ask for. It runs on the commands' thread.
pub(crate) async fn accept(node: Arc<Node>, mut inbox: mpsc::Receiver<Opening>, connect: Connect) {
    while let Some(Opening { addr, credentials, is_monitoring, reply }) = inbox.recv().await {
        shared_users::follow(&node);
        let account = credentials.and_then(|(user, password)| node.access.admit(&user, &password));
        let is_admitted = account.is_some();
        if let Some(stream) = connect(RequestClient { addr, account, is_monitoring }) {
            // Sending fails if the request has ended, which closes the connection.
            let _ = reply.send(Opened { stream, is_admitted });
        }
    }
}

/// A connection that has logged in.
pub(crate) struct InternalConnection {
    stream: DuplexStream,
    /// Input that was received and not parsed yet.
    input: Vec<u8>,
    is_broken: bool,
    /// The timeout of SYNCED, if all commands but HELLO run within it.
    pub(crate) synced_ms: Option<String>,
}

impl InternalConnection {
    /// Connects and logs in. Without credentials, the commands run as the default user. See
    /// [`RequestClient`] for the other parameters.
    pub(crate) async fn open(
        app: &App,
        addr: String,
        credentials: &Credentials,
        is_monitoring: bool,
    ) -> Result<InternalConnection, Failure> {
        let (reply, opened) = oneshot::channel();
        let opening = Opening { addr, credentials: credentials.clone(), is_monitoring, reply };
        // A failure to send drops `reply`, and so counts as a refusal.
        let _ = app.opener.send(opening).await;
        let refused = |_| io::Error::from(io::ErrorKind::ConnectionRefused);
        let Opened { stream, is_admitted } = opened.await.map_err(refused)?;
        let mut connection =
            InternalConnection { stream, input: Vec::new(), is_broken: false, synced_ms: None };
        match credentials {
            // The command words the refusal, and records it in ACL LOG.
            Some((user, password)) if !is_admitted => {
                connection.call(&[b"HELLO", b"3", b"AUTH", user, password]).await?;
            }
            None if !app.node.access.is_open() => {
                return Err(Failure::of_reply(b"NOAUTH Authentication required."));
            }
            _ => {}
        }
        Ok(connection)
    }

    /// Whether sending or receiving has failed, so that no further command can run.
    pub(crate) fn is_broken(&self) -> bool {
        self.is_broken
    }

    /// Runs a command. An error reply becomes a [`Failure`].
    pub(crate) async fn call(&mut self, words: &[&[u8]]) -> Result<Reply, Failure> {
        self.send(&self.encode([words])).await?;
        self.reply().await
    }

    /// As [`InternalConnection::call`], for a long reply, which is not decoded. `read` gets its
    /// tokens, and returns `None` if the command cannot have them.
    pub(crate) async fn call_with<T>(
        &mut self,
        words: &[&[u8]],
        read: impl FnOnce(ReplyTokens<'_>) -> Option<T>,
    ) -> Result<T, Failure> {
        self.send(&self.encode([words])).await?;
        let len = self.await_reply().await?;
        match read(ReplyTokens(&self.input[..len])) {
            Some(result) => {
                self.input.drain(..len);
                Ok(result)
            }
            None => Err(unexpected(&self.decode(len)?)),
        }
    }

    /// Runs SSCAN, HSCAN or ZSCAN, and passes each item of its page to `visit`. Returns the next
    /// cursor, or `None` after the last page.
    pub(crate) async fn scan(
        &mut self,
        words: &[&[u8]],
        mut visit: impl FnMut(&[u8]),
    ) -> Result<Option<String>, Failure> {
        use ReplyToken::{Array, Bulk};
        let read = |mut tokens: ReplyTokens<'_>| {
            let head = [tokens.next()?, tokens.next()?, tokens.next()?];
            let [Array(2), Bulk(cursor), Array(_)] = head else { return None };
            for token in tokens {
                let Bulk(item) = token else { return None };
                visit(item);
            }
            Some((cursor != b"0").then(|| text(cursor)))
        };
        self.call_with(words, read).await
    }

    /// Runs two commands that are sent together, so that they are also forwarded together.
    pub(crate) async fn call_both(
        &mut self,
        requests: [&[&[u8]]; 2],
    ) -> Result<[Result<Reply, Failure>; 2], Failure> {
        self.send(&self.encode(requests)).await?;
        Ok([self.reply().await, self.reply().await])
    }

    /// Runs commands that are sent together. The first error reply becomes a [`Failure`].
    pub(crate) async fn call_all(
        &mut self,
        requests: &[Vec<&[u8]>],
    ) -> Result<Vec<Reply>, Failure> {
        let sent = self.encode(requests.iter().map(Vec::as_slice));
        self.send(&sent).await?;
        let mut replies = Vec::with_capacity(requests.len());
        while replies.len() < requests.len() {
            replies.push(self.reply().await?);
        }
        Ok(replies)
    }

    fn encode<'w>(&self, requests: impl IntoIterator<Item = &'w [&'w [u8]]>) -> Vec<u8> {
        let mut sent = Vec::with_capacity(USUAL_BYTES);
        let mut writer = ReplyWriter::new(&mut sent, Protocol::Resp2);
        for words in requests {
            match self.synced_ms.as_ref().filter(|_| !words.starts_with(&[b"HELLO"])) {
                Some(ms) => writer.request(&[&[b"SYNCED", ms.as_bytes()], words].concat()),
                None => writer.request(words),
            }
        }
        sent
    }

    async fn send(&mut self, sent: &[u8]) -> io::Result<()> {
        self.stream.write_all(sent).await.inspect_err(|_| self.is_broken = true)
    }

    async fn reply(&mut self) -> Result<Reply, Failure> {
        let len = self.await_reply().await?;
        self.decode(len)
    }

    /// Waits until the input begins with a reply that is no error, and returns its length.
    async fn await_reply(&mut self) -> Result<usize, Failure> {
        loop {
            let len = self.receive().await.map_err(|_| self.give_up())?;
            let first = ReplyTokens(&self.input).next();
            if !matches!(first, Some(ReplyToken::Push(_) | ReplyToken::Error(_))) {
                return Ok(len);
            }
            if let Reply::Error(text) = self.decode(len)? {
                return Err(Failure::of_reply(&text));
            }
        }
    }

    /// Takes a reply of this length from the input.
    fn decode(&mut self, len: usize) -> Result<Reply, Failure> {
        let reply = read_reply(&mut self.input.drain(..len).as_slice());
        reply.map_err(|_| self.give_up())
    }

    fn give_up(&mut self) -> Failure {
        self.is_broken = true;
        Failure::of_reply(UNANSWERED)
    }

    /// Runs a command that returns an integer.
    pub(crate) async fn integer(&mut self, words: &[&[u8]]) -> Result<i64, Failure> {
        match self.call(words).await? {
            Reply::Integer(number) => Ok(number),
            other => Err(unexpected(&other)),
        }
    }

    /// Waits until the input begins with a whole message, and returns its length.
    async fn receive(&mut self) -> io::Result<usize> {
        let mut scanner = ReplyScanner::default();
        loop {
            if let Some(len) = scanner.find_end(&self.input) {
                return Ok(len);
            }
            self.input.reserve(USUAL_BYTES);
            if self.stream.read_buf(&mut self.input).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// The tokens of an encoded reply.
pub(crate) struct ReplyTokens<'a>(&'a [u8]);

impl<'a> Iterator for ReplyTokens<'a> {
    type Item = ReplyToken<'a>;

    fn next(&mut self) -> Option<ReplyToken<'a>> {
        let (token, rest) = ReplyToken::split(self.0).ok()?;
        self.0 = rest;
        Some(token)
    }
}

/// Creates the failure for a reply that the command cannot have.
pub(crate) fn unexpected(reply: &Reply) -> Failure {
    let reason = format!("the server has sent an unexpected reply: {reply:?}");
    Failure::new(StatusCode::INTERNAL_SERVER_ERROR, reason)
}
