//! Compares the value of a key with an expected one, as SET and DELEX do.

use xxhash_rust::xxh3::xxh3_64;

/// The number of hexadecimal digits of a [`digest`].
pub(crate) const DIGEST_DIGITS: usize = 16;

/// Returns the digest of a value as DIGEST replies with it: its XXH3 hash, as in Redis 8.4.
pub fn digest(value: &[u8]) -> String {
    format!("{:016x}", xxh3_64(value))
}

/// How a value has to relate to the expected one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Relation {
    /// IFEQ: both are equal.
    Equal,
    /// IFNE: they differ.
    Unequal,
    /// IFDEQ: the digest of the value is the expected one.
    DigestEqual,
    /// IFDNE: the digest of the value is another one.
    DigestUnequal,
}

impl Relation {
    /// Returns the relation that an option of SET or DELEX names, in any letter case.
    pub fn named(option: &[u8]) -> Option<Relation> {
        const NAMES: [(&[u8], Relation); 4] = [
            (b"IFEQ", Relation::Equal),
            (b"IFNE", Relation::Unequal),
            (b"IFDEQ", Relation::DigestEqual),
            (b"IFDNE", Relation::DigestUnequal),
        ];
        let found = NAMES.into_iter().find(|(name, _)| option.eq_ignore_ascii_case(name));
        found.map(|(_, relation)| relation)
    }
}

/// A condition on the value of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Comparison<T> {
    pub relation: Relation,
    /// The expected value, or its digest in hexadecimal digits.
    pub expected: T,
}

impl<T: AsRef<[u8]>> Comparison<T> {
    /// Whether the condition can be evaluated: a digest must have [`DIGEST_DIGITS`] characters. As
    /// in Redis, these need not be hexadecimal digits; such a digest equals no other.
    pub fn is_valid(&self) -> bool {
        match self.relation {
            Relation::Equal | Relation::Unequal => true,
            Relation::DigestEqual | Relation::DigestUnequal => {
                self.expected.as_ref().len() == DIGEST_DIGITS
            }
        }
    }

    /// Whether the value meets the condition. `None` is a missing key, which differs from every
    /// value.
    pub fn holds(&self, value: Option<&[u8]>) -> bool {
        let expected = self.expected.as_ref();
        let has_digest = |value: &[u8]| digest(value).as_bytes().eq_ignore_ascii_case(expected);
        match self.relation {
            Relation::Equal => value == Some(expected),
            Relation::Unequal => value != Some(expected),
            Relation::DigestEqual => value.is_some_and(has_digest),
            Relation::DigestUnequal => !value.is_some_and(has_digest),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The digest of `hello` according to the tests of Redis's clients.
    const HELLO: &str = "9555e8555c62dcfd";

    fn holds(option: &str, expected: &str, value: Option<&str>) -> bool {
        let relation = Relation::named(option.as_bytes()).expect("an option");
        Comparison { relation, expected }.holds(value.map(str::as_bytes))
    }

    #[test]
    fn digests_are_those_of_redis() {
        assert_eq!(digest(b"hello"), HELLO);
        assert_eq!(digest(b"").len(), DIGEST_DIGITS);
    }

    #[test]
    fn values_and_digests_are_compared() {
        for (equal, unequal, expected) in [
            ("IFEQ", "ifne", "hello"),
            ("ifdeq", "IfDne", HELLO),
            ("IFDEQ", "IFDNE", "9555E8555C62DCFD"),
        ] {
            for (value, is_equal) in [(Some("hello"), true), (Some("Hello"), false), (None, false)]
            {
                assert_eq!(holds(equal, expected, value), is_equal, "{equal} {value:?}");
                assert_eq!(holds(unequal, expected, value), !is_equal, "{unequal} {value:?}");
            }
        }
    }

    #[test]
    fn a_digest_has_a_fixed_length() {
        let is_valid = |relation, expected: &str| Comparison { relation, expected }.is_valid();
        assert!(is_valid(Relation::Equal, "") && is_valid(Relation::DigestEqual, HELLO));
        assert!(!is_valid(Relation::DigestUnequal, "9555") && !is_valid(Relation::DigestEqual, ""));
    }
}
