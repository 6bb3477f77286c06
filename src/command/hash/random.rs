//! HRANDFIELD.

use crate::shared::random_count::{self, DrawCount};
use crate::{Call, CommandError};
use headcount_resp::{Protocol, ReplyWriter};
use headcount_store::HashView;

pub(super) fn hrandfield(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.args.len() == 2 {
        return show_one(call);
    }
    let (picks, with_values) = random_count::parse(call, Some(b"withvalues"))?;
    let Some(hash) = call.keys.hash(call.key(1))? else {
        call.reply.array(0);
        return Ok(());
    };
    match picks {
        DrawCount::Repeated(repeats) => {
            let draw = |reply: &mut ReplyWriter<'_>| {
                show(reply, &hash, random_count::draw(&hash).unwrap_or_default(), with_values);
            };
            let head = |reply: &mut ReplyWriter<'_>| head(reply, repeats.count, with_values);
            random_count::write_repeated(&mut call.reply, call.session, repeats, head, draw)
        }
        DrawCount::Distinct(count) => {
            show_distinct(&mut call.reply, &hash, count, with_values);
            Ok(())
        }
    }
}

fn show_one(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let hash = call.keys.hash(call.key(1))?;
    match hash.as_ref().and_then(random_count::draw) {
        Some(name) => call.reply.bulk(name),
        None => call.reply.null(),
    }
    Ok(())
}

/// Replies with `count` distinct random fields, or all fields if there are fewer. Every selection
/// is equally likely.
fn show_distinct(
    reply: &mut ReplyWriter<'_>,
    hash: &HashView<'_>,
    count: usize,
    with_values: bool,
) {
    let fields = random_count::draw_distinct(hash, count);
    head(reply, fields.len(), with_values);
    fields.into_iter().for_each(|name| show(reply, hash, name, with_values));
}

/// Writes the array header. With values, RESP3 nests each pair in an array of its own.
fn head(reply: &mut ReplyWriter<'_>, count: usize, with_values: bool) {
    let is_flat = with_values && reply.protocol() == Protocol::Resp2;
    reply.array(if is_flat { 2 * count } else { count });
}

fn show(reply: &mut ReplyWriter<'_>, hash: &HashView<'_>, name: &[u8], with_value: bool) {
    if with_value && reply.protocol() == Protocol::Resp3 {
        reply.array(2);
    }
    reply.bulk(name);
    if with_value {
        reply.bulk(hash.get(name).as_deref().unwrap_or_default());
    }
}
