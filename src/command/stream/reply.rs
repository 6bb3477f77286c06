//! Writes entries into replies.

use headcount_crdt::StreamEntry;
use headcount_resp::ReplyWriter;
use headcount_store::EntryId;

pub(super) fn reply_id(reply: &mut ReplyWriter<'_>, id: EntryId) {
    let (mut ms, mut seq) = (itoa::Buffer::new(), itoa::Buffer::new());
    reply.bulk([ms.format(id.ms), "-", seq.format(id.seq)].concat().as_bytes());
}

/// Writes an id with the fields and values of its entry.
pub(super) fn reply_entry(reply: &mut ReplyWriter<'_>, entry: &StreamEntry<'_>) {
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
    reply_content(reply, entry);
    reply.integer(idle_ms as i64);
    reply.integer(count as i64);
}

fn reply_content(reply: &mut ReplyWriter<'_>, entry: &StreamEntry<'_>) {
    reply_id(reply, entry.id());
    let texts = entry.strings();
    reply.array(texts.clone().count());
    texts.for_each(|text| reply.bulk(text));
}

pub(super) fn reply_entries(reply: &mut ReplyWriter<'_>, entries: &[StreamEntry<'_>]) {
    reply.array(entries.len());
    entries.iter().for_each(|entry| reply_entry(reply, entry));
}
