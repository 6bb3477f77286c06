//! CL.THROTTLE, as the module redis-cell has it.
//!
//! As in redis-cell, the key is a string with the time at which the bucket is full, in Unix
//! nanoseconds. Once that time has passed, a request writes a new one. Until then it increments the
//! time, as INCRBY does, so that requests to several nodes add up.

use crate::request::refusal::OUT_OF_MEMORY;
use crate::shared::linearizable_command::{
    LinearizableCommand, LinearizableRequest, ReplyShape, Translated,
};
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_paxos::operation::Operation;
use headcount_paxos::throttle::{ThrottleBucket, ThrottleRequest};
use headcount_store::{Deadline, EventClasses};

/// Implements `CL.THROTTLE key max-burst count period [quantity]`.
pub(crate) fn throttle(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let request = parse(call.args)?;
    let known = match call.keys.string(call.key(1))? {
        Some(text) => Some(parse_i64(&text).ok_or(CommandError::NOT_INTEGER)?),
        None => None,
    };
    let verdict = request.judge(known, call.now_ms()).ok_or(CommandError::OVERFLOW)?;
    if let Some(bucket) = verdict.bucket {
        let node = call.node;
        let is_exhausted = || node.is_out_of_memory();
        if request.quantity > 0 && is_exhausted() {
            return Err(CommandError::fixed(OUT_OF_MEMORY));
        }
        store(call, known, bucket)?;
    }
    if request.quantity > 0 {
        call.thread_stats.asked_limit(verdict.bucket.is_some());
    }
    call.reply.array(verdict.numbers.len());
    verdict.numbers.iter().for_each(|number| call.reply.integer(*number));
    Ok(())
}

/// CL.THROTTLE on linearizable keys.
pub(crate) fn linearizable(request: &LinearizableRequest<'_>) -> Translated {
    let operation = Operation::Throttle(parse(request.args)?);
    Ok(LinearizableCommand::one(request.args, operation, ReplyShape::Integers))
}

/// Stores the time at which the bucket is full. `known` is the time that the key holds now.
fn store(
    call: &mut Call<'_, '_>,
    known: Option<i64>,
    bucket: ThrottleBucket,
) -> Result<(), CommandError> {
    let key = call.key(1);
    let ThrottleBucket { full_at_ns, was_full, expires_at_ms } = bucket;
    match known.filter(|_| !was_full) {
        Some(known) => {
            call.keys.add(key, full_at_ns - known)?;
            call.keys.set_deadline(key, Some(expires_at_ms));
        }
        None => call.keys.set_string(
            key,
            full_at_ns.to_string().as_bytes(),
            Deadline::At(expires_at_ms),
        ),
    }
    call.keys.notify(EventClasses::STRING, "set", key);
    Ok(())
}

fn parse(args: Args<'_>) -> Result<ThrottleRequest, CommandError> {
    if args.len() > 6 {
        return Err(CommandError::arity("cl.throttle"));
    }
    let at_least = |min: i64, at: usize| {
        // In contrast to Redis, redis-cell accepts `+5` and `05`.
        let number = str::from_utf8(&args[at]).ok().and_then(|it| it.parse().ok());
        number.filter(|number: &i64| *number >= min).ok_or(CommandError::NOT_INTEGER)
    };
    let burst = at_least(i64::MIN, 2)?.checked_add(1).ok_or(CommandError::NOT_INTEGER)?;
    let (count, period_s) = (at_least(1, 3)?, at_least(1, 4)?);
    let quantity = if args.len() > 5 { at_least(i64::MIN, 5)? } else { 1 };
    ThrottleRequest::new(burst, count, period_s, quantity).ok_or(CommandError::OVERFLOW)
}
