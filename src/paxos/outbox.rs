//! Holds back outgoing messages until the records that they reflect are durable (rule 2 in
//! docs/design/paxos.md).

use super::message::{Part, VoterRecord};
use super::{NodeId, rules};
use headcount_base::{assert_rule, is_planted};
use std::collections::VecDeque;

/// Number of a batch of records that an engine has handed out to be written. When a batch is
/// durable, so are all earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordBatch(pub u64);

/// Maximum number of message parts that wait for the disk. Further ones are dropped, which has the
/// effect of a loss on the network: the nodes that lack them send their requests again.
const WAITING_PARTS_MAX: usize = 1 << 16;

/// A message part that waits for the disk.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct WaitingPart {
    /// The batch of records that must be durable before the part is sent.
    after: RecordBatch,
    to: NodeId,
    part: Part,
}

/// The message parts that this node sends, and the records that some of them wait for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Outbox {
    me: NodeId,
    /// Parts that this node's proposers and acceptor send to each other.
    to_self: VecDeque<Part>,
    /// Parts for other nodes that may be sent now.
    sendable: Vec<(NodeId, Part)>,
    /// Parts that wait until their records are durable.
    waiting: VecDeque<WaitingPart>,
    /// Records that have not been handed out yet.
    records: Vec<VoterRecord>,
    /// The last batch handed out to be written.
    handed_out: RecordBatch,
    /// The last batch that is known to be durable.
    durable: RecordBatch,
}

impl Outbox {
    pub(super) fn new(me: NodeId) -> Outbox {
        Outbox {
            me,
            to_self: VecDeque::new(),
            sendable: Vec::new(),
            waiting: VecDeque::new(),
            records: Vec::new(),
            handed_out: RecordBatch::default(),
            durable: RecordBatch::default(),
        }
    }

    pub(super) fn record(&mut self, record: VoterRecord) {
        self.records.push(record);
    }

    /// Sends a part that reflects no record, or only durable ones.
    pub(super) fn send(&mut self, to: NodeId, part: Part) {
        assert_rule!("rule 2", !rules::is_reply(&part), "{part:?} does not wait for the disk");
        self.release(WaitingPart { after: RecordBatch::default(), to, part });
    }

    fn release(&mut self, WaitingPart { after, to, part }: WaitingPart) {
        assert_rule!("rule 2", after <= self.durable, "{part:?} is sent before it is durable");
        if to == self.me {
            self.to_self.push_back(part);
        } else {
            self.sendable.push((to, part));
        }
    }

    /// Sends a part once everything recorded so far is durable.
    pub(super) fn send_when_durable(&mut self, to: NodeId, part: Part) {
        let after = self.latest_batch();
        if after <= self.durable || is_planted!(RepliedBeforeDurable) {
            self.release(WaitingPart { after, to, part });
        } else if self.waiting.len() < WAITING_PARTS_MAX {
            self.waiting.push_back(WaitingPart { after, to, part });
        }
    }

    /// The batch that contains the latest record.
    fn latest_batch(&self) -> RecordBatch {
        RecordBatch(self.handed_out.0 + u64::from(!self.records.is_empty()))
    }

    /// Releases the parts that waited for records up to `position`.
    pub(super) fn persisted(&mut self, position: RecordBatch) {
        self.durable = self.durable.max(position);
        while self.waiting.front().is_some_and(|next| next.after <= self.durable) {
            let Some(next) = self.waiting.pop_front() else { break };
            self.release(next);
        }
    }

    /// Discards every part that has not been sent, because it belongs to an earlier configuration.
    pub(super) fn discard_unsent(&mut self) {
        self.to_self.clear();
        self.sendable.clear();
        self.waiting.clear();
    }

    /// Returns the records added since the last call as one batch.
    pub(super) fn take_records(&mut self) -> Option<(RecordBatch, Vec<VoterRecord>)> {
        if self.records.is_empty() {
            return None;
        }
        self.handed_out = self.latest_batch();
        Some((self.handed_out, std::mem::take(&mut self.records)))
    }

    /// Takes the next part that this node's proposers and acceptor have sent to each other.
    pub(super) fn take_to_self(&mut self) -> Option<Part> {
        self.to_self.pop_front()
    }

    /// Returns the parts that may be sent now, grouped by node.
    pub(super) fn take(&mut self) -> Vec<(NodeId, Vec<Part>)> {
        let mut by_node: Vec<(NodeId, Vec<Part>)> = Vec::new();
        for (to, part) in std::mem::take(&mut self.sendable) {
            match by_node.iter_mut().find(|(node, _)| *node == to) {
                Some((_, parts)) => parts.push(part),
                None => by_node.push((to, vec![part])),
            }
        }
        by_node
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Range;
    use crate::{Ballot, message::RequestId};

    fn part(count: u64) -> Part {
        let request = RequestId { start: 1, count };
        Part::Read { range: Range(0), request, keys: Vec::new() }
    }

    fn record() -> VoterRecord {
        VoterRecord::Promise { range: Range(0), ballot: Ballot::NONE }
    }

    #[test]
    fn a_reply_waits_until_the_records_before_it_are_durable() {
        let (mut outbox, peer) = (Outbox::new(NodeId(1)), NodeId(2));
        outbox.send_when_durable(peer, part(1));
        outbox.record(record());
        outbox.send_when_durable(peer, part(2));
        outbox.send(peer, part(3));
        assert_eq!(outbox.take(), [(peer, vec![part(1), part(3)])]);
        let (position, records) = outbox.take_records().expect("a record");
        assert_eq!((position, records.len()), (RecordBatch(1), 1));

        // A reply waits only for the records that precede it.
        outbox.record(record());
        outbox.send_when_durable(peer, part(4));
        outbox.persisted(position);
        assert_eq!(outbox.take(), [(peer, vec![part(2)])]);
        let (position, _) = outbox.take_records().expect("a record");
        outbox.persisted(position);
        assert_eq!(outbox.take(), [(peer, vec![part(4)])]);
    }
}
