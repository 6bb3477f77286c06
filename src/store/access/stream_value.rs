//! Converts between streams, their plain parts (which COPY and RENAME copy), and the elements of
//! RDB files.

use super::data_type::DataType;
use super::digest::{Digest, mix, mix_type};
use super::value_snapshot::Value;
use crate::forms::Entry;
use headcount_base::{Name, Replica};
use headcount_crdt::{
    ConsumerActivity, EntryId, GroupProgress, Key, Ledger, MemberDeadline, PartName, PendingEntry,
    PlainPart, StreamPart, TokenSettings, Write,
};
use headcount_rdb::StreamElement;

/// Writes parts of a stream for an external writer. They expire at `at_ms`, if that is set.
pub(super) fn write_parts_external(
    key: &mut Key,
    write: &Write,
    me: Replica,
    at_ms: Option<u64>,
    parts: &[(&[u8], &[u8])],
) {
    key.edit_members_external(write, |stream| {
        for (name, body) in parts {
            let edit = |part: &mut StreamPart| part.write(write, body);
            stream.put_external(write, me, name, MemberDeadline::Set(at_ms), edit);
        }
    });
}

/// Builds a stream from the elements of an RDB file.
#[derive(Debug, Default)]
pub(crate) struct StreamBuilder {
    parts: Vec<PlainPart>,
    entries: u64,
}

impl StreamBuilder {
    pub(crate) fn add(&mut self, element: StreamElement<'_>) {
        let mut at_ms = None;
        let (name, body) = match element {
            StreamElement::Entry { id, fields } => {
                self.entries += 1;
                (PartName::Entry(id), fields.to_vec())
            }
            StreamElement::Totals { last, max_deleted, added } => {
                let deleted = added.wrapping_sub(self.entries);
                let ledger = Ledger { last, max_deleted, deleted };
                (PartName::Ledger { node: 0 }, ledger.to_body())
            }
            StreamElement::Group { name, last, read } => {
                (PartName::Group { group: name }, GroupProgress::after(last, read).to_body())
            }
            StreamElement::Consumer { group, name, seen_ms, active_ms } => {
                let activity = ConsumerActivity { seen_ms, active_ms };
                (PartName::Consumer { group, consumer: name }, activity.to_body())
            }
            StreamElement::Pending { group, consumer, id, delivered_ms, count } => {
                let consumer = Name::from_slice(consumer);
                let pending = PendingEntry { consumer, delivered_ms, count };
                (PartName::Pending { group, id }, pending.to_body())
            }
            // `TokenSettings` repeats these limits.
            StreamElement::TokenLimits { .. } => return,
            StreamElement::TokenSettings { duration_s, max, added, duplicates } => {
                let settings = TokenSettings { duration_s, max, added, duplicates };
                (PartName::Settings, settings.to_body())
            }
            StreamElement::Token { producer, token, id, expires_at_ms } => {
                at_ms = Some(expires_at_ms);
                (PartName::Token { producer, token }, id.to_bytes().to_vec())
            }
        };
        self.parts.push((name.to_name().to_vec(), body, at_ms));
    }

    pub(crate) fn finish(self) -> Value {
        Value::Stream(self.parts)
    }
}

/// Converts the parts of a stream to the elements of an RDB file.
pub(crate) fn stream_elements(parts: &[PlainPart]) -> impl Iterator<Item = StreamElement<'_>> {
    let (mut entries, mut top) = (0u64, EntryId::MIN);
    parts.iter().filter_map(move |(name, body, at_ms)| {
        Some(match PartName::of(name)? {
            PartName::Entry(id) => {
                (entries, top) = (entries + 1, top.max(id));
                StreamElement::Entry { id, fields: body }
            }
            PartName::Ledger { .. } => {
                let Ledger { last, max_deleted, deleted } = Ledger::of_body(body).ok()?;
                let added = deleted.wrapping_add(entries);
                StreamElement::Totals { last: last.max(top), max_deleted, added }
            }
            PartName::Group { group } => {
                let GroupProgress { delivered, read, .. } = GroupProgress::of_body(body).ok()?;
                StreamElement::Group { name: group, last: delivered.last(), read }
            }
            PartName::Consumer { group, consumer } => {
                let ConsumerActivity { seen_ms, active_ms } =
                    ConsumerActivity::of_body(body).ok()?;
                StreamElement::Consumer { group, name: consumer, seen_ms, active_ms }
            }
            PartName::Pending { group, id } => {
                let PendingEntry { delivered_ms, count, .. } = PendingEntry::of_body(body).ok()?;
                let consumer = PendingEntry::consumer_in(body).unwrap_or_default();
                StreamElement::Pending { group, consumer, id, delivered_ms, count }
            }
            PartName::Settings => {
                let settings = TokenSettings::of_body(body).ok()?;
                let TokenSettings { duration_s, max, added, duplicates } = settings;
                StreamElement::TokenSettings { duration_s, max, added, duplicates }
            }
            PartName::Token { producer, token } => {
                let (id, expires_at_ms) = (EntryId::of_bytes(body), at_ms.unwrap_or_default());
                StreamElement::Token { producer, token, id, expires_at_ms }
            }
            PartName::Progress { .. } => return None,
        })
    })
}

impl DataType for StreamPart {
    fn mix_into(digest: &mut Digest, entry: &Entry, now_ms: u64) -> Option<()> {
        let stream = entry.members::<StreamPart>(now_ms).ok()??;
        mix_type(digest, 6);
        // As in Redis, consumer groups do not count.
        for entry in stream.all().entries_in(EntryId::MIN..=EntryId::MAX) {
            let EntryId { ms, seq } = entry.id();
            mix(digest, format!("{ms}.{seq}").as_bytes());
            entry.strings().for_each(|value| mix(digest, value));
        }
        Some(())
    }

    fn to_value(entry: &Entry, _me: Replica, now_ms: u64) -> Option<Value> {
        let stream = entry.members::<StreamPart>(now_ms).ok()??;
        Some(Value::Stream(stream.all().plain_parts().collect()))
    }
}
