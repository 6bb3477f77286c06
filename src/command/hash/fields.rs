//! Parses `FIELDS numfields field …`, which the commands on deadlines of fields share.

use crate::shared::member_deadline::counted;
use crate::{Args, CommandError};
use headcount_base::number::parse_i64;

const NOT_POSITIVE: CommandError =
    CommandError::fixed("ERR Number of fields must be a positive integer");
const TOO_FEW: CommandError = CommandError::fixed("ERR wrong number of arguments");
pub(super) const REPEATED: CommandError =
    CommandError::fixed("ERR FIELDS keyword specified multiple times");

/// Returns the fields of a command without options, which has FIELDS right after its key. Fails if
/// FIELDS is missing, or the count is not the number of fields.
pub(super) fn named(args: Args<'_>) -> Result<Args<'_>, CommandError> {
    counted(args, 2, "fields", NOT_POSITIVE)
}

/// Returns the fields in `args`, which begin with their count. Each takes `width` words, and
/// options may follow them. Fails with `no_number` if the count is not a positive integer, and with
/// another error if there are too few words.
pub(super) fn leading(
    args: Args<'_>,
    width: usize,
    no_number: CommandError,
) -> Result<Args<'_>, CommandError> {
    let count = args.get(0).and_then(parse_i64).filter(|n| (1..=i32::MAX.into()).contains(n));
    let count = count.and_then(|count| usize::try_from(count).ok()).ok_or(no_number)?;
    let words = count.checked_mul(width).filter(|words| *words < args.len()).ok_or(TOO_FEW)?;
    Ok(args.from(1).first(words))
}

/// Returns the error for a word that is no option of the command.
pub(super) fn unknown(word: &[u8]) -> CommandError {
    CommandError::text(format!("ERR unknown argument: {}", String::from_utf8_lossy(word)))
}
