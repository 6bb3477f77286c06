//! Digests of keys, by which two servers are compared.
//!
//! A digest leaves out the deadlines of members. Of a stream it covers only the entries, the last
//! ids and the pending entries with their consumers. So a comparison misses differences in delivery
//! counts, idle times, consumers without pending entries, idempotency tokens and the settings of
//! XCFGSET.

use super::value_reader::{read_command, value_of_reply};
use crate::remote::{CommandBatch, CommandRunner, RemoteError, receive, unexpected};
use headcount_client::Reply;
use headcount_crdt::hll;
use headcount_rdb::{Element, StreamElement};
use headcount_store::Value;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Difference between two times to live that does not count: each server reports at another time.
const TOLERANCE_MS: u64 = 2_000;

/// What is compared of a key.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct KeyDigest {
    /// The reply of TYPE.
    pub(crate) kind: String,
    digest: u64,
    /// Number of fields if the key is a hash, and otherwise 0.
    pub(crate) fields: usize,
    /// The reply of PTTL.
    ttl_ms: i64,
}

impl KeyDigest {
    pub(crate) fn of(kind: &str, value: &Value, ttl_ms: i64) -> KeyDigest {
        let fields = if let Value::Hash(fields) = value { fields.len() } else { 0 };
        KeyDigest { kind: kind.to_owned(), digest: digest(value), fields, ttl_ms }
    }

    /// Whether the values are equal, and the times to live nearly so.
    pub(crate) fn is_like(&self, other: &KeyDigest) -> bool {
        (&self.kind, self.digest) == (&other.kind, other.digest)
            && expire_together(self.ttl_ms, other.ttl_ms)
    }
}

/// Whether two times to live are nearly equal. A negative one means for ever.
pub(crate) fn expire_together(ttl_ms: i64, other_ms: i64) -> bool {
    (ttl_ms < 0) == (other_ms < 0) && ttl_ms.abs_diff(other_ms) <= TOLERANCE_MS
}

/// Returns the digest of each key, or `None` for a key that does not exist. Only one value is in
/// memory at a time.
pub(crate) fn digests(
    runner: &mut dyn CommandRunner,
    names: &[Vec<u8>],
) -> Result<Vec<Option<KeyDigest>>, RemoteError> {
    let questions = names.iter().flat_map(|name| [[b"TYPE", &name[..]], [b"PTTL", name]]);
    let head = |pair: &[Reply; 2]| match pair {
        [Reply::Simple(kind), Reply::Integer(ttl_ms)] => {
            Ok((String::from_utf8_lossy(kind).into_owned(), *ttl_ms))
        }
        [kind, _] => Err(unexpected(kind)),
    };
    let heads = CommandBatch::from_iter(questions).run(runner)?;
    let heads = heads.as_chunks().0.iter().map(head).collect::<Result<Vec<_>, _>>()?;
    let reads = heads.iter().zip(names).map(|((kind, _), name)| read_command(kind, name));
    CommandBatch::from_iter(reads).send(runner)?;
    let digests = heads.into_iter().map(|(kind, ttl_ms)| {
        Ok(match value_of_reply(&kind, receive(runner)?) {
            Ok(value) => Some(KeyDigest::of(&kind, &value, ttl_ms)),
            Err(reply) if kind == "none" || reply == Reply::Null => None,
            // Keys of types that Headcount lacks are compared only by their types.
            Err(reply) => {
                let digest = xxh3_64(format!("{reply:?}").as_bytes());
                Some(KeyDigest { kind, digest, fields: 0, ttl_ms })
            }
        })
    });
    digests.collect()
}

/// Returns the digest of a value. The order of the elements matters only in a list.
fn digest(value: &Value) -> u64 {
    let digests = value.rdb_elements().map(element_digest);
    match value {
        Value::List(_) => digests.fold(0, |sum, digest| xxh3_64(&(sum ^ digest).to_le_bytes())),
        _ => digests.fold(0, u64::wrapping_add),
    }
}

fn element_digest(element: Element<'_>) -> u64 {
    let description = match element {
        // Equal HyperLogLogs may have different representations and cached cardinalities.
        Element::Text(string) => {
            return hll::ranks(string).map_or_else(|_| xxh3_64(string), |it| xxh3_64(&it[..]));
        }
        Element::Member { member, .. } => return xxh3_64(member),
        Element::Field { name, value, .. } => return xxh3_64_with_seed(value, xxh3_64(name)),
        // Adding 0 makes a negative zero positive.
        Element::Scored { member, score, .. } => {
            return xxh3_64_with_seed(&(score + 0.0).to_le_bytes(), xxh3_64(member));
        }
        Element::Stream(StreamElement::Entry { id, fields }) => format!("{id} {fields:?}"),
        Element::Stream(StreamElement::Totals { last, .. }) => format!("{last}"),
        Element::Stream(StreamElement::Group { name, last, .. }) => format!("{name:?} {last}"),
        Element::Stream(StreamElement::Pending { group, consumer, id, .. }) => {
            format!("{group:?} {consumer:?} {id}")
        }
        // Each server counts or measures the rest of a stream in its own way.
        Element::Stream(_) => return 0,
    };
    xxh3_64(description.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_equal_if_they_are_written_differently() {
        let array = |texts: &[&str]| {
            Reply::Array(texts.iter().map(|text| Reply::Bulk(text.as_bytes().into())).collect())
        };
        let is_equal = |kind, one: &[&str], other: &[&str]| {
            let digest = |texts| digest(&value_of_reply(kind, array(texts)).expect("a value"));
            digest(one) == digest(other)
        };
        assert!(is_equal("zset", &["ann", "0.1"], &["ann", "0.10000000000000001"]));
        assert!(is_equal("zset", &["ann", "0", "bob", "inf"], &["bob", "inf", "ann", "-0"]));
        assert!(!is_equal("zset", &["0.1", "1"], &["0.10000000000000001", "1"]));
        assert!(!is_equal("zset", &["ann", "1", "bob", "2"], &["ann", "2", "bob", "1"]));
        assert!(is_equal("hash", &["a", "1", "b", "2"], &["b", "2", "a", "1"]));
        assert!(!is_equal("hash", &["a", "0.1"], &["a", "0.10000000000000001"]));
        assert!(is_equal("set", &["a", "b"], &["b", "a"]));
        assert!(!is_equal("list", &["a", "b"], &["b", "a"]));
    }
}
