//! What a peer's subscribers may have missed of this node's messages.

use headcount_base::glob;
use headcount_replication::SingleServerMessage;
use std::collections::BTreeSet;
use std::mem::take;

/// Number of channels, and length of a name, beyond which all channels count as missed.
const CHANNELS_MAX: usize = 256;
const NAME_MAX_BYTES: usize = 1024;
/// The common beginning of the channels of keyspace events.
const EVENT_PREFIX: &[u8] = b"__key";
/// Channels whose messages come from the subscriber's own node.
const LOCAL_CHANNELS: [&[u8]; 3] = [b"+switch-master", b"+slave", b"__redis__:invalidate"];

/// A set of channels of bounded size, which may contain more than was added.
#[derive(Clone, Default)]
pub(super) struct ChannelSet {
    pub(super) names: BTreeSet<Box<[u8]>>,
    /// Whether the set contains the channels of all keyspace events.
    pub(super) has_events: bool,
    pub(super) has_all: bool,
}

impl ChannelSet {
    pub(super) fn all() -> ChannelSet {
        ChannelSet { has_all: true, ..ChannelSet::default() }
    }

    pub(super) fn add(&mut self, channel: &[u8]) {
        if self.contains(channel) {
            return;
        }
        if channel.starts_with(EVENT_PREFIX) {
            self.has_events = true;
        } else if self.has_all || self.names.len() >= CHANNELS_MAX || channel.len() > NAME_MAX_BYTES
        {
            *self = ChannelSet::all();
        } else {
            self.names.insert(channel.into());
        }
    }

    pub(super) fn merge(&mut self, other: &ChannelSet) {
        self.has_all |= other.has_all;
        self.has_events |= other.has_events;
        other.names.iter().for_each(|name| self.add(name));
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.has_all && !self.has_events && self.names.is_empty()
    }

    pub(super) fn contains(&self, channel: &[u8]) -> bool {
        self.has_all && !LOCAL_CHANNELS.contains(&channel)
            || self.has_events && channel.starts_with(EVENT_PREFIX)
            || self.names.contains(channel)
    }

    /// Whether a pattern may match a channel of the set.
    pub(super) fn matches(&self, pattern: &[u8]) -> bool {
        let literal = pattern.iter().take_while(|byte| !b"*?[\\".contains(byte));
        self.has_all
            || self.has_events && literal.zip(EVENT_PREFIX).all(|(own, other)| own == other)
            || self.names.iter().any(|name| glob::matches(pattern, name, false))
    }

    pub(super) fn to_message(&self) -> SingleServerMessage<'_> {
        let channels = self.names.iter().map(|name| &**name).collect();
        SingleServerMessage::Missed { channels, has_events: self.has_events, has_all: self.has_all }
    }
}

/// The channels whose messages are not known to have reached one peer.
#[derive(Default)]
pub(super) struct Undelivered {
    /// The channels of dropped messages, of which the peer has to be told.
    pub(super) missed: ChannelSet,
    /// The channels of messages that arrive unless the connection ends.
    pub(super) in_flight: ChannelSet,
    /// The channels of which the peer is being told, and the number of that message.
    pub(super) report: Option<(ChannelSet, u64)>,
    /// Whether the peer has been in the view, so that its subscribers expect this node's events.
    pub(super) expects_events: bool,
}

impl Undelivered {
    pub(super) fn acknowledge(&mut self, acknowledged: u64, queued: u64) {
        self.expects_events = true;
        self.report.take_if(|(_, number)| *number <= acknowledged);
        if acknowledged == queued {
            self.in_flight = ChannelSet::default();
        }
    }

    pub(super) fn end_pairing(&mut self) {
        self.report.take().iter().for_each(|(channels, _)| self.missed.merge(channels));
    }

    pub(super) fn end_connection(&mut self) {
        self.missed.merge(&take(&mut self.in_flight));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_that_overflows_contains_all_channels() {
        let mut set = ChannelSet::default();
        (0..CHANNELS_MAX).for_each(|number| set.add(number.to_string().as_bytes()));
        set.add(b"__keyspace@0__:k");
        assert!(set.contains(b"7") && set.matches(b"*:expired") && set.matches(b"2?"));
        assert!(!set.contains(b"other") && !set.matches(b"o*"));
        set.add(b"one more");
        assert!(set.names.is_empty() && set.contains(b"other") && set.matches(b"o*"));
    }
}
