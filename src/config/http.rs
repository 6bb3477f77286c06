//! Settings of the HTTP server.

use super::cluster::parse_address;
use super::settings::{BindAddress, default_bind};
use super::tls::TlsFiles;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Http {
    /// TCP port, or 0 for none.
    pub port: u16,
    /// TCP port for HTTPS, or 0 for none.
    pub tls_port: u16,
    pub bind: Vec<BindAddress>,
    /// Origins whose web pages may use the server, as `https://host:port`, or `*` for all.
    pub allow_origin: Vec<String>,
    /// Whether everybody may read `/metrics`.
    pub metrics_without_login: bool,
    /// Certificate for HTTPS. Without it, HTTPS uses that of `tls-cert-file`.
    pub tls: TlsFiles,
}

impl Default for Http {
    fn default() -> Http {
        let (allow_origin, tls) = (Vec::new(), TlsFiles::default());
        Http {
            port: 0,
            tls_port: 0,
            bind: default_bind(),
            allow_origin,
            metrics_without_login: false,
            tls,
        }
    }
}

impl Http {
    pub(super) fn set_allow_origin(&mut self, arguments: &[&[u8]]) -> Result<(), &'static str> {
        const INVALID: &str = "argument must be origins such as https://example.org:8443, or *";
        let origin = |argument: &&[u8]| parse_origin(argument);
        self.allow_origin = match arguments {
            [b""] => Vec::new(),
            origins => origins.iter().map(origin).collect::<Option<_>>().ok_or(INVALID)?,
        };
        Ok(())
    }
}

/// Returns an origin as browsers send it: in lower case, and without the scheme's usual port.
fn parse_origin(argument: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(argument).ok()?.trim_end_matches('/').to_lowercase();
    if text == "*" {
        return Some(text);
    }
    let (scheme, host) = text.split_once("://")?;
    let usual_port = match scheme {
        "http" => ":80",
        "https" => ":443",
        _ => return None,
    };
    let address = parse_address(host.as_bytes())
        .or_else(|| parse_address(format!("{host}{usual_port}").as_bytes()))?;
    Some(format!("{scheme}://{}", address.strip_suffix(usual_port).unwrap_or(&address)))
}
