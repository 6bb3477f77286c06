//! TLS as the `tls-…` directives configure it. CONFIG SET replaces it while the server runs; open
//! connections keep what they have negotiated.

use super::authorities::Authorities;
use super::certificates::{CertificateError, expires_s};
use super::client_tls::provider;
use super::identity::TlsIdentity;
use super::verifier::{ClientVerifier, ServerVerifier};
use headcount_config::{Config, TlsAuthClients, TlsCluster, TlsFiles};
use parking_lot::RwLock;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::server::VerifierBuilderError;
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
    /// When the first of the certificates expires, in Unix seconds.
    pub expires_s: Option<u64>,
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

    /// Logs a warning if a certificate has expired, or will soon.
    pub fn warn_of_expiry(&self, now_s: u64) {
        let Some(expires_s) = self.contexts().and_then(|contexts| contexts.expires_s) else {
            return;
        };
        let days = expires_s.saturating_sub(now_s) / 86_400;
        let when = if days == 0 { "today".to_owned() } else { format!("in {days} days") };
        if expires_s <= now_s {
            tracing::error!("The TLS certificate has expired: clients and peers refuse it");
        } else if days < WARNING_DAYS {
            tracing::warn!(
                "The TLS certificate expires {when}. CONFIG SET tls-cert-file reads a new one"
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
        let terms = Terms::new(&tls.ciphersuites, tls.versions())?;
        let own = terms.identity(&tls.server)?;
        let read = || Authorities::read(tls.ca_cert_file.as_deref(), tls.ca_cert_dir.as_deref());
        let authorities = Arc::new(read()?);
        let auth_clients = if tls.port == 0 { TlsAuthClients::No } else { tls.auth_clients };
        let clients = terms.server(&own, &authorities, auth_clients)?;
        let shown = config.http.tls.cert_file.is_some().then(|| terms.identity(&config.http.tls));
        let shown = shown.transpose()?;
        let mut http =
            terms.server(shown.as_ref().unwrap_or(&own), &authorities, TlsAuthClients::No)?;
        Arc::make_mut(&mut http).alpn_protocols =
            [HTTP2, b"http/1.1", b"http/1.0"].map(<[u8]>::to_vec).into();
        let peers = match tls.cluster {
            TlsCluster::No => None,
            TlsCluster::Yes | TlsCluster::Optional => {
                let client = tls.client.cert_file.is_some().then(|| terms.identity(&tls.client));
                let client = client.transpose()?;
                Some(PeerContexts {
                    accept: terms.server(&own, &authorities, TlsAuthClients::Yes)?,
                    dial: terms.dial(client.as_ref().unwrap_or(&own), &authorities)?,
                })
            }
        };
        let chains = [Some(&own), shown.as_ref()].into_iter().flatten();
        let expires_s = chains.filter_map(|identity| expires_s(&identity.chain)).min();
        Ok(Some(Contexts { clients, http, peers, expires_s }))
    }
}

/// The versions and ciphers that are accepted.
struct Terms {
    provider: Arc<CryptoProvider>,
    versions: Vec<&'static SupportedProtocolVersion>,
}

impl Terms {
    /// Selects the versions and suites. `ciphersuites` restricts the suites of TLS 1.3, and orders
    /// them by preference. All suites of TLS 1.2 that rustls has are strong.
    fn new(ciphersuites: &str, (tls12, tls13): (bool, bool)) -> Result<Terms, TlsError> {
        if !tls12 && !tls13 {
            return Err(TlsError::TooOld);
        }
        let mut provider = CryptoProvider::clone(&provider());
        if !ciphersuites.is_empty() {
            let mut chosen = Vec::new();
            for name in ciphersuites.split(':') {
                let at = suite_names().iter().position(|known| known.eq_ignore_ascii_case(name));
                let at = at.ok_or_else(|| TlsError::Ciphersuite(name.to_owned()))?;
                chosen.extend(provider.cipher_suites.get(at).copied());
            }
            provider.cipher_suites.retain(|suite| suite.tls13().is_none());
            provider.cipher_suites.splice(0..0, chosen);
        }
        let versions = [(tls12, &TLS12), (tls13, &TLS13)];
        let versions = versions.into_iter().filter(|(is_on, _)| *is_on).map(|(_, version)| version);
        Ok(Terms { provider: Arc::new(provider), versions: versions.collect() })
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
    ) -> Result<Arc<ServerConfig>, TlsError> {
        let builder = ServerConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(&self.versions)?;
        let builder = match auth_clients {
            TlsAuthClients::No => builder.with_no_client_auth(),
            _ if authorities.roots.is_empty() => return Err(TlsError::NoAuthority),
            _ => {
                let may_lack = auth_clients == TlsAuthClients::Optional;
                let verifier = ClientVerifier::new(authorities.clone(), may_lack, &self.provider)?;
                builder.with_client_cert_verifier(Arc::new(verifier))
            }
        };
        let mut config = builder.with_cert_resolver(own.presented.clone());
        config.ticketer = aws_lc_rs::Ticketer::new()?;
        Ok(Arc::new(config))
    }

    fn dial(
        &self,
        own: &TlsIdentity,
        authorities: &Arc<Authorities>,
    ) -> Result<Arc<ClientConfig>, TlsError> {
        if authorities.roots.is_empty() {
            return Err(TlsError::NoAuthority);
        }
        let verifier = ServerVerifier::new(authorities.clone(), false, &self.provider)?;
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
