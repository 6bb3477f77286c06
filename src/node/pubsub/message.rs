//! Encoding of published messages for subscribers.

use bytes::Bytes;
use headcount_resp::{Protocol, ReplyWriter};
use smallvec::SmallVec;

/// The room that [`ReplyWriter::bulk`] wants besides the string itself.
const FRAMING_BYTES: usize = 25;

/// A published message, encoded at most once per protocol.
pub(crate) struct Encoded<'m> {
    parts: SmallVec<&'m [u8], 4>,
    resp2: Option<Bytes>,
    resp3: Option<Bytes>,
}

impl<'m> Encoded<'m> {
    /// A message for subscribers of a channel; `kind` is `message` or `smessage`.
    pub(crate) fn message(kind: &'m str, channel: &'m [u8], payload: &'m [u8]) -> Encoded<'m> {
        Encoded::new(SmallVec::from([kind.as_bytes(), channel, payload]))
    }

    /// A message for subscribers of a pattern.
    pub(crate) fn of_pattern(
        pattern: &'m [u8],
        channel: &'m [u8],
        payload: &'m [u8],
    ) -> Encoded<'m> {
        Encoded::new(SmallVec::from([&b"pmessage"[..], pattern, channel, payload]))
    }

    fn new(parts: SmallVec<&'m [u8], 4>) -> Encoded<'m> {
        Encoded { parts, resp2: None, resp3: None }
    }

    /// The message as encoded for `protocol`.
    pub(crate) fn of(&mut self, protocol: Protocol) -> Bytes {
        let written = match protocol {
            Protocol::Resp2 => &mut self.resp2,
            Protocol::Resp3 => &mut self.resp3,
        };
        let parts = &self.parts;
        written.get_or_insert_with(|| write(parts, protocol)).clone()
    }
}

fn write(parts: &[&[u8]], protocol: Protocol) -> Bytes {
    let mut out = Vec::with_capacity(parts.iter().map(|part| part.len() + FRAMING_BYTES).sum());
    let mut writer = ReplyWriter::new(&mut out, protocol);
    writer.push(parts.len());
    parts.iter().for_each(|part| writer.bulk(part));
    out.into()
}
