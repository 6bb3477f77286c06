//! Encoded invalidation messages of CLIENT TRACKING.

use bytes::Bytes;
use headcount_resp::{Protocol, ReplyWriter};
use std::cell::OnceCell;

/// The channel by which RESP2 clients receive invalidations that are redirected to them.
const CHANNEL: &[u8] = b"__redis__:invalidate";

/// Room for the invalidation of one key with a usual name.
const USUAL_BYTES: usize = 128;

/// An invalidation of keys, encoded at most once per protocol.
pub(crate) struct Invalidation<'n> {
    /// The changed keys; `None` invalidates all keys.
    pub(super) keys: Option<&'n [&'n [u8]]>,
    push: OnceCell<Bytes>,
    message: OnceCell<Bytes>,
}

impl<'n> Invalidation<'n> {
    /// An invalidation of these keys.
    pub(crate) fn of(keys: &'n [&'n [u8]]) -> Invalidation<'n> {
        Invalidation { keys: Some(keys), push: OnceCell::new(), message: OnceCell::new() }
    }

    /// An invalidation of all keys.
    pub(crate) fn of_all() -> Self {
        Invalidation { keys: None, push: OnceCell::new(), message: OnceCell::new() }
    }

    /// The invalidation for RESP3 clients: a push message.
    pub(crate) fn push(&self) -> Bytes {
        let write = || self.written(Protocol::Resp3, 2, &[b"invalidate"]);
        self.push.get_or_init(write).clone()
    }

    /// The invalidation for RESP2 clients that have subscribed to `__redis__:invalidate`.
    pub(crate) fn message(&self) -> Bytes {
        let write = || self.written(Protocol::Resp2, 3, &[b"message", CHANNEL]);
        self.message.get_or_init(write).clone()
    }

    fn written(&self, protocol: Protocol, parts: usize, words: &[&[u8]]) -> Bytes {
        let mut out = Vec::with_capacity(USUAL_BYTES);
        let mut writer = ReplyWriter::new(&mut out, protocol);
        writer.push(parts);
        words.iter().for_each(|word| writer.bulk(word));
        match self.keys {
            Some(keys) => {
                writer.array(keys.len());
                keys.iter().for_each(|key| writer.bulk(key));
            }
            None => writer.null(),
        }
        out.into()
    }
}

/// The message that tells a RESP3 client that its invalidations are no longer delivered, because
/// the client with the id `redirect`, which received them, has disconnected.
pub(crate) fn broken(redirect: u64) -> Bytes {
    let mut out = Vec::new();
    let mut writer = ReplyWriter::new(&mut out, Protocol::Resp3);
    writer.push(2);
    writer.bulk(b"tracking-redir-broken");
    writer.integer(redirect.cast_signed());
    out.into()
}
