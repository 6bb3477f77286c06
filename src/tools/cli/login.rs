//! The options that select a server and a user. They have the names that redis-cli uses.

use super::values;
use clap::builder::NonEmptyStringValueParser as NonEmpty;
use clap::{Args, ValueHint};
use headcount_config::Config;
use headcount_net::ClientTls;
use std::ffi::OsString;
use std::fmt;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

/// Environment variable from which the password is read if no flag sets it, as redis-cli does.
pub(crate) const PASSWORD_VARIABLE: &str = "REDISCLI_AUTH";

/// Address of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerAddress {
    Tcp { host: String, port: u16 },
    Unix(PathBuf),
}

impl fmt::Display for ServerAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ServerAddress::Tcp { host, port } if host.contains(':') => {
                write!(out, "[{host}]:{port}")
            }
            ServerAddress::Tcp { host, port } => write!(out, "{host}:{port}"),
            ServerAddress::Unix(path) => write!(out, "{}", path.display()),
        }
    }
}

/// A server and the credentials for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    pub target: ServerAddress,
    pub user: Option<Vec<u8>>,
    pub password: Option<Vec<u8>>,
    /// The TLS settings, or `None` for a connection without TLS.
    pub tls: Option<ClientTls>,
}

#[derive(Args)]
#[command(next_help_heading = "Connection to Headcount")]
pub(super) struct LoginArgs {
    /// The host. The default is 127.0.0.1
    #[arg(short, long, value_parser = NonEmpty::new(), value_hint = ValueHint::Hostname)]
    host: Option<String>,
    /// The client port. The default is 6379
    #[arg(short, long, value_parser = values::port)]
    port: Option<u16>,
    /// A Unix socket, instead of host and port
    #[arg(short, long, value_name = "PATH", conflicts_with_all = ["host", "port", "tls"])]
    socket: Option<PathBuf>,
    /// The user to log in as
    #[arg(long, value_name = "NAME")]
    user: Option<OsString>,
    /// The password. The variable REDISCLI_AUTH keeps it out of process lists
    #[arg(short = 'a', long, value_name = "PASSWORD")]
    pass: Option<OsString>,
    /// Connect by TLS
    #[arg(long)]
    tls: bool,
    /// The authority of the server's certificate, if the system lacks it
    #[arg(long, value_name = "FILE")]
    cacert: Option<PathBuf>,
    /// A directory of such authorities
    #[arg(long, value_name = "DIRECTORY", value_hint = ValueHint::DirPath)]
    cacertdir: Option<PathBuf>,
    /// A client certificate, if the server asks for one
    #[arg(long, value_name = "FILE")]
    cert: Option<PathBuf>,
    /// The private key of that certificate
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// The name in the server's certificate, if it is not the host
    #[arg(long, value_name = "NAME", value_parser = NonEmpty::new())]
    sni: Option<String>,
    /// Do not verify the server's certificate
    #[arg(long, conflicts_with_all = ["cacert", "cacertdir"])]
    insecure: bool,
}

impl LoginArgs {
    /// Returns whether `--host` or `--socket` is present.
    pub(crate) fn names_host(&self) -> bool {
        self.host.is_some() || self.socket.is_some()
    }

    /// Returns the login, or a message if an option lacks another one that it needs.
    pub(crate) fn check(self) -> Result<Login, String> {
        let [user, password] = [self.user, self.pass].map(|word| word.map(OsString::into_vec));
        if user.as_ref().is_some_and(Vec::is_empty) {
            return Err("--user needs a value".to_owned());
        }
        if user.is_some() && password.is_none() && std::env::var_os(PASSWORD_VARIABLE).is_none() {
            return Err("--user needs --pass".to_owned());
        }
        let tls = ClientTls {
            ca_cert_file: self.cacert,
            ca_cert_dir: self.cacertdir,
            cert_file: self.cert,
            key_file: self.key,
            name: self.sni,
            is_insecure: self.insecure,
        };
        if !self.tls && tls != ClientTls::default() {
            return Err("--cacert, --cert and the like need --tls".to_owned());
        }
        let target = match self.socket {
            Some(path) => ServerAddress::Unix(path),
            None => ServerAddress::Tcp {
                host: self.host.unwrap_or_else(|| "127.0.0.1".to_owned()),
                port: self.port.unwrap_or(Config::default().port),
            },
        };
        Ok(Login { target, user, password, tls: self.tls.then_some(tls) })
    }
}
