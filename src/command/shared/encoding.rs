//! The encodings that OBJECT ENCODING reports. They are those that Redis would choose for the
//! value, and do not depend on how this server stores it.
//!
//! The encoding of a list depends only on what the list holds now. In Redis, a list that has shrunk
//! remains a quicklist for a while.

use headcount_base::number::parse_i64;
use headcount_config::Config;
use headcount_store::{AccessError, HashView, KeyRef, Keys, Kind, SortedView, StringEncoding};

/// Maximum length of a string that Redis embeds in its object.
const EMBSTR_MAX_BYTES: usize = 44;

/// Returns what OBJECT ENCODING replies for `key`, or `None` if there is no such key. Counts as an
/// access, as reads do. Fails if shared access is not enough to read the value.
pub(crate) fn encoding(
    keys: &Keys<'_>,
    key: KeyRef<'_>,
    config: &Config,
) -> Result<Option<&'static str>, AccessError> {
    let Some(kind) = keys.kind(key)? else { return Ok(None) };
    Ok(if kind == Kind::String {
        let form = keys.string_encoding(key)?.unwrap_or(StringEncoding::Plain);
        // The encoding of a long string follows from its length.
        let start = keys.substring(key, |len| 0..len.min(EMBSTR_MAX_BYTES + 1))?;
        start.map(|start| of_string(&start, form))
    } else if kind == Kind::Set {
        let limits = SetThresholds::of(config);
        keys.set(key)?.map(|set| of_set(set.len(), || set.iter(), limits))
    } else if kind == Kind::Hash {
        keys.hash(key)?.map(|hash| of_hash(&hash, config))
    } else if kind == Kind::SortedSet {
        let name = |set| if is_packed(&set, config) { "listpack" } else { "skiplist" };
        keys.sorted(key)?.map(name)
    } else if kind == Kind::List {
        let limit = ListLimit::of(config.encodings.list_max_listpack_size);
        keys.list(key)?.map(|list| of_list(list.len(), list.iter(), limit))
    } else {
        Some(kind.name())
    })
}

/// Whether Redis would store a sorted set as a listpack (`zset-max-…`).
pub(crate) fn is_packed(set: &SortedView<'_>, config: &Config) -> bool {
    let limits = &config.encodings;
    let size = |limit| usize::try_from(limit).unwrap_or(usize::MAX);
    let value_bytes = size(limits.zset_max_listpack_value);
    set.len() <= size(limits.zset_max_listpack_entries)
        && set.iter().all(|member| member.len() <= value_bytes)
}

/// Limits up to which Redis uses a compact encoding for a set (`set-max-…`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SetThresholds {
    intset_entries: usize,
    listpack_entries: usize,
    listpack_value_bytes: usize,
}

impl SetThresholds {
    fn of(config: &Config) -> SetThresholds {
        let size = |limit| usize::try_from(limit).unwrap_or(usize::MAX);
        SetThresholds {
            intset_entries: size(config.encodings.set_max_intset_entries),
            listpack_entries: size(config.encodings.set_max_listpack_entries),
            listpack_value_bytes: size(config.encodings.set_max_listpack_value),
        }
    }
}

/// Limits up to which Redis stores a list as a single listpack (`list-max-listpack-size`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ListLimit {
    entries: usize,
    bytes: usize,
}

impl ListLimit {
    /// Interprets the directive: a value from 0 on is a number of entries, of which one is always
    /// allowed; a negative value selects a size from 4 to 64 kB.
    fn of(size: i64) -> ListLimit {
        /// Redis limits the size of a listpack to this if only the number of entries is configured.
        const SAFE_BYTES: usize = 8192;
        match usize::try_from(size) {
            Ok(entries) => ListLimit { entries: entries.max(1), bytes: SAFE_BYTES },
            Err(_) => ListLimit { entries: usize::MAX, bytes: 2048 << size.unsigned_abs().min(5) },
        }
    }
}

/// Returns the encoding of a list of `len` elements. It reads no more elements than fit into one
/// listpack.
fn of_list<'e>(
    len: usize,
    elements: impl Iterator<Item = &'e [u8]>,
    limit: ListLimit,
) -> &'static str {
    /// Size of an empty listpack: its header and end marker.
    const EMPTY_BYTES: usize = 7;
    const ELEMENT_BYTES_MIN: usize = 2;
    let mut left = limit.bytes.saturating_sub(EMPTY_BYTES);
    let mut sizes = elements.map(listpack_bytes);
    let fits = len <= limit.entries
        && len <= left / ELEMENT_BYTES_MIN
        && sizes.all(|size| left.checked_sub(size).inspect(|rest| left = *rest).is_some());
    if fits { "listpack" } else { "quicklist" }
}

