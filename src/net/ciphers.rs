//! Selects cipher suites of TLS 1.2 by a list in OpenSSL's syntax (`tls-ciphers`).
//!
//! A word of the list adds the suites that have all of its keywords, as `ECDHE+AESGCM` does. After
//! `-` it removes them, after `!` it removes them for good, and after `+` it moves them to the end.
//! As in OpenSSL, an unknown keyword matches no suite.

use rustls::{CipherSuite, SupportedCipherSuite};

/// The keywords that all supported suites have.
const COMMON: &str = "ALL DEFAULT HIGH TLSv1.2 ECDHE EECDH kECDHE kEECDH ECDH";

/// Returns OpenSSL's name of a suite, and the keywords that only some suites have.
fn keywords(suite: CipherSuite) -> &'static str {
    match suite {
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384 => {
            "ECDHE-ECDSA-AES256-GCM-SHA384 ECDSA aECDSA AES AESGCM AES256 FIPS"
        }
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 => {
            "ECDHE-ECDSA-AES128-GCM-SHA256 ECDSA aECDSA AES AESGCM AES128 FIPS"
        }
        CipherSuite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256 => {
            "ECDHE-ECDSA-CHACHA20-POLY1305 ECDSA aECDSA CHACHA20"
        }
        CipherSuite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 => {
            "ECDHE-RSA-AES256-GCM-SHA384 aRSA AES AESGCM AES256 FIPS"
        }
        CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 => {
            "ECDHE-RSA-AES128-GCM-SHA256 aRSA AES AESGCM AES128 FIPS"
        }
        CipherSuite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256 => {
            "ECDHE-RSA-CHACHA20-POLY1305 aRSA CHACHA20"
        }
        _ => "",
    }
}

fn matches(word: &str, suite: &SupportedCipherSuite) -> bool {
    let known = COMMON.split(' ').chain(keywords(suite.suite()).split_whitespace());
    word.split('+').all(|keyword| known.clone().any(|it| it == keyword))
}

/// Returns those of `suites` that the list selects, in its order.
///
/// # Errors
/// Returns a word that cannot be honoured: a security level above 2 also restricts certificates.
pub(crate) fn select(
    list: &str,
    mut suites: Vec<SupportedCipherSuite>,
) -> Result<Vec<SupportedCipherSuite>, &str> {
    let mut chosen: Vec<SupportedCipherSuite> = Vec::new();
    for word in list.split([':', ',', ' ', ';']).flat_map(split_commands) {
        match word.split_at_checked(1) {
            Some(("@", "STRENGTH")) => chosen.sort_by_key(|suite| matches("AES128", suite)),
            Some(("@", "SECLEVEL=0" | "SECLEVEL=1" | "SECLEVEL=2")) => {}
            Some(("@", _)) => return Err(word),
            Some(("+", word)) => chosen.sort_by_key(|suite| matches(word, suite)),
            Some(("-", word)) => chosen.retain(|suite| !matches(word, suite)),
            Some(("!", word)) => {
                chosen.retain(|suite| !matches(word, suite));
                suites.retain(|suite| !matches(word, suite));
            }
            _ => {
                let new = suites.iter().filter(|it| matches(word, it) && !chosen.contains(it));
                chosen.extend(new.copied().collect::<Vec<_>>());
            }
        }
    }
    Ok(chosen)
}

/// Splits `DEFAULT@SECLEVEL=2`, in which the command needs no separator.
fn split_commands(word: &str) -> [&str; 2] {
    word.split_at(word.find('@').unwrap_or(word.len())).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::crypto::aws_lc_rs::ALL_CIPHER_SUITES;

    /// The expected suites are the supported ones among those that `openssl ciphers` prints.
    #[test]
    fn lists_select_what_they_select_in_openssl() {
        let selected = |list| {
            let all = ALL_CIPHER_SUITES.iter().filter(|suite| suite.tls13().is_none());
            let chosen = select(list, all.copied().collect())?;
            let names = chosen.iter().filter_map(|it| keywords(it.suite()).split(' ').next());
            Ok(names.collect::<Vec<_>>())
        };
        let (aes, chacha) = ("ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-RSA-CHACHA20-POLY1305");
        assert_eq!(selected("DEFAULT:!MEDIUM").map(|it| it.len()), Ok(6));
        assert_eq!(selected("HIGH:!aNULL:!ECDSA:!AES128:AES128"), Ok(vec![aes, chacha]));
        assert_eq!(selected("aRSA+AES256,aRSA+CHACHA20 +AES"), Ok(vec![chacha, aes]));
        assert_eq!(selected("ALL:-ALL:ECDHE-RSA-AES256-GCM-SHA384@SECLEVEL=2"), Ok(vec![aes]));
        assert_eq!(selected("AES256-SHA:RSA:SHA256"), Ok(vec![]));
        assert_eq!(selected("DEFAULT@SECLEVEL=4"), Err("@SECLEVEL=4"));
    }
}
