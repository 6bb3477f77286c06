//! DELIFEQ and DELEX, which compare the value before they delete the key, and DIGEST, which returns
//! what they can compare instead of a large value.

use super::condition::{SetCondition, owned};
use crate::shared::linearizable_command::{
    LinearizableCommand, LinearizableRequest, ReplyShape, Translated,
};
use crate::table::KeyAccess;
use crate::{Args, Call, CommandError};
use headcount_paxos::comparison::{Comparison, Relation, digest};
use headcount_paxos::operation::Operation;
use headcount_store::Kind;

const NOT_A_STRING: CommandError =
    CommandError::fixed("ERR Key should be of string type if conditions are specified");
const INVALID_CONDITION: CommandError =
    CommandError::fixed("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");

pub(super) fn delifeq(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let holds = SetCondition::IfValue(equal_to(call.args)).holds(call.keys, call.key(1))?;
    delete_if(call, holds);
    Ok(())
}

/// Implements DELEX, which deletes keys of any type if no condition is given. As in Redis, the
/// condition is checked only if the key exists.
pub(super) fn delex(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let holds = match call.args.len() {
        2 => true,
        4 => match call.keys.kind(key)? {
            None => false,
            Some(Kind::String) => {
                SetCondition::IfValue(comparison(call.args)?).holds(call.keys, key)?
            }
            Some(_) => return Err(NOT_A_STRING),
        },
        _ => return Err(CommandError::arity("delex")),
    };
    delete_if(call, holds);
    Ok(())
}

/// Returns how a DELEX request accesses its key, whose value it reads only for a condition.
pub(crate) fn access_of_delex(request: Args<'_>) -> KeyAccess {
    if request.len() == 2 { &["RM", "delete"] } else { &["RW", "delete"] }
}

fn delete_if(call: &mut Call<'_, '_>, holds: bool) {
    let key = call.key(1);
    let was_there = holds && call.keys.delete(key);
    call.keys.notify_deleted(was_there, key);
    call.reply.integer(was_there.into());
}

/// Replies with the digest of the value, or null if the key is missing.
pub(super) fn reply_digest(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.keys.string(call.key(1))? {
        Some(string) => call.reply.bulk(digest(&string).as_bytes()),
        None => call.reply.null(),
    }
    Ok(())
}

/// Returns the condition of DELIFEQ.
fn equal_to(args: Args<'_>) -> Comparison<&[u8]> {
    Comparison { relation: Relation::Equal, expected: args.get(2).unwrap_or_default() }
}

/// Returns the condition of DELEX.
fn comparison(args: Args<'_>) -> Result<Comparison<&[u8]>, CommandError> {
    let relation = args.get(2).and_then(Relation::named).ok_or(INVALID_CONDITION)?;
    Ok(Comparison { relation, expected: args.get(3).unwrap_or_default() })
}

pub(super) fn linearizable_delifeq(request: &LinearizableRequest<'_>) -> Translated {
    let operation = Operation::DelIf(owned(equal_to(request.args))?);
    Ok(LinearizableCommand::one(request.args, operation, ReplyShape::Plain))
}

pub(super) fn linearizable_delex(request: &LinearizableRequest<'_>) -> Translated {
    let operation = match request.args.len() {
        2 => Operation::Del,
        4 => Operation::DelIf(owned(comparison(request.args)?)?),
        _ => return Err(CommandError::arity("delex")),
    };
    Ok(LinearizableCommand::one(request.args, operation, ReplyShape::Plain))
}

pub(super) fn linearizable_digest(request: &LinearizableRequest<'_>) -> Translated {
    Ok(LinearizableCommand::one(request.args, Operation::Get, ReplyShape::Digest))
}
