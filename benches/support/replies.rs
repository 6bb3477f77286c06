//! Counts replies in a byte stream, which may be split at any position.

use headcount_resp::ReplyToken;
use std::io;

/// Counts down the replies to a pipeline.
pub struct ReplyCounter {
    /// Number of replies, and elements of the last one, that have not arrived completely.
    missing: usize,
    /// The start of a token whose end has not arrived.
    incomplete: Vec<u8>,
}

impl ReplyCounter {
    pub fn new(missing: usize) -> ReplyCounter {
        ReplyCounter { missing, incomplete: Vec::new() }
    }

    pub fn all_arrived(&self) -> bool {
        self.missing == 0
    }

    /// Processes bytes that have arrived.
    ///
    /// # Errors
    /// Fails if a reply is an error or is invalid.
    pub fn take(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut joined = std::mem::take(&mut self.incomplete);
        if joined.is_empty() {
            self.incomplete = self.count(bytes)?.to_vec();
        } else {
            joined.extend_from_slice(bytes);
            let counted_len = joined.len() - self.count(&joined)?.len();
            joined.drain(..counted_len);
            self.incomplete = joined;
        }
        Ok(())
    }

    /// Counts the complete tokens, and returns the bytes after them.
    fn count<'b>(&mut self, mut bytes: &'b [u8]) -> io::Result<&'b [u8]> {
        while let Ok((token, rest)) = ReplyToken::split(bytes) {
            if matches!(token, ReplyToken::Error(_) | ReplyToken::Invalid) {
                let encoded = bytes[..bytes.len() - rest.len()].trim_ascii_end();
                return Err(io::Error::other(String::from_utf8_lossy(encoded).into_owned()));
            }
            let missing = self.missing.checked_sub(1);
            let missing = missing.ok_or_else(|| io::Error::other("a reply too many"))?;
            (self.missing, bytes) = (missing + token.element_count(), rest);
        }
        Ok(bytes)
    }
}
