//! Errors of connecting to a server and running commands on it.

use std::io::{self, ErrorKind};

use thiserror::Error;

use crate::cli::ServerAddress;
use headcount_net::failure_text;
use headcount_system::error_text;

/// Reason why a server cannot be used. The text is shown to the user.
#[derive(Debug, Error)]
pub enum RemoteError {
    #[error(
        "Cannot connect to {target}: {}. Is the server running? --host, --port and --socket say where it is",
        reason(error)
    )]
    Connect { target: ServerAddress, error: io::Error },
    #[error("Cannot connect to Redis at {target}: {}", error_text(error))]
    ConnectRedis { target: ServerAddress, error: io::Error },
    #[error("{0} needs a password: redis://[USER]:PASSWORD@HOST:PORT")]
    NoRedisPassword(ServerAddress),
    #[error("{0} is loading its data and serves clients when that is done")]
    Loading(ServerAddress),
    #[error("{target} is not ready: {reason}")]
    NotJoined { target: ServerAddress, reason: String },
    #[error(
        "{0} needs a password: give it by --pass (for a user also --user), or by the variable REDISCLI_AUTH"
    )]
    NoPassword(ServerAddress),
    #[error(
        "{0} asks its clients for a certificate: name yours by --cert and --key, or by --source-cert and --source-key if \
         this is the server that is followed or compared"
    )]
    NoCertificate(ServerAddress),
    #[error("{target} refuses writes: {reason}")]
    NoWrites { target: ServerAddress, reason: String },
    #[error("{target} refuses this login: {reason}")]
    Login { target: ServerAddress, reason: String },
    #[error(
        "{target} does not answer like a Redis server: {}. {}Is this the port for clients, and does it need --tls?",
        reason(error),
        if is_timeout(error) { "If it is frozen or overloaded, ask another node. " } else { "" }
    )]
    NoAnswer { target: ServerAddress, error: io::Error },
    #[error(
        "The keys are divided over groups of nodes, and one group has no node that answers, so its keys would be missing. \
         INFO replication shows which group it is. Start one of its nodes, and run this again"
    )]
    GroupAway,
    #[error(
        "The keys are divided over groups of nodes, and those of one group cannot be read. {0}"
    )]
    OfGroup(Box<RemoteError>),
    #[error(
        "Slots have moved to another group meanwhile, so keys may be missing. Run this again once all keys have moved"
    )]
    KeysMoved,
    #[error(
        "The file would lack the keys of some slots. Either slots have moved meanwhile, or the user may not run INFO and \
         CLUSTER SLOTS, which name the other groups"
    )]
    SlotsMissing,
    #[error(
        "The server runs an earlier release, which cannot show its data at one moment. Use the program of that release, \
         or upgrade the server"
    )]
    EarlierRelease,
    #[error(
        "The server runs a release before 0.5.0. Use the program of that release. To upgrade, take all nodes to 0.5.0 \
         first, or stop all nodes and start them with this release"
    )]
    TooOld,
    #[error("The server is not Headcount: it has no INFO health")]
    NoHealth,
    #[error("The server says: {0}")]
    Refused(String),
    /// The connection broke. A server that closes a connection does not say why.
    #[error("The connection to the server broke: {}", reason(.0))]
    Broken(io::Error),
}

fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut)
}

fn reason(error: &io::Error) -> String {
    match is_timeout(error) {
        // The system's text for a timeout would be "Resource temporarily unavailable".
        true => "no answer in time".to_owned(),
        false => match error.get_ref().and_then(|inner| inner.downcast_ref()).and_then(tls_hint) {
            Some(hint) => format!("{}. {hint}", failure_text(error)),
            None if error.raw_os_error().is_none() => failure_text(error),
            None => error_text(error),
        },
    }
}

/// What to do about a TLS handshake that failed.
fn tls_hint(error: &rustls::Error) -> Option<&'static str> {
    use rustls::{AlertDescription as Alert, CertificateError as Invalid, Error};
    match error {
        Error::InvalidCertificate(
            Invalid::NotValidForName | Invalid::NotValidForNameContext { .. },
        ) => Some(
            "Give a name that the certificate has by --sni (--source-sni for the server that is followed)",
        ),
        Error::InvalidCertificate(Invalid::UnknownIssuer) => Some(
            "Name the file with the server's authority by --cacert (--source-cacert for the server that is followed)",
        ),
        Error::AlertReceived(
            Alert::BadCertificate
            | Alert::CertificateExpired
            | Alert::CertificateUnknown
            | Alert::DecryptError
            | Alert::UnknownCA
            | Alert::UnsupportedCertificate,
        ) => Some("The server does not accept the certificate of --cert"),
        _ => None,
    }
}
