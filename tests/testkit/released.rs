//! The stored data of all releases, which `tests/fixtures/released/README.md` describes.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the path of a file among the fixtures.
pub fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/released").join(name)
}

/// Unpacks an archive of a release. The test has to be marked with `#[needs("xz")]`.
///
/// # Panics
/// Panics if `tar` fails.
pub fn unpack(release: &str, archive: &str, into: &Path) {
    let archive = path(&format!("{release}/{archive}.tar.xz"));
    let status = Command::new("tar").arg("-xJf").arg(&archive).arg("-C").arg(into).status();
    assert!(status.expect("tar").success(), "{}", archive.display());
}
