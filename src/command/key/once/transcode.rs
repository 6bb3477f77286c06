//! Converts a stored reply between RESP2 and RESP3.

use headcount_resp::{Protocol, ReplyToken, ReplyWriter};
use std::borrow::Cow;

/// Converts `reply` from one protocol to the other, token by token.
pub(crate) fn transcode(reply: &[u8], from: Protocol, to: Protocol) -> Cow<'_, [u8]> {
    if from == to {
        return Cow::Borrowed(reply);
    }
    let mut out = Vec::with_capacity(reply.len());
    let (mut writer, mut rest) = (ReplyWriter::new(&mut out, to), reply);
    while let Ok((token, after)) = ReplyToken::split(rest) {
        match token {
            ReplyToken::Null | ReplyToken::NullBulk | ReplyToken::NullArray => writer.null(),
            ReplyToken::Set(len) => writer.set(len),
            ReplyToken::Push(len) => writer.push(len),
            ReplyToken::Map(pairs) => writer.map(pairs),
            ReplyToken::Boolean(value) => writer.boolean(value),
            // Only RESP3 has these types, so `to` is RESP2.
            ReplyToken::Double(text)
            | ReplyToken::BigNumber(text)
            | ReplyToken::Verbatim { text, .. } => writer.bulk(text),
            _ => writer.raw(&rest[..rest.len() - after.len()]),
        }
        rest = after;
    }
    writer.raw(rest);
    Cow::Owned(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    type Write = fn(&mut ReplyWriter<'_>);

    /// Each reply must be converted to exactly what the writer of the other protocol produces.
    #[test]
    fn replies_are_as_the_other_protocol_writes_them() {
        let replies: &[Write] = &[
            |reply| reply.integer(-7),
            |reply| reply.ok(),
            |reply| reply.bulk(b"a\r\n:1\r\n"),
            |reply| reply.null(),
            |reply| reply.double(1.5),
            |reply| reply.boolean(true),
            |reply| reply.verbatim(b"txt", b"text"),
            |reply| {
                reply.set(2);
                reply.bulk(b"");
                reply.null();
            },
            |reply| {
                reply.map(1);
                reply.bulk(b"$3");
                reply.array(0);
            },
        ];
        for write in replies {
            let written = |protocol| {
                let mut out = Vec::new();
                write(&mut ReplyWriter::new(&mut out, protocol));
                out
            };
            let (old, new) = (written(Protocol::Resp2), written(Protocol::Resp3));
            let shown = String::from_utf8_lossy(&new);
            assert_eq!(transcode(&new, Protocol::Resp3, Protocol::Resp2), old, "{shown:?}");
            assert_eq!(transcode(&old, Protocol::Resp2, Protocol::Resp2), old);
        }
        let newer = transcode(b"*2\r\n$-1\r\n*-1\r\n", Protocol::Resp2, Protocol::Resp3);
        assert_eq!(*newer, *b"*2\r\n_\r\n_\r\n");
    }
}
