//! Interface to something that runs commands: a remote server, or a node in this process.

use super::RemoteError;
use headcount_client::{Client, Reply};
use headcount_command::LocalClient;
use headcount_resp::{Protocol, ReplyWriter};
use std::io;

/// Runs commands and returns their replies in the same order.
pub trait Link {
    /// Sends commands, encoded in RESP.
    ///
    /// # Errors
    /// Fails if the connection broke.
    fn send(&mut self, commands: &[u8]) -> io::Result<()>;

    /// Returns the next reply.
    ///
    /// # Errors
    /// Fails if the connection broke.
    fn receive(&mut self) -> io::Result<Reply>;
}

impl Link for Client {
    fn send(&mut self, commands: &[u8]) -> io::Result<()> {
        self.send_raw(commands)
    }

    fn receive(&mut self) -> io::Result<Reply> {
        Client::receive(self)
    }
}

impl Link for LocalClient {
    fn send(&mut self, commands: &[u8]) -> io::Result<()> {
        self.execute_all(commands)
    }

    fn receive(&mut self) -> io::Result<Reply> {
        self.next_reply()
    }
}

/// Runs a command and returns its reply, which may be an error reply.
///
/// # Errors
/// Fails if the connection broke.
pub fn ask(link: &mut dyn Link, command: &[&[u8]]) -> Result<Reply, RemoteError> {
    let mut request = Vec::new();
    ReplyWriter::new(&mut request, Protocol::Resp2).request(command);
    link.send(&request).map_err(RemoteError::Broken)?;
    link.receive().map_err(RemoteError::Broken)
}

/// Runs a command and returns its reply.
///
/// # Errors
/// Fails if the reply is an error or the connection broke.
pub fn call(link: &mut dyn Link, command: &[&[u8]]) -> Result<Reply, RemoteError> {
    match ask(link, command)? {
        Reply::Error(text) => {
            Err(RemoteError::Refused(String::from_utf8_lossy(&text).into_owned()))
        }
        reply => Ok(reply),
    }
}
