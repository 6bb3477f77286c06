//! Describes frames in words. Acknowledgements, packets of the failure detector and version reports
//! without changes are left out.

use headcount_crdt::Key;
use headcount_replication::batch::{AnswerKind, ReceivedState, read_answer, read_batch};
use headcount_replication::message::{
    ControlMessage, EmptyBatches, KIND_BATCH, KIND_EMPTY_BATCHES, KIND_STATES, MoveProgress,
    SyncQuestion, SyncReply, VersionReport,
};
use headcount_replication::transfer::{Subject, TransferQuestion};
use headcount_replication::{ConnectionId, EncodedFrame, FrameReader, Packet, SlotMap};
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Describer {
    /// The last version report on each connection.
    reports: BTreeMap<ConnectionId, String>,
}

impl Describer {
    pub fn describe(&mut self, frame: &EncodedFrame, connection: ConnectionId) -> Option<String> {
        let mut reader = FrameReader::new(1 << 30);
        reader.push(&frame.encode(0));
        let frame = reader.next_frame().expect("a good frame").expect("a whole one");
        if frame.kind == KIND_BATCH {
            let (head, received) = read_batch(&frame.payload).expect("a batch");
            return Some(format!("batch {}: {}", head.seq, states(&received)));
        }
        if frame.kind == KIND_EMPTY_BATCHES {
            let EmptyBatches { first, last, .. } = EmptyBatches::read(&frame.payload)?;
            return Some(format!("batches {first} to {last}: nothing"));
        }
        if frame.kind == KIND_STATES {
            let (head, received) = read_answer(&frame.payload).expect("states");
            let what = if matches!(head.of, AnswerKind::Tombstones { .. }) {
                "tombstones"
            } else {
                "states"
            };
            return Some(format!("  {what}: {}", states(&received)));
        }
        match ControlMessage::read(&frame.payload).expect("a message") {
            ControlMessage::Ack(_) => None,
            ControlMessage::VersionReport(holds) => {
                let text = report(&holds);
                (self.reports.insert(connection, text.clone()).as_ref() != Some(&text))
                    .then_some(text)
            }
            ControlMessage::View(entries) => {
                let each = entries.iter().map(|it| format!("n{} {:?}", it.node, it.state));
                Some(format!("view: {}", list(each)))
            }
            ControlMessage::Gossip(bytes) => match Packet::read(&bytes) {
                Packet::SlotMap(map) => Some(slot_map(&map)),
                _ => None,
            },
            ControlMessage::Ask(ask) => Some(format!("  asks for {}", question(&ask.what)?)),
            ControlMessage::Answer(answer) => Some(match answer.what {
                SyncReply::Roots { roots, .. } => format!("  digests of {} databases", roots.len()),
                SyncReply::Reserved1(it) | SyncReply::Reserved2(it) => match it {},
                SyncReply::Transfer { .. } | SyncReply::Large(_) | SyncReply::Commands { .. } => {
                    return None;
                }
            }),
            ControlMessage::Leaving => Some("leaves".to_owned()),
        }
    }
}

fn list(items: impl Iterator<Item = String>) -> String {
    let mut items: Vec<String> = items.collect();
    items.sort();
    if items.is_empty() { "nothing".to_owned() } else { items.join(", ") }
}

/// The cells of a counter: for each replica what it has counted, and how much of that is reset.
pub fn state(key: &Key) -> String {
    let slots = key.generations().iter().flat_map(|life| life.counter().cells());
    let slots = slots.map(|(replica, slot)| match slot.sums() {
        [added, _, 0, _] => format!("n{} +{added}", replica.node),
        [added, _, reset, _] => {
            format!("n{} +{added} with {reset} reset", replica.node)
        }
    });
    format!("[{}]", list(slots))
}

fn states(received: &[ReceivedState]) -> String {
    list(
        received
            .iter()
            .map(|it| format!("{} {}", it.name.escape_ascii(), state(&it.state.to_key()))),
    )
}

fn report(holds: &VersionReport) -> String {
    // All nodes begin in epoch 1. A prime marks the batch log of a later incarnation.
    let streams = holds.holds.iter().map(|(stream, seq)| {
        format!("n{}{} to {seq}", stream.node, if stream.epoch == 1 { "" } else { "'" })
    });
    match holds.move_progress {
        MoveProgress::Begun => format!("report: holds {}", list(streams)),
        progress => format!("report: holds {}; {progress:?}", list(streams)),
    }
}

fn slot_map(map: &SlotMap) -> String {
    let moved = map.ranges().filter(|range| range.assignment.from() != range.assignment.to()).map(
        |range| {
            let assignment = range.assignment;
            format!(
                "slot {} from {} to {}: {:?}",
                range.first,
                assignment.from(),
                assignment.to(),
                assignment.phase()
            )
        },
    );
    format!("slot map: {}", list(moved))
}

fn question(question: &SyncQuestion) -> Option<&'static str> {
    Some(match question {
        SyncQuestion::Roots { .. } => "digests of databases",
        SyncQuestion::Reserved1(it)
        | SyncQuestion::Reserved2(it)
        | SyncQuestion::Reserved3(it)
        | SyncQuestion::Reserved4(it) => match *it {},
        SyncQuestion::Named { .. } => "states",
        SyncQuestion::Commands { .. } => "commands on several keys",
        SyncQuestion::Transfer { what: TransferQuestion::Begin { subject, .. }, .. } => {
            match subject {
                Subject::Keys { .. } => "the keys that differ",
                Subject::Tombstones => "tombstones",
                Subject::Members(_) => "the members that differ",
            }
        }
        SyncQuestion::Transfer { .. } => return None,
    })
}
