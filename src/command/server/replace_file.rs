//! Replaces a configuration file, for CONFIG REWRITE and ACL SAVE.

use headcount_system as system;
use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

/// Replaces a file atomically, so that there is a complete file even after a crash. The new one has
/// the old one's permissions up to mode 0640, because it may contain passwords.
pub(crate) fn replace_file(path: &Path, text: &[u8]) -> io::Result<()> {
    let mut temporary = OsString::from(path);
    // Another client may replace the file at the same time.
    temporary.push(format!(".rewrite-{:016x}", rand::random::<u64>()));
    let temporary = Path::new(&temporary);
    let written = write_durably(temporary, path, text)
        .and_then(|()| fs::rename(temporary, path))
        .and_then(|()| File::open(folder_of(path))?.sync_all());
    if written.is_err() {
        // The temporary file is useless now, and failing to remove it would not be worth reporting.
        let _ = fs::remove_file(temporary);
    }
    written
}

fn write_durably(path: &Path, like: &Path, text: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    if let Ok(old) = fs::metadata(like) {
        file.set_permissions(Permissions::from_mode(old.mode() & 0o640))?;
    }
    file.write_all(text)?;
    file.sync_all()
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Describes why a file was not replaced, and what its administrator can do.
pub(crate) fn failure(path: &Path, error: &io::Error) -> String {
    let (reason, folder) = (system::error_text(error), folder_of(path).display());
    match error.kind() {
        io::ErrorKind::PermissionDenied => format!(
            "{reason}. The server replaces the file, so its user has to be able to write to the directory {folder}: \
             `chgrp GROUP {folder} && chmod g+w {folder}` with the user's group"
        ),
        io::ErrorKind::ReadOnlyFilesystem => format!(
            "{reason}. The server replaces the file in {folder}. If systemd makes that read-only, add \
             ReadWritePaths={folder} to the service"
        ),
        io::ErrorKind::ResourceBusy => format!(
            "{reason}. The server replaces the file, which is impossible if it is mounted on its own: mount its \
             directory instead"
        ),
        _ => reason,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_says_what_to_do() {
        let told = |kind: io::ErrorKind| failure(Path::new("/etc/hc/hc.conf"), &kind.into());
        assert!(told(io::ErrorKind::PermissionDenied).contains("chmod g+w /etc/hc"));
        assert!(told(io::ErrorKind::ReadOnlyFilesystem).contains("ReadWritePaths=/etc/hc"));
        assert!(told(io::ErrorKind::ResourceBusy).contains("mount its directory"));
    }
}
