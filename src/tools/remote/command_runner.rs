//! Interface to something that runs commands: a remote server, or a node in this process.

use super::{CommandBatch, RemoteError, bulk_strings, receive, unexpected};
use headcount_client::{Client, Reply};
use headcount_command::LocalClient;
use std::io;

/// Runs commands and returns their replies in the same order.
pub(crate) trait CommandRunner {
    /// Sends commands, encoded in RESP.
    fn send(&mut self, commands: &[u8]) -> io::Result<()>;

    /// Returns the next reply.
    fn receive(&mut self) -> io::Result<Reply>;
}

impl CommandRunner for Client {
    fn send(&mut self, commands: &[u8]) -> io::Result<()> {
        self.send_raw(commands)
    }

    fn receive(&mut self) -> io::Result<Reply> {
        Client::receive(self)
    }
}

impl CommandRunner for LocalClient {
    fn send(&mut self, commands: &[u8]) -> io::Result<()> {
        self.execute_all(commands)
    }

    fn receive(&mut self) -> io::Result<Reply> {
        self.next_reply()
    }
}

/// Runs a command and returns its reply, which may be an error reply.
pub(crate) fn ask(runner: &mut dyn CommandRunner, command: &[&[u8]]) -> Result<Reply, RemoteError> {
    CommandBatch::from_iter([command]).send(runner)?;
    receive(runner)
}

/// Runs a command and returns its reply. Fails if the reply is an error or the connection broke.
pub(crate) fn call(
    runner: &mut dyn CommandRunner,
    command: &[&[u8]],
) -> Result<Reply, RemoteError> {
    match ask(runner, command)? {
        error @ Reply::Error(_) => Err(unexpected(&error)),
        reply => Ok(reply),
    }
}

/// As [`call`], for a command that replies with a string.
pub(crate) fn call_for_text(
    runner: &mut dyn CommandRunner,
    command: &[&[u8]],
) -> Result<String, RemoteError> {
    match call(runner, command)? {
        Reply::Bulk(text) | Reply::Verbatim(text) => {
            Ok(String::from_utf8_lossy(&text).into_owned())
        }
        other => Err(unexpected(&other)),
    }
}

/// Returns a section of INFO, or `None` if the user may not run INFO.
pub(crate) fn info(
    runner: &mut dyn CommandRunner,
    section: &str,
) -> Result<Option<String>, RemoteError> {
    let Reply::Bulk(info) = ask(runner, &[b"INFO", section.as_bytes()])? else { return Ok(None) };
    Ok(Some(String::from_utf8_lossy(&info).into_owned()))
}

/// Returns the value of a directive, or `None` if the server does not report it.
pub(crate) fn config_value(
    runner: &mut dyn CommandRunner,
    name: &str,
) -> Result<Option<Vec<u8>>, RemoteError> {
    let Reply::Array(pair) = ask(runner, &[b"CONFIG", b"GET", name.as_bytes()])? else {
        return Ok(None);
    };
    Ok(bulk_strings(pair).into_iter().nth(1))
}
