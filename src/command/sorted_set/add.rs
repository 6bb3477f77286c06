//! ZADD and ZINCRBY.

use super::reply::reply_count;
use crate::shared::races::has_several_writers;
use crate::shared::recording::record_score;
use crate::table::class::Class;
use crate::{Args, Call, CommandError};
use headcount_base::double::parse_f64;
use headcount_store::{EventClasses, Missing, ScoreRule, SortedEdit};
use smallvec::SmallVec;

const NX_AND_XX: CommandError =
    CommandError::fixed("ERR XX and NX options at the same time are not compatible");
const GT_LT_AND_NX: CommandError =
    CommandError::fixed("ERR GT, LT, and/or NX options at the same time are not compatible");
const ONE_INCREMENT: CommandError =
    CommandError::fixed("ERR INCR option supports a single increment-element pair");
const NOT_A_NUMBER: CommandError = CommandError::fixed("ERR resulting score is not a number (NaN)");

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ZaddOptions {
    pub(crate) only_new: bool,
    pub(crate) only_known: bool,
    greater: bool,
    less: bool,
    pub(crate) count_changed: bool,
    increment: bool,
    /// How the scores merge with those that other nodes write.
    rule: ScoreRule,
}

/// The outcome for one member.
struct Put {
    /// The score or the increment in the request.
    given: f64,
    score: f64,
    is_new: bool,
    is_changed: bool,
}

/// Returns the class of ZADD, if its options change it. GT and LT do not, because nodes can merge
/// them.
pub(super) fn class_by_options(request: Args<'_>) -> Option<Class> {
    match ZaddOptions::parse(request.from(2), ZaddOptions::default()).ok()?.0 {
        ZaddOptions { only_new: true, .. } | ZaddOptions { only_known: true, .. } => {
            Some(Class::Decision)
        }
        ZaddOptions { increment: true, greater: false, less: false, .. } => Some(Class::Count),
        ZaddOptions { increment, .. } => increment.then_some(Class::Decision),
    }
}

pub(super) fn zadd(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    add(call, ZaddOptions::default())
}

/// Implements ZINCRBY. It parses the options of ZADD too, as in Redis, but its arity leaves no room
/// for them.
pub(super) fn zincrby(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    add(call, ZaddOptions { increment: true, ..ZaddOptions::default() })
}

fn add(call: &mut Call<'_, '_>, preset: ZaddOptions) -> Result<(), CommandError> {
    let (mut options, pairs) = ZaddOptions::parse(call.args.from(2), preset)?;
    if (options.greater || options.less) && has_several_writers(call.node, &call.args[1]) {
        options.rule = if options.greater { ScoreRule::Highest } else { ScoreRule::Lowest };
    }
    let scores = parse_scores(pairs)?;
    let member = |(at, score): (usize, &f64)| (pairs.get(2 * at + 1).unwrap_or_default(), *score);
    add_members(call, options, scores.iter().enumerate().map(member))
}

/// Adds members to the first key, publishes the event, and replies.
pub(super) fn add_members<'m>(
    call: &mut Call<'_, '_>,
    options: ZaddOptions,
    members: impl Iterator<Item = (&'m [u8], f64)> + Clone,
) -> Result<(), CommandError> {
    let missing = if options.only_known { Missing::Skip } else { Missing::Create };
    let key = call.key(1);
    // An edit is logged and sent to peers even if the options let it write nothing.
    let is_refused = options.may_refuse()
        && call.keys.sorted(key)?.is_some_and(|set| {
            members.clone().all(|(member, score)| options.refuses(set.score(member), score))
        });
    let mut done = SmallVec::<Put, 4>::new();
    if !is_refused {
        let put_all = |set: &mut SortedEdit<'_>| -> Result<(), CommandError> {
            for (member, score) in members {
                put(set, member, score, options)?.into_iter().for_each(|put| done.push(put));
            }
            Ok(())
        };
        call.keys.edit_sorted(key, missing, put_all)?.transpose()?;
    }
    let put = done.iter();
    if put.clone().any(|put| put.is_new || put.is_changed) {
        let event = if options.increment { "zincr" } else { "zadd" };
        call.keys.notify(EventClasses::SORTED_SET, event, key);
    }
    if options.increment {
        match put.last() {
            Some(put) => {
                record_score(call, key, put.given);
                call.reply.double(put.score);
            }
            None => call.reply.null(),
        }
    } else {
        let counts = |put: &&Put| put.is_new || (options.count_changed && put.is_changed);
        let count = put.filter(counts).count();
        reply_count(call, count);
    }
    Ok(())
}

