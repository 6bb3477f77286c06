//! Replies that describe all commands. The table does not change while the server runs, and many
//! clients ask for it on each connection, so these replies are encoded only once.

use headcount_resp::{Protocol, ReplyWriter};
use std::sync::OnceLock;

/// A reply that is always the same in each version of the protocol.
pub(super) struct FixedReply {
    encode: fn(&mut ReplyWriter<'_>),
    resp2: OnceLock<Box<[u8]>>,
    resp3: OnceLock<Box<[u8]>>,
}

impl FixedReply {
    pub(super) const fn new(encode: fn(&mut ReplyWriter<'_>)) -> FixedReply {
        FixedReply { encode, resp2: OnceLock::new(), resp3: OnceLock::new() }
    }

    pub(super) fn write(&self, reply: &mut ReplyWriter<'_>) {
        let protocol = reply.protocol();
        let encoded = match protocol {
            Protocol::Resp2 => &self.resp2,
            Protocol::Resp3 => &self.resp3,
        };
        reply.written(encoded.get_or_init(|| {
            let mut bytes = Vec::new();
            (self.encode)(&mut ReplyWriter::new(&mut bytes, protocol));
            bytes.into()
        }));
    }
}
