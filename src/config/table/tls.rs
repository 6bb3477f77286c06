//! Directives of TLS.

use super::Mutability::AtRunTime;
use super::text::{path_bytes, path_of};
use super::{
    Directive, DirectiveSection, INT_MAX, ValueKind, choice, number, optional_path, yes_no,
};
use crate::choice::{TlsAuthClients, TlsAuthClientsUser, TlsCluster};
use crate::number::Unit;
use crate::tls::EXPECTED_PEER_NAME;
use std::path::Path;

/// Defines the kind of a directive that is stored as bytes in `Config`.
macro_rules! bytes {
    ($($field:ident).+) => {
        ValueKind::Text {
            get: |config| config.$($field).+.clone(),
            set: |config, value| {
                config.$($field).+ = value.to_vec();
                Ok(())
            },
        }
    };
}

pub(super) use bytes;

pub(crate) const TLS: DirectiveSection = DirectiveSection {
    title: "TLS",
    directives: &[
        Directive::new(
            "tls-auth-clients",
            AtRunTime,
            choice!(tls.auth_clients, TlsAuthClients),
            "Whether clients on tls-port need a certificate, signed by an authority in tls-ca-cert-file or tls-ca-cert-dir.
With `optional`, clients may have none, but not an invalid one.",
        ),
        Directive::new(
            "tls-auth-clients-user",
            AtRunTime,
            choice!(tls.auth_clients_user, TlsAuthClientsUser),
            "Logs a client in as the user that its certificate names: by its common name (CN), or by a URI in subjectAltName.
If there is no such user, or the user is off, the client is like one without a certificate, and ACL LOG has an entry.",
        ),
        Directive::new(
            "tls-ca-cert-dir",
            AtRunTime,
            optional_path!(tls.ca_cert_dir),
            "Directory with further certificates of authorities, besides those in tls-ca-cert-file.",
        ),
        Directive::new(
            "tls-ca-cert-file",
            AtRunTime,
            optional_path!(tls.ca_cert_file),
            "PEM file with the certificates of authorities that sign the certificates of clients and peers.",
        ),
        Directive::new(
            "tls-cert-file",
            AtRunTime,
            optional_path!(tls.server.cert_file),
            "PEM file with the server's certificate, and the chain to its authority if there is one.
CONFIG SET reads the files again, also if the names stay the same. New connections then get the new certificate.",
        ),
        Directive::new(
            "tls-ciphers",
            AtRunTime,
            ValueKind::Text {
                get: |config| config.tls.ciphers.clone().into(),
                set: |config, value| {
                    let text = std::str::from_utf8(value).map_err(|_| "argument must be names")?;
                    config.tls.ciphers = text.to_owned();
                    Ok(())
                },
            },
            "Accepted cipher suites of TLS 1.2 in OpenSSL's syntax, such as HIGH:!CHACHA20; if empty, all.
Only those with ECDHE, and with AES-GCM or ChaCha20, are supported.",
        ),
        Directive::new(
            "tls-ciphersuites",
            AtRunTime,
            ValueKind::Text {
                get: |config| config.tls.ciphersuites.clone().into(),
                set: |config, value| {
                    let text = std::str::from_utf8(value).map_err(|_| "argument must be names")?;
                    config.tls.ciphersuites = text.to_owned();
                    Ok(())
                },
            },
            "Accepted cipher suites of TLS 1.3 by preference, separated by colons; if empty, all.",
        ),
        Directive::new(
            "tls-client-cert-file",
            AtRunTime,
            optional_path!(tls.client.cert_file),
            "PEM file with the certificate for connections to peers; if empty, that of tls-cert-file.",
        ),
        Directive::new(
            "tls-client-key-file",
            AtRunTime,
            optional_path!(tls.client.key_file),
            "PEM file with the private key of tls-client-cert-file.",
        ),
        Directive::new(
            "tls-client-key-file-pass",
            AtRunTime,
            bytes!(tls.client.key_file_pass),
            "Password of tls-client-key-file, if that is encrypted.",
        )
        .sensitive(),
        Directive::new(
            "tls-cluster",
            AtRunTime,
            choice!(tls.cluster, TlsCluster),
            "Whether peers connect by TLS. All need certificates from the same authority.
Use `optional` to change a cluster from `no` to `yes` node by node. With `optional`, a node uses TLS only with the
peers that support it.",
        ),
        Directive::new(
            "tls-expected-peer-name",
            AtRunTime,
            ValueKind::Words(EXPECTED_PEER_NAME),
            "The certificate of a peer must contain one of these names; if empty, the authority's signature is enough.
The common name counts only in a certificate without subjectAltName. It needs `tls-cluster yes`.",
        ),
        Directive::new(
            "tls-key-file",
            AtRunTime,
            optional_path!(tls.server.key_file),
            "PEM file with the private key of tls-cert-file.",
        ),
        Directive::new(
            "tls-key-file-pass",
            AtRunTime,
            bytes!(tls.server.key_file_pass),
            "Password of tls-key-file, if that is encrypted.",
        )
        .sensitive(),
        Directive::new(
            "tls-port",
            AtRunTime,
            number!(tls.port, Plain, 0..=65535),
            "TCP port for clients that use TLS; 0 for none. With `port 0`, all have to use it.",
        ),
        Directive::new(
            "tls-prefer-server-ciphers",
            AtRunTime,
            yes_no!(tls.prefer_server_ciphers),
            "Whether the server's order of cipher suites decides, instead of the client's.",
        ),
        Directive::new(
            "tls-protocols",
            AtRunTime,
            ValueKind::Text {
                get: |config| config.tls.protocols.clone().into(),
                set: |config, value| config.tls.set_protocols(value),
            },
            "Accepted versions, such as \"TLSv1.2 TLSv1.3\"; if empty, these two. Older ones are not supported.",
        ),
        Directive::new(
            "tls-session-cache-timeout",
            AtRunTime,
            number!(tls.session_timeout_s, Plain, 0..=INT_MAX),
            "Seconds for which a client may resume its session. The maximum is 12 hours, which 0 also means.",
        ),
        Directive::new(
            "tls-session-caching",
            AtRunTime,
            yes_no!(tls.session_caching),
            "Whether a client that connects again may resume its session, without a full handshake.",
        ),
    ],
};
