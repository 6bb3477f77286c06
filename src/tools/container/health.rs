//! The health check of a container, which is given neither the server's flags nor its password.
//!
//! The entry point records where the server listens, and its `requirepass-file`. The check sends
//! PING there. A server that refuses the login is alive, and its `/ready`, which needs none, tells
//! whether it has its data.

use crate::cli::{Login, ServerAddress};
use crate::remote::{self, RemoteError};
use headcount_command::request::secrets;
use headcount_config::{BindAddress, Config, Secret};
use headcount_net::ClientTls;
use headcount_resp::ErrorCode;
use serde::{Deserialize, Serialize};
use std::fs;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

const FILE_NAME: &str = "healthcheck.json";
const HTTP_TIMEOUT: Duration = Duration::from_secs(5);
const HTTP_REPLY_BYTES_MAX: u64 = 8 << 10;

/// Reason why a container is not healthy. The text is shown to the user.
#[derive(Debug, thiserror::Error)]
pub enum HealthError {
    #[error(transparent)]
    Ping(RemoteError),
    #[error("The server does not answer /ready: {0}")]
    Http(#[from] io::Error),
    #[error("The server is not ready: {0}")]
    NotReady(String),
}

#[derive(Serialize, Deserialize)]
struct Addresses {
    plain: Option<TcpAddress>,
    socket: Option<PathBuf>,
    tls: Option<TcpAddress>,
    http: Option<TcpAddress>,
    password_file: Option<PathBuf>,
}

#[derive(Clone, Serialize, Deserialize)]
struct TcpAddress {
    host: String,
    port: u16,
}

impl TcpAddress {
    /// Returns the address at which this machine reaches a listener, unless that is turned off.
    fn of(bind: &[BindAddress], port: u16) -> Option<TcpAddress> {
        let host = match bind.iter().min_by_key(|address| address.may_fail)?.host() {
            "0.0.0.0" => "127.0.0.1",
            "::" => "::1",
            host => host,
        };
        (port != 0).then(|| TcpAddress { host: host.to_owned(), port })
    }
}

impl Addresses {
    fn of(config: &Config) -> Addresses {
        Addresses {
            plain: TcpAddress::of(&config.bind, config.port),
            socket: config.unix_socket.path.as_ref().map(|path| config.dir.join(path)),
            tls: TcpAddress::of(&config.bind, config.tls.port),
            http: TcpAddress::of(&config.http.bind, config.http.port),
            password_file: Secret::Password.file(config).map(Path::to_owned),
        }
    }

    fn login(&self) -> Option<Login> {
        let tcp = |TcpAddress { host, port }| ServerAddress::Tcp { host, port };
        let without_tls =
            self.plain.clone().map(tcp).or(self.socket.clone().map(ServerAddress::Unix));
        // The connection stays in the container, whose certificate is for other names.
        let tls =
            without_tls.is_none().then(|| ClientTls { is_insecure: true, ..ClientTls::default() });
        let target = without_tls.or(self.tls.clone().map(tcp))?;
        Some(Login { target, user: None, password: self.password(), tls })
    }

    /// Reads the password as the server has done.
    fn password(&self) -> Option<Vec<u8>> {
        let path = self.password_file.as_ref()?.as_os_str().as_encoded_bytes();
        let mut config = Config::default();
        config.apply(Secret::Password.file_directive(), &[path]).ok()?;
        secrets::read_file(Secret::Password, &mut config).ok()?;
        config.requirepass
    }
}

pub(super) fn record_addresses(directory: &Path, config: &Config) -> io::Result<()> {
    fs::write(directory.join(FILE_NAME), serde_json::to_vec(&Addresses::of(config))?)
}

/// Checks the server that `headcount container` has started with this directory.
///
/// # Errors
/// Fails if the server does not answer, or says that it does not serve clients.
pub fn check_health(directory: &Path) -> Result<(), HealthError> {
    // There is no file if the user has replaced the entry point.
    let recorded = fs::read(directory.join(FILE_NAME)).unwrap_or_default();
    let addresses: Addresses =
        serde_json::from_slice(&recorded).unwrap_or_else(|_| Addresses::of(&Config::default()));
    match addresses.login().as_ref().map(remote::ping) {
        Some(Ok(())) => Ok(()),
        Some(Err(error)) if !is_refused_login(&error) => Err(HealthError::Ping(error)),
        _ => addresses.http.as_ref().map_or(Ok(()), ask_ready),
    }
}

/// Whether the server refuses this client or has renamed PING, which says nothing of its health.
fn is_refused_login(error: &RemoteError) -> bool {
    use ErrorCode::{Denied, Generic, NoPermission, WrongPassword};
    match error {
        RemoteError::Login { reason, .. } => {
            matches!(ErrorCode::of(reason), Some(Denied | Generic | NoPermission | WrongPassword))
        }
        error => matches!(error, RemoteError::NoPassword(_) | RemoteError::NoCertificate(_)),
    }
}

/// Asks only whether reads are served, because a restart does not help a server that is full.
fn ask_ready(address: &TcpAddress) -> Result<(), HealthError> {
    let mut stream = TcpStream::connect((address.host.as_str(), address.port))?;
    stream.set_read_timeout(Some(HTTP_TIMEOUT))?;
    stream.write_all(b"GET /ready?for=reads HTTP/1.0\r\nHost: localhost\r\n\r\n")?;
    let mut reply = String::new();
    stream.take(HTTP_REPLY_BYTES_MAX).read_to_string(&mut reply)?;
    match reply.split(' ').nth(1) {
        Some("200") => Ok(()),
        _ => Err(HealthError::NotReady(reply.lines().next_back().unwrap_or_default().to_owned())),
    }
}
