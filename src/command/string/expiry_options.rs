//! Parses the expiry options `EX`, `PX`, `EXAT`, `PXAT`, `KEEPTTL` and `PERSIST` of SET, GETEX and
//! INCREX, and the times of SETEX and PSETEX.

use crate::CommandError;
use crate::shared::time_unit::{TimeOption, invalid_expire_time};
use headcount_base::number::parse_i64;
use headcount_store::Deadline;

/// Converts the number after an option to a deadline in Unix milliseconds. Fails if `number` is not
/// an integer. If it is not positive, or the deadline does not fit into a signed 64-bit integer,
/// the error is Redis's `invalid expire time in 'command' command`.
pub(super) fn deadline_ms(
    time: TimeOption,
    number: &[u8],
    command: &str,
    now_ms: u64,
) -> Result<u64, CommandError> {
    let number = parse_i64(number).ok_or(CommandError::NOT_INTEGER)?;
    let at_ms = match number {
        1.. => time.unit.deadline_ms(number, time.base_ms(now_ms)),
        _ => None,
    };
    at_ms.and_then(|ms| u64::try_from(ms).ok()).ok_or_else(|| invalid_expire_time(command))
}

/// The expiry options of a request, parsed word by word.
#[derive(Clone, Debug)]
pub(super) struct ExpiryOptions<'a> {
    dialect: &'static Dialect,
    given: Given<'a>,
}

/// The differences between the commands.
#[derive(Debug)]
struct Dialect {
    /// The option without a number that the command accepts.
    word: &'static [u8],
    /// The effect of that option.
    word_means: Deadline,
    /// The effect of using no option.
    default: Deadline,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Given<'a> {
    Nothing,
    Word,
    Time(TimeOption, &'a [u8]),
}

impl<'a> ExpiryOptions<'a> {
    /// Creates the options of SET, which removes the deadline by default.
    pub(super) fn of_set() -> ExpiryOptions<'a> {
        const SET: &Dialect =
            &Dialect { word: b"KEEPTTL", word_means: Deadline::Keep, default: Deadline::Clear };
        ExpiryOptions { dialect: SET, given: Given::Nothing }
    }

    /// Creates the options of GETEX and INCREX, which keep the deadline by default.
    pub(super) fn of_update() -> ExpiryOptions<'a> {
        const UPDATE: &Dialect =
            &Dialect { word: b"PERSIST", word_means: Deadline::Clear, default: Deadline::Keep };
        ExpiryOptions { dialect: UPDATE, given: Given::Nothing }
    }

    /// Parses the option `word`, taking its number from `following`. As in Redis, an option may be
    /// repeated, in which case the last one counts, but different options exclude each other.
    ///
    /// Fails with a syntax error if `word` is not an expiry option, lacks its number, or
    /// contradicts an earlier one.
    pub(super) fn take(
        &mut self,
        word: &[u8],
        following: &mut impl Iterator<Item = &'a [u8]>,
    ) -> Result<(), CommandError> {
        let given = if word.eq_ignore_ascii_case(self.dialect.word) {
            Given::Word
        } else {
            let time = TimeOption::parse(word).ok_or(CommandError::SYNTAX)?;
            Given::Time(time, following.next().ok_or(CommandError::SYNTAX)?)
        };
        let compatible = match (self.given, given) {
            (Given::Nothing, _) | (Given::Word, Given::Word) => true,
            (Given::Time(before, _), Given::Time(again, _)) => before == again,
            _ => false,
        };
        self.given = given;
        if compatible { Ok(()) } else { Err(CommandError::SYNTAX) }
    }

    pub(super) fn is_given(&self) -> bool {
        self.given != Given::Nothing
    }

    /// Whether `KEEPTTL` or `PERSIST` was given.
    pub(super) fn is_word(&self) -> bool {
        self.given == Given::Word
    }

    /// Returns how the deadline of the key changes.
    pub(super) fn deadline(&self, command: &str, now_ms: u64) -> Result<Deadline, CommandError> {
        match self.given {
            Given::Nothing => Ok(self.dialect.default),
            Given::Word => Ok(self.dialect.word_means),
            Given::Time(time, number) => {
                deadline_ms(time, number, command, now_ms).map(Deadline::At)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_700_000_000_000;

    fn read<'a>(mut options: ExpiryOptions<'a>, words: &'a str) -> Result<Deadline, CommandError> {
        let mut words = words.split_ascii_whitespace().map(str::as_bytes);
        while let Some(word) = words.next() {
            options.take(word, &mut words)?;
        }
        options.deadline("set", NOW_MS)
    }

    fn set(words: &str) -> Result<Deadline, CommandError> {
        read(ExpiryOptions::of_set(), words)
    }

    fn getex(words: &str) -> Result<Deadline, CommandError> {
        read(ExpiryOptions::of_update(), words)
    }

    #[test]
    fn units_and_words() {
        assert_eq!(set(""), Ok(Deadline::Clear));
        assert_eq!(set("keepttl"), Ok(Deadline::Keep));
        assert_eq!(set("ex 10"), Ok(Deadline::At(NOW_MS + 10_000)));
        assert_eq!(set("PX 10"), Ok(Deadline::At(NOW_MS + 10)));
        assert_eq!(set("EXAT 10"), Ok(Deadline::At(10_000)));
        assert_eq!(set("pxAT 10"), Ok(Deadline::At(10)));
        assert_eq!(getex(""), Ok(Deadline::Keep));
        assert_eq!(getex("Persist"), Ok(Deadline::Clear));
    }

    /// Redis 7.0.15 accepts `SET k v EX 10 EX 20`, and `TTL k` is then 20.
    #[test]
    fn the_same_option_may_be_repeated() {
        assert_eq!(set("EX 10 ex 20"), Ok(Deadline::At(NOW_MS + 20_000)));
        assert_eq!(set("KEEPTTL KEEPTTL"), Ok(Deadline::Keep));
        assert_eq!(getex("PERSIST PERSIST"), Ok(Deadline::Clear));
    }

    #[test]
    fn syntax_errors_come_before_a_look_at_the_numbers() {
        for words in ["EX", "FOO", "EX abc PX 10", "KEEPTTL EX 1", "PXAT 1 KEEPTTL", "PERSIST"] {
            assert_eq!(set(words), Err(CommandError::SYNTAX), "SET k v {words}");
        }
        for words in ["KEEPTTL", "PERSIST EX 10", "PX 10 PERSIST", "EXAT 1 PXAT 1", "PX"] {
            assert_eq!(getex(words), Err(CommandError::SYNTAX), "GETEX k {words}");
        }
    }

    /// The limits of `getExpireMillisecondsOrReply` in Redis 7.0.15.
    #[test]
    fn times_out_of_range() {
        let invalid = Err(CommandError::fixed("ERR invalid expire time in 'set' command"));
        for words in [
            "EX 0",
            "PX -1",
            "EXAT -5",
            "PXAT 0",
            "EX 9223372036854775807",
            "PX 9223372036854775807",
            "EX 9223372036854775",
            "EXAT 9223372036854776",
        ] {
            assert_eq!(set(words), invalid, "SET k v {words}");
        }
        assert_eq!(set("PXAT 9223372036854775807"), Ok(Deadline::At(i64::MAX as u64)));
        assert_eq!(set("EXAT 9223372036854775"), Ok(Deadline::At(9_223_372_036_854_775_000)));
        for number in ["abc", "1.5", "9223372036854775808", "+1"] {
            assert_eq!(set(&format!("EX {number}")), Err(CommandError::NOT_INTEGER), "{number}");
        }
    }
}
