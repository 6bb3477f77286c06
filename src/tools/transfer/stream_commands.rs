//! The commands that create a stream.

use super::value_encoder::KeyCommand;
use headcount_base::codec::Reader;
use headcount_base::{EntryId, Name};
use headcount_crdt::{PartName, PendingEntry};
use headcount_rdb::StreamElement;

/// How long and how many tokens are kept unless a stream is configured otherwise.
const TOKEN_LIMITS: (u64, u64) = (100, 100);

/// The external writer as which an import writes references to deleted entries. Any id would do.
const IMPORTER_ID: &str = "1229803602";

/// Returns the commands that add an element to a stream. `exists` is false as long as none has been
/// sent.
///
/// These commands can neither make a deleted entry pending nor record its token. See
/// `reference_command`.
pub(crate) fn stream_commands(element: StreamElement<'_>, exists: bool) -> Vec<KeyCommand> {
    let command = |name, args: &[&[u8]]| KeyCommand::new(name, args.iter().copied());
    vec![match element {
        StreamElement::Entry { id, fields } => {
            let mut fields = Reader::new(fields);
            let fields = std::iter::from_fn(|| fields.bytes().ok().map(Vec::from));
            KeyCommand {
                members: 1,
                ..KeyCommand::new("XADD", [word(id)].into_iter().chain(fields))
            }
        }
        StreamElement::Totals { last, max_deleted, added } => {
            let (added, deleted) = (word(added), word(max_deleted));
            let set = command(
                "XSETID",
                &[&word(last), b"ENTRIESADDED", &added, b"MAXDELETEDID", &deleted],
            );
            if !exists {
                // An empty stream is one whose only entry was removed.
                let id = word(last.max(EntryId { ms: 0, seq: 1 }));
                return vec![command("XADD", &[b"MAXLEN", b"0", &id, b"x", b""]), set];
            }
            set
        }
        StreamElement::Group { name, last, read } => {
            let read = read.map_or(word(-1), word);
            command("XGROUP CREATE", &[name, &word(last), b"ENTRIESREAD", &read])
        }
        StreamElement::Consumer { group, name, .. } => {
            command("XGROUP CREATECONSUMER", &[group, name])
        }
        StreamElement::Pending { group, consumer, id, delivered_ms, count } => {
            let (id, time, count) = (word(id), word(delivered_ms), word(count));
            let claim: [&[u8]; 6] = [group, consumer, b"0", &id, b"TIME", &time];
            command("XCLAIM", &[&claim[..], &[b"RETRYCOUNT", &count, b"FORCE", b"JUSTID"]].concat())
        }
        // XCFGSET deletes all tokens, so it comes first.
        StreamElement::TokenLimits { duration_s, max } if (duration_s, max) != TOKEN_LIMITS => {
            command("XCFGSET", &[b"IDMP-DURATION", &word(duration_s), b"IDMP-MAXSIZE", &word(max)])
        }
        StreamElement::Token { producer, token, id, .. } => {
            command("XIDMPRECORD", &[producer, token, &word(id)])
        }
        StreamElement::TokenLimits { .. } | StreamElement::TokenSettings { .. } => {
            return Vec::new();
        }
    }]
}

/// Returns XNACK for a pending entry that its consumer has given back. XCLAIM, which older servers
/// need, would also create a consumer without a name.
pub(crate) fn return_command(element: StreamElement<'_>) -> Option<KeyCommand> {
    let StreamElement::Pending { group, consumer, id, delivered_ms, count } = element else {
        return None;
    };
    PendingEntry { consumer: Name::from_slice(consumer), delivered_ms, count }.is_returned().then(
        || {
            let (id, count) = (word(id), word(count));
            KeyCommand::new(
                "XNACK",
                [group, b"FAIL", b"IDS", b"1", &id, b"RETRYCOUNT", &count, b"FORCE"],
            )
        },
    )
}

/// Returns Headcount's own command for an element that refers to an entry. It also works if that
/// entry was deleted. `deadline_ms` is that of the key.
pub(crate) fn reference_command(
    element: StreamElement<'_>,
    deadline_ms: Option<i64>,
) -> Option<KeyCommand> {
    let (name, body, expires_at_ms) = match element {
        StreamElement::Pending { group, consumer, id, delivered_ms, count } => {
            let pending =
                PendingEntry { consumer: Name::from_slice(consumer), delivered_ms, count };
            (PartName::Pending { group, id }, pending.to_body(), word(-1))
        }
        StreamElement::Token { producer, token, id, expires_at_ms } => {
            (PartName::Token { producer, token }, id.to_bytes().to_vec(), word(expires_at_ms))
        }
        _ => return None,
    };
    let head = [word(IMPORTER_ID), word(0), word(deadline_ms.unwrap_or(-1)), word("xput")];
    let part = [expires_at_ms, name.to_name().to_vec(), body];
    Some(KeyCommand::new("GUEST", head.into_iter().chain(part)))
}

fn word(value: impl ToString) -> Vec<u8> {
    value.to_string().into_bytes()
}
