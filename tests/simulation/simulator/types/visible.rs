//! Formats what clients see of a key of any type, to compare nodes.

use headcount_store::{KeyRef, Keys, Keyspace, Kind, Mode};

/// Returns the type, the value and the deadlines of a key as a text.
pub fn visible_value(keyspace: &Keyspace, key: KeyRef<'_>, now_ms: u64) -> String {
    value_in(&keyspace.open(key, Mode::Exclusive, now_ms), key)
}

/// Like [`visible_value`], for a key that is open already.
pub fn value_in(keys: &Keys<'_>, key: KeyRef<'_>) -> String {
    let kind = keys.kind(key).ok().flatten();
    let value = match kind {
        None => return "nothing".to_owned(),
        Some(Kind::String) => keys
            .string(key)
            .ok()
            .flatten()
            .map(|text| text.escape_ascii().to_string())
            .into_iter()
            .collect(),
        Some(Kind::Set) => members(keys, key),
        Some(Kind::Hash) => fields(keys, key),
        Some(Kind::SortedSet) => scores(keys, key),
        Some(Kind::List) => elements(keys, key),
        Some(Kind::Stream) => entries(keys, key),
        Some(Kind::Limit) => taken(keys, key),
    };
    let deadline_ms = keys.deadline(key).ok().flatten().flatten();
    format!("{kind:?} {} until {deadline_ms:?}", value.join(" "))
}

fn members(keys: &Keys<'_>, key: KeyRef<'_>) -> Vec<String> {
    let set = keys.set(key).ok().flatten();
    let shown = set.iter().flat_map(|set| {
        set.iter().map(|name| format!("{} until {:?}", name.escape_ascii(), set.deadline(name)))
    });
    sorted(shown)
}

fn fields(keys: &Keys<'_>, key: KeyRef<'_>) -> Vec<String> {
    let hash = keys.hash(key).ok().flatten();
    let shown = hash.iter().flat_map(|hash| {
        hash.fields().map(|(name, text)| {
            let deadline_ms = hash.deadline(name).flatten();
            format!("{}={} until {deadline_ms:?}", name.escape_ascii(), text.escape_ascii())
        })
    });
    sorted(shown)
}

fn scores(keys: &Keys<'_>, key: KeyRef<'_>) -> Vec<String> {
    let set = keys.sorted(key).ok().flatten();
    let shown = set.iter().flat_map(|set| {
        set.range(0..set.len()).map(|(name, score)| {
            let deadline_ms = set.deadline(name).flatten();
            format!("{}={score} until {deadline_ms:?}", name.escape_ascii())
        })
    });
    shown.collect()
}

fn elements(keys: &Keys<'_>, key: KeyRef<'_>) -> Vec<String> {
    let list = keys.list(key).ok().flatten();
    let texts = list.iter().flat_map(|list| list.iter());
    texts.map(|text| text.escape_ascii().to_string()).collect()
}

fn entries(keys: &Keys<'_>, key: KeyRef<'_>) -> Vec<String> {
    let stream = keys.stream(key).ok().flatten();
    let parts = stream.iter().flat_map(|stream| stream.all().plain_parts());
    parts.map(|part| format!("{part:?}")).collect()
}

/// The sum, and what each name holds. A copy counts as taken by the node that has made it.
fn taken(keys: &Keys<'_>, key: KeyRef<'_>) -> Vec<String> {
    let report = keys.limit_report(key).ok().flatten().unwrap_or_default();
    let sum: u128 = report.nodes.iter().map(|(_, amount)| amount).sum();
    let names = report.names.iter().map(|(name, held, _)| format!("{name:?} holds {held:?}"));
    std::iter::once(sum.to_string()).chain(names).collect()
}

/// Sorts the elements of a collection that has no order of its own.
fn sorted(shown: impl Iterator<Item = String>) -> Vec<String> {
    let mut shown: Vec<String> = shown.collect();
    shown.sort();
    shown
}
