//! Errors that have no `ErrorKind`, and whose numbers differ between systems.

use rustix::io::Errno;
use std::io::{self, ErrorKind};

/// The system's text for an error, without the number that Rust appends.
pub fn error_text(error: &io::Error) -> String {
    let text = error.to_string();
    match error.raw_os_error() {
        Some(number) => text.trim_end_matches(&format!(" (os error {number})")).to_owned(),
        None => text,
    }
}

/// Whether listening failed because the machine lacks the address, or its version of IP.
pub fn is_address_absent(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::AddrNotAvailable | ErrorKind::Unsupported)
        || Errno::from_io_error(error) == Some(Errno::AFNOSUPPORT)
}

/// Whether accepting failed because file descriptors or memory are exhausted. The caller has to
/// pause before it accepts again, or it would spin.
pub fn is_exhausted(error: &io::Error) -> bool {
    let number = Errno::from_io_error(error);
    matches!(number, Some(Errno::NFILE | Errno::MFILE | Errno::NOBUFS | Errno::NOMEM))
}
