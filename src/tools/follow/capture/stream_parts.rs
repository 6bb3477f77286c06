//! Finds the parts of a stream that a command can change, so that a long stream need not be
//! compared as a whole after each command.

use headcount_base::number::parse_u64;
use headcount_command::Args;
use headcount_crdt::{EntryId, PartName, PlainPart, Stream};
use std::collections::BTreeSet;

/// Returns the present state of the parts that the words of a command may name, and of the entries
/// that it may trim.
pub(crate) fn named_parts(stream: &Stream, args: Args<'_>) -> Vec<PlainPart> {
    let words: Vec<&[u8]> = args.from(2).iter().collect();
    let ids: Vec<EntryId> = words.iter().filter_map(|word| EntryId::parse(word, 0)).collect();
    let mut names = BTreeSet::new();
    let mut add = |name: PartName<'_>| names.insert(name.to_name());
    add(PartName::Ledger { node: 0 });
    add(PartName::Settings);
    for id in ids.iter().copied().chain(trimmed(stream, &words)) {
        add(PartName::Entry(id));
    }
    for pair in words.windows(2) {
        if let [producer, token] = pair {
            add(PartName::Token { producer, token });
        }
    }
    for group in stream.groups().map(|group| group.name) {
        ids.iter().for_each(|id| _ = add(PartName::Pending { group, id: *id }));
        if words.contains(&group) {
            add(PartName::Group { group });
            words.iter().for_each(|consumer| _ = add(PartName::Consumer { group, consumer }));
        }
    }
    let part = |name: headcount_base::Name| {
        let body = stream.plain_part(PartName::of(&name)?)?;
        Some((name.to_vec(), body, stream.deadline_ms(&name).flatten()))
    };
    names.into_iter().filter_map(part).collect()
}

/// Returns the entries that the options MAXLEN and MINID of a command may remove. Redis tells its
/// replicas the exact limit.
fn trimmed(stream: &Stream, words: &[&[u8]]) -> Vec<EntryId> {
    let option = |name: &[u8]| {
        let at = words.iter().position(|word| word.eq_ignore_ascii_case(name))?;
        let rest = words.get(at + 1..)?;
        rest.iter().find(|word| !matches!(**word, b"=" | b"~")).copied()
    };
    let ids = stream.ids();
    if let Some(max) = option(b"maxlen").and_then(parse_u64) {
        // XADD has added one.
        return ids.take((stream.length() as u64 + 1).saturating_sub(max) as usize).collect();
    }
    match option(b"minid").and_then(|id| EntryId::parse(id, 0)) {
        Some(min) => ids.take_while(|id| *id < min).collect(),
        None => Vec::new(),
    }
}
