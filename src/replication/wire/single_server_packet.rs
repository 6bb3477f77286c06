//! The packets of `single-server-view` (`src/node/single_server`), which the engine does not see.

use super::packet_body::PlainBody;
use headcount_base::UnixMs;
use serde::{Deserialize, Serialize};

/// What one node has queued for another since its last packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SingleServerPacket<'p> {
    /// The sender's token of the pairing; 0 if its `single-server-view` is off.
    pub from: u64,
    /// The receiver's token; 0 if the sender does not know it.
    pub to: u64,
    /// The number of the last message or post that the sender has queued for the receiver.
    pub sequence: u64,
    /// The latest `sequence` of the receiver that the sender has applied.
    pub acknowledged: u64,
    /// Encoded [`SingleServerMessage`]s.
    pub messages: &'p [u8],
    /// Encoded [`Post`](super::Post)s.
    pub posts: &'p [u8],
}

impl PlainBody for SingleServerPacket<'_> {}

/// A change of the sender's state, or something for a client of the receiver. Client ids are
/// cluster-wide.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SingleServerMessage<'m> {
    /// The sender's client ids follow `id_base`. It has served clients since this Unix time, if it
    /// does.
    Identity { id_base: u64, group: &'m str, since_ms: Option<UnixMs> },
    /// How many of the sender's clients have subscribed to a name in the namespace `space`.
    Subscribers { space: u8, name: &'m [u8], count: usize },
    /// The value of `notify-keyspace-events`, and when CONFIG SET has set it.
    EventSetting { stamp_ms: UnixMs, classes: u32 },
    /// A script for the cache.
    Script(&'m [u8]),
    /// SCRIPT FLUSH.
    FlushScripts,
    /// A client of the sender has tracking on. It has prefixes only in BCAST mode.
    Tracker { client: u64, redirect: u64, no_loop: bool, prefixes: Vec<&'m [u8]> },
    /// A client of the sender has turned tracking off.
    TrackerEnded { client: u64 },
    /// The prefixes of the keys that the sender's clients read from the receiver.
    ReadsFrom { prefixes: Vec<&'m [u8]> },
    /// An invalidation of `client`'s cache for `recipient`. Without keys, it covers all.
    Invalidate { client: u64, recipient: u64, keys: Option<Vec<&'m [u8]>> },
    /// The recipient of a client's invalidations is not connected.
    RedirectBroken { client: u64, recipient: u64 },
    /// The receiver may have missed the sender's messages on these channels, on those of keyspace
    /// events, or on all.
    Missed { channels: Vec<&'m [u8]>, has_events: bool, has_all: bool },
}

impl<'m> SingleServerMessage<'m> {
    /// Appends the encoded message to `out`, after its length.
    pub fn write(&self, out: &mut Vec<u8>) {
        // Serialising plain structures into memory cannot fail.
        let message = postcard::to_vec(self).unwrap_or_default();
        let _ = postcard::to_extend(&message.len(), out);
        out.extend_from_slice(&message);
    }

    /// Decodes messages, and skips those of later releases.
    pub fn read_all(mut bytes: &'m [u8]) -> impl Iterator<Item = SingleServerMessage<'m>> {
        let next = move || {
            let (message, rest) = postcard::take_from_bytes::<&[u8]>(bytes).ok()?;
            bytes = rest;
            Some(postcard::from_bytes(message).ok())
        };
        std::iter::from_fn(next).flatten()
    }
}
