//! Options of subcommands that select a server and a user.

use super::target::{Target, TargetOptions};
use headcount_net::ClientTls;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

/// A server and the credentials for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    pub target: Target,
    pub user: Option<Vec<u8>>,
    pub password: Option<Vec<u8>>,
    /// How to connect by TLS; `None` for no TLS.
    pub tls: Option<ClientTls>,
}

/// The options `[--host HOST] [--port PORT | --socket PATH] [--user NAME] [--pass PASSWORD]` parsed
/// so far, and those of redis-cli for TLS.
#[derive(Debug, Default)]
pub struct LoginOptions {
    target: TargetOptions,
    user: Option<Vec<u8>>,
    password: Option<Vec<u8>>,
    uses_tls: bool,
    tls: ClientTls,
}

impl LoginOptions {
    /// Parses an option that has no value. Returns `false` if the option is not one of these.
    pub fn take_switch(&mut self, option: &[u8]) -> bool {
        match option {
            b"--tls" => self.uses_tls = true,
            b"--insecure" => self.tls.is_insecure = true,
            _ => return false,
        }
        true
    }

    /// Parses an option with its value. Returns `false` if the option is not one of these.
    ///
    /// # Errors
    /// Returns an error message if the value is invalid.
    pub fn take(&mut self, option: &[u8], value: &[u8]) -> Result<bool, String> {
        match option {
            _ if take_tls(&mut self.tls, option, b"--", value) => {}
            b"--user" => self.user = Some(value.to_vec()),
            b"--pass" => self.password = Some(value.to_vec()),
            _ => return self.target.take(option, value),
        }
        Ok(true)
    }

    /// Returns the complete login.
    ///
    /// # Errors
    /// Returns an error message if the options contradict each other.
    pub fn login(self) -> Result<Login, String> {
        let LoginOptions { target, user, password, uses_tls, tls } = self;
        if user.is_some() && password.is_none() {
            return Err("--user needs --pass".to_owned());
        }
        if !uses_tls && tls != ClientTls::default() {
            return Err("--cacert, --cert and the like need --tls".to_owned());
        }
        if tls.is_insecure && (tls.ca_cert_file.is_some() || tls.ca_cert_dir.is_some()) {
            return Err("--insecure cannot be combined with --cacert or --cacertdir".to_owned());
        }
        let target = target.target()?;
        if uses_tls && matches!(target, Target::Unix(_)) {
            return Err("--tls cannot be combined with --socket".to_owned());
        }
        Ok(Login { target, user, password, tls: uses_tls.then_some(tls) })
    }
}

/// Parses an option for TLS with its value. The option is one of redis-cli's after `prefix`, which
/// replaces the dashes. Returns `false` if it is another option.
pub fn take_tls(tls: &mut ClientTls, option: &[u8], prefix: &[u8], value: &[u8]) -> bool {
    let path = || Some(PathBuf::from(OsStr::from_bytes(value)));
    match option.strip_prefix(prefix) {
        Some(b"cacert") => tls.ca_cert_file = path(),
        Some(b"cacertdir") => tls.ca_cert_dir = path(),
        Some(b"cert") => tls.cert_file = path(),
        Some(b"key") => tls.key_file = path(),
        Some(b"sni") => tls.name = Some(String::from_utf8_lossy(value).into_owned()),
        _ => return false,
    }
    true
}
