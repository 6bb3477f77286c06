//! The frames of a link.
//!
//! A frame is its kind (1 byte), its channel and the length of its payload (8 bytes each, little
//! endian), and the payload.
//!
//! Structures in a payload are encoded by postcard.

use headcount_script::Digest;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::io;

/// Bytes of replies that the target may send for a round before it needs credit.
pub(crate) const WINDOW_BYTES: usize = 256 << 10;

/// The payload of a target's [`kind::READY`]. Without it, 0.5.0 would send neither
/// [`kind::TICKET`] nor [`kind::VERDICTS`].
pub(crate) const KEEPS_POPS: u8 = 1;

/// The payload of an origin's [`kind::READY`]. 0.5.0 sends none, and knows no [`kind::ECHO`].
pub(crate) const ECHOES: u8 = 1;

const HEADER_BYTES: usize = 17;

pub(crate) mod kind {
    /// From the origin: a client begins to use the link.
    pub(crate) const OPEN: u8 = 1;
    /// From the origin: the client's user from now on, as [`Permissions`](super::Permissions).
    pub(crate) const USER: u8 = 2;
    /// From the origin: a script for the target's cache.
    pub(crate) const SCRIPT: u8 = 3;
    /// From the origin: a [`ForwardingContext`](super::ForwardingContext), and requests in RESP.
    pub(crate) const ROUND: u8 = 4;
    /// From the origin: the number of further bytes of replies that the target may send.
    pub(crate) const CREDIT: u8 = 5;
    /// From the origin: the round's last request has to stop waiting, as by CLIENT UNBLOCK.
    pub(crate) const CANCEL: u8 = 6;
    /// From the origin: the client has disconnected.
    pub(crate) const CLOSE: u8 = 7;
    /// From the origin: the client's [`ChannelTracking`](super::ChannelTracking) from now on. Only
    /// a target that has taken part in `single-server-view` is sent this.
    pub(crate) const TRACKING: u8 = 12;
    /// From the origin: the ticket of the blocking pop that ends the next round.
    pub(crate) const TICKET: u8 = 13;
    /// From the origin: verdicts on tickets, with a serial number in the place of the channel. The
    /// target echoes the frame without its payload.
    pub(crate) const VERDICTS: u8 = 14;
    /// The first frame of the origin, which the target echoes once a serving thread has taken the
    /// link over. The target must not begin, or the origin might read that with the handshake.
    pub(crate) const READY: u8 = 15;
    /// From the target: the next bytes of the round's replies.
    pub(crate) const REPLIES: u8 = 16;
    /// From the target: it lacks one of the round's scripts, and has executed nothing.
    pub(crate) const NEEDS_SCRIPTS: u8 = 17;
    /// From the target: the round's last request has to block on another node, in this form.
    pub(crate) const RESUME: u8 = 18;
    /// From the target: the channel is closed, and unanswered requests were not executed.
    pub(crate) const CLOSED: u8 = 19;
    /// From the target: the channel is closed, and unanswered requests may have been executed.
    pub(crate) const BROKEN: u8 = 20;
    /// From the target: it stops. All channels are closed, as by [`CLOSED`].
    pub(crate) const GOODBYE: u8 = 21;
    /// From the target, after a silence. The origin sends it back.
    pub(crate) const ECHO: u8 = 22;
}

/// All of a client's state that the requests of a round depend on, except for its user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForwardingContext {
    pub(crate) db: u16,
    pub(crate) is_resp3: bool,
    pub(crate) no_touch: bool,
    /// Whether the client still watches the keys that it has watched on this channel.
    pub(crate) keeps_watch: bool,
    /// How often the requests have been forwarded, including this time.
    pub(crate) hops: u8,
    /// Whether the origin has to have the writes of the requests before it gets their replies.
    pub(crate) is_mixed: bool,
}

/// What a target has to know of a client's CLIENT TRACKING.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChannelTracking {
    /// The client's cluster-wide id; 0 if it has tracking off.
    pub(crate) client: u64,
    /// Whether the keys that the client reads are remembered.
    pub(crate) remembers: bool,
}

