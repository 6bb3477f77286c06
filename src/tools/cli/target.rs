//! Options of subcommands that select a server.

use std::ffi::OsStr;
use std::fmt;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use headcount_config::Config;

/// Address of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    Tcp { host: String, port: u16 },
    Unix(PathBuf),
}

impl fmt::Display for Target {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Tcp { host, port } if host.contains(':') => write!(out, "[{host}]:{port}"),
            Target::Tcp { host, port } => write!(out, "{host}:{port}"),
            Target::Unix(path) => write!(out, "{}", path.display()),
        }
    }
}

/// The options `[--host HOST] [--port PORT | --socket PATH]` parsed so far.
#[derive(Debug, Default)]
pub struct TargetOptions {
    host: Option<String>,
    port: Option<u16>,
    socket: Option<PathBuf>,
}

impl TargetOptions {
    /// Parses an option with its value. Returns `false` if the option is not one of these.
    ///
    /// # Errors
    /// Returns an error message if the value is invalid.
    pub fn take(&mut self, option: &[u8], value: &[u8]) -> Result<bool, String> {
        match option {
            b"--host" => self.host = Some(String::from_utf8_lossy(value).into_owned()),
            b"--port" => self.port = Some(parse_port(value)?),
            b"--socket" => self.socket = Some(PathBuf::from(OsStr::from_bytes(value))),
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Returns the address of the server.
    ///
    /// # Errors
    /// Returns an error message if the options contradict each other.
    pub fn target(self) -> Result<Target, String> {
        match (self.socket, self.host, self.port) {
            (Some(path), None, None) => Ok(Target::Unix(path)),
            (Some(_), _, _) => Err("--socket cannot be combined with --host or --port".to_owned()),
            (None, host, port) => Ok(Target::Tcp {
                host: host.unwrap_or_else(|| "127.0.0.1".to_owned()),
                port: port.unwrap_or(Config::default().port),
            }),
        }
    }
}

fn parse_port(value: &[u8]) -> Result<u16, String> {
    let port = std::str::from_utf8(value).ok().and_then(|text| text.parse().ok());
    port.filter(|port| *port != 0).ok_or_else(|| "--port takes a number from 1 to 65535".to_owned())
}
