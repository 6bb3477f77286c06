//! Certificates for tests of TLS.

use headcount_net::ClientTls;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType, date_time_ymd,
};
use std::fs;
use std::path::Path;
use tempfile::TempDir;

/// An authority with the certificates that it has signed, as files.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pub folder: TempDir,
}

impl Authority {
    /// Creates an authority, and the certificate `server` for 127.0.0.1 and localhost.
    #[expect(clippy::new_without_default, reason = "each authority has a key of its own")]
    pub fn new() -> Authority {
        let folder = TempDir::new().expect("a temporary directory");
        let mut params = CertificateParams::new([]).expect("no names");
        // OpenSSL takes a certificate for self-signed if it has the name of its authority.
        params.distinguished_name.push(DnType::CommonName, "authority");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("a key");
        let certificate = params.self_signed(&key).expect("a certificate");
        fs::write(folder.path().join("ca.crt"), certificate.pem()).expect("a file");
        let authority = Authority { issuer: Issuer::new(params, key), folder };
        authority.sign("server", 2999);
        authority
    }

    /// Writes a certificate that expires at the beginning of `year`, and its key. It has the common
    /// name `name`, and the URI `urn:name`.
    pub fn sign(&self, name: &str, year: i32) {
        let names = ["127.0.0.1".to_owned(), "localhost".to_owned()];
        let mut params = CertificateParams::new(names).expect("names");
        params.distinguished_name.push(DnType::CommonName, name);
        let uri = format!("urn:{name}").try_into().expect("ASCII");
        params.subject_alt_names.push(SanType::URI(uri));
        params.not_before = date_time_ymd(2000, 1, 1);
        params.not_after = date_time_ymd(year, 1, 1);
        let key = KeyPair::generate().expect("a key");
        let certificate = params.signed_by(&key, &self.issuer).expect("a certificate");
        fs::write(self.folder.path().join(format!("{name}.crt")), certificate.pem())
            .expect("a file");
        fs::write(self.folder.path().join(format!("{name}.key")), key.serialize_pem())
            .expect("a file");
    }

    pub fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// Flags of a server with the certificate `server`.
    pub fn flags(&self) -> Vec<String> {
        [
            ["--tls-cert-file", &self.path("server.crt")],
            ["--tls-key-file", &self.path("server.key")],
            ["--tls-ca-cert-file", &self.path("ca.crt")],
        ]
        .concat()
        .into_iter()
        .map(str::to_owned)
        .collect()
    }

    /// Settings of a client with the certificate `name`, or without one.
    pub fn client(&self, name: Option<&str>) -> ClientTls {
        let file = |ending: &str| name.map(|name| self.path(&format!("{name}.{ending}")).into());
        ClientTls {
            ca_cert_file: Some(Path::new(&self.path("ca.crt")).to_owned()),
            cert_file: file("crt"),
            key_file: file("key"),
            ..ClientTls::default()
        }
    }
}
