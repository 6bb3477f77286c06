//! INCREX on linearizable keys.

use super::amount::Counted;
use super::options::{IncrexOptions, NumberKind};
use crate::CommandError;
use crate::shared::linearizable_command::{
    LinearizableCommand, LinearizableRequest, ReplyShape, deadline,
};
use headcount_base::long_double::LongDouble;
use headcount_paxos::bounded::SumBounds;
use headcount_paxos::operation::{AddWithin, Operation};

pub(crate) fn increx(
    request: &LinearizableRequest<'_>,
) -> Result<LinearizableCommand, CommandError> {
    let (args, now_ms) = (request.args, request.now_ms);
    let options = IncrexOptions::parse(args.from(2))?;
    let operation = match options.kind {
        NumberKind::Integer => Operation::AddWithin(add(&options, now_ms)?),
        NumberKind::Float => {
            let add: AddWithin<LongDouble> = add(&options, now_ms)?;
            Operation::AddFloatWithin(add.map(LongDouble::to_bits))
        }
    };
    Ok(LinearizableCommand::one(args, operation, ReplyShape::Plain))
}

fn add<A: Counted>(options: &IncrexOptions<'_>, now_ms: u64) -> Result<AddWithin<A>, CommandError> {
    let by = options.increment()?;
    let SumBounds { lower, upper } = options.bounds()?;
    Ok(AddWithin {
        by,
        lower,
        upper,
        saturates: options.saturate,
        deadline: deadline(options.expiry.deadline("increx", now_ms)?),
        only_without_deadline: options.only_without_deadline,
    })
}
