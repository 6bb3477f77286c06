//! The commands that create a stream.

use headcount_base::codec::Reader;
use headcount_base::{EntryId, Name};
use headcount_crdt::{PartName, PendingEntry};
use headcount_rdb::StreamElement;
use std::borrow::Cow;

/// A command for a stream.
pub struct StreamCommand<'a> {
    /// The words before the key.
    pub name: &'static str,
    /// The words behind the key.
    pub args: Vec<Cow<'a, [u8]>>,
}

/// How long and how many tokens are kept unless a stream is configured otherwise.
const TOKEN_LIMITS: (u64, u64) = (100, 100);

/// The external writer as which an import writes references to deleted entries. Any id would do.
const IMPORTER_ID: &str = "1229803602";

/// Returns the commands that add an element to a stream. `exists` is false as long as none has been
/// sent.
///
/// These commands can neither make a deleted entry pending nor record its token. See
/// `reference_command`.
pub fn stream_commands(element: StreamElement<'_>, exists: bool) -> Vec<StreamCommand<'_>> {
    let command = |name, args| vec![StreamCommand { name, args }];
    match element {
        StreamElement::Entry { id, fields } => {
            let mut fields = Reader::new(fields);
            let fields = std::iter::from_fn(|| fields.bytes().ok().map(Cow::Borrowed));
            command("XADD", std::iter::once(word(id)).chain(fields).collect())
        }
        StreamElement::Totals { last, max_deleted, added } => {
            let set = [word(last), text("ENTRIESADDED"), word(added), text("MAXDELETEDID")];
            let mut set = command("XSETID", [&set[..], &[word(max_deleted)]].concat());
            if !exists {
                // An empty stream is one whose only entry was removed.
                let id = word(last.max(EntryId { ms: 0, seq: 1 }));
                let entry = [text("MAXLEN"), text("0"), id, text("x"), text("")];
                set.splice(0..0, command("XADD", entry.to_vec()));
            }
            set
        }
        StreamElement::Group { name, last, read } => {
            let read = read.map_or(text("-1"), word);
            command("XGROUP CREATE", vec![name.into(), word(last), text("ENTRIESREAD"), read])
        }
        StreamElement::Consumer { group, name, .. } => {
            command("XGROUP CREATECONSUMER", vec![group.into(), name.into()])
        }
        StreamElement::Pending { group, consumer, id, delivered_ms, count } => {
            let mut args = vec![group.into(), consumer.into(), text("0"), word(id)];
            args.extend([text("TIME"), word(delivered_ms), text("RETRYCOUNT"), word(count)]);
            args.extend([text("FORCE"), text("JUSTID")]);
            command("XCLAIM", args)
        }
        // XCFGSET deletes all tokens, so it comes first.
        StreamElement::TokenLimits { duration_s, max } if (duration_s, max) != TOKEN_LIMITS => {
            let limits = [text("IDMP-DURATION"), word(duration_s), text("IDMP-MAXSIZE"), word(max)];
            command("XCFGSET", limits.to_vec())
        }
        StreamElement::Token { producer, token, id, .. } => {
            command("XIDMPRECORD", vec![producer.into(), token.into(), word(id)])
        }
        StreamElement::TokenLimits { .. } | StreamElement::TokenSettings { .. } => Vec::new(),
    }
}

/// Returns XNACK for a pending entry that its consumer has given back. XCLAIM, which older servers
/// need, would also create a consumer without a name.
pub fn return_command(element: StreamElement<'_>) -> Option<StreamCommand<'_>> {
    let StreamElement::Pending { group, consumer, id, delivered_ms, count } = element else {
        return None;
    };
    PendingEntry { consumer: Name::from_slice(consumer), delivered_ms, count }.is_returned().then(
        || {
            let mut args = vec![group.into(), text("FAIL"), text("IDS"), text("1"), word(id)];
            args.extend([text("RETRYCOUNT"), word(count), text("FORCE")]);
            StreamCommand { name: "XNACK", args }
        },
    )
}

/// Returns Headcount's own command for an element that refers to an entry. It also works if that
/// entry was deleted. `deadline_ms` is that of the key.
pub fn reference_command(
    element: StreamElement<'_>,
    deadline_ms: Option<i64>,
) -> Option<StreamCommand<'static>> {
    let (name, body, expires_at_ms) = match element {
        StreamElement::Pending { group, consumer, id, delivered_ms, count } => {
            let pending =
                PendingEntry { consumer: Name::from_slice(consumer), delivered_ms, count };
            (PartName::Pending { group, id }, pending.to_body(), text("-1"))
        }
        StreamElement::Token { producer, token, id, ends_ms } => {
            (PartName::Token { producer, token }, id.to_bytes().to_vec(), word(ends_ms))
        }
        _ => return None,
    };
    let mut args = vec![text(IMPORTER_ID), text("0"), word(deadline_ms.unwrap_or(-1))];
    args.extend([text("xput"), expires_at_ms, name.to_name().to_vec().into(), body.into()]);
    Some(StreamCommand { name: "GUEST", args })
}

fn text(text: &'static str) -> Cow<'static, [u8]> {
    text.as_bytes().into()
}

fn word(value: impl ToString) -> Cow<'static, [u8]> {
    value.to_string().into_bytes().into()
}
