//! Reads certificates from files, in PEM or DER, and what they say.

use super::pem::PemSection;
use headcount_config::TlsAuthClientsUser;
use rustls::pki_types::CertificateDer;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use x509_cert::Certificate;
use x509_cert::der::asn1::{BmpString, ObjectIdentifier};
use x509_cert::der::{Decode, Reader, SliceReader, Tag, Tagged};
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

pub(crate) const COMMON_NAME: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.4.3");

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

/// The end of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// When it expires, in Unix seconds.
    pub at_s: u64,
    /// Which certificate it is, such as `CN=db in tls-cert-file`.
    pub name: String,
}

impl Expiry {
    /// Returns the end of each certificate. `directive` names their file.
    pub(crate) fn of_all(certificates: &[CertificateDer<'_>], directive: &str) -> Vec<Expiry> {
        let expiry = |certificate: &CertificateDer<'_>| {
            let parsed = Certificate::from_der(certificate).ok()?;
            let tbs = parsed.tbs_certificate();
            let at_s = tbs.validity().not_after.to_unix_duration().as_secs();
            Some(Expiry { at_s, name: format!("{} in {directive}", tbs.subject()) })
        };
        certificates.iter().filter_map(expiry).collect()
    }
}

/// Returns the first common name of a certificate, or all its URIs.
pub(crate) fn user_names(
    certificate: &CertificateDer<'_>,
    field: TlsAuthClientsUser,
) -> Option<Vec<Vec<u8>>> {
    let parse = || Certificate::from_der(certificate).ok();
    match field {
        TlsAuthClientsUser::Off => None,
        TlsAuthClientsUser::CommonName => {
            let parsed = parse()?;
            let mut attributes = parsed.tbs_certificate().subject().iter();
            let name = &attributes.find(|attribute| attribute.oid == COMMON_NAME)?.value;
            Some(vec![match name.tag() {
                Tag::BmpString => BmpString::from_ucs2(name.value()).ok()?.to_string().into(),
                _ => name.value().to_vec(),
            }])
        }
        TlsAuthClientsUser::Uri => {
            let (_, SubjectAltName(names)) = parse()?.tbs_certificate().get_extension().ok()??;
            let uri = |name: &GeneralName| match name {
                GeneralName::UniformResourceIdentifier(uri) => Some(uri.as_bytes().to_vec()),
                _ => None,
            };
            Some(names.iter().filter_map(uri).collect())
        }
    }
}

pub(crate) fn read(path: &Path) -> Result<Vec<u8>, CertificateError> {
    fs::read(path).map_err(|error| CertificateError::Read { path: path.to_owned(), error })
}
