//! TLS as the `tls-…` directives configure it. CONFIG SET replaces it while the server runs; open
//! connections keep what they have negotiated.

use super::authorities::Authorities;
use super::certificates::{CertificateError, Expiry};
use super::ciphers;
use super::client_tls::provider;
use super::identity::TlsIdentity;
use super::verifier::{ClientVerifier, ExpectedNames, ServerVerifier};
use crate::tickets::TimedTickets;
use headcount_config::{Config, TlsAuthClients, TlsCluster, TlsFiles, TlsSettings};
use parking_lot::RwLock;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::ServerName;
use rustls::server::{NoServerSessionStorage, VerifierBuilderError};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ServerConfig, SupportedProtocolVersion};
use std::sync::Arc;

/// Number of days before a certificate expires at which warnings begin.
const WARNING_DAYS: u64 = 30;

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error("No tls-cert-file configured!")]
    NoCertificate,
    #[error("No tls-key-file configured!")]
    NoKey,
    #[error(
        "Either tls-ca-cert-file or tls-ca-cert-dir must be specified when tls-cluster, \
         tls-replication or tls-auth-clients are enabled!"
    )]
    NoAuthority,
    #[error(
        "tls-protocols: TLSv1 and TLSv1.1 are insecure and no longer supported: add TLSv1.2 or \
         TLSv1.3"
    )]
    TooOld,
    #[error("tls-ciphersuites: there is no {0}. TLS 1.3 has {all}", all = suite_names().join(", "))]
    Ciphersuite(String),
    #[error("tls-ciphers: {0} is not supported")]
    Ciphers(String),
    #[error("tls-ciphers selects no supported suite: they have ECDHE, and AES-GCM or ChaCha20")]
    NoCipher,
    #[error("tls-expected-peer-name: {0} is neither a host name nor an IP address")]
    PeerName(String),
    #[error("tls-ca-cert-file: {0}")]
    Authority(#[from] VerifierBuilderError),
    #[error("The certificate cannot be used: {0}")]
    Rustls(#[from] rustls::Error),
}

/// The name of HTTP/2 in the TLS handshake.
pub const HTTP2: &[u8] = b"h2";

/// The current TLS settings; none if nothing uses TLS.
#[derive(Default)]
pub struct Tls(RwLock<Option<Arc<Contexts>>>);

/// What connections of each kind need for their handshake.
pub struct Contexts {
    pub clients: Arc<ServerConfig>,
    pub http: Arc<ServerConfig>,
    /// The contexts for peers; `None` if `tls-cluster` is off.
    pub peers: Option<PeerContexts>,
    /// The first end among the node's own certificates and those of the authorities.
    pub expiry: Option<Expiry>,
}

/// Both sides of connections between peers. Each side has to present a certificate.
pub struct PeerContexts {
    pub accept: Arc<ServerConfig>,
    pub dial: Arc<ClientConfig>,
}

impl Tls {
    pub fn contexts(&self) -> Option<Arc<Contexts>> {
        self.0.read().clone()
    }

    /// The first end among the certificates that are in use.
    pub fn expiry(&self) -> Option<Expiry> {
        self.contexts()?.expiry.clone()
    }

    /// Logs a warning if a certificate has expired, or will soon.
    pub fn warn_of_expiry(&self, now_s: u64) {
        let Some(Expiry { at_s: expires_s, name }) = self.expiry() else { return };
        let days = expires_s.saturating_sub(now_s) / 86_400;
        let when = if days == 0 { "today".to_owned() } else { format!("in {days} days") };
        if expires_s <= now_s {
            tracing::error!(
                "The TLS certificate has expired: clients and peers refuse it. It is {name}"
            );
        } else if days < WARNING_DAYS {
            tracing::warn!(
                "The TLS certificate expires {when}. It is {name}. CONFIG SET tls-cert-file reads a new one"
            );
        }
    }

    /// Reads the certificates of `config` and uses them for new connections.
    ///
    /// # Errors
    /// Returns why that is not possible, and keeps what was used before.
    pub fn load(&self, config: &Config) -> Result<(), TlsError> {
        let contexts = Contexts::new(config)?;
        self.restore(contexts.map(Arc::new));
        Ok(())
    }

    /// Uses earlier contexts again.
    pub fn restore(&self, contexts: Option<Arc<Contexts>>) {
        *self.0.write() = contexts;
    }
}

impl Contexts {
    fn new(config: &Config) -> Result<Option<Contexts>, TlsError> {
        let tls = &config.tls;
        if tls.port == 0 && tls.cluster == TlsCluster::No && config.http.tls_port == 0 {
            return Ok(None);
        }
        let terms = Terms::new(tls)?;
        let own = terms.identity(&tls.server)?;
        let read = || Authorities::read(tls.ca_cert_file.as_deref(), tls.ca_cert_dir.as_deref());
        let authorities = Arc::new(read()?);
        let mut expiries = Expiry::of_all(&own.chain, "tls-cert-file");
        let mut instead_of_own = |files: &TlsFiles, directive| -> Result<_, TlsError> {
            let identity = files.cert_file.is_some().then(|| terms.identity(files)).transpose()?;
            expiries.extend(identity.iter().flat_map(|it| Expiry::of_all(&it.chain, directive)));
            Ok(identity)
        };
        let any_name = ExpectedNames::default();
        let auth_clients = if tls.port == 0 { TlsAuthClients::No } else { tls.auth_clients };
        let clients = terms.server(&own, &authorities, auth_clients, &any_name)?;
        let shown = instead_of_own(&config.http.tls, "http-tls-cert-file")?;
        let shown = shown.as_ref().unwrap_or(&own);
        let mut http = terms.server(shown, &authorities, TlsAuthClients::No, &any_name)?;
        Arc::make_mut(&mut http).alpn_protocols =
            [HTTP2, b"http/1.1", b"http/1.0"].map(<[u8]>::to_vec).into();
        let peers = match tls.cluster {
            TlsCluster::No => None,
            TlsCluster::Yes | TlsCluster::Optional => {
                let client = instead_of_own(&tls.client, "tls-client-cert-file")?;
                let names = peer_names(tls)?;
                Some(PeerContexts {
                    accept: terms.server(&own, &authorities, TlsAuthClients::Yes, &names)?,
                    dial: terms.dial(client.as_ref().unwrap_or(&own), &authorities, names)?,
                })
            }
        };
        expiries.extend(authorities.expiries(match tls.ca_cert_dir {
            None => "tls-ca-cert-file",
            Some(_) => "tls-ca-cert-file or tls-ca-cert-dir",
        }));
        let expiry = expiries.into_iter().min_by_key(|expiry| expiry.at_s);
        Ok(Some(Contexts { clients, http, peers, expiry }))
    }
}

fn peer_names(tls: &TlsSettings) -> Result<ExpectedNames, TlsError> {
    let parse = |name: &String| {
        ServerName::try_from(name.clone()).map_err(|_| TlsError::PeerName(name.clone()))
    };
    tls.expected_peer_names.iter().map(parse).collect::<Result<_, _>>().map(ExpectedNames)
}

/// The versions and ciphers that are accepted.
struct Terms<'s> {
    settings: &'s TlsSettings,
    provider: Arc<CryptoProvider>,
    versions: Vec<&'static SupportedProtocolVersion>,
}

