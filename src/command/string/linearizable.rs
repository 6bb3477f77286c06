//! String commands on linearizable keys.

use super::counter::DECREMENT_OVERFLOW;
use super::set::SetOptions;
use crate::shared::linearizable_command::{
    LinearizableCommand, LinearizableRequest, ReplyShape, Translated, deadline, value,
};
use crate::{Args, CommandError};
use headcount_base::Name;
use headcount_base::number::parse_i64;
use headcount_paxos::operation::{DeadlineChange, Operation, SetIf};

pub(crate) fn get(request: &LinearizableRequest<'_>) -> Translated {
    plain(request, Operation::Get)
}

pub(crate) fn strlen(request: &LinearizableRequest<'_>) -> Translated {
    plain(request, Operation::Strlen)
}

pub(crate) fn getdel(request: &LinearizableRequest<'_>) -> Translated {
    plain(request, Operation::GetDel)
}

pub(crate) fn append(request: &LinearizableRequest<'_>) -> Translated {
    plain(request, Operation::Append { value: value(&request.args[2]) })
}

pub(crate) fn incr(request: &LinearizableRequest<'_>) -> Translated {
    plain(request, Operation::Add { by: 1 })
}

pub(crate) fn decr(request: &LinearizableRequest<'_>) -> Translated {
    plain(request, Operation::Add { by: -1 })
}

pub(crate) fn incrby(request: &LinearizableRequest<'_>) -> Translated {
    plain(request, Operation::Add { by: amount(request.args)? })
}

pub(crate) fn decrby(request: &LinearizableRequest<'_>) -> Translated {
    let by = amount(request.args)?.checked_neg().ok_or(DECREMENT_OVERFLOW)?;
    plain(request, Operation::Add { by })
}

pub(crate) fn set(request: &LinearizableRequest<'_>) -> Translated {
    let args = request.args;
    let options = SetOptions::parse(args.from(3))?;
    let operation = Operation::Set {
        value: value(&args[2]),
        condition: options.condition.to_operation()?,
        returns_old: options.get,
        deadline: deadline(options.expiry.deadline("set", request.now_ms)?),
    };
    plain(request, operation)
}

pub(crate) fn setnx(request: &LinearizableRequest<'_>) -> Translated {
    let operation = write(&request.args[2], SetIf::Missing, false);
    Ok(LinearizableCommand::one(request.args, operation, ReplyShape::Flag))
}

pub(crate) fn getset(request: &LinearizableRequest<'_>) -> Translated {
    plain(request, write(&request.args[2], SetIf::Always, true))
}

pub(crate) fn mget(request: &LinearizableRequest<'_>) -> Translated {
    Ok(LinearizableCommand::each(request.args, &Operation::Get, ReplyShape::Array))
}

/// Translates MSET. Each key is written separately, so another client can see some of the keys
/// changed and others not.
pub(crate) fn mset(request: &LinearizableRequest<'_>) -> Translated {
    let pairs = request.args.from(1);
    if !pairs.len().is_multiple_of(2) {
        return Err(CommandError::arity("mset"));
    }
    let keys = pairs.iter().step_by(2);
    let values = pairs.iter().skip(1).step_by(2);
    let operations = keys
        .zip(values)
        .map(|(key, string)| (Name::from_slice(key), write(string, SetIf::Always, false)));
    let operations = operations.collect();
    Ok(LinearizableCommand { operations, shape: ReplyShape::AllOk, token: None })
}

/// Translates a command with one key, whose reply is that of the operation.
fn plain(request: &LinearizableRequest<'_>, operation: Operation) -> Translated {
    Ok(LinearizableCommand::one(request.args, operation, ReplyShape::Plain))
}

fn write(string: &[u8], condition: SetIf, returns_old: bool) -> Operation {
    Operation::Set { value: value(string), condition, returns_old, deadline: DeadlineChange::Clear }
}

fn amount(args: Args<'_>) -> Result<i64, CommandError> {
    args.get(2).and_then(parse_i64).ok_or(CommandError::NOT_INTEGER)
}
