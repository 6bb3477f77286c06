//! The tokens of ONCE have reached their limit, or are going to.

use super::board::Check;
use super::facts::Facts;
use super::rises::Rises;
use super::text::{grouped, size, time};
use super::{Problem, Severity};
use crate::{TokenLimit, TokenStatistics};

pub(crate) const CHECKS: &[Check] = &[tokens];

/// The share of the limit from which there is a warning, in percent, even if the tokens do not
/// grow.
const NEARLY_FULL_PERCENT: u64 = 80;
/// There is a warning this long before growing tokens reach the limit.
const NOTICE_MS: u64 = 6 * 3_600_000;

fn tokens(facts: &Facts, _: &Rises) -> Option<Problem> {
    let TokenStatistics { tokens, bytes, .. } = facts.tokens;
    let (limit, max) = facts.tokens.limit(&facts.config);
    let left_ms = facts.tokens.time_left_ms(max).filter(|left_ms| *left_ms <= NOTICE_MS);
    let problem = if tokens > 0 && tokens >= max {
        Problem::new(Severity::Critical, "tokens-full", "ONCE has no room for new tokens")
    } else if let Some(left_ms) = left_ms {
        let title = format!("ONCE has room for new tokens for about {}", time(left_ms));
        Problem::new(Severity::Warning, "tokens-nearly-full", title)
    } else if tokens.saturating_mul(100) > max.saturating_mul(NEARLY_FULL_PERCENT) {
        Problem::new(Severity::Warning, "tokens-nearly-full", "ONCE has little room for new tokens")
    } else {
        return None;
    };
    let directive = match limit {
        TokenLimit::Number => "once-tokens-max",
        TokenLimit::Memory => "once-tokens-max-memory, which is at most half of maxmemory",
    };
    let effect = format!(
        "Without room, commands with a new token fail and count nothing. There are {} tokens in {}, \
         and there is room for about {}.",
        grouped(tokens),
        size(bytes),
        grouped(max)
    );
    let advice = format!(
        "Raise {directive}. Or keep tokens for a shorter time, by ONCE with RETENTION or by \
         once-retention: that applies to new tokens only."
    );
    Some(problem.effect(effect).advice(advice))
}
