//! MGET, MSET, MSETNX and MSETEX.

use super::condition::SetCondition;
use super::set::{SetOptions, overwrite, update};
use crate::table::class::{Class, decision_if_any};
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_store::{AccessError, Deadline};

const INVALID_COUNT: CommandError = CommandError::fixed("ERR invalid numkeys value");
const TOO_FEW_PAIRS: CommandError = CommandError::fixed("ERR wrong number of key-value pairs");

/// Replies with the values of several keys, and null for keys that are missing or have another
/// type.
pub(super) fn mget(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.reply.array(call.args.len() - 1);
    for index in 1..call.args.len() {
        match call.keys.string(call.key(index)) {
            Ok(Some(string)) => call.reply.bulk(&string),
            Ok(None) | Err(AccessError::WrongType) => call.reply.null(),
            Err(error) => return Err(error.into()),
        }
        if call.session.execution.in_script {
            call.keys.claims().note_string_read(call.key(index));
        }
    }
    Ok(())
}

pub(super) fn mset(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    check_pairs(call, "mset")?;
    set_all(call);
    call.reply.ok();
    Ok(())
}

pub(super) fn msetnx(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    check_pairs(call, "msetnx")?;
    for index in key_indices(call) {
        if call.keys.exists(call.key(index))? {
            call.reply.integer(0);
            return Ok(());
        }
    }
    set_all(call);
    call.reply.integer(1);
    Ok(())
}

/// Implements MSETEX. All keys get the same deadline, and NX or XX has to hold for each of them.
pub(super) fn msetex(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let pairs = counted_pairs(call.args)?;
    let options = SetOptions::parse(call.args.from(2 + pairs.len()))?;
    if options.get || matches!(options.condition, SetCondition::IfValue(_)) {
        return Err(CommandError::SYNTAX);
    }
    let deadline = options.expiry.deadline("msetex", call.now_ms())?;
    let indices = (2..2 + pairs.len()).step_by(2);
    for index in indices.clone() {
        if !options.condition.holds(call.keys, call.key(index))? {
            call.reply.integer(0);
            return Ok(());
        }
    }
    for index in indices {
        let key = call.key(index);
        match options.condition.needs_key() {
            true => update(call, key, index + 1, deadline),
            false => overwrite(call, key, index + 1, deadline),
        }
    }
    call.reply.integer(1);
    Ok(())
}

/// Returns the class of a decision if MSETEX has a condition.
pub(super) fn class_of_msetex(args: Args<'_>) -> Option<Class> {
    decision_if_any(args.from(2 + counted_pairs(args).ok()?.len()), &["nx", "xx"])
}

/// Returns the keys and values of MSETEX, whose number is the first argument.
fn counted_pairs(args: Args<'_>) -> Result<Args<'_>, CommandError> {
    let count = args.get(1).and_then(parse_i64).and_then(|count| i32::try_from(count).ok());
    let count = count.filter(|count| *count >= 1).ok_or(INVALID_COUNT)?;
    let words = usize::try_from(count).ok().and_then(|count| count.checked_mul(2));
    let words = words.filter(|words| *words <= args.from(2).len()).ok_or(TOO_FEW_PAIRS)?;
    Ok(args.from(2).first(words))
}

/// Checks that every key has a value.
fn check_pairs(call: &Call<'_, '_>, name: &str) -> Result<(), CommandError> {
    if call.args.len() % 2 == 1 { Ok(()) } else { Err(CommandError::arity(name)) }
}

fn key_indices(call: &Call<'_, '_>) -> impl Iterator<Item = usize> + use<> {
    (1..call.args.len()).step_by(2)
}

/// Writes the pairs in the order of the request, so that the last value of a repeated key counts.
fn set_all(call: &mut Call<'_, '_>) {
    for index in key_indices(call) {
        let key = call.key(index);
        overwrite(call, key, index + 1, Deadline::Clear);
    }
}
