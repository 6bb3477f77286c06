//! Reads `requirepass-file` and `cluster-secret-file`, at the start and for CONFIG SET.

use headcount_config::{Config, Secret};
use headcount_system as system;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// Length above which a file was named by mistake.
const FILE_BYTES_MAX: u64 = 64 << 10;

/// Sets a secret from its file, if the configuration names one. The path becomes absolute, because
/// the server changes its working directory.
///
/// # Errors
/// Returns why the file cannot be used.
pub fn read_file(secret: Secret, config: &mut Config) -> Result<(), String> {
    let Some(path) = secret.file(config).map(Path::to_owned) else { return Ok(()) };
    let unusable = |reason: &str| format!("cannot use {}: {reason}", path.display());
    let unreadable = |error: io::Error| unusable(&system::error_text(&error));
    let mut text = Vec::new();
    let file = File::open(&path).map_err(unreadable)?;
    if file.take(FILE_BYTES_MAX).read_to_end(&mut text).map_err(unreadable)? as u64
        == FILE_BYTES_MAX
    {
        return Err(unusable("the file is too long for a secret"));
    }
    secret.load(config, std::path::absolute(&path).map_err(unreadable)?, text).map_err(unusable)
}
