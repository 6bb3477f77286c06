//! Parses `MEMBERS nummembers member …` where other arguments may follow, for SADDEX and SEXPIRE.

use crate::{Args, CommandError};
use headcount_base::number::parse_i64;

const TOO_FEW: CommandError = CommandError::fixed("ERR wrong number of arguments");
pub(super) const TWICE: CommandError =
    CommandError::fixed("ERR MEMBERS keyword specified multiple times");
pub(super) const MISSING: CommandError = CommandError::fixed("ERR missing MEMBERS argument");

/// Returns as many members as the count at argument `at` announces. Other arguments may follow
/// them. Fails with `no_number` if the count is not a positive integer, or with another error if
/// there are fewer members.
pub(super) fn counted(
    args: Args<'_>,
    at: usize,
    no_number: CommandError,
) -> Result<Args<'_>, CommandError> {
    let count = args.get(at).and_then(parse_i64).and_then(|count| i32::try_from(count).ok());
    let count = count.filter(|count| *count >= 1).ok_or(no_number)?;
    let (rest, count) = (args.from(at + 1), usize::try_from(count).unwrap_or(usize::MAX));
    if count > rest.len() { Err(TOO_FEW) } else { Ok(rest.first(count)) }
}

pub(super) fn unknown(word: &[u8]) -> CommandError {
    CommandError::text(format!("ERR unknown argument: {}", String::from_utf8_lossy(word)))
}
