//! How the certificates of the other side are verified.
//!
//! Peers are verified by the authority that has signed their certificates, and not by their
//! addresses, which change and which no certificate contains. So, as in Redis, either the authority
//! signs certificates for nodes of the cluster only, or `tls-expected-peer-name` tells them apart.
//! `--insecure` accepts any certificate.

use super::authorities::{Authorities, CertificateUsage};
use super::certificates::COMMON_NAME;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, VerifierBuilderError, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use std::sync::Arc;
use webpki::RawPublicKeyEntity;
use x509_cert::Certificate;
use x509_cert::der::{Decode, Encode};

/// Names of which a certificate needs one, unless there are none.
#[derive(Clone, Debug, Default)]
pub(crate) struct ExpectedNames(pub(crate) Vec<ServerName<'static>>);

impl ExpectedNames {
    fn check(&self, certificate: &CertificateDer<'_>) -> Result<(), Error> {
        match self.0.is_empty() || self.0.iter().any(|name| is_named(certificate, name)) {
            true => Ok(()),
            false => Err(CertificateError::NotValidForName.into()),
        }
    }
}

/// Verifies servers, for the subcommands and for connections to peers.
#[derive(Debug)]
pub(crate) struct ServerVerifier {
    /// What the verifier trusts; `None` if any certificate is accepted.
    trust: Option<Trust>,
    expected: ExpectedNames,
    algorithms: WebPkiSupportedAlgorithms,
}

#[derive(Debug)]
struct Trust {
    authorities: Arc<Authorities>,
    chains: Arc<WebPkiServerVerifier>,
    /// Whether a certificate has to name the server.
    checks_name: bool,
}

impl ServerVerifier {
    pub(crate) fn new(
        authorities: Arc<Authorities>,
        checks_name: bool,
        expected: ExpectedNames,
        provider: &Arc<CryptoProvider>,
    ) -> Result<ServerVerifier, VerifierBuilderError> {
        let (roots, algorithms) =
            (authorities.roots.clone(), provider.signature_verification_algorithms);
        let chains =
            WebPkiServerVerifier::builder_with_provider(roots, provider.clone()).build()?;
        Ok(ServerVerifier {
            trust: Some(Trust { authorities, chains, checks_name }),
            expected,
            algorithms,
        })
    }

    /// Accepts any certificate.
    pub(crate) fn insecure(provider: &CryptoProvider) -> ServerVerifier {
        let algorithms = provider.signature_verification_algorithms;
        ServerVerifier { trust: None, expected: ExpectedNames::default(), algorithms }
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.expected.check(certificate)?;
        let accepted = Ok(ServerCertVerified::assertion());
        let Some(Trust { authorities, chains, checks_name }) = &self.trust else { return accepted };
        // The name is verified last, after the chain and the dates.
        let refused =
            match chains.verify_server_cert(certificate, intermediates, name, ocsp_response, now) {
                Ok(verified) => return Ok(verified),
                Err(refused) => refused,
            };
        let is_wrong_name = matches!(
            refused,
            Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
            )
        );
        let vouched =
            || authorities.vouch_for(certificate, CertificateUsage::Server, now, &self.algorithms);
        if !is_wrong_name && !vouched() {
            return Err(refused);
        }
        // Only one server has the key of a certificate that is trusted itself.
        match !checks_name || authorities.contain(certificate) || is_named(certificate, name) {
            true => accepted,
            false if is_wrong_name => Err(refused),
            false => Err(CertificateError::NotValidForName.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Verifies clients, and peers that have connected themselves.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    authorities: Arc<Authorities>,
    chains: Arc<dyn ClientCertVerifier>,
    expected: ExpectedNames,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ClientVerifier {
    /// Creates a verifier that accepts clients without a certificate if `may_lack` is set.
    pub(crate) fn new(
        authorities: Arc<Authorities>,
        may_lack: bool,
        expected: ExpectedNames,
        provider: &Arc<CryptoProvider>,
    ) -> Result<ClientVerifier, VerifierBuilderError> {
        let roots = authorities.roots.clone();
        let builder = WebPkiClientVerifier::builder_with_provider(roots, provider.clone());
        let builder = if may_lack { builder.allow_unauthenticated() } else { builder };
        let algorithms = provider.signature_verification_algorithms;
        Ok(ClientVerifier { authorities, chains: builder.build()?, expected, algorithms })
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.chains.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chains.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.expected.check(certificate)?;
        self.chains.verify_client_cert(certificate, intermediates, now).or_else(
            |refused| match self.authorities.vouch_for(
                certificate,
                CertificateUsage::Client,
                now,
                &self.algorithms,
            ) {
                true => Ok(ClientCertVerified::assertion()),
                false => Err(refused),
            },
        )
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Whether a certificate names the server. Without a subjectAltName, as old instructions make them,
/// the common name counts.
fn is_named(certificate: &CertificateDer<'_>, name: &ServerName<'_>) -> bool {
    if ParsedCertificate::try_from(certificate)
        .is_ok_and(|parsed| verify_server_name(&parsed, name).is_ok())
    {
        return true;
    }
    let Ok(parsed) = Certificate::from_der(certificate) else { return false };
    let tbs = parsed.tbs_certificate();
    let has_names =
        matches!(tbs.get_extension::<x509_cert::ext::pkix::SubjectAltName>(), Err(_) | Ok(Some(_)));
    let mut attributes = tbs.subject().iter();
    let name = name.to_str();
    !has_names
        && attributes.any(|attribute| {
            attribute.oid == COMMON_NAME
                && attribute.value.value().eq_ignore_ascii_case(name.as_bytes())
        })
}

/// The public key of a certificate that webpki cannot read because it has version 1.
fn key_of_old(certificate: &CertificateDer<'_>) -> Option<SubjectPublicKeyInfoDer<'static>> {
    if ParsedCertificate::try_from(certificate).is_ok() {
        return None;
    }
    let parsed = Certificate::from_der(certificate).ok()?;
    Some(parsed.tbs_certificate().subject_public_key_info().to_der().ok()?.into())
}

fn verify_tls12(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signature: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let Some(key) = key_of_old(certificate) else {
        return verify_tls12_signature(message, certificate, signature, algorithms);
    };
    let invalid = || Error::from(CertificateError::BadSignature);
    let key = RawPublicKeyEntity::try_from(&key).map_err(|_| invalid())?;
    let usable = algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signature.scheme);
    let is_valid = usable
        .flat_map(|(_, usable)| usable.iter())
        .any(|algorithm| key.verify_signature(*algorithm, message, signature.signature()).is_ok());
    is_valid.then(HandshakeSignatureValid::assertion).ok_or_else(invalid)
}

fn verify_tls13(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signature: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    match key_of_old(certificate) {
        Some(key) => verify_tls13_signature_with_raw_key(message, &key, signature, algorithms),
        None => verify_tls13_signature(message, certificate, signature, algorithms),
    }
}
