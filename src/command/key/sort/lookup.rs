//! Looks up the values that the patterns of SORT refer to.

use headcount_store::{AccessError, KeyRef, Keys};

/// Returns the value of a BY or GET pattern for an element. `#` is the element itself; otherwise it
/// replaces the first `*` of the pattern, and `->` introduces a hash field. Fails with
/// [`AccessError::NeedsExclusive`] if something has expired at the key.
pub(crate) fn lookup(
    keys: &mut Keys<'_>,
    db: u16,
    pattern: &[u8],
    element: &[u8],
) -> Result<Option<Vec<u8>>, AccessError> {
    if pattern == b"#" {
        return Ok(Some(element.to_vec()));
    }
    let Some(star) = pattern.iter().position(|byte| *byte == b'*') else { return Ok(None) };
    let (before, after) = (&pattern[..star], &pattern[star + 1..]);
    let arrow = after.windows(2).position(|two| two == b"->").filter(|at| at + 2 < after.len());
    let (after, field) = match arrow {
        Some(at) => (&after[..at], Some(&after[at + 2..])),
        None => (after, None),
    };
    let name = [before, element, after].concat();
    let key = KeyRef::new(db, &name);
    // A scope of the whole keyspace has not removed expired values yet.
    if keys.are_exclusive() {
        keys.purge_expired(key);
    }
    let string = match field {
        None => keys.string(key).map(|string| string.map(|string| string.to_vec())),
        Some(field) => keys.hash(key).map(|hash| hash?.get(field).map(|string| string.to_vec())),
    };
    match string {
        // The pattern refers to a key of another type, which counts as missing.
        Err(AccessError::WrongType) => Ok(None),
        string => string,
    }
}
