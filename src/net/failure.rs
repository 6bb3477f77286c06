//! Describes why a connection failed.

use rustls::{AlertDescription as Alert, CertificateError as Invalid, Error};
use std::io;

/// The text of an error on a connection. Rustls's own text about the dates of a certificate has the
/// present time, so that each attempt would seem to fail for a new reason.
pub fn failure_text(error: &io::Error) -> String {
    let text = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(Error::InvalidCertificate(Invalid::Expired | Invalid::ExpiredContext { .. })) => {
            "its certificate has expired"
        }
        Some(Error::InvalidCertificate(
            Invalid::NotValidYet | Invalid::NotValidYetContext { .. },
        )) => "its certificate is not valid yet, by the clock of this machine",
        Some(Error::AlertReceived(Alert::CertificateExpired)) => {
            "it says that the certificate of this side has expired"
        }
        _ => return error.to_string(),
    };
    text.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::pki_types::UnixTime;
    use std::time::Duration;

    #[test]
    fn an_expired_certificate_is_always_told_in_the_same_words() {
        let at = |second| UnixTime::since_unix_epoch(Duration::from_secs(second));
        let expired = |second| Invalid::ExpiredContext { time: at(second), not_after: at(100) };
        let text = |second| failure_text(&io::Error::other(Error::from(expired(second))));
        assert_eq!(text(101), "its certificate has expired");
        assert_eq!(text(102), text(101));
    }
}
