//! EVAL, EVALSHA and their read-only variants.

use crate::shared::lua::load;
use crate::shared::script_lookup::{find_by_body, find_by_digest};
use crate::shared::script_refusals::NO_SCRIPT;
use crate::{Args, Call, CommandError, run_script};
use headcount_base::number::parse_i64;
use headcount_script::{Code, Script};
use smallvec::SmallVec;
use std::sync::Arc;

/// Finds the script of a request.
pub(crate) type Find = fn(&Call<'_, '_>) -> Result<Arc<Script>, CommandError>;

pub(crate) fn run(
    call: &mut Call<'_, '_>,
    is_read_only: bool,
    find: Find,
) -> Result<(), CommandError> {
    let count = parse_i64(&call.args[2]).ok_or(CommandError::NOT_INTEGER)?;
    let keys = keys_given(call.args, count)?;
    let script = find(call)?;
    let words: SmallVec<&[u8], 16> = call.args.from(3).iter().collect();
    let (keys, arguments) = words.split_at(keys);
    let result =
        run_script(call, Code::Script(&script), script.flags, keys, arguments, is_read_only);
    call.keys.claims().claim_overwrites();
    result
}

/// Returns the number of keys, after checking that the request has as many arguments.
pub(crate) fn keys_given(args: Args<'_>, count: i64) -> Result<usize, CommandError> {
    match usize::try_from(count) {
        Ok(count) if count <= args.len() - 3 => Ok(count),
        Ok(_) => {
            Err(CommandError::fixed("ERR Number of keys can't be greater than number of args"))
        }
        Err(_) => Err(CommandError::fixed("ERR Number of keys can't be negative")),
    }
}

pub(crate) fn by_digest(call: &Call<'_, '_>) -> Result<Arc<Script>, CommandError> {
    known(call, &call.args[1])
}

/// Returns the cached script with this digest.
pub(crate) fn known(call: &Call<'_, '_>, digest_word: &[u8]) -> Result<Arc<Script>, CommandError> {
    find_by_digest(&call.node.scripts, digest_word).ok_or(NO_SCRIPT)
}

pub(crate) fn by_body(call: &Call<'_, '_>) -> Result<Arc<Script>, CommandError> {
    let body = &call.args[1];
    match find_by_body(&call.node.scripts, body) {
        Some(script) => Ok(script),
        None => load(call.node, body),
    }
}
