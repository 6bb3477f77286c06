//! Reads certificates from files, in PEM or DER.

use super::pem::PemSection;
use rustls::pki_types::CertificateDer;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use x509_cert::Certificate;
use x509_cert::der::{Decode, Reader, SliceReader};

#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error("Cannot read {}: {error}", path.display())]
    Read { path: PathBuf, error: io::Error },
    #[error("There is no certificate in {}: it has to be a PEM file", .0.display())]
    NoCertificate(PathBuf),
    #[error("There is no private key in {}: it has to be a PEM file", .0.display())]
    NoKey(PathBuf),
    #[error(
        "Cannot decrypt {path}: its password (tls-key-file-pass) is missing or wrong, or its cipher is no longer \
         supported. `openssl pkey -in {path} -out FILE` writes the key without encryption",
        path = .0.display()
    )]
    Password(PathBuf),
    #[error(
        "The private key in {} cannot be used. It has to be RSA with 2048 to 8192 bits, ECDSA on P-256, P-384 or \
         P-521, or Ed25519, in a file as `openssl genpkey` writes it",
        .0.display()
    )]
    UnreadableKey(PathBuf),
    #[error(
        "The private key in {} does not belong to the certificate in {}",
        key.display(), certificate.display()
    )]
    OtherKey { key: PathBuf, certificate: PathBuf },
}

/// Labels of certificates in PEM. OpenSSL writes the first, and reads all.
const LABELS: [&str; 3] = ["CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE"];

/// Reads a certificate with the chain that follows it.
pub(crate) fn read_chain(path: &Path) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    let bytes = read(path)?;
    let text = String::from_utf8_lossy(&bytes);
    let sections = PemSection::all(&text).filter(|section| LABELS.contains(&section.label));
    let chain: Option<Vec<_>> = sections.map(|section| first_value(&section.decode()?)).collect();
    match chain {
        Some(chain) if !chain.is_empty() => Ok(chain),
        _ if Certificate::from_der(&bytes).is_ok() => Ok(vec![bytes.into()]),
        _ => Err(CertificateError::NoCertificate(path.to_owned())),
    }
}

/// Returns the certificate without what follows it: a trusted one is followed by its purposes.
fn first_value(der: &[u8]) -> Option<CertificateDer<'static>> {
    Some(SliceReader::new(der).ok()?.tlv_bytes().ok()?.to_vec().into())
}

/// Returns when the first certificate of a chain expires, in Unix seconds.
pub(crate) fn expires_s(chain: &[CertificateDer<'_>]) -> Option<u64> {
    let times = chain.iter().filter_map(|certificate| {
        let certificate = Certificate::from_der(certificate).ok()?;
        Some(certificate.tbs_certificate.validity.not_after.to_unix_duration().as_secs())
    });
    times.min()
}

pub(crate) fn read(path: &Path) -> Result<Vec<u8>, CertificateError> {
    fs::read(path).map_err(|error| CertificateError::Read { path: path.to_owned(), error })
}
