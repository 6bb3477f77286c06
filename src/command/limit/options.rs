//! The arguments of LIMIT and MLIMIT.

use crate::shared::time_unit::invalid_expire_time;
use crate::{Args, CommandError};
use headcount_base::double::parse_f64;
use headcount_base::limit::LimitRequest;
use headcount_base::number::parse_u64;
use smallvec::SmallVec;

/// Maximum period, in milliseconds: a hundred years.
const PERIOD_MAX_MS: f64 = 100.0 * 366.0 * 24.0 * 3600.0 * 1000.0;

const NO_LIMITS: CommandError = CommandError::fixed("ERR numkeys should be greater than 0");
const TWICE: CommandError = CommandError::fixed("ERR each limit needs a key of its own");

/// Number of arguments for each limit of MLIMIT.
const STEP: usize = 4;

/// The requests of MLIMIT, each with the position of its key among the arguments.
pub(crate) type LimitRequests = SmallVec<(usize, LimitRequest), 4>;

/// The options that apply to all limits of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LimitOptions<'a> {
    pub(crate) name: Option<&'a [u8]>,
    pub(crate) is_forced: bool,
    amount: Option<u64>,
}

impl<'a> LimitOptions<'a> {
    /// Parses the options after the limits, in any order. MLIMIT names the amounts before them.
    pub(crate) fn parse(
        args: Args<'a>,
        has_amount: bool,
    ) -> Result<LimitOptions<'a>, CommandError> {
        let mut options = LimitOptions::default();
        let mut words = args.iter();
        while let Some(word) = words.next() {
            let is = |option: &str| word.eq_ignore_ascii_case(option.as_bytes());
            let is_new = if is("by") && has_amount {
                let amount = number(words.next().ok_or(CommandError::SYNTAX)?)?;
                options.amount.replace(amount).is_none()
            } else if is("id") {
                let name = words.next().ok_or(CommandError::SYNTAX)?;
                options.name.replace(name).is_none()
            } else if is("force") {
                !std::mem::replace(&mut options.is_forced, true)
            } else {
                false
            };
            if !is_new {
                return Err(CommandError::SYNTAX);
            }
        }
        Ok(options)
    }

    /// The request to a limit whose maximum and seconds are arguments `at` and `at + 1`.
    pub(crate) fn request(
        &self,
        args: Args<'_>,
        at: usize,
        command: &str,
    ) -> Result<LimitRequest, CommandError> {
        Ok(LimitRequest {
            max: number(&args[at])?,
            period_ms: period_ms(&args[at + 1], command)?,
            amount: self.amount.unwrap_or(1),
            is_forced: self.is_forced,
        })
    }
}

pub(crate) fn parse_limits(
    args: Args<'_>,
) -> Result<(LimitOptions<'_>, LimitRequests), CommandError> {
    let count = usize::try_from(number(&args[1])?).unwrap_or(usize::MAX);
    if count == 0 {
        return Err(NO_LIMITS);
    }
    let end = count.checked_mul(STEP).and_then(|words| words.checked_add(2));
    let end = end.filter(|end| *end <= args.len()).ok_or(CommandError::SYNTAX)?;
    let options = LimitOptions::parse(args.from(end), false)?;
    let mut requests = LimitRequests::new();
    for at in (2..end).step_by(STEP) {
        let request = options.request(args, at + 1, "mlimit")?;
        requests.push((at, LimitRequest { amount: number(&args[at + 3])?, ..request }));
    }
    let mut keys: SmallVec<&[u8], 4> = requests.iter().map(|(at, _)| &args[*at]).collect();
    keys.sort_unstable();
    if keys.windows(2).any(|pair| pair[0] == pair[1]) {
        return Err(TWICE);
    }
    Ok((options, requests))
}

/// Parses a maximum or an amount. It has 63 bits, as the integers in replies do.
fn number(word: &[u8]) -> Result<u64, CommandError> {
    parse_u64(word).filter(|number| i64::try_from(*number).is_ok()).ok_or(CommandError::NOT_INTEGER)
}

/// Parses a number of seconds, which may have decimals. It is rounded up to milliseconds.
fn period_ms(word: &[u8], command: &str) -> Result<u64, CommandError> {
    let ms = parse_f64(word).ok_or(CommandError::NOT_FLOAT)? * 1000.0;
    // The product may be a little too large: 2.007 seconds are not more than 2,007 ms.
    let ms = ms.next_down().ceil();
    match ms > 0.0 && ms <= PERIOD_MAX_MS {
        true => Ok(ms as u64),
        false => Err(invalid_expire_time(command)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{refusal, with_words};

    fn parsed(request: &str) -> Option<(Option<String>, bool, Option<u64>)> {
        with_words(request, |args| {
            let options = LimitOptions::parse(args, true).ok()?;
            let name = options.name.map(|name| String::from_utf8_lossy(name).into_owned());
            Some((name, options.is_forced, options.amount))
        })
    }

    #[test]
    fn options_come_in_any_order_but_only_once() {
        let all = Some((Some("r17".to_owned()), true, Some(5)));
        assert_eq!(parsed("by 5 ID r17 force"), all);
        assert_eq!(parsed("FORCE id r17 BY 5"), all);
        assert_eq!(parsed("id by"), Some((Some("by".to_owned()), false, None)));
        assert_eq!(parsed(""), Some((None, false, None)));
        for wrong in ["by", "id", "by 1 by 2", "id a id b", "force force", "x", "by 1 x"] {
            assert_eq!(parsed(wrong), None, "{wrong}");
        }
        assert_eq!(
            refusal("by 1", |args| LimitOptions::parse(args, false).map(drop)),
            "ERR syntax error"
        );
    }

    #[test]
    fn periods_are_rounded_up_to_milliseconds() {
        let period = |word: &str| period_ms(word.as_bytes(), "limit").ok();
        assert_eq!(
            ["60", "0.5", "0.0001", "1e3", "2.007"].map(period),
            [60_000, 500, 1, 1_000_000, 2_007].map(Some)
        );
        assert_eq!(["0", "-1", "inf", "nan", "1e300", "", "1s"].map(period), [None; 7]);
    }
}