/// Returns the size of an element in a listpack: its encoding header, data and backward length.
fn listpack_bytes(element: &[u8]) -> usize {
    let bytes = match parse_i64(element) {
        Some(0..=127) => 1,
        Some(-4096..=4095) => 2,
        Some(-32_768..=32_767) => 3,
        Some(-8_388_608..=8_388_607) => 4,
        Some(-2_147_483_648..=2_147_483_647) => 5,
        Some(_) => 9,
        None => {
            let head = match element.len() {
                0..=63 => 1,
                64..=4095 => 2,
                _ => 5,
            };
            head + element.len()
        }
    };
    bytes
        + match bytes {
            0..=127 => 1,
            128..=16_383 => 2,
            16_384..=2_097_151 => 3,
            2_097_152..=268_435_455 => 4,
            _ => 5,
        }
}

fn of_string(text: &[u8], form: StringEncoding) -> &'static str {
    if form == StringEncoding::Plain && parse_i64(text).is_some() {
        "int"
    } else if form != StringEncoding::Grown && text.len() <= EMBSTR_MAX_BYTES {
        "embstr"
    } else {
        "raw"
    }
}

/// Returns the encoding of a hash. Of the compact ones, `listpackex` is used if any field has a
/// deadline.
fn of_hash(hash: &HashView<'_>, config: &Config) -> &'static str {
    let limits = &config.encodings;
    let fits = |bytes: &[u8]| bytes.len() as u64 <= limits.hash_max_listpack_value;
    let is_compact = hash.len() as u64 <= limits.hash_max_listpack_entries
        && hash.fields().all(|(name, text)| fits(name) && fits(&text));
    let ends = |name: &[u8]| hash.deadline(name).flatten().is_some();
    match is_compact {
        false => "hashtable",
        true if hash.iter().any(ends) => "listpackex",
        true => "listpack",
    }
}

/// Returns the encoding of a set of `len` members. `members` is called at most twice, and only if
/// the set is small enough for a compact encoding.
fn of_set<'m, I>(len: usize, members: impl Fn() -> I, limits: SetThresholds) -> &'static str
where
    I: Iterator<Item = &'m [u8]>,
{
    let fits = |member: &[u8]| member.len() <= limits.listpack_value_bytes;
    if len <= limits.intset_entries && members().all(|member| parse_i64(member).is_some()) {
        "intset"
    } else if len <= limits.listpack_entries && members().all(fits) {
        "listpack"
    } else {
        "hashtable"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compared with Redis 7.0.15: `SET x …`, `OBJECT ENCODING x`.
    #[test]
    fn strings_are_named_as_redis_names_them() {
        let integers = ["0", "-1", "12", "9223372036854775807", "-9223372036854775808"];
        for text in integers {
            assert_eq!(of_string(text.as_bytes(), StringEncoding::Plain), "int", "{text}");
        }
        assert_eq!(of_string(b"2", StringEncoding::Float), "embstr");
        assert_eq!(of_string(b"2", StringEncoding::Grown), "raw");
        let short = ["", "a", "-0", "09", "+1", " 1", "12345678901234567890"];
        for text in short {
            assert_eq!(of_string(text.as_bytes(), StringEncoding::Plain), "embstr", "{text}");
        }
        assert_eq!(of_string(&[b'a'; 44], StringEncoding::Plain), "embstr");
        assert_eq!(of_string(&[b'a'; 45], StringEncoding::Plain), "raw");
    }

    fn of_strings(members: &[String]) -> &'static str {
        let limits =
            SetThresholds { intset_entries: 512, listpack_entries: 128, listpack_value_bytes: 64 };
        of_set(members.len(), || members.iter().map(String::as_bytes), limits)
    }

    /// Default thresholds as stated in the documentation and redis.conf of Redis 7.2.
    #[test]
    fn sets_are_named_by_the_thresholds() {
        let numbers = |count: usize| (0..count).map(|n| n.to_string()).collect::<Vec<_>>();
        let words = |count: usize| (0..count).map(|n| format!("w{n}")).collect::<Vec<_>>();
        assert_eq!(of_strings(&numbers(1)), "intset");
        assert_eq!(of_strings(&numbers(512)), "intset");
        assert_eq!(of_strings(&numbers(513)), "hashtable");
        assert_eq!(of_strings(&words(1)), "listpack");
        assert_eq!(of_strings(&words(128)), "listpack");
        assert_eq!(of_strings(&words(129)), "hashtable");
        assert_eq!(of_strings(&["1".to_owned(), "x".repeat(64)]), "listpack");
        assert_eq!(of_strings(&["1".to_owned(), "x".repeat(65)]), "hashtable");
    }
}
