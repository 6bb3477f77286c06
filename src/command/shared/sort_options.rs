//! Parses the options of SORT.

use crate::{Args, CommandError};
use headcount_base::number::parse_i64;

/// The sort key of SORT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum By<'a> {
    Element,
    /// The value of the key or hash field that the pattern refers to.
    Pattern(&'a [u8]),
    /// Elements are not sorted, because the pattern does not depend on the element.
    Nothing,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SortOptions<'a> {
    pub(crate) by: By<'a>,
    pub(crate) alpha: bool,
    pub(crate) descending: bool,
    pub(crate) offset: i64,
    /// Maximum number of elements; negative means all.
    pub(crate) count: i64,
    pub(crate) gets: Vec<&'a [u8]>,
    pub(crate) store: Option<&'a [u8]>,
}

pub(crate) fn parse(args: Args<'_>, may_store: bool) -> Result<SortOptions<'_>, CommandError> {
    let mut options = SortOptions {
        by: By::Element,
        alpha: false,
        descending: false,
        offset: 0,
        count: -1,
        gets: Vec::new(),
        store: None,
    };
    let number = |at| args.get(at).and_then(parse_i64).ok_or(CommandError::NOT_INTEGER);
    let mut at = 2;
    while let Some(word) = args.get(at) {
        let (next, word) = (args.get(at + 1), word.to_ascii_lowercase());
        match (word.as_slice(), next) {
            (b"asc", _) => options.descending = false,
            (b"desc", _) => options.descending = true,
            (b"alpha", _) => options.alpha = true,
            (b"limit", Some(_)) if args.len() > at + 2 => {
                (options.offset, options.count) = (number(at + 1)?, number(at + 2)?);
                at += 2;
            }
            (b"store", Some(name)) if may_store => {
                options.store = Some(name);
                at += 1;
            }
            (b"by", Some(pattern)) => {
                options.by =
                    if pattern.contains(&b'*') { By::Pattern(pattern) } else { By::Nothing };
                at += 1;
            }
            (b"get", Some(pattern)) => {
                options.gets.push(pattern);
                at += 1;
            }
            _ => return Err(CommandError::SYNTAX),
        }
        at += 1;
    }
    Ok(options)
}

/// Whether a valid request accesses keys that its arguments do not name.
pub(crate) fn has_patterns(args: Args<'_>) -> bool {
    parse(args, true).is_ok_and(|options| {
        let by_key = matches!(options.by, By::Pattern(_));
        by_key || options.gets.iter().any(|pattern| pattern.contains(&b'*'))
    })
}

/// Returns the argument index of the key after STORE.
pub(crate) fn destination(args: Args<'_>) -> Option<usize> {
    let store = parse(args, true).ok()?.store?;
    // If STORE is repeated, the last one counts.
    (2..args.len()).rev().find(|at| args.get(*at).is_some_and(|arg| std::ptr::eq(arg, store)))
}
