//! Passwords, stored only as hashes.

use sha2::{Digest, Sha256};

/// The SHA-256 hash of a password.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Password([u8; 32]);

/// Hides the hash, because not even a password's hash may appear in logs.
impl std::fmt::Debug for Password {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Password")
    }
}

impl Password {
    pub(crate) fn of(password: &[u8]) -> Password {
        Password(Sha256::digest(password).into())
    }

    /// Parses a hash of 64 hexadecimal digits in lower case.
    pub(crate) fn from_hex(text: &[u8]) -> Option<Password> {
        let digit = |byte: u8| match byte {
            b'0'..=b'9' => Some(byte - b'0'),
            b'a'..=b'f' => Some(byte - b'a' + 10),
            _ => None,
        };
        let mut hash = [0; 32];
        let (pairs, rest) = text.as_chunks::<2>();
        if pairs.len() != hash.len() || !rest.is_empty() {
            return None;
        }
        for (byte, [high, low]) in hash.iter_mut().zip(pairs) {
            *byte = digit(*high)? << 4 | digit(*low)?;
        }
        Some(Password(hash))
    }

    pub(crate) fn hex(&self) -> String {
        let digits = self.0.iter().flat_map(|byte| [byte >> 4, byte & 15]);
        digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
    }

    /// Compares two hashes in constant time, so that timing does not reveal how much of them is
    /// equal.
    pub(crate) fn is(&self, other: &Password) -> bool {
        let different = |all: u8, (left, right): (&u8, &u8)| all | (left ^ right);
        std::hint::black_box(self.0.iter().zip(&other.0).fold(0, different)) == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_those_of_redis() {
        let hex = "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b";
        assert_eq!(Password::of(b"secret").hex(), hex);
        let read = Password::from_hex(hex.as_bytes()).expect("it is a hash");
        assert!(read.is(&Password::of(b"secret")) && !read.is(&Password::of(b"Secret")));
        let upper = hex.to_ascii_uppercase();
        for wrong in [&hex[1..], &format!("{hex}0"), &upper, ""] {
            assert!(Password::from_hex(wrong.as_bytes()).is_none(), "{wrong}");
        }
    }
}
