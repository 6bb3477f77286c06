//! Describes frames in words. Acknowledgements, packets of the failure detector and version reports
//! without news are left out.

use headcount_crdt::Key;
use headcount_replication::batch::{Of, Received, read_answer, read_batch};
use headcount_replication::message::{
    Holds, KIND_BATCH, KIND_STATES, Message, MoveProgress, Question, Reply,
};
use headcount_replication::{FrameReader, LinkId, SealedFrame, SlotMap};
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Describer {
    /// The last version report on each connection.
    reports: BTreeMap<LinkId, String>,
}

impl Describer {
    pub fn describe(&mut self, frame: &SealedFrame, link: LinkId) -> Option<String> {
        let mut reader = FrameReader::new(1 << 30);
        reader.push(&frame.encode(0));
        let frame = reader.next_frame().expect("a good frame").expect("a whole one");
        let mut received = Vec::new();
        if frame.kind == KIND_BATCH {
            let head = read_batch(&frame.payload, &mut received).expect("a batch");
            return Some(format!("batch {}: {}", head.seq, states(&received)));
        }
        if frame.kind == KIND_STATES {
            let head = read_answer(&frame.payload, &mut received).expect("states");
            let what =
                if matches!(head.of, Of::Tombstones { .. }) { "tombstones" } else { "states" };
            return Some(format!("  {what}: {}", states(&received)));
        }
        match Message::read(&frame.payload).expect("a message") {
            Message::Ack(_) => None,
            Message::Holds(holds) => {
                let text = report(&holds);
                (self.reports.insert(link, text.clone()).as_ref() != Some(&text)).then_some(text)
            }
            Message::View(entries) => {
                let each = entries.iter().map(|it| format!("n{} {:?}", it.node, it.standing));
                Some(format!("view: {}", list(each)))
            }
            Message::Gossip(packet) => SlotMap::of_packet(&packet).map(|map| slot_map(&map)),
            Message::Ask(ask) => Some(format!("  asks for {}", question(&ask.what))),
            Message::Answer(answer) => Some(match answer.what {
                Reply::Roots { roots, .. } => format!("  digests of {} databases", roots.len()),
                Reply::Slots { slots } => format!("  digests of {} slots", slots.len()),
                Reply::Keys { fingerprints, .. } => {
                    format!("  {} fingerprints", fingerprints.len())
                }
            }),
            Message::Leaving => Some("leaves".to_owned()),
        }
    }
}

fn list(items: impl Iterator<Item = String>) -> String {
    let mut items: Vec<String> = items.collect();
    items.sort();
    if items.is_empty() { "nothing".to_owned() } else { items.join(", ") }
}

/// The slots of a counter: for each replica what it has counted, and how much of that is forgotten.
pub fn state(key: &Key) -> String {
    let slots = key.incarnations().iter().flat_map(|life| life.counter().slots());
    let slots = slots.map(|(replica, slot)| match slot.sums() {
        [added, _, 0, _] => format!("n{} +{added}", replica.node),
        [added, _, forgotten, _] => {
            format!("n{} +{added} with {forgotten} forgotten", replica.node)
        }
    });
    format!("[{}]", list(slots))
}

fn states(received: &[Received]) -> String {
    list(received.iter().map(|it| format!("{} {}", it.name.escape_ascii(), state(&it.state))))
}

fn report(holds: &Holds) -> String {
    // All nodes begin in epoch 1. A prime marks the stream of a later incarnation.
    let streams = holds.holds.iter().map(|(stream, seq)| {
        format!("n{}{} to {seq}", stream.node, if stream.epoch == 1 { "" } else { "'" })
    });
    match holds.move_progress.0 {
        MoveProgress::Begun => format!("report: holds {}", list(streams)),
        progress => format!("report: holds {}; {progress:?}", list(streams)),
    }
}

fn slot_map(map: &SlotMap) -> String {
    let moved = map.runs().filter(|run| run.home.from() != run.home.to()).map(|run| {
        let home = run.home;
        format!("slot {} from {} to {}: {:?}", run.first, home.from(), home.to(), home.phase())
    });
    format!("slot map: {}", list(moved))
}

fn question(question: &Question) -> &'static str {
    match question {
        Question::Roots { .. } => "digests of databases",
        Question::Slots { .. } => "digests of slots",
        Question::Keys { .. } => "fingerprints",
        Question::States { .. } | Question::Named { .. } => "states",
        Question::Tombstones { .. } => "tombstones",
    }
}
