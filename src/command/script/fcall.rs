//! FCALL and FCALL_RO.

use super::eval::keys_given;
use super::libraries::libraries;
use crate::{Call, CommandError, run_script};
use headcount_base::number::parse_i64;
use headcount_script::Code;
use smallvec::SmallVec;

const NOT_FOUND: CommandError = CommandError::fixed("ERR Function not found");
const NOT_A_COUNT: CommandError = CommandError::fixed("ERR Bad number of keys provided");

pub(crate) fn run(call: &mut Call<'_, '_>, is_read_only: bool) -> Result<(), CommandError> {
    let libraries = libraries(call.node, call.keys)?;
    let (loaded, function) = libraries.find(&call.args[1]).ok_or(NOT_FOUND)?;
    let count = parse_i64(&call.args[2]).ok_or(NOT_A_COUNT)?;
    let keys = keys_given(call.args, count)?;
    let words: SmallVec<&[u8], 16> = call.args.from(3).iter().collect();
    let (keys, arguments) = words.split_at(keys);
    let code = Code::Function(&loaded.library, &function.name);
    let result = run_script(call, code, function.flags.rules(), keys, arguments, is_read_only);
    call.keys.claims().claim_overwrites();
    result
}