impl Terms<'_> {
    /// Selects the versions and suites, and orders the suites by preference.
    fn new(settings: &TlsSettings) -> Result<Terms<'_>, TlsError> {
        let (tls12, tls13) = settings.versions();
        if !tls12 && !tls13 {
            return Err(TlsError::TooOld);
        }
        let mut provider = CryptoProvider::clone(&provider());
        let (mut new, mut old): (Vec<_>, Vec<_>) =
            provider.cipher_suites.iter().copied().partition(|suite| suite.tls13().is_some());
        if !settings.ciphersuites.is_empty() {
            let find = |name: &str| {
                let at = suite_names().iter().position(|known| known.eq_ignore_ascii_case(name));
                let suite = at.and_then(|at| new.get(at).copied());
                suite.ok_or_else(|| TlsError::Ciphersuite(name.to_owned()))
            };
            new = settings.ciphersuites.split(':').map(find).collect::<Result<_, _>>()?;
        }
        if tls12 && !settings.ciphers.is_empty() {
            let selected = ciphers::select(&settings.ciphers, old);
            old = selected.map_err(|word| TlsError::Ciphers(word.to_owned()))?;
            if old.is_empty() {
                return Err(TlsError::NoCipher);
            }
        }
        provider.cipher_suites = [new, old].concat();
        let versions = [(tls12, &TLS12), (tls13, &TLS13)];
        let versions = versions.into_iter().filter(|(is_on, _)| *is_on).map(|(_, version)| version);
        Ok(Terms { settings, provider: Arc::new(provider), versions: versions.collect() })
    }

    fn identity(&self, files: &TlsFiles) -> Result<TlsIdentity, TlsError> {
        let certificate = files.cert_file.as_deref().ok_or(TlsError::NoCertificate)?;
        let key = files.key_file.as_deref().ok_or(TlsError::NoKey)?;
        Ok(TlsIdentity::read(certificate, key, &files.key_file_pass, &self.provider)?)
    }

    fn server(
        &self,
        own: &TlsIdentity,
        authorities: &Arc<Authorities>,
        auth_clients: TlsAuthClients,
        names: &ExpectedNames,
    ) -> Result<Arc<ServerConfig>, TlsError> {
        let builder = ServerConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(&self.versions)?;
        let builder = match auth_clients {
            TlsAuthClients::No => builder.with_no_client_auth(),
            _ if authorities.roots.is_empty() => return Err(TlsError::NoAuthority),
            _ => {
                let may_lack = auth_clients == TlsAuthClients::Optional;
                let verifier = ClientVerifier::new(
                    authorities.clone(),
                    may_lack,
                    names.clone(),
                    &self.provider,
                )?;
                builder.with_client_cert_verifier(Arc::new(verifier))
            }
        };
        let mut config = builder.with_cert_resolver(own.presented.clone());
        config.ignore_client_order = self.settings.prefer_server_ciphers;
        // Stored sessions would have no timeout, so only tickets resume one.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        if self.settings.session_caching {
            config.ticketer = Arc::new(TimedTickets::new(self.settings.session_timeout_s)?);
        }
        Ok(Arc::new(config))
    }

    fn dial(
        &self,
        own: &TlsIdentity,
        authorities: &Arc<Authorities>,
        names: ExpectedNames,
    ) -> Result<Arc<ClientConfig>, TlsError> {
        if authorities.roots.is_empty() {
            return Err(TlsError::NoAuthority);
        }
        let verifier = ServerVerifier::new(authorities.clone(), false, names, &self.provider)?;
        let builder = ClientConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(&self.versions)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        Ok(Arc::new(builder.with_client_cert_resolver(own.presented.clone())))
    }
}

/// The cipher suites of TLS 1.3, in the order in which the provider has them, by OpenSSL's names.
fn suite_names() -> Vec<String> {
    let all = aws_lc_rs::ALL_CIPHER_SUITES.iter().filter(|suite| suite.tls13().is_some());
    all.map(|suite| format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")).collect()
}
