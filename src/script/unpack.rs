//! Implements `unpack`. The original in Lua 5.1 counts the results in a C `int`, and writes beyond
//! the end of the stack if that overflows.

use super::outcome::{Outcome, RESULTS_MAX, bad_argument, number};
use mlua::{Lua, MultiValue, Result, Value};

/// Implements `unpack(table [, first [, last]])`.
pub(crate) fn unpack(lua: &Lua, args: MultiValue) -> Result<Outcome> {
    let Some(Value::Table(table)) = args.front() else {
        return Ok(Err(bad_argument(1, "unpack", "table", args.front())));
    };
    let index = |at: usize, default: i64| match args.get(at) {
        None | Some(Value::Nil) => Ok(default),
        value => {
            let wrong = || bad_argument(at + 1, "unpack", "number", value);
            let value = value.and_then(|value| number(lua, value)).ok_or_else(wrong)?;
            // The original casts the number to a C `int`.
            Ok(i64::from(value as i64 as i32))
        }
    };
    let (first, last) = match (index(1, 1), index(2, table.raw_len() as i64)) {
        (Ok(first), Ok(last)) => (first, last),
        (Err(why), _) | (_, Err(why)) => return Ok(Err(why)),
    };
    if last - first >= RESULTS_MAX as i64 {
        return Ok(Err("too many results to unpack".to_owned()));
    }
    (first..=last).map(|at| table.raw_get::<Value>(at)).collect::<Result<MultiValue>>().map(Ok)
}
