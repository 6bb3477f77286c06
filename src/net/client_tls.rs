//! TLS for clients of a server: the subcommands of this program.

use super::authorities::Authorities;
use super::identity::TlsIdentity;
use super::tls::TlsError;
use super::verifier::{ExpectedNames, ServerVerifier};
use rustls::ClientConfig;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use std::path::PathBuf;
use std::sync::Arc;

/// How to verify a server, and what to present to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientTls {
    /// Authorities that sign the server's certificate; if there are none, those of the system.
    pub ca_cert_file: Option<PathBuf>,
    pub ca_cert_dir: Option<PathBuf>,
    pub cert_file: Option<PathBuf>,
    pub key_file: Option<PathBuf>,
    /// The name in the server's certificate, if it is not that of the host.
    pub name: Option<String>,
    /// Whether any certificate is accepted.
    pub is_insecure: bool,
}

impl ClientTls {
    /// Reads the certificates.
    pub fn config(&self) -> Result<Arc<ClientConfig>, TlsError> {
        let provider = provider();
        let verifier = match self.is_insecure {
            true => ServerVerifier::insecure(&provider),
            false => ServerVerifier::new(
                Arc::new(self.authorities()?),
                true,
                ExpectedNames::default(),
                &provider,
            )?,
        };
        let builder = ClientConfig::builder_with_provider(provider.clone())
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        Ok(Arc::new(match (&self.cert_file, &self.key_file) {
            (None, None) => builder.with_no_client_auth(),
            (None, Some(_)) => return Err(TlsError::NoCertificate),
            (Some(_), None) => return Err(TlsError::NoKey),
            (Some(chain), Some(key)) => {
                let own = TlsIdentity::read(chain, key, b"", &provider)?;
                builder.with_client_cert_resolver(own.presented)
            }
        }))
    }

    fn authorities(&self) -> Result<Authorities, TlsError> {
        if self.ca_cert_file.is_some() || self.ca_cert_dir.is_some() {
            let (file, folder) = (self.ca_cert_file.as_deref(), self.ca_cert_dir.as_deref());
            return Ok(Authorities::read(file, folder)?);
        }
        Ok(Authorities::system())
    }
}

/// The cryptography of all TLS connections.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(aws_lc_rs::default_provider())
}
