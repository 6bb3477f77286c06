//! Finds where replies end, so that they can be forwarded without being decoded.

use headcount_base::number::parse_i64;

/// Finds the end of a reply that arrives in pieces.
#[derive(Clone, Copy, Debug)]
pub struct ReplyScanner {
    /// Length of what was read so far.
    at: usize,
    /// Number of values that are still missing.
    missing: u64,
}

impl Default for ReplyScanner {
    fn default() -> ReplyScanner {
        ReplyScanner { at: 0, missing: 1 }
    }
}

impl ReplyScanner {
    /// Returns the length of the reply at the start of `bytes`; `None` if it is incomplete. The
    /// next call then has to begin with the same bytes.
    pub fn find_end(&mut self, bytes: &[u8]) -> Option<usize> {
        while self.missing > 0 {
            let rest = bytes.get(self.at..)?;
            let line = memchr::memchr(b'\n', rest)? + 1;
            let number = rest.get(1..line.saturating_sub(2)).and_then(parse_i64);
            let length = number.and_then(|number| u64::try_from(number).ok());
            let (behind, inside) = match (rest.first(), length) {
                // The text and its line end.
                (Some(b'$' | b'=' | b'!'), Some(length)) => (length + 2, 0),
                (Some(b'*' | b'~' | b'>'), Some(length)) => (0, length),
                (Some(b'%'), Some(pairs)) => (0, pairs.saturating_mul(2)),
                // Attributes precede the value that they describe.
                (Some(b'|'), Some(pairs)) => (0, pairs.saturating_mul(2).saturating_add(1)),
                _ => (0, 0),
            };
            let end = self.at.checked_add(line)?.checked_add(usize::try_from(behind).ok()?)?;
            if end > bytes.len() {
                return None;
            }
            self.at = end;
            self.missing = (self.missing - 1).saturating_add(inside);
        }
        Some(self.at)
    }
}

/// The replies in an array, each as it was encoded; none if the reply is not an array.
pub fn items(reply: &[u8]) -> impl Iterator<Item = &[u8]> {
    let line = memchr::memchr(b'\n', reply).map_or(reply.len(), |end| end + 1);
    let mut rest = match reply.first() {
        Some(b'*' | b'~') => reply.get(line..).unwrap_or_default(),
        _ => &[],
    };
    std::iter::from_fn(move || {
        let (item, behind) = rest.split_at_checked(ReplyScanner::default().find_end(rest)?)?;
        rest = behind;
        Some(item)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPLIES: [&str; 12] = [
        "+OK\r\n",
        "-ERR no\r\n",
        ":-7\r\n",
        "$0\r\n\r\n",
        "$4\r\na\r\nb\r\n",
        "$-1\r\n",
        "*-1\r\n",
        "*0\r\n",
        "*2\r\n*1\r\n:1\r\n$1\r\nx\r\n",
        "%1\r\n+a\r\n~2\r\n:1\r\n:2\r\n",
        "|1\r\n+ttl\r\n:3\r\n:9\r\n",
        "=7\r\ntxt:abc\r\n",
    ];

    #[test]
    fn every_reply_ends_where_the_next_one_begins() {
        for reply in REPLIES {
            let bytes = format!("{reply}+next\r\n");
            let mut scanner = ReplyScanner::default();
            for end in 0..reply.len() {
                assert_eq!(scanner.find_end(&bytes.as_bytes()[..end]), None, "{reply:?} {end}");
            }
            assert_eq!(scanner.find_end(bytes.as_bytes()), Some(reply.len()), "{reply:?}");
        }
    }

    #[test]
    fn an_array_is_taken_apart() {
        let all = format!("*{}\r\n{}", REPLIES.len(), REPLIES.concat());
        assert!(items(all.as_bytes()).eq(REPLIES.iter().map(|reply| reply.as_bytes())));
        assert_eq!(items(b"-ERR no\r\n").count(), 0);
        assert_eq!(items(b"*-1\r\n").count(), 0);
    }
}
