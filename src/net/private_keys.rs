//! Reads private keys in the forms that OpenSSL writes and reads, so that the files of a Redis
//! work.

use super::certificates::{CertificateError, read};
use super::old_encryption::{decrypt_pkcs12, decrypt_traditional};
use super::pem::PemSection;
use pkcs8::EncryptedPrivateKeyInfoRef;
use pkcs8::der::{AnyRef, Decode};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs1KeyDer, PrivatePkcs8KeyDer, PrivateSec1KeyDer};
use std::path::Path;

const KEY: &str = "PRIVATE KEY";
const ENCRYPTED_KEY: &str = "ENCRYPTED PRIVATE KEY";

/// Reads the first private key of a file, and decrypts it if that is necessary. What surrounds the
/// key is skipped, such as certificates and the parameters of its curve.
pub(crate) fn read_key(
    path: &Path,
    password: &[u8],
) -> Result<PrivateKeyDer<'static>, CertificateError> {
    let bytes = read(path)?;
    let text = String::from_utf8_lossy(&bytes);
    let Some(section) = PemSection::all(&text).find(|section| section.label.ends_with(KEY)) else {
        // A file without any PEM may be DER, which is binary.
        return PrivateKeyDer::try_from(bytes)
            .map_err(|_| CertificateError::NoKey(path.to_owned()));
    };
    let unreadable = || CertificateError::UnreadableKey(path.to_owned());
    let body = section.decode().ok_or_else(unreadable)?;
    let encrypted = match (section.label, section.encryption) {
        (ENCRYPTED_KEY, _) => Some(decrypt_pkcs8(&body, password)),
        (_, Some(encryption)) => Some(decrypt_traditional(encryption, &body, password)),
        _ => None,
    };
    let key = match encrypted {
        // A wrong password may happen to give valid padding, but hardly a whole DER structure.
        Some(key) => key
            .filter(|key| AnyRef::from_der(key).is_ok())
            .ok_or_else(|| CertificateError::Password(path.to_owned()))?,
        None => body,
    };
    match section.label {
        KEY | ENCRYPTED_KEY => Ok(PrivatePkcs8KeyDer::from(key).into()),
        "RSA PRIVATE KEY" => Ok(PrivatePkcs1KeyDer::from(key).into()),
        "EC PRIVATE KEY" => Ok(PrivateSec1KeyDer::from(key).into()),
        _ => Err(unreadable()),
    }
}

fn decrypt_pkcs8(der: &[u8], password: &[u8]) -> Option<Vec<u8>> {
    match EncryptedPrivateKeyInfoRef::from_der(der) {
        Ok(key) => Some(key.decrypt(password).ok()?.as_bytes().to_vec()),
        Err(_) => decrypt_pkcs12(der, password),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    /// Written by `openssl pkcs8 -topk8 -v2 aes-256-cbc` with the password `secret`.
    const ENCRYPTED: &str = "-----BEGIN ENCRYPTED PRIVATE KEY-----
MIGbMFcGCSqGSIb3DQEFDTBKMCkGCSqGSIb3DQEFDDAcBAjxp/3KGeEFvgICCAAw
DAYIKoZIhvcNAgkFADAdBglghkgBZQMEASoEEPHUUvRewIeeXK4pHK7B25gEQDMD
QLs3LprVrImwNBRnNh3cy/+xwFRiNo0ZizWfzyNznlPabrNunXSyZAt82kKcypOZ
xi0G2RxGjqoi0UNIlPs=
-----END ENCRYPTED PRIVATE KEY-----
";

    #[test]
    fn encrypted_keys_need_their_password() {
        let folder = tempfile::tempdir().expect("a directory");
        let read = |text: &str, password: &[u8]| {
            let path = folder.path().join("key");
            fs::write(&path, text).expect("a file");
            read_key(&path, password)
        };
        // A file may contain the certificate, too, and lines of an editor on Windows.
        let both = format!("Subject: me\n{ENCRYPTED}").replace('\n', "\r\n");
        for text in [ENCRYPTED, &both] {
            assert!(matches!(read(text, b"secret"), Ok(PrivateKeyDer::Pkcs8(_))));
            assert!(matches!(read(text, b"other"), Err(CertificateError::Password(_))));
        }
        assert!(matches!(read("", b""), Err(CertificateError::NoKey(_))));
        let foreign =
            "-----BEGIN OPENSSH PRIVATE KEY-----\nMAA=\n-----END OPENSSH PRIVATE KEY-----";
        assert!(matches!(read(foreign, b""), Err(CertificateError::UnreadableKey(_))));
    }
}
