//! A certificate with its private key, as a server or a client presents it.

use super::certificates::{CertificateError, read_chain};
use super::private_keys::read_key;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use std::path::Path;
use std::sync::Arc;
use x509_cert::Certificate;
use x509_cert::der::{Decode, Encode};

pub(crate) struct TlsIdentity {
    pub(crate) chain: Vec<CertificateDer<'static>>,
    /// What rustls presents in handshakes.
    pub(crate) presented: Arc<SingleCertAndKey>,
}

impl TlsIdentity {
    /// Reads the files, and checks that they belong together. rustls would check that too, but it
    /// refuses certificates of version 1, which `openssl x509 -req` writes by default.
    pub(crate) fn read(
        certificate: &Path,
        key: &Path,
        password: &[u8],
        provider: &CryptoProvider,
    ) -> Result<TlsIdentity, CertificateError> {
        let chain = read_chain(certificate)?;
        let signing = provider.key_provider.load_private_key(read_key(key, password)?);
        let signing = signing.map_err(|_| CertificateError::UnreadableKey(key.to_owned()))?;
        let certified = chain.first().and_then(|own| Certificate::from_der(own).ok());
        let certified =
            certified.and_then(|own| own.tbs_certificate().subject_public_key_info().to_der().ok());
        if let (Some(own), Some(certified)) = (signing.public_key(), certified)
            && own.as_ref() != certified
        {
            let (key, certificate) = (key.to_owned(), certificate.to_owned());
            return Err(CertificateError::OtherKey { key, certificate });
        }
        let presented = Arc::new(CertifiedKey::new(chain.clone(), signing).into());
        Ok(TlsIdentity { chain, presented })
    }
}
