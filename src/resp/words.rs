//! Owned arguments, for requests that outlive the connection's read buffer.

use super::Span;

/// The arguments of a request, copied into one buffer.
#[derive(Debug)]
pub struct Words {
    bytes: Box<[u8]>,
    spans: Box<[Span]>,
}

impl Words {
    /// Copies the arguments. Their total length must fit into 32 bits, as that of a parsed request
    /// does.
    pub fn new<'w>(words: impl Iterator<Item = &'w [u8]>) -> Words {
        let (mut bytes, mut spans) = (Vec::new(), Vec::new());
        for word in words {
            spans.push(Span::of(bytes.len(), word.len()));
            bytes.extend_from_slice(word);
        }
        Words { bytes: bytes.into(), spans: spans.into() }
    }

    /// Returns the buffer and the positions of the arguments in it.
    pub fn parts(&self) -> (&[u8], &[Span]) {
        (&self.bytes, &self.spans)
    }
}
