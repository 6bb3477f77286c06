//! Two nodes have each given a client something that only one should get, such as a job or a lock.

use super::board::Check;
use super::facts::Facts;
use super::rises::Rises;
use super::text::some_of;
use super::{Problem, Severity};
use headcount_base::UnixMs;
use headcount_config::KeyLevel;
use headcount_store::{ClaimKind, Conflict};
use std::collections::BTreeSet;

pub(crate) const CHECKS: &[Check] = &[without_primary, two_primaries];

/// Time for which a conflict is reported as a problem.
const RECENT_MS: u64 = 600_000;
/// Length up to which the word before a key's first colon is taken for a namespace.
const NAMESPACE_BYTES: usize = 20;
/// Number of bytes that are shown of a key without a namespace.
const SHOWN_BYTES: usize = 4;

fn recent(facts: &Facts) -> impl Iterator<Item = &Conflict> {
    facts.conflicts.iter().filter(|it| facts.now_ms.since(UnixMs::new(it.noticed_ms)) <= RECENT_MS)
}

fn has_primary(facts: &Facts, conflict: &Conflict) -> bool {
    facts.levels.of(&conflict.claim.key_head) != KeyLevel::Local
}

fn without_primary(facts: &Facts, _: &Rises) -> Option<Problem> {
    let conflicts: Vec<&Conflict> = recent(facts).filter(|it| !has_primary(facts, it)).collect();
    let since_ms = conflicts.first()?.noticed_ms;
    let title = format!("Local keys {} conflict between nodes", listed(&prefixes(&conflicts)));
    Some(
        Problem::new(Severity::Warning, "conflicts", title)
            .effect(effect(&conflicts))
            .advice(
                "Take these keys out of local-prefix on all nodes. If a node still runs 0.5.0, \
                 upgrade it.",
            )
            .command("CONFIG GET local-prefix")
            .since(UnixMs::new(since_ms)),
    )
}

fn two_primaries(facts: &Facts, _: &Rises) -> Option<Problem> {
    // A key may have had no primary before the directive was changed.
    let had_primary = |it: &&Conflict| {
        has_primary(facts, it) && UnixMs::new(it.claim.at_ms) >= facts.prefixes_changed_ms
    };
    let conflicts: Vec<&Conflict> = recent(facts).filter(had_primary).collect();
    let since_ms = conflicts.first()?.noticed_ms;
    let title = format!("Keys {} have had two primaries", listed(&prefixes(&conflicts)));
    Some(
        Problem::new(Severity::Warning, "primary-conflicts", title)
            .effect(effect(&conflicts))
            .advice(
                "Look for a partition or failover in the logs, and check that all nodes have the \
                 same prefixes. With primary-quorum yes, only one of the two has answered its client.",
            )
            .since(UnixMs::new(since_ms)),
    )
}

fn effect(conflicts: &[&Conflict]) -> String {
    let kinds: BTreeSet<ClaimKind> = conflicts.iter().map(|it| it.claim.kind).collect();
    let sentences = kinds.iter().map(|kind| match kind {
        ClaimKind::Pop => "Two nodes have popped one element, so a job may have run twice.",
        ClaimKind::SetNx => {
            "SET NX has succeeded on two nodes, so a lock may have had two holders."
        }
        ClaimKind::StreamId => "Two nodes have added stream entries with one id, and one is lost.",
        ClaimKind::Delivery => "Two nodes have delivered one stream entry to a consumer group.",
        ClaimKind::Overwrite => {
            "Scripts on two nodes have read and overwritten one value, so an update is lost, and a \
             rate limiter may let too much pass."
        }
        ClaimKind::Count => {
            "Two nodes have returned and reset one count, as GETDEL does, so it may have been \
             billed twice."
        }
    });
    sentences.collect::<Vec<_>>().join(" ")
}

fn prefixes(conflicts: &[&Conflict]) -> BTreeSet<Vec<u8>> {
    conflicts.iter().map(|it| shown_prefix(&it.claim.key_head).to_vec()).collect()
}

fn listed(prefixes: &BTreeSet<Vec<u8>>) -> String {
    some_of(prefixes.iter().map(|prefix| format!("{}*", String::from_utf8_lossy(prefix))))
}

/// The part of a key's name that may be shown: its namespace, or else a few bytes. It is never the
/// whole name, which may be a session id.
fn shown_prefix(name: &[u8]) -> &[u8] {
    if name.starts_with(b"-") {
        return &[];
    }
    let is_plain = |byte: &&u8| byte.is_ascii_alphanumeric() || b"_-.{}".contains(byte);
    let (word, rest) = name.split_at(name.iter().take_while(is_plain).count());
    // A word with more digits than in `app01` is probably an id.
    let is_id = word.iter().filter(|byte| byte.is_ascii_digit()).count() > 2;
    match rest {
        [b':', _, ..] if word.len() <= NAMESPACE_BYTES && !is_id => &name[..=word.len()],
        _ => &word[..word.len().min(SHOWN_BYTES).min(name.len() / 2)],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_whole_name_or_id_is_shown() {
        for (name, shown) in [
            ("bull:mail:wait", "bull:"),
            ("PHPREDIS_SESSION:9f8e7d_LOCK", "PHPREDIS_SESSION:"),
            ("9f8e7d6c5b4a:lock", "9f8e"),
            ("celery", "cel"),
            ("jobs:", "jo"),
            ("a\"b c:d", "a"),
            ("-a:b", ""),
            ("q", ""),
            ("", ""),
        ] {
            assert_eq!(shown_prefix(name.as_bytes()), shown.as_bytes(), "{name}");
        }
    }
}
