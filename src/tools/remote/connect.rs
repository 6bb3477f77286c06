//! Connects to a server and authenticates.

use headcount_resp::{ErrorCode, KnownError};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::time::Duration;

use super::error::RemoteError;
use crate::cli::{Login, PASSWORD_VARIABLE, ServerAddress};
use headcount_client::{Client, Reply};

/// Maximum time to wait for the replies to a batch.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time to wait for a connection and for the reply to PING.
const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// Opens a connection that is ready for commands. Fails if the server cannot be reached, refuses
/// the login, or is still loading.
pub(crate) fn connect(login: &Login) -> Result<Client, RemoteError> {
    let (mut client, _) = log_in(login, &[b"PING"])?;
    client.set_timeout(Some(TIMEOUT)).map_err(RemoteError::Broken)?;
    Ok(client)
}

/// Opens a connection to the server of a `redis://` URL, for which errors give other advice.
pub(crate) fn connect_redis(login: &Login) -> Result<Client, RemoteError> {
    connect(login).map_err(|error| match error {
        RemoteError::Connect { target, error } => RemoteError::ConnectRedis { target, error },
        RemoteError::NoPassword(target) => RemoteError::NoRedisPassword(target),
        error => error,
    })
}

/// Opens a connection for INFO, which a server also answers while it loads its data. A reply may
/// take five seconds. Fails if the server cannot be reached, or refuses the login or INFO.
pub(crate) fn connect_for_info(login: &Login) -> Result<Client, RemoteError> {
    Ok(log_in(login, &[b"INFO", b"cluster"])?.0)
}

/// Verifies that a server is running, serves clients, has joined its cluster, and can write to its
/// disk.
///
/// # Errors
/// See [`connect`]. A server that refuses writes because its disk fails is an error here, too. One
/// whose memory is full is not: this check may decide about a restart, which would not help.
pub fn ping(login: &Login) -> Result<(), RemoteError> {
    let (mut client, no_writes) = log_in(login, &[b"PING"])?;
    let target = login.target.clone();
    if let Some(reason) = no_writes {
        return Err(RemoteError::NoWrites { target, reason });
    }
    // A user who may not run INFO learns no more than PING has said.
    match client.call(&["INFO", "replication"]) {
        Ok(Reply::Bulk(info)) if String::from_utf8_lossy(&info).contains("\nisolated:1\r") => {
            let reason = "this new node has not reached its cluster yet".to_owned();
            Err(RemoteError::NotJoined { target, reason })
        }
        Ok(_) => Ok(()),
        Err(error) => Err(RemoteError::NoAnswer { target, error }),
    }
}

/// Returns the connection and, if the server refuses writes at present, its reason. The command
/// `probe` finds out whether the server accepts the client.
fn log_in(login: &Login, probe: &[&[u8]]) -> Result<(Client, Option<String>), RemoteError> {
    let target = &login.target;
    let connected = match target {
        ServerAddress::Tcp { host, port } => {
            let client = Client::connect_within((host.as_str(), *port), PING_TIMEOUT);
            match &login.tls {
                Some(tls) => client.and_then(|mut client| {
                    client.set_timeout(Some(PING_TIMEOUT))?;
                    let name = tls.name.as_deref().unwrap_or(host);
                    client.start_tls(name, tls.config().map_err(io::Error::other)?)
                }),
                None => client,
            }
        }
        ServerAddress::Unix(path) => Client::connect_unix(path),
    };
    let broken = |error| match needs_certificate(&error) {
        true => RemoteError::NoCertificate(target.clone()),
        false => RemoteError::Connect { target: target.clone(), error },
    };
    let mut client = connected.map_err(broken)?;
    client.set_timeout(Some(PING_TIMEOUT)).map_err(broken)?;
    let from_environment = || std::env::var_os(PASSWORD_VARIABLE).map(OsStringExt::into_vec);
    let password = login.password.clone().or_else(from_environment);
    let refusal = match (&login.user, password) {
        (Some(user), Some(password)) => ask(&mut client, target, &[b"AUTH", user, &password])?,
        // Like redis-cli, this ignores the error of a server that requires no password.
        (None, Some(password)) => ask(&mut client, target, &[b"AUTH", &password])?
            .filter(|refusal| !KnownError::NoPasswordSet.matches(refusal)),
        (_, None) => None,
    };
    let refusal = match refusal {
        None => ask(&mut client, target, probe)?,
        refused => refused,
    };
    match refusal {
        Some(reason) if !ErrorCode::Misconfigured.matches(&reason) => {
            Err(refused(target.clone(), reason))
        }
        no_writes => Ok((client, no_writes)),
    }
}

/// Runs a command and returns the text of its error reply, if there is one.
fn ask(
    client: &mut Client,
    target: &ServerAddress,
    command: &[&[u8]],
) -> Result<Option<String>, RemoteError> {
    match client.call(command) {
        Ok(Reply::Error(text)) => Ok(Some(String::from_utf8_lossy(&text).into_owned())),
        Ok(_) => Ok(None),
        // With TLS 1.3 the server says so only after the handshake.
        Err(error) if needs_certificate(&error) => Err(RemoteError::NoCertificate(target.clone())),
        Err(error) => Err(RemoteError::NoAnswer { target: target.clone(), error }),
    }
}

fn needs_certificate(error: &io::Error) -> bool {
    error.to_string().contains("CertificateRequired")
}

fn refused(target: ServerAddress, reason: String) -> RemoteError {
    match ErrorCode::of(&reason) {
        Some(ErrorCode::Loading) => match reason.split_once(": cannot join ") {
            Some((_, rest)) => {
                RemoteError::NotJoined { target, reason: format!("it cannot join {rest}") }
            }
            None => RemoteError::Loading(target),
        },
        Some(ErrorCode::NoAuth) => RemoteError::NoPassword(target),
        _ => RemoteError::Login { target, reason },
    }
}
