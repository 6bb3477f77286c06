//! The address of a Redis or Valkey server, as `headcount follow` and `compare` take it.
//!
//! Each part of an address is used or refused. A message never quotes what may be a password.

use super::login::{Login, ServerAddress};
use clap::builder::NonEmptyStringValueParser as NonEmpty;
use clap::{Args, ValueHint};
use headcount_config::Config;
use headcount_net::ClientTls;
use percent_encoding::percent_decode_str;
use std::net::Ipv6Addr;
use std::path::PathBuf;

const WRONG: &str =
    "the address has to be redis://[[USER]:PASSWORD@]HOST[:PORT], or rediss:// for TLS";

#[derive(Args)]
#[command(next_help_heading = "TLS to Redis")]
pub(super) struct SourceArgs {
    /// The Redis or Valkey, as in redis://HOST:PORT or redis://USER:PASSWORD@HOST:PORT. For TLS,
    /// begin with rediss://
    #[arg(help_heading = None, value_parser = parse_url)]
    address: Login,
    /// The authority of Redis's certificate, if the system lacks it
    #[arg(long, value_name = "FILE")]
    source_cacert: Option<PathBuf>,
    /// A directory of such authorities
    #[arg(long, value_name = "DIRECTORY", value_hint = ValueHint::DirPath)]
    source_cacertdir: Option<PathBuf>,
    /// A client certificate, if Redis asks for one
    #[arg(long, value_name = "FILE")]
    source_cert: Option<PathBuf>,
    /// The private key of that certificate
    #[arg(long, value_name = "FILE")]
    source_key: Option<PathBuf>,
    /// The name in Redis's certificate, if it is not the host
    #[arg(long, value_name = "NAME", value_parser = NonEmpty::new())]
    source_sni: Option<String>,
    /// Do not verify Redis's certificate
    #[arg(long)]
    source_insecure: bool,
}

impl SourceArgs {
    /// Returns the login for Redis, or a message if its address does not allow the TLS options.
    pub(crate) fn check(self) -> Result<Login, String> {
        let tls = ClientTls {
            ca_cert_file: self.source_cacert,
            ca_cert_dir: self.source_cacertdir,
            cert_file: self.source_cert,
            key_file: self.source_key,
            name: self.source_sni,
            is_insecure: self.source_insecure,
        };
        match self.address.tls {
            Some(_) => Ok(Login { tls: Some(tls), ..self.address }),
            None if tls == ClientTls::default() => Ok(self.address),
            None => Err("--source-cert and the like need an address with rediss://".to_owned()),
        }
    }
}

/// Parses `redis://[[USER]:PASSWORD@]HOST[:PORT]`, or `rediss://…` for TLS.
fn parse_url(text: &str) -> Result<Login, String> {
    if text.trim() != text {
        return Err("the address begins or ends with a space".to_owned());
    }
    let (scheme, rest) = text.split_once("://").ok_or(WRONG)?;
    let tls = match scheme {
        "redis" | "valkey" => None,
        "rediss" | "valkeys" => Some(ClientTls::default()),
        _ => return Err(WRONG.to_owned()),
    };
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    let (credentials, rest) = match authority.rsplit_once('@') {
        Some((credentials, _)) => (Some(credentials), &rest[credentials.len() + 1..]),
        None => (None, rest),
    };
    let (address, tail) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    refuse_tail(tail)?;
    let decode = |text| percent_decode_str(text).collect::<Vec<u8>>();
    let (user, password) = match credentials.map(|it| it.split_once(':').unwrap_or((it, ""))) {
        // As in other clients, `redis://secret@host` has a user without a password.
        Some((user, password)) => {
            (Some(decode(user)).filter(|user| !user.is_empty()), Some(decode(password)))
        }
        None => (None, None),
    };
    Ok(Login { target: parse_target(address)?, user, password, tls })
}

