//! The increment that a command has made. In a cluster it is recorded with the command's token, so
//! that it can be cancelled if a client has retried the command on another node
//! ([`Retries`](headcount_store::Retries)).

use crate::Args;
use crate::request::merge::integer;
use headcount_base::Name;
use headcount_base::double::parse_f64;
use headcount_base::number::parse_i64;
use headcount_resp::items;
use headcount_store::Increment;

/// Returns the increment that a command has made, if it is a command that increments.
pub(crate) fn amount_of(name: &str, request: Args<'_>, reply: &[u8]) -> Option<Increment> {
    let number = |at| parse_i64(request.get(at)?);
    let word = |at| Some(Name::from_slice(request.get(at)?));
    Some(match name {
        "incr" => Increment::String(1),
        "decr" => Increment::String(-1),
        "incrby" => Increment::String(number(2)?),
        "decrby" => Increment::String(number(2)?.checked_neg()?),
        // The reply is an array of the new value and what was added.
        "increx" => Increment::String(integer(items(reply).nth(1)?)?),
        "hincrby" => Increment::Field(word(2)?, number(3)?),
        "zincrby" => Increment::Score(word(3)?, parse_f64(request.get(2)?)?),
        "zadd" if has_incremented(request, reply) => {
            let last = request.len() - 1;
            Increment::Score(word(last)?, parse_f64(request.get(last - 1)?)?)
        }
        _ => return None,
    })
}

/// Whether ZADD has the option INCR, and no condition has prevented the increment. Its options end
/// at the first score.
fn has_incremented(request: Args<'_>, reply: &[u8]) -> bool {
    let mut options = request.from(2).iter().take_while(|word| parse_f64(word).is_none());
    let is_nil = matches!(reply, b"$-1\r\n" | b"_\r\n");
    options.any(|option| option.eq_ignore_ascii_case(b"incr")) && !is_nil
}
