//! Directives of the HTTP server.

use super::Mutability::{AtRunTime, AtStart};
use super::text::{path_bytes, path_of};
use super::tls::bytes;
use super::{Directive, DirectiveSection, ValueKind, number, optional_path, yes_no};
use crate::number::Unit;
use crate::special::{HTTP_ALLOW_ORIGIN, HTTP_BIND};
use std::path::Path;

pub(crate) const HTTP: DirectiveSection = DirectiveSection {
    title: "HTTP",
    directives: &[
        Directive::new(
            "http-allow-origin",
            AtRunTime,
            ValueKind::Words(HTTP_ALLOW_ORIGIN),
            "Origins whose web pages may use the HTTP server, such as https://example.org; `*` for all.
A server without a password also checks the Host header of each request. It accepts an IP address, the name of this machine, a
private name (such as a name without a dot), and the host of each of these origins. Name all origins in one line or flag.",
        ),
        Directive::new(
            "http-bind",
            AtStart,
            ValueKind::Words(HTTP_BIND),
            "Addresses on which the HTTP server listens, as for `bind`.",
        ),
        Directive::new(
            "http-metrics-without-login",
            AtRunTime,
            yes_no!(http.metrics_without_login),
            "Whether /metrics can be read without a password. It shows the addresses of peers, but no keys.",
        ),
        Directive::new(
            "http-port",
            AtStart,
            number!(http.port, Plain, 0..=65535),
            "TCP port for HTTP: counters, health checks, metrics and the dashboard; 0 for none.",
        ),
        Directive::new(
            "http-tls-cert-file",
            AtRunTime,
            optional_path!(http.tls.cert_file),
            "PEM file with the certificate for HTTPS; if empty, that of tls-cert-file.",
        ),
        Directive::new(
            "http-tls-key-file",
            AtRunTime,
            optional_path!(http.tls.key_file),
            "PEM file with the private key of http-tls-cert-file.",
        ),
        Directive::new(
            "http-tls-key-file-pass",
            AtRunTime,
            bytes!(http.tls.key_file_pass),
            "Password of http-tls-key-file, if that is encrypted.",
        )
        .sensitive(),
        Directive::new(
            "http-tls-port",
            AtStart,
            number!(http.tls_port, Plain, 0..=65535),
            "TCP port for HTTPS; 0 for none.",
        ),
    ],
};