/// Refuses a path, a query and a fragment. The path `/0` means the same as none.
fn refuse_tail(tail: &str) -> Result<(), String> {
    if tail.contains('@') {
        return Err("the address has an @ after a / or ?. In a user or password, write / as %2F \
                    and ? as %3F"
            .to_owned());
    }
    let (tail, fragment) = tail.split_once('#').map_or((tail, None), |(a, b)| (a, Some(b)));
    let (path, query) = tail.split_once('?').unwrap_or((tail, ""));
    let mut problems = Vec::new();
    if !matches!(path, "" | "/" | "/0") {
        problems.push(format!(
            "the path '{}' of the address is not supported: all databases are used, and --pattern \
             selects keys",
            path.escape_debug()
        ));
    }
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        let name = parameter.split('=').next().unwrap_or_default();
        let hint = match name.to_ascii_lowercase().as_str() {
            "ssl" | "tls" => ": for TLS, begin the address with rediss://",
            "user" | "username" | "password" => ": write redis://USER:PASSWORD@HOST",
            _ => "",
        };
        let name = name.escape_debug();
        problems.push(format!("the parameter '{name}' of the address is not supported{hint}"));
    }
    if let Some(fragment) = fragment {
        let fragment = fragment.escape_debug();
        problems.push(format!("the fragment '#{fragment}' of the address is not supported"));
    }
    if problems.is_empty() { Ok(()) } else { Err(problems.join("\n")) }
}

/// Parses `HOST[:PORT]`, where an IPv6 address is in brackets.
fn parse_target(address: &str) -> Result<ServerAddress, String> {
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
        _ => (address, None),
    };
    let port = port.map_or(Some(Config::default().port), |digits| {
        let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
        digits.parse().ok().filter(|port| is_number && *port > 0)
    });
    let port = port.ok_or("the port of the address has to be a number from 1 to 65535")?;
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    if bare.split('%').next().is_some_and(|ip| ip.parse::<Ipv6Addr>().is_ok()) {
        // A percent sign begins the zone here.
        return Ok(ServerAddress::Tcp { host: bare.replacen("%25", "%", 1), port });
    }
    let decoded = percent_decode_str(host).decode_utf8_lossy();
    let is_of_name = |char: char| char.is_ascii_alphanumeric() || ".-_".contains(char);
    match decoded.chars().find(|char| !is_of_name(*char)) {
        Some(char) => Err(format!("the host of the address has the character {char:?}")),
        None if decoded.is_empty() => Err(WRONG.to_owned()),
        None => Ok(ServerAddress::Tcp { host: decoded.into_owned(), port }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_those_of_other_clients() {
        let parsed = |url: &str| {
            let login = parse_url(url).expect(url);
            let text =
                |bytes: Option<Vec<u8>>| bytes.map(|bytes| String::from_utf8(bytes).unwrap());
            (login.target.to_string(), text(login.user), text(login.password), login.tls.is_some())
        };
        let plain = |target: &str| (target.to_owned(), None, None, false);
        assert_eq!(parsed("redis://db"), plain("db:6379"));
        assert_eq!(parsed("redis://d%62/"), plain("db:6379"));
        assert_eq!(parsed("redis://db:7000/0"), plain("db:7000"));
        assert_eq!(parsed("valkey://[::1]:7000"), plain("[::1]:7000"));
        assert_eq!(parsed("redis://[::1]"), plain("[::1]:6379"));
        assert_eq!(parsed("redis://[fe80::1%25eth0]"), plain("[fe80::1%eth0]:6379"));
        let secret = |user: Option<&str>, password: &str| {
            ("db:1".to_owned(), user.map(str::to_owned), Some(password.to_owned()), true)
        };
        assert_eq!(parsed("rediss://:a:b%40%2f%C3%A4@db:1"), secret(None, "a:b@/ä"));
        assert_eq!(parsed("rediss://a%6en:a#b @%+1%@db:1"), secret(Some("ann"), "a#b @%+1%"));
    }

    #[test]
    fn what_is_not_used_is_refused_by_name() {
        for (url, named) in [
            ("db:1", "has to be redis://"),
            ("http://db", "has to be redis://"),
            ("redis://", "has to be redis://"),
            ("redis://:1", "has to be redis://"),
            ("redis://db:x", "the port"),
            ("redis://db:0", "the port"),
            ("redis://db:+1", "the port"),
            ("redis://db/3", "the path '/3'"),
            ("redis://db/0/x", "the path '/0/x'"),
            ("redis://db/3?ssl=true", "the parameter 'ssl'"),
            ("redis://db?a=1&db=2", "the parameter 'db'"),
            ("redis://db?password=secret", "the parameter 'password'"),
            ("rediss://db:1#insecure", "the fragment '#insecure'"),
            ("redis://:1/secret@db", "write / as %2F"),
            ("redis://db/0 ", "a space"),
            ("redis://d b", "the character ' '"),
            ("redis://db%20", "the character ' '"),
            ("redis://a:1,b:2", "the character ':'"),
            ("redis://[db]", "the character '['"),
        ] {
            let problem = parse_url(url).expect_err(url);
            assert!(problem.contains(named) && !problem.contains("secret"), "{url}: {problem}");
        }
    }
}
