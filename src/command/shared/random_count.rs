//! Draws members at random, for SPOP, SRANDMEMBER, HRANDFIELD and ZRANDMEMBER.

use crate::{After, Call, CommandError, Session};
use headcount_crdt::Value;
use headcount_resp::ReplyWriter;
use headcount_store::MembersView;
use rand::RngExt;
use rand::seq::IteratorRandom;
use std::collections::HashSet;

/// Redis's error for the smallest 64-bit integer, whose absolute value does not fit into 64 bits.
const COUNT_OUT_OF_RANGE: CommandError = CommandError::fixed(
    "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
);
/// Redis's error for a count of pairs if twice the count does not fit into 64 bits.
const PAIRS_OUT_OF_RANGE: CommandError = CommandError::fixed("ERR value is out of range");

/// Maximum size of the reply to a negative count, which may repeat members arbitrarily often. Redis
/// has only the client's output limit, and would run out of memory without one.
const MAX_REPEATED_BYTES: usize = 512 << 20;
const TOO_MANY_REPEATED: CommandError =
    CommandError::fixed("ERR value is out of range, the reply would be longer than 512 MiB");
/// Size of an empty member in the reply: `$0\r\n\r\n`.
const SHORTEST_BULK_BYTES: usize = 6;

/// The number of members to draw at random. A positive count draws distinct members, and a negative
/// one may repeat them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DrawCount {
    Distinct(usize),
    Repeated(Repeats),
}

/// How many members to draw that may repeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Repeats {
    pub(crate) count: usize,
    /// The client's output limit, if it is the lower one. A longer reply closes the connection.
    client_max_bytes: Option<usize>,
}

impl Repeats {
    fn new(call: &Call<'_, '_>, count: usize) -> Repeats {
        let limit = call.node.config().client_output_buffer_limit.normal.hard_bytes;
        let is_sent = !(call.session.execution.in_exec || call.session.execution.in_script);
        let limit = usize::try_from(limit).ok().filter(|limit| is_sent && *limit != 0);
        Repeats { count, client_max_bytes: limit.filter(|limit| *limit < MAX_REPEATED_BYTES) }
    }
}

/// Parses the count after the key, and the option `pairs_option` (WITHVALUES or WITHSCORES), if the
/// command has one. Returns the count, and whether the option is given. Fails with Redis's error
/// for an invalid count or option.
pub(crate) fn parse(
    call: &Call<'_, '_>,
    pairs_option: Option<&[u8]>,
) -> Result<(DrawCount, bool), CommandError> {
    let count = call.integer(2)?;
    if count == i64::MIN {
        return Err(COUNT_OUT_OF_RANGE);
    }
    let in_pairs = match (call.args.get(3), pairs_option) {
        (None, _) => false,
        (Some(given), Some(option))
            if call.args.len() == 4 && given.eq_ignore_ascii_case(option) =>
        {
            true
        }
        _ => return Err(CommandError::SYNTAX),
    };
    if in_pairs && count.unsigned_abs() > i64::MAX.unsigned_abs() / 2 {
        return Err(PAIRS_OUT_OF_RANGE);
    }
    let size = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
    let drawn = match count {
        ..0 => DrawCount::Repeated(Repeats::new(call, size)),
        0.. => DrawCount::Distinct(size),
    };
    Ok((drawn, in_pairs))
}

/// A random member; `None` if there are none.
pub(crate) fn draw<'v, V: Value<Series = ()>>(members: &'v MembersView<'_, V>) -> Option<&'v [u8]> {
    let numbers = (!members.is_empty()).then(|| members.numbers())?;
    let mut random = rand::rng();
    // The member numbers have gaps, so a draw may have to be repeated.
    std::iter::repeat_with(|| members.numbered(random.random_range(0..numbers))).find_map(|it| it)
}

/// Up to `count` distinct random members. Every selection is equally likely.
pub(crate) fn draw_distinct<'v, V: Value<Series = ()>>(
    members: &'v MembersView<'_, V>,
    count: usize,
) -> Vec<&'v [u8]> {
    if count >= members.len() {
        return members.iter().collect();
    }
    if count > members.len() / 8 {
        return members.iter().sample(&mut rand::rng(), count);
    }
    let mut drawn = HashSet::new();
    while drawn.len() < count {
        drawn.extend(draw(members));
    }
    drawn.into_iter().collect()
}

/// Writes the reply to a negative count: first `head`, then the result of one draw by `show` for
/// each repetition. Ends early if the connection will be closed anyway. Fails if the reply would be
/// too long.
pub(crate) fn write_repeated(
    reply: &mut ReplyWriter<'_>,
    session: &mut Session,
    repeats: Repeats,
    head: impl FnOnce(&mut ReplyWriter<'_>),
    mut show: impl FnMut(&mut ReplyWriter<'_>),
) -> Result<(), CommandError> {
    let Repeats { count, client_max_bytes } = repeats;
    if client_max_bytes.is_none() && count > MAX_REPEATED_BYTES / SHORTEST_BULK_BYTES {
        return Err(TOO_MANY_REPEATED);
    }
    let start = reply.len();
    head(reply);
    for _ in 0..count {
        show(reply);
        let bytes = reply.len() - start;
        if client_max_bytes.is_some_and(|max| bytes > max) {
            session.after = After::Close;
            return Ok(());
        }
        if bytes > MAX_REPEATED_BYTES {
            return Err(TOO_MANY_REPEATED);
        }
    }
    Ok(())
}
