//! Keeps repeated errors out of the log: a peer that cannot be reached is dialled again and again.

use std::collections::BTreeMap;

/// Maximum number of sources whose errors are remembered. Beyond it, all errors count as new again.
const REMEMBERED: usize = 256;

/// The last error of each source, and how often it has occurred in a row.
#[derive(Debug, Default)]
pub(crate) struct RepeatedErrors {
    last: BTreeMap<String, (String, u32)>,
}

impl RepeatedErrors {
    /// Records an error of `source`. Returns how many times in a row this error has occurred.
    pub(crate) fn note(&mut self, source: &str, what: &str) -> u32 {
        if let Some((last, times)) = self.last.get_mut(source)
            && last == what
        {
            *times = times.saturating_add(1);
            return *times;
        }
        if self.last.len() >= REMEMBERED {
            self.last.clear();
        }
        self.last.insert(source.to_owned(), (what.to_owned(), 1));
        1
    }

    /// Records an error that was logged elsewhere, so that it is not logged again.
    pub(crate) fn note_told(&mut self, source: &str, what: &str) {
        self.note(source, what);
        self.last.entry(source.to_owned()).and_modify(|(_, times)| *times = u32::MAX);
    }

    /// Records an error of `source`. Returns true if the previous one was different.
    pub(crate) fn is_new(&mut self, source: &str, what: &str) -> bool {
        self.note(source, what) == 1
    }

    /// How often the last error of `source` has occurred in a row.
    pub(crate) fn times(&self, source: &str) -> u32 {
        self.last.get(source).map_or(0, |(_, times)| *times)
    }

    /// Clears the last error of `source`, because all is well now.
    pub(crate) fn clear(&mut self, source: &str) {
        self.last.remove(source);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_error_is_new_once() {
        let mut repeated_errors = RepeatedErrors::default();
        assert!(repeated_errors.is_new("a", "refused"));
        assert!(!repeated_errors.is_new("a", "refused"));
        assert_eq!((repeated_errors.times("a"), repeated_errors.times("b")), (2, 0));
        assert!(repeated_errors.is_new("b", "refused"));
        assert!(repeated_errors.is_new("a", "timed out"));
        repeated_errors.clear("a");
        assert!(repeated_errors.is_new("a", "timed out"));
        for who in 0..10 * REMEMBERED {
            assert!(repeated_errors.is_new(&who.to_string(), "refused"));
            assert!(repeated_errors.last.len() <= REMEMBERED);
        }
    }
}