/// The digests of the scripts that a round needs, one after the other. They follow its context.
pub(crate) type Digests = SmallVec<u8, { 2 * size_of::<Digest>() }>;

/// The name and permissions of a client's user, as they are sent to the target.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Permissions {
    pub(crate) name: Vec<u8>,
    /// The rules in the syntax of ACL SETUSER; `None` if the user may do everything.
    pub(crate) rules: Option<Vec<Vec<u8>>>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LinkFrame<'a> {
    pub(crate) kind: u8,
    pub(crate) channel: u64,
    pub(crate) payload: &'a [u8],
}

impl<'a> LinkFrame<'a> {
    /// Takes the frame at the start of `bytes`; `None` if it is incomplete.
    pub(crate) fn take(bytes: &mut &'a [u8]) -> Option<LinkFrame<'a>> {
        let (&kind, rest) = bytes.split_first()?;
        let (channel, rest) = rest.split_first_chunk()?;
        let (length, rest) = rest.split_first_chunk()?;
        let (payload, rest) =
            rest.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)?;
        *bytes = rest;
        Some(LinkFrame { kind, channel: u64::from_le_bytes(*channel), payload })
    }

    /// Decodes the value at the start of the payload, and returns it with the rest.
    pub(crate) fn decode<T: Deserialize<'a>>(&self) -> io::Result<(T, &'a [u8])> {
        postcard::take_from_bytes(self.payload).map_err(|_| self.invalid())
    }

    /// Returns the error that ends a link on which this frame is invalid.
    pub(crate) fn invalid(&self) -> io::Error {
        io::Error::other(format!("an invalid frame of kind {}", self.kind))
    }
}

/// Appends a frame whose payload is the encoding of `head`, followed by `tail`.
pub(crate) fn append(
    out: &mut Vec<u8>,
    kind: u8,
    channel: u64,
    head: &impl Serialize,
    tail: &[u8],
) {
    out.push(kind);
    out.extend_from_slice(&channel.to_le_bytes());
    out.extend_from_slice(&[0; HEADER_BYTES - 9]);
    let payload = out.len();
    // Writing these types to memory cannot fail.
    let _ = postcard::to_extend(head, out);
    out.extend_from_slice(tail);
    let length = (out.len() - payload) as u64;
    out[payload - 8..payload].copy_from_slice(&length.to_le_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_replication::forwarding::Verdict;

    #[test]
    fn verdicts_have_the_documented_format() {
        let (verdict, mut bytes) = (Verdict { ticket: 7, is_missed: true, hops: 2 }, Vec::new());
        append(&mut bytes, kind::VERDICTS, 1, &vec![verdict], &[]);
        assert_eq!((bytes[0], &bytes[HEADER_BYTES..]), (14, &[1, 7, 1, 2][..]));
    }

    /// Nodes of different releases have to agree on these bytes.
    #[test]
    fn a_round_has_the_documented_format() {
        let context =
            ForwardingContext { db: 3, is_resp3: true, hops: 1, ..ForwardingContext::default() };
        let mut bytes = Vec::new();
        append(&mut bytes, kind::ROUND, 7, &(&context, &b""[..]), b"PING\r\n");
        let header = [4, 7, 0, 0, 0, 0, 0, 0, 0, 13, 0, 0, 0, 0, 0, 0, 0];
        assert_eq!(bytes, [&header[..], &[3, 1, 0, 0, 1, 0, 0], b"PING\r\n"].concat());
        for end in 0..bytes.len() {
            assert_eq!(LinkFrame::take(&mut &bytes[..end]), None, "{end} bytes");
        }
        let frame = LinkFrame::take(&mut &bytes[..]).expect("a whole frame");
        let decoded = frame.decode::<(ForwardingContext, &[u8])>().expect("a round");
        assert_eq!(decoded, ((context, &b""[..]), &b"PING\r\n"[..]));
    }
}