/// Adds or updates a member. Returns `None` if an option forbids that.
fn put(
    set: &mut SortedEdit<'_>,
    member: &[u8],
    score: f64,
    options: ZaddOptions,
) -> Result<Option<Put>, CommandError> {
    let before = set.score(member);
    if options.refuses(before, score) {
        return Ok(None);
    }
    let Some(before) = before else {
        put_score(set, member, score, options);
        return Ok(Some(Put { given: score, score, is_new: true, is_changed: false }));
    };
    let to = options.applied(before, score);
    if to.is_nan() {
        return Err(NOT_A_NUMBER);
    }
    // An equal score is not replaced, so that 0 does not become -0.
    let is_changed = to != before;
    put_score(set, member, if is_changed { to } else { before }, options);
    Ok(Some(Put { given: score, score: to, is_new: false, is_changed }))
}

/// Stores a score, replacing -0 by 0. Redis does so in listpack-encoded sets, but keeps -0 in large
/// ones.
fn put_score(set: &mut SortedEdit<'_>, member: &[u8], score: f64, options: ZaddOptions) {
    let score = score + 0.0;
    if options.increment {
        set.count_to(member, score);
    } else {
        set.write_by(options.rule, member, score);
    }
}

impl ZaddOptions {
    fn may_refuse(self) -> bool {
        self.only_new || self.only_known || self.greater || self.less
    }

    /// Whether the options forbid the write to a member that has the score `before`.
    fn refuses(self, before: Option<f64>, given: f64) -> bool {
        let Some(before) = before else { return self.only_known };
        let to = self.applied(before, given);
        self.only_new || (self.less && to >= before) || (self.greater && to <= before)
    }

    /// The new score of a member that exists.
    fn applied(self, before: f64, given: f64) -> f64 {
        if self.increment { before + given } else { given }
    }

    /// Parses the options, and returns the remaining scores and members.
    fn parse(args: Args<'_>, preset: ZaddOptions) -> Result<(ZaddOptions, Args<'_>), CommandError> {
        let mut options = preset;
        let known = args.iter().take_while(|word| options.set(word)).count();
        let pairs = args.from(known);
        if pairs.is_empty() || !pairs.len().is_multiple_of(2) {
            return Err(CommandError::SYNTAX);
        }
        if options.only_new && options.only_known {
            return Err(NX_AND_XX);
        }
        if usize::from(options.greater) + usize::from(options.less) + usize::from(options.only_new)
            > 1
        {
            return Err(GT_LT_AND_NX);
        }
        if options.increment && pairs.len() > 2 {
            return Err(ONE_INCREMENT);
        }
        Ok((options, pairs))
    }

    /// Sets an option. Returns false if the word is not one.
    fn set(&mut self, word: &[u8]) -> bool {
        let options: [(&[u8], &mut bool); 6] = [
            (b"nx", &mut self.only_new),
            (b"xx", &mut self.only_known),
            (b"gt", &mut self.greater),
            (b"lt", &mut self.less),
            (b"ch", &mut self.count_changed),
            (b"incr", &mut self.increment),
        ];
        let option = options.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
        option.map(|(_, option)| *option = true).is_some()
    }
}

fn parse_scores(pairs: Args<'_>) -> Result<SmallVec<f64, 4>, CommandError> {
    let scores = pairs.iter().step_by(2);
    scores.map(|text| parse_f64(text).ok_or(CommandError::NOT_FLOAT)).collect()
}
