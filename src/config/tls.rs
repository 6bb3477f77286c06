//! Settings of TLS.

use super::choice::{TlsAuthClients, TlsAuthClientsUser, TlsCluster};
use super::kind::CustomSyntax;
use std::path::PathBuf;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsSettings {
    /// TCP port for clients that use TLS, or 0 for none.
    pub port: u16,
    pub auth_clients: TlsAuthClients,
    pub auth_clients_user: TlsAuthClientsUser,
    pub cluster: TlsCluster,
    /// Names of which a peer's certificate needs one. If there are none, any name is accepted.
    pub expected_peer_names: Vec<String>,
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
    /// The accepted cipher suites of TLS 1.2, in OpenSSL's syntax. If empty, all are accepted.
    pub ciphers: String,
    /// Whether the server's order of cipher suites decides, instead of the client's.
    pub prefer_server_ciphers: bool,
    /// Whether clients may resume their sessions.
    pub session_caching: bool,
    pub session_timeout_s: u32,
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
            auth_clients_user: TlsAuthClientsUser::Off,
            cluster: TlsCluster::No,
            expected_peer_names: Vec::new(),
            server: TlsFiles::default(),
            client: TlsFiles::default(),
            ca_cert_file: None,
            ca_cert_dir: None,
            protocols: String::new(),
            ciphersuites: String::new(),
            ciphers: String::new(),
            prefer_server_ciphers: false,
            session_caching: true,
            session_timeout_s: 300,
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

/// The directive `tls-expected-peer-name`. A line replaces the names of earlier ones.
pub(super) const EXPECTED_PEER_NAME: CustomSyntax = CustomSyntax {
    syntax: "name …",
    show: |config| config.tls.expected_peer_names.join(" "),
    lines: |config| match config.tls.expected_peer_names.as_slice() {
        [] => vec!["\"\"".to_owned()],
        names => vec![names.join(" ")],
    },
    set: |config, arguments| {
        let fits = |byte: &u8| byte.is_ascii_alphanumeric() || b".:-_".contains(byte);
        if !arguments.iter().all(|name| name.iter().all(fits)) {
            return Err("arguments must be host names or IP addresses");
        }
        let names = arguments.iter().filter(|name| !name.is_empty());
        config.tls.expected_peer_names = names.map(|it| it.escape_ascii().to_string()).collect();
        Ok(())
    },
    reset: |_| {},
};
