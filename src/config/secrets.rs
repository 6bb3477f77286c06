//! The password of the default user and the secret of the cluster, which may come from files.
//!
//! Of a secret and its file, the one that is set last counts. A secret that has come from a file
//! has no line of its own in the configuration, so CONFIG REWRITE does not copy it.

use super::plain_text;
use super::settings::Config;
use std::path::{Path, PathBuf};

/// A directive whose value may be in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Secret {
    Password,
    Cluster,
}

impl Secret {
    pub const ALL: [Secret; 2] = [Secret::Password, Secret::Cluster];

    /// The directive that has the secret itself.
    pub(crate) fn directive(self) -> &'static str {
        match self {
            Secret::Password => "requirepass",
            Secret::Cluster => "cluster-secret",
        }
    }

    /// The directive that names the file.
    pub fn file_directive(self) -> &'static str {
        match self {
            Secret::Password => "requirepass-file",
            Secret::Cluster => "cluster-secret-file",
        }
    }

    /// The file from which the secret comes, if there is one.
    pub fn file(self, config: &Config) -> Option<&Path> {
        match self {
            Secret::Password => config.users.password_file.as_deref(),
            Secret::Cluster => config.cluster_member.secret_file.as_deref(),
        }
    }

    /// Takes the secret from the contents of its file, which is known by `path` from now on. The
    /// encoding, the line ends and blanks around the secret make no difference.
    ///
    /// # Errors
    /// Fails unless the file has one line. An empty file must not turn the secret off.
    pub fn load(
        self,
        config: &mut Config,
        path: PathBuf,
        file: Vec<u8>,
    ) -> Result<(), &'static str> {
        let text = plain_text(file);
        let line =
            Some(text.trim_ascii()).filter(|it| !it.is_empty()).ok_or("the file is empty")?;
        if line.iter().any(|byte| b"\r\n".contains(byte)) {
            return Err("the file has more than one line");
        }
        self.set(config, line).map_err(|_| "the file must have text (UTF-8)")?;
        *self.file_mut(config) = Some(path);
        Ok(())
    }

    pub(crate) fn get(self, config: &Config) -> Vec<u8> {
        match self {
            Secret::Password => config.requirepass.clone().unwrap_or_default(),
            Secret::Cluster => config.cluster_secret.clone().into(),
        }
    }

    /// Sets the secret itself. If that changes it, it no longer comes from a file.
    pub(crate) fn set(self, config: &mut Config, value: &[u8]) -> Result<(), &'static str> {
        if self.get(config) == value {
            return Ok(());
        }
        match self {
            Secret::Password => config.requirepass = (!value.is_empty()).then(|| value.to_vec()),
            Secret::Cluster => {
                let text =
                    std::str::from_utf8(value).map_err(|_| "argument must be text (UTF-8)")?;
                text.clone_into(&mut config.cluster_secret);
            }
        }
        *self.file_mut(config) = None;
        Ok(())
    }

    /// Names the file, which replaces an earlier secret once it has been read.
    pub(crate) fn set_file(self, config: &mut Config, path: PathBuf) -> Result<(), &'static str> {
        let path = (!path.as_os_str().is_empty()).then_some(path);
        if path.is_some() {
            self.set(config, b"")?;
        }
        *self.file_mut(config) = path;
        Ok(())
    }

    fn file_mut(self, config: &mut Config) -> &mut Option<PathBuf> {
        match self {
            Secret::Password => &mut config.users.password_file,
            Secret::Cluster => &mut config.cluster_member.secret_file,
        }
    }
}
