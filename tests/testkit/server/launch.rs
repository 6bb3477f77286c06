//! Starts a server process.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fs, io};

use tempfile::TempDir;

use super::{Kind, Server};
use crate::{Running, free_port};

/// Path of a server's configuration file, relative to its directory.
pub const CONFIG_FILE: &str = "conf/redis.conf";

/// How a server is to be started. By default it gets a free port and a temporary working directory.
/// The only flag that is added is `--port`.
#[must_use]
pub struct Launch {
    kind: Kind,
    command: Command,
    port: Option<u16>,
    directory: Option<PathBuf>,
    config: Option<String>,
}

impl Launch {
    /// Prepares to start a build of Headcount, Redis or Valkey.
    pub fn new(kind: Kind, program: impl AsRef<OsStr>) -> Launch {
        Launch::with_command(kind, Command::new(program))
    }

    /// Prepares to run a command that has an environment of its own, or that replaces itself with
    /// the server, as `ip netns exec` does.
    pub fn with_command(kind: Kind, command: Command) -> Launch {
        Launch { kind, command, port: None, directory: None, config: None }
    }

    /// Gives the server a configuration file with this text. It has to precede all flags.
    pub fn config(mut self, text: &str) -> Launch {
        self.config = Some(text.to_owned());
        self.flags([CONFIG_FILE])
    }

    /// Appends flags.
    pub fn flags(mut self, flags: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Launch {
        self.command.args(flags);
        self
    }

    /// Sets the port for clients: one from [`free_port`], or 0 for a server with a Unix socket.
    pub fn port(self, port: u16) -> Launch {
        Launch { port: Some(port), ..self }
    }

    /// Sets a working directory that exists and outlives the server.
    pub fn directory(self, directory: &Path) -> Launch {
        Launch { directory: Some(directory.to_owned()), ..self }
    }

    /// Starts the process without waiting for it.
    ///
    /// # Errors
    /// Fails if the program cannot be run. The error is `NotFound` if it does not exist.
    pub fn spawn(self) -> io::Result<Server> {
        let Launch { kind, mut command, port, directory, config } = self;
        let (directory, _temporary) = match directory {
            Some(directory) => (directory, None),
            None => TempDir::new().map(|it| (it.path().to_owned(), Some(it)))?,
        };
        if let Some(text) = config {
            let file = directory.join(CONFIG_FILE);
            fs::create_dir_all(file.parent().expect("a folder"))?;
            fs::write(file, text)?;
        }
        let port = port.unwrap_or_else(free_port);
        command.args(["--port", &port.to_string()]).current_dir(&directory);
        let process = Running(command.stdin(Stdio::null()).stdout(Stdio::null()).spawn()?);
        Ok(Server { kind, port, command: Box::new(command), process, directory, _temporary })
    }

    /// Starts the process and waits until it answers. It may still be loading its data then.
    ///
    /// # Errors
    /// Fails if the program cannot be run, ends, or does not answer.
    pub fn start(self) -> io::Result<Server> {
        let mut server = self.spawn()?;
        server.await_answer()?;
        Ok(server)
    }
}
