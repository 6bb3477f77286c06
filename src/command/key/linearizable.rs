//! Generic key commands on linearizable keys.

use super::expire::{EXPIRE, PEXPIRE};
use super::expire_condition::ExpireCondition;
use crate::CommandError;
use crate::shared::linearizable_command::{
    LinearizableCommand, LinearizableRequest, ReplyShape, Translated,
};
use crate::shared::time_unit::{TimeUnit, invalid_expire_time};
use headcount_base::number::parse_i64;
use headcount_paxos::operation::Operation;

pub(crate) fn exists(request: &LinearizableRequest<'_>) -> Translated {
    Ok(LinearizableCommand::each(request.args, &Operation::Exists, ReplyShape::Sum))
}

pub(crate) fn del(request: &LinearizableRequest<'_>) -> Translated {
    Ok(LinearizableCommand::each(request.args, &Operation::Del, ReplyShape::Sum))
}

pub(crate) fn kind(request: &LinearizableRequest<'_>) -> Translated {
    without_member(request, Operation::Exists, ReplyShape::Type)
}

pub(crate) fn ttl(request: &LinearizableRequest<'_>) -> Translated {
    without_member(request, Operation::Ttl, ReplyShape::Time(TimeUnit::Seconds))
}

pub(crate) fn pttl(request: &LinearizableRequest<'_>) -> Translated {
    without_member(request, Operation::Ttl, ReplyShape::Time(TimeUnit::Milliseconds))
}

pub(crate) fn persist(request: &LinearizableRequest<'_>) -> Translated {
    without_member(request, Operation::Persist, ReplyShape::Plain)
}

pub(crate) fn expire(request: &LinearizableRequest<'_>) -> Translated {
    set_deadline(request, EXPIRE.name, TimeUnit::Seconds)
}

pub(crate) fn pexpire(request: &LinearizableRequest<'_>) -> Translated {
    set_deadline(request, PEXPIRE.name, TimeUnit::Milliseconds)
}

/// Translates a command whose only argument is the key. Linearizable keys have no members, whose
/// deadlines TTL, PTTL and PERSIST could access.
fn without_member(
    request: &LinearizableRequest<'_>,
    operation: Operation,
    shape: ReplyShape,
) -> Translated {
    match request.args.len() {
        2 => Ok(LinearizableCommand::one(request.args, operation, shape)),
        _ => Err(CommandError::SYNTAX),
    }
}

fn set_deadline(request: &LinearizableRequest<'_>, name: &str, unit: TimeUnit) -> Translated {
    let args = request.args;
    let condition = ExpireCondition::parse(args.from(3))?;
    let condition = condition.to_operation().ok_or(CommandError::SYNTAX)?;
    let amount = args.get(2).and_then(parse_i64).ok_or(CommandError::NOT_INTEGER)?;
    let at_ms =
        unit.deadline_ms(amount, request.now_ms).ok_or_else(|| invalid_expire_time(name))?;
    // Deadlines before 1970 are stored as 0, which has passed too.
    let at_ms = u64::try_from(at_ms).unwrap_or(0);
    Ok(LinearizableCommand::one(args, Operation::Expire { at_ms, condition }, ReplyShape::Plain))
}
