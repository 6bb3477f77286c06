//! Settings of TLS.

use super::choice::{TlsAuthClients, TlsCluster};
use std::path::PathBuf;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsSettings {
    /// TCP port for clients that use TLS, or 0 for none.
    pub port: u16,
    pub auth_clients: TlsAuthClients,
    pub cluster: TlsCluster,
    /// Certificate that the server presents.
    pub server: TlsFiles,
    /// Certificate for connections to peers. Without it, they use that of the server.
    pub client: TlsFiles,
    pub ca_cert_file: Option<PathBuf>,
    pub ca_cert_dir: Option<PathBuf>,
    /// Names of the accepted versions. If empty, all are accepted.
    pub(crate) protocols: String,
    /// Names of the accepted cipher suites of TLS 1.3. If empty, all are accepted.
    pub ciphersuites: String,
}

/// A certificate and its private key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsFiles {
    pub cert_file: Option<PathBuf>,
    pub key_file: Option<PathBuf>,
    /// Password of an encrypted key.
    pub key_file_pass: Vec<u8>,
}

impl Default for TlsSettings {
    fn default() -> TlsSettings {
        TlsSettings {
            port: 0,
            auth_clients: TlsAuthClients::Yes,
            cluster: TlsCluster::No,
            server: TlsFiles::default(),
            client: TlsFiles::default(),
            ca_cert_file: None,
            ca_cert_dir: None,
            protocols: String::new(),
            ciphersuites: String::new(),
        }
    }
}

impl TlsSettings {
    /// Returns whether TLS 1.2 and TLS 1.3 are accepted.
    pub fn versions(&self) -> (bool, bool) {
        let has = |version: &str| {
            self.protocols.is_empty()
                || self.protocols.split_whitespace().any(|name| name.eq_ignore_ascii_case(version))
        };
        (has("TLSv1.2"), has("TLSv1.3"))
    }

    pub(super) fn set_protocols(&mut self, value: &[u8]) -> Result<(), &'static str> {
        const INVALID: &str = "Invalid tls-protocols specified. Use a combination of 'TLSv1', \
            'TLSv1.1', 'TLSv1.2' and 'TLSv1.3'.";
        let text = std::str::from_utf8(value).map_err(|_| INVALID)?;
        let known = ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"];
        let is_known = |name: &str| known.iter().any(|known| known.eq_ignore_ascii_case(name));
        if !text.split_whitespace().all(is_known) {
            return Err(INVALID);
        }
        text.trim().clone_into(&mut self.protocols);
        Ok(())
    }
}
