//! LPOP, RPOP and LMPOP.

use super::end;
use crate::shared::popping::{Popped, reply_popped, take, take_each};
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_store::{End, KeyRef};

const BAD_NUMKEYS: CommandError = CommandError::fixed("ERR numkeys should be greater than 0");
const BAD_COUNT: CommandError = CommandError::fixed("ERR count should be greater than 0");

pub(super) fn pop(call: &mut Call<'_, '_>, name: &str, end: End) -> Result<(), CommandError> {
    let key = call.key(1);
    match call.args.len() {
        2 => {
            if take_each(call.keys, key, (end, 1), None, |it| call.reply.bulk(it))? == 0 {
                call.reply.null();
            }
            return Ok(());
        }
        3 => {}
        _ => return Err(CommandError::arity(name)),
    }
    let count = parse_i64(&call.args[2]).and_then(|count| usize::try_from(count).ok());
    let count = count.ok_or(CommandError::OUT_OF_RANGE)?;
    let Some(len) = call.keys.list(key)?.map(|list| list.len()) else {
        call.reply.null_array();
        return Ok(());
    };
    call.check_load(count.min(len))?;
    call.reply.array(count.min(len));
    take_each(call.keys, key, (end, count), None, |element| call.reply.bulk(element))?;
    Ok(())
}

pub(crate) struct ManyPopped<'a> {
    pub(crate) names: Args<'a>,
    pub(crate) end: End,
    pub(crate) count: usize,
}

impl<'a> ManyPopped<'a> {
    /// Parses `numkeys key… LEFT|RIGHT [COUNT count]`.
    pub(crate) fn parse(args: Args<'a>) -> Result<ManyPopped<'a>, CommandError> {
        let numkeys = args.get(0).and_then(parse_i64).filter(|count| *count > 0);
        let numkeys = usize::try_from(numkeys.ok_or(BAD_NUMKEYS)?).unwrap_or(usize::MAX);
        let rest = args.from(numkeys.saturating_add(1));
        let end = end(rest.get(0).ok_or(CommandError::SYNTAX)?)?;
        let names = args.from(1).first(numkeys);
        Ok(ManyPopped { names, end, count: count(rest.from(1))? })
    }
}

/// Parses `COUNT count`, which may appear once and defaults to 1.
fn count(options: Args<'_>) -> Result<usize, CommandError> {
    match (options.get(0), options.get(1), options.len()) {
        (None, _, _) => Ok(1),
        (Some(word), Some(count), len) if word.eq_ignore_ascii_case(b"count") => {
            let count = parse_i64(count).filter(|count| *count > 0).ok_or(BAD_COUNT)?;
            if len > 2 {
                return Err(CommandError::SYNTAX);
            }
            Ok(usize::try_from(count).unwrap_or(usize::MAX))
        }
        _ => Err(CommandError::SYNTAX),
    }
}

pub(super) fn lmpop(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let wanted = ManyPopped::parse(call.args.from(1))?;
    let keys = wanted.names.iter().map(|name| KeyRef::new(call.session.db, name));
    let lens = keys.map(|key| Ok(call.keys.list(key)?.map_or(0, |list| list.len())));
    let first = lens.filter(|len| *len != Ok(0)).take(1).sum::<Result<usize, CommandError>>();
    call.check_load(wanted.count.min(first?))?;
    if !pop_first(call, &wanted, None)? {
        call.reply.null_array();
    }
    Ok(())
}

/// Pops from the first list that exists. Returns false, without a reply, if there is none.
pub(super) fn pop_first(
    call: &mut Call<'_, '_>,
    wanted: &ManyPopped<'_>,
    ticket: Option<u64>,
) -> Result<bool, CommandError> {
    for name in wanted.names.iter() {
        let key = KeyRef::new(call.session.db, name);
        let elements = take(call.keys, key, wanted.end, wanted.count, ticket)?;
        if !elements.is_empty() {
            reply_popped(&mut call.reply, name, &elements, Popped::Many);
            return Ok(true);
        }
    }
    Ok(false)
}
