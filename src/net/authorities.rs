//! The authorities whose certificates are trusted.
//!
//! webpki, which verifies certificates for rustls, is made for the public web and refuses what
//! Redis's users have made with openssl for years: one certificate that serves as its own authority
//! (`openssl req -x509`), and certificates of version 1 (`openssl x509 -req` without extensions).
//! [`Authorities::vouch_for`] accepts these if they are trusted themselves, or an authority has
//! signed them directly.

use super::certificates::{CertificateError, Expiry, read_chain};
use rustls::RootCertStore;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use webpki::RawPublicKeyEntity;
use x509_cert::Certificate;
use x509_cert::der::asn1::ObjectIdentifier;
use x509_cert::der::oid::AssociatedOid;
use x509_cert::der::{Decode, Encode, Reader, SliceReader};
use x509_cert::ext::pkix::{
    BasicConstraints, ExtendedKeyUsage, KeyUsage, NameConstraints, SubjectAltName,
};

const ANY_USAGE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.37.0");

#[derive(Debug)]
pub(crate) struct Authorities {
    /// The trust anchors with which webpki verifies chains.
    pub(crate) roots: Arc<RootCertStore>,
    /// The whole certificates of `roots`, except those of the system.
    certificates: Vec<CertificateDer<'static>>,
}

/// What a certificate is presented for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CertificateUsage {
    Server,
    Client,
}

impl CertificateUsage {
    fn oid(self) -> ObjectIdentifier {
        match self {
            CertificateUsage::Server => ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.1"),
            CertificateUsage::Client => ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.2"),
        }
    }
}

impl Authorities {
    /// Reads the certificates in a file and in a directory.
    pub(crate) fn read(
        file: Option<&Path>,
        directory: Option<&Path>,
    ) -> Result<Authorities, CertificateError> {
        let (mut roots, mut certificates) = (RootCertStore::empty(), Vec::new());
        let mut add = |chain: Vec<CertificateDer<'static>>| {
            certificates.extend(chain.iter().cloned());
            roots.add_parsable_certificates(chain).0
        };
        if let Some(path) = file
            && add(read_chain(path)?) == 0
        {
            return Err(CertificateError::NoCertificate(path.to_owned()));
        }
        if let Some(folder) = directory {
            let unreadable = |error| CertificateError::Read { path: folder.to_owned(), error };
            let mut added = 0;
            for entry in fs::read_dir(folder).map_err(unreadable)? {
                // The directory may contain other files. OpenSSL ignores them, too.
                if let Ok(chain) = read_chain(&entry.map_err(unreadable)?.path()) {
                    added += add(chain);
                }
            }
            if added == 0 && file.is_none() {
                return Err(CertificateError::NoCertificate(folder.to_owned()));
            }
        }
        Ok(Authorities { roots: Arc::new(roots), certificates })
    }

    /// The authorities of the system.
    pub(crate) fn system() -> Authorities {
        let mut roots = RootCertStore::empty();
        // What cannot be read is missing. The handshake then says that the server is unknown.
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Authorities { roots: Arc::new(roots), certificates: Vec::new() }
    }

    /// Returns the end of each authority. One that was renewed under its name counts only with its
    /// latest certificate.
    pub(crate) fn expiries(&self, directive: &str) -> Vec<Expiry> {
        let mut all = Expiry::of_all(&self.certificates, directive);
        all.sort_by_key(|expiry| expiry.at_s);
        let latest: BTreeMap<_, _> = all.into_iter().map(|it| (it.name.clone(), it)).collect();
        latest.into_values().collect()
    }

    /// Whether this very certificate is trusted.
    pub(crate) fn contain(&self, certificate: &CertificateDer<'_>) -> bool {
        self.certificates.contains(certificate)
    }

    /// Whether a certificate is valid that webpki refuses for its form.
    pub(crate) fn vouch_for(
        &self,
        certificate: &CertificateDer<'_>,
        usage: CertificateUsage,
        now: UnixTime,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> bool {
        let Ok(parsed) = Certificate::from_der(certificate) else { return false };
        let validity = parsed.tbs_certificate().validity();
        let (begin, end) = (validity.not_before, validity.not_after);
        let is_valid = (begin.to_unix_duration().as_secs()..=end.to_unix_duration().as_secs())
            .contains(&now.as_secs());
        is_valid
            && allows(&parsed, usage)
            && (self.contain(certificate)
                || self.certificates.iter().any(|authority| {
                    has_signed(authority, certificate, &parsed, algorithms).unwrap_or(false)
                }))
    }
}

/// Whether the extensions of a certificate allow the usage, and are all understood.
fn allows(certificate: &Certificate, usage: CertificateUsage) -> bool {
    const KNOWN: [ObjectIdentifier; 4] =
        [BasicConstraints::OID, KeyUsage::OID, ExtendedKeyUsage::OID, SubjectAltName::OID];
    let mut extensions = certificate.tbs_certificate().extensions().into_iter().flatten();
    extensions.all(|extension| match extension.extn_id {
        ExtendedKeyUsage::OID => ExtendedKeyUsage::from_der(extension.extn_value.as_bytes())
            .is_ok_and(|usages| usages.0.iter().any(|it| [usage.oid(), ANY_USAGE].contains(it))),
        id => !extension.critical || KNOWN.contains(&id),
    })
}

/// Whether the authority has signed the certificate. An authority that limits the names in its
/// certificates is left to webpki, which knows how to check them.
fn has_signed(
    authority: &CertificateDer<'_>,
    certificate: &CertificateDer<'_>,
    parsed: &Certificate,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Option<bool> {
    let authority = Certificate::from_der(authority).ok()?;
    let authority = authority.tbs_certificate();
    let has_limits =
        |extension: &x509_cert::ext::Extension| extension.extn_id == NameConstraints::OID;
    if authority.subject() != parsed.tbs_certificate().issuer()
        || authority.extensions().into_iter().flatten().any(has_limits)
    {
        return Some(false);
    }
    // The signed part exactly as it arrived.
    let parts = SliceReader::new(certificate).ok()?.sequence(|parts| {
        x509_cert::der::Result::Ok([parts.tlv_bytes()?, parts.tlv_bytes()?, parts.tlv_bytes()?])
    });
    let [signed, ..] = parts.ok()?;
    let key = SubjectPublicKeyInfoDer::from(authority.subject_public_key_info().to_der().ok()?);
    let key = RawPublicKeyEntity::try_from(&key).ok()?;
    let algorithm = parsed.signature_algorithm().to_der().ok()?;
    let signature = parsed.signature().as_bytes()?;
    Some(algorithms.all.iter().any(|known| {
        // The provider names algorithms without the header of their DER, which has two bytes.
        algorithm.get(2..) == Some(known.signature_alg_id().as_ref())
            && key.verify_signature(*known, signed, signature).is_ok()
    }))
}
