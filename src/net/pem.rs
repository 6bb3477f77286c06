//! Finds the sections of PEM files as leniently as OpenSSL does.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

/// One section of a PEM file.
pub(crate) struct PemSection<'t> {
    /// The kind of contents, such as `RSA PRIVATE KEY`.
    pub(crate) label: &'t str,
    /// The cipher and its initial vector, if the section is encrypted in OpenSSL's traditional way.
    pub(crate) encryption: Option<&'t str>,
    base64: String,
}

impl<'t> PemSection<'t> {
    /// Returns all sections. Text between them is skipped, as are a byte order mark and the line
    /// ends of Windows.
    pub(crate) fn all(text: &'t str) -> impl Iterator<Item = PemSection<'t>> {
        let mut lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
        std::iter::from_fn(move || {
            let label = |line: &'t str| line.strip_prefix("-----BEGIN ")?.strip_suffix("-----");
            let label = lines.find_map(label)?;
            let mut section = PemSection { label, encryption: None, base64: String::new() };
            for line in lines.by_ref().take_while(|line| !line.starts_with("-----END ")) {
                match line.split_once(':') {
                    Some(("DEK-Info", encryption)) => section.encryption = Some(encryption.trim()),
                    Some(_) => {}
                    None => section.base64.push_str(line),
                }
            }
            Some(section)
        })
    }

    pub(crate) fn decode(&self) -> Option<Vec<u8>> {
        BASE64_STANDARD.decode(&self.base64).ok()
    }
}
