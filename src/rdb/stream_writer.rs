//! Writes streams.

use super::stream::StreamElement;
use super::stream_node::write_node;
use super::value::Element;
use super::writer::{write_length, write_string};
use headcount_base::EntryId;
use std::collections::BTreeMap;

/// A group as it is written.
#[derive(Default)]
struct ConsumerGroup<'a> {
    last: EntryId,
    read: Option<u64>,
    /// When each consumer was last heard of.
    consumers: BTreeMap<&'a [u8], u64>,
    /// Consumer, time of the last delivery and number of deliveries.
    pending: BTreeMap<EntryId, (&'a [u8], u64, u64)>,
}

/// Writes a stream in the layout of Redis 7.0, which has no tokens.
pub(crate) fn write_stream<'v>(elements: impl Iterator<Item = Element<'v>>, out: &mut Vec<u8>) {
    let (mut entries, mut groups) = (Vec::new(), BTreeMap::<&[u8], ConsumerGroup<'_>>::new());
    let mut totals = (EntryId::MIN, EntryId::MIN, 0);
    for element in elements {
        let Element::Stream(element) = element else { continue };
        match element {
            StreamElement::Entry { id, fields } => entries.push((id, fields)),
            StreamElement::Totals { last, max_deleted, added } => {
                totals = (last, max_deleted, added);
            }
            StreamElement::Group { name, last, read } => {
                let group = groups.entry(name).or_default();
                (group.last, group.read) = (last, read);
            }
            StreamElement::Consumer { group, name, seen_ms, .. } => {
                groups.entry(group).or_default().consumers.insert(name, seen_ms);
            }
            StreamElement::Pending { group, consumer, id, delivered_ms, count } => {
                let group = groups.entry(group).or_default();
                // Redis needs a consumer for every entry.
                group.consumers.entry(consumer).or_insert(delivered_ms);
                group.pending.insert(id, (consumer, delivered_ms, count));
            }
            StreamElement::TokenLimits { .. }
            | StreamElement::Token { .. }
            | StreamElement::TokenSettings { .. } => {}
        }
    }
    let (mut left, mut nodes) = (&entries[..], Vec::new());
    nodes.extend(std::iter::from_fn(|| write_node(&mut left)));
    write_length(nodes.len() as u64, out);
    for (first, node) in nodes {
        write_string(&first.to_bytes(), out);
        write_string(&node, out);
    }
    write_length(entries.len() as u64, out);
    let (last, max_deleted, added) = totals;
    write_id(last, out);
    write_id(entries.first().map(|(id, _)| *id).unwrap_or_default(), out);
    write_id(max_deleted, out);
    write_length(added, out);
    write_length(groups.len() as u64, out);
    for (name, group) in &groups {
        write_string(name, out);
        group.write(out);
    }
}

impl ConsumerGroup<'_> {
    fn write(&self, out: &mut Vec<u8>) {
        write_id(self.last, out);
        write_length(self.read.unwrap_or(u64::MAX), out);
        write_length(self.pending.len() as u64, out);
        let mut owned: BTreeMap<&[u8], Vec<EntryId>> = BTreeMap::new();
        for (id, (consumer, delivered_ms, count)) in &self.pending {
            out.extend(id.to_bytes());
            out.extend(delivered_ms.to_le_bytes());
            write_length(*count, out);
            owned.entry(consumer).or_default().push(*id);
        }
        write_length(self.consumers.len() as u64, out);
        for (name, seen_ms) in &self.consumers {
            write_string(name, out);
            out.extend(seen_ms.to_le_bytes());
            let owned = owned.get(name).map(Vec::as_slice).unwrap_or_default();
            write_length(owned.len() as u64, out);
            owned.iter().for_each(|id| out.extend(id.to_bytes()));
        }
    }
}

fn write_id(id: EntryId, out: &mut Vec<u8>) {
    write_length(id.ms, out);
    write_length(id.seq, out);
}
