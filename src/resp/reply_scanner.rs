//! Finds where replies end, so that they can be forwarded without being decoded.

use super::ReplyToken;

/// Finds the end of each reply in a stream that arrives in pieces.
#[derive(Clone, Copy, Debug)]
pub struct ReplyScanner {
    /// Length of the complete tokens of the current reply.
    scanned_len: usize,
    /// Number of values that the current reply still lacks.
    missing: usize,
}

impl Default for ReplyScanner {
    fn default() -> ReplyScanner {
        ReplyScanner { scanned_len: 0, missing: 1 }
    }
}

impl ReplyScanner {
    /// Returns the length of the reply at the start of `bytes`, and resets the scanner for the next
    /// reply. Returns `None` if the reply is incomplete; the next call then has to begin with the
    /// same bytes.
    pub fn find_end(&mut self, bytes: &[u8]) -> Option<usize> {
        let (mut rest, mut missing) = (bytes.get(self.scanned_len..)?, self.missing);
        while missing > 0 {
            let Ok((token, after)) = ReplyToken::split(rest) else {
                *self = ReplyScanner { scanned_len: bytes.len() - rest.len(), missing };
                return None;
            };
            let is_value = !matches!(token, ReplyToken::Attributes(_));
            missing = (missing - usize::from(is_value)).saturating_add(token.element_count());
            rest = after;
        }
        *self = ReplyScanner::default();
        Some(bytes.len() - rest.len())
    }
}

/// Returns the encoded elements of an array or set. Any other reply has none.
pub fn items(reply: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = match ReplyToken::split(reply) {
        Ok((ReplyToken::Array(_) | ReplyToken::Set(_), elements)) => elements,
        _ => &[],
    };
    std::iter::from_fn(move || {
        let (item, after) = rest.split_at_checked(ReplyScanner::default().find_end(rest)?)?;
        rest = after;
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
