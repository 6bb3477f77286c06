//! Parses the keys and options of ZUNION and similar commands.

use crate::{Args, CommandError};
use headcount_base::double::parse_f64;
use headcount_base::number::parse_i64;

const BAD_WEIGHT: CommandError = CommandError::fixed("ERR weight value is not a float");
const BAD_LIMIT: CommandError = CommandError::fixed("ERR LIMIT can't be negative");

/// How the scores of a member in several sets are combined.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Aggregate {
    #[default]
    Sum,
    Min,
    Max,
    /// The sum of the weights of the sets that have the member, whatever its scores.
    Count,
}

/// Which of the options a command accepts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Accepted {
    /// Whether WEIGHTS and AGGREGATE are accepted.
    pub(crate) weights: bool,
    /// Whether WITHSCORES is accepted.
    pub(crate) scores: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct AlgebraOptions {
    /// One weight for each source key, or none if WEIGHTS is not given.
    pub(crate) weights: Vec<f64>,
    pub(crate) aggregate: Aggregate,
    pub(crate) with_scores: bool,
}

/// Returns the source keys. `args` begins with their number (`numkeys`).
pub(super) fn source_keys<'a>(args: Args<'a>, command: &str) -> Result<Args<'a>, CommandError> {
    let numkeys = args.get(0).and_then(parse_i64).ok_or(CommandError::NOT_INTEGER)?;
    if numkeys < 1 {
        let text = format!("ERR at least 1 input key is needed for '{command}' command");
        return Err(CommandError::text(text));
    }
    let (names, numkeys) = (args.from(1), usize::try_from(numkeys).unwrap_or(usize::MAX));
    if numkeys > names.len() {
        return Err(CommandError::SYNTAX);
    }
    Ok(names.first(numkeys))
}

impl AlgebraOptions {
    pub(crate) fn parse(
        args: Args<'_>,
        sources: usize,
        accepted: Accepted,
    ) -> Result<AlgebraOptions, CommandError> {
        let (mut options, mut at) = (AlgebraOptions::default(), 0);
        while let Some(word) = args.get(at) {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            let values = args.from(at + 1);
            if accepted.weights && values.len() >= sources && is(b"weights") {
                let weights = values.first(sources);
                let weights = weights.iter().map(|text| parse_f64(text).ok_or(BAD_WEIGHT));
                options.weights = weights.collect::<Result<_, _>>()?;
                at += 1 + sources;
            } else if let (true, true, Some(value)) =
                (accepted.weights, is(b"aggregate"), values.get(0))
            {
                options.aggregate = Aggregate::parse(value).ok_or(CommandError::SYNTAX)?;
                at += 2;
            } else if accepted.scores && is(b"withscores") {
                options.with_scores = true;
                at += 1;
            } else {
                return Err(CommandError::SYNTAX);
            }
        }
        Ok(options)
    }

    pub(crate) fn weight(&self, source: usize) -> f64 {
        self.weights.get(source).copied().unwrap_or(1.0)
    }
}

impl Aggregate {
    fn parse(word: &[u8]) -> Option<Aggregate> {
        let names: [(&[u8], Aggregate); 4] = [
            (b"sum", Aggregate::Sum),
            (b"min", Aggregate::Min),
            (b"max", Aggregate::Max),
            (b"count", Aggregate::Count),
        ];
        let found = names.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
        found.map(|(_, aggregate)| aggregate)
    }

    /// Returns what a set with this weight contributes by a member with this score.
    pub(crate) fn weighted(self, score: f64, weight: f64) -> f64 {
        if self == Aggregate::Count { weight } else { score * weight }
    }

    /// Combines two scores. As in Redis, the sum of inf and -inf is 0.
    pub(crate) fn combine(self, score: f64, other: f64) -> f64 {
        match self {
            Aggregate::Sum | Aggregate::Count => nan_to_zero(score + other),
            Aggregate::Min => {
                if other < score {
                    other
                } else {
                    score
                }
            }
            Aggregate::Max => {
                if other > score {
                    other
                } else {
                    score
                }
            }
        }
    }
}

/// Replaces NaN by 0, as Redis does: 0 times infinity and the sum of inf and -inf are NaN.
pub(super) fn nan_to_zero(value: f64) -> f64 {
    if value.is_nan() { 0.0 } else { value }
}

/// Parses the LIMIT option of ZINTERCARD, where 0 means no limit. If it is repeated, the last one
/// counts, as in Redis.
pub(super) fn parse_limit(args: Args<'_>) -> Result<usize, CommandError> {
    let mut limit = 0;
    let mut words = args.iter();
    while let Some(word) = words.next() {
        let value = words.next().ok_or(CommandError::SYNTAX)?;
        if !word.eq_ignore_ascii_case(b"limit") {
            return Err(CommandError::SYNTAX);
        }
        let number = parse_i64(value).ok_or(BAD_LIMIT)?;
        limit = usize::try_from(number).map_err(|_| BAD_LIMIT)?;
    }
    Ok(if limit == 0 { usize::MAX } else { limit })
}
