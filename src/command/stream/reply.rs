//! Writes entries into replies.

use headcount_crdt::{EntryFields, StreamEntry};
use headcount_resp::ReplyWriter;
use headcount_store::EntryId;

/// The length of the highest id: two numbers of 20 digits, and a dash.
const ID_BYTES_MAX: usize = 41;

pub(super) fn reply_id(reply: &mut ReplyWriter<'_>, id: EntryId) {
    let (mut digits, mut text) = (itoa::Buffer::new(), [b'-'; ID_BYTES_MAX]);
    let mut put = |at: usize, number: u64| {
        let number = digits.format(number).as_bytes();
        text[at..at + number.len()].copy_from_slice(number);
        at + number.len()
    };
    let dash = put(0, id.ms);
    let end = put(dash + 1, id.seq);
    reply.bulk(&text[..end]);
}

/// Writes an id with the fields and values of its entry.
pub(super) fn reply_entry(reply: &mut ReplyWriter<'_>, entry: EntryFields<'_>) {
    reply.array(2);
    reply_content(reply, entry);
}

/// Writes an entry, and how long ago and how often it was delivered before.
pub(super) fn reply_delivered_entry(
    reply: &mut ReplyWriter<'_>,
    entry: &StreamEntry<'_>,
    [idle_ms, count]: [u64; 2],
) {
    reply.array(4);
    reply_content(reply, entry.fields());
    reply.integer(idle_ms as i64);
    reply.integer(count as i64);
}

fn reply_content(reply: &mut ReplyWriter<'_>, entry: EntryFields<'_>) {
    reply_id(reply, entry.id);
    reply.array(entry.strings().count());
    entry.strings().for_each(|string| reply.bulk(string));
}

/// Writes an array of entries, and returns their number.
pub(super) fn reply_entries<'s>(
    reply: &mut ReplyWriter<'_>,
    entries: impl Iterator<Item = EntryFields<'s>>,
) -> usize {
    let (array, mut count) = (reply.begin_deferred_array(), 0);
    for entry in entries {
        reply_entry(reply, entry);
        count += 1;
    }
    reply.end_deferred(array, count);
    count
}
