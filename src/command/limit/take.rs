//! LIMIT and MLIMIT.

use super::options::{LimitOptions, parse_limits};
use crate::request::refusal::OUT_OF_MEMORY;
use crate::shared::linearizable_command::{
    LinearizableCommand, LinearizableRequest, ReplyShape, Translated, value,
};
use crate::{Call, CommandError};
use headcount_base::Name;
use headcount_base::limit::{LimitAnswer, LimitRequest, LimitUsage};
use headcount_paxos::operation::Operation;
use headcount_resp::ReplyWriter;
use headcount_store::{EventClasses, KeyRef};
use smallvec::SmallVec;

/// Implements `LIMIT key maximum seconds [BY amount] [ID name] [FORCE]`.
pub(crate) fn limit(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let options = LimitOptions::parse(call.args.from(4), true)?;
    let request = options.request(call.args, 2, "limit")?;
    let (key, name) = (call.key(1), options.name);
    let usage = call.keys.limit_usage(key, name)?;
    let answer = if !takes(&request, name) {
        call.keys.refuse_from_limit(key, &request, &usage, Some(1))?
    } else if request.passes(&usage) {
        take(call, key, &request, name, &usage)?
    } else {
        call.keys.refuse_from_limit(key, &request, &usage, Some(request.amount))?
    };
    if request.amount > 0 {
        call.thread_stats.asked_limit(request.passes(&usage));
    }
    write(&mut call.reply, &answer);
    Ok(())
}

/// LIMIT on linearizable keys.
pub(crate) fn linearizable(request: &LinearizableRequest<'_>) -> Translated {
    let options = LimitOptions::parse(request.args.from(4), true)?;
    let operation = Operation::Take {
        request: options.request(request.args, 2, "limit")?,
        name: options.name.map(value),
    };
    Ok(LinearizableCommand::one(request.args, operation, ReplyShape::Integers))
}

/// Implements `MLIMIT numkeys key maximum seconds amount … [ID name] [FORCE]`.
pub(crate) fn mlimit(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (options, requests) = parse_limits(call.args)?;
    let mut limits: SmallVec<(KeyRef<'_>, LimitRequest, LimitUsage), 4> = SmallVec::new();
    for (at, request) in requests {
        let key = call.key(at);
        limits.push((key, request, call.keys.limit_usage(key, options.name)?));
    }
    let pass = limits.iter().all(|(_, request, usage)| request.passes(usage));
    let mut answers: SmallVec<LimitAnswer, 4> = SmallVec::new();
    let takes_any = limits.iter().any(|(_, request, _)| request.amount > 0);
    if pass {
        check(call, takes_any)?;
    }
    for (key, request, usage) in &limits {
        answers.push(if pass && takes(request, options.name) {
            take(call, *key, request, options.name, usage)?
        } else {
            let waits_for = (!request.passes(usage)).then_some(request.amount);
            call.keys.refuse_from_limit(*key, request, usage, waits_for)?
        });
    }
    if takes_any {
        call.thread_stats.asked_limit(pass);
    }
    call.reply.array(answers.len());
    answers.iter().for_each(|answer| write(&mut call.reply, answer));
    Ok(())
}

/// MLIMIT on linearizable keys.
pub(crate) fn linearizable_mlimit(request: &LinearizableRequest<'_>) -> Translated {
    let args = request.args;
    let (options, requests) = parse_limits(args)?;
    let name = options.name.map(value);
    let reserve = |(at, request): (usize, LimitRequest)| {
        (Name::from_slice(&args[at]), Operation::Reserve { request, name: name.clone() })
    };
    let operations = requests.into_iter().map(reserve).collect();
    Ok(LinearizableCommand { operations, shape: ReplyShape::Limits, token: None })
}

/// Whether a request that may pass changes anything. Without a name, an amount of 0 only asks.
fn takes(request: &LimitRequest, name: Option<&[u8]>) -> bool {
    request.amount > 0 || name.is_some()
}

fn take(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    request: &LimitRequest,
    name: Option<&[u8]>,
    usage: &LimitUsage,
) -> Result<LimitAnswer, CommandError> {
    check(call, request.amount > 0)?;
    let answer = call.keys.take_from_limit(key, request, name, usage)?;
    call.keys.notify(EventClasses::MODULE, "limit", key);
    Ok(answer)
}

/// Refuses to take anything if memory is exhausted. Reservations can still be released.
fn check(call: &Call<'_, '_>, takes_any: bool) -> Result<(), CommandError> {
    if takes_any && call.node.is_out_of_memory() {
        return Err(CommandError::fixed(OUT_OF_MEMORY));
    }
    Ok(())
}

fn write(reply: &mut ReplyWriter<'_>, answer: &LimitAnswer) {
    let numbers = answer.numbers();
    reply.array(numbers.len());
    numbers.iter().for_each(|number| reply.integer(*number));
}
