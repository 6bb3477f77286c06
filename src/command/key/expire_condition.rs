//! The options NX, XX, GT and LT of EXPIRE.

use crate::{Args, CommandError};
use headcount_paxos::operation::ExpireIf;

/// The conditions under which EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT replace a deadline. If
/// several are given, all must hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExpireCondition {
    /// Only if the key has no deadline.
    nx: bool,
    /// Only if the key has a deadline.
    xx: bool,
    /// Only if the new deadline is later. A key without a deadline counts as having an infinite
    /// one.
    gt: bool,
    /// Only if the new deadline is earlier.
    lt: bool,
}

impl ExpireCondition {
    /// Parses the options. Fails if an option is unknown, or two options exclude each other.
    pub(crate) fn parse(options: Args<'_>) -> Result<ExpireCondition, CommandError> {
        let mut condition = ExpireCondition::default();
        for option in options.iter() {
            *condition.flag(option).ok_or_else(|| unsupported(option))? = true;
        }
        let ExpireCondition { nx, xx, gt, lt } = condition;
        if nx && (xx || gt || lt) {
            return Err(NX_WITH_OTHERS);
        }
        if gt && lt {
            return Err(GT_WITH_LT);
        }
        Ok(condition)
    }

    /// Converts the condition for an operation on a linearizable key. Returns `None` for XX with
    /// LT, which such keys do not support.
    pub(crate) fn to_operation(self) -> Option<ExpireIf> {
        match self {
            ExpireCondition { xx: true, lt: true, .. } => None,
            ExpireCondition { nx: true, .. } => Some(ExpireIf::None),
            ExpireCondition { gt: true, .. } => Some(ExpireIf::Later),
            ExpireCondition { lt: true, .. } => Some(ExpireIf::Earlier),
            ExpireCondition { xx: true, .. } => Some(ExpireIf::Some),
            _ => Some(ExpireIf::Always),
        }
    }

    fn flag(&mut self, option: &[u8]) -> Option<&mut bool> {
        match option.to_ascii_lowercase().as_slice() {
            b"nx" => Some(&mut self.nx),
            b"xx" => Some(&mut self.xx),
            b"gt" => Some(&mut self.gt),
            b"lt" => Some(&mut self.lt),
            _ => None,
        }
    }

    /// Whether the deadline `at_ms` may replace `current_ms`.
    pub(crate) fn allows(self, current_ms: Option<u64>, at_ms: i64) -> bool {
        let at_ms = i128::from(at_ms);
        match current_ms.map(i128::from) {
            None => !self.xx && !self.gt,
            Some(current_ms) => {
                !self.nx && (!self.gt || at_ms > current_ms) && (!self.lt || at_ms < current_ms)
            }
        }
    }
}

const NX_WITH_OTHERS: CommandError =
    CommandError::fixed("ERR NX and XX, GT or LT options at the same time are not compatible");
const GT_WITH_LT: CommandError =
    CommandError::fixed("ERR GT and LT options at the same time are not compatible");

fn unsupported(option: &[u8]) -> CommandError {
    CommandError::text(format!("ERR Unsupported option {}", String::from_utf8_lossy(option)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::with_words;

    fn parse(text: &str) -> Result<ExpireCondition, CommandError> {
        with_words(text, ExpireCondition::parse)
    }

    /// The errors are those of Redis 7.0.15 for `EXPIRE k 10 …`.
    #[test]
    fn incompatible_and_unknown_options_are_refused() {
        assert_eq!(parse("nx xx"), Err(NX_WITH_OTHERS));
        assert_eq!(parse("NX GT LT"), Err(NX_WITH_OTHERS));
        assert_eq!(parse("lt gt"), Err(GT_WITH_LT));
        let unsupported = Err(CommandError::fixed("ERR Unsupported option foo"));
        assert_eq!(parse("foo bar"), unsupported);
        assert_eq!(parse("nx xx foo"), unsupported);
    }

    /// The table has the replies of Redis 7.0.15 to `EXPIREAT k at …`. There, all times were moved
    /// to the far future, because a key with a deadline in the past is deleted.
    #[test]
    fn conditions_allow_what_redis_allows() {
        // Columns: the options; the reply for a key without a deadline; and the replies to the new
        // deadlines 99, 100 and 101 for a key with the deadline 100.
        let table: [(&str, bool, [bool; 3]); 9] = [
            ("", true, [true, true, true]),
            ("nx", true, [false, false, false]),
            ("xx", false, [true, true, true]),
            ("gt", false, [false, false, true]),
            ("lt", true, [true, false, false]),
            ("xx gt", false, [false, false, true]),
            ("xx lt", false, [true, false, false]),
            ("xx XX", false, [true, true, true]),
            ("nx nx", true, [false, false, false]),
        ];
        for (options, without, with) in table {
            let condition = parse(options).expect("these options are compatible");
            assert_eq!(condition.allows(None, 100), without, "{options:?} without a deadline");
            for (at_ms, allowed) in (99..).zip(with) {
                assert_eq!(condition.allows(Some(100), at_ms), allowed, "{options:?} at {at_ms}");
            }
        }
    }

    #[test]
    fn a_deadline_before_1970_is_earlier_than_any_other() {
        let earlier = parse("lt").expect("an option");
        assert!(earlier.allows(Some(0), -1));
        let later = parse("gt").expect("an option");
        assert!(!later.allows(Some(0), -1));
    }
}
