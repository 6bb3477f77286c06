//! ZRANDMEMBER.

use super::reply::reply_members;
use crate::shared::random_count::{self, DrawCount, Repeats};
use crate::{Call, CommandError};
use headcount_resp::{Protocol, ReplyWriter};
use headcount_store::SortedView;

pub(super) fn zrandmember(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.args.len() == 2 {
        return show_one(call);
    }
    match random_count::parse(call, Some(b"withscores"))? {
        (DrawCount::Repeated(repeats), with_scores) => show_repeated(call, repeats, with_scores),
        (DrawCount::Distinct(count), with_scores) => show_distinct(call, count, with_scores),
    }
}

fn show_one(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let set = call.keys.sorted(call.key(1))?;
    match set.as_ref().and_then(random_member) {
        Some((member, _)) => call.reply.bulk(member),
        None => call.reply.null(),
    }
    Ok(())
}

fn random_member<'v>(set: &'v SortedView<'_>) -> Option<(&'v [u8], f64)> {
    let member = random_count::draw(set)?;
    Some((member, set.score(member)?))
}

/// Replies with `count` distinct random members, or all members if there are fewer. Every selection
/// is equally likely.
fn show_distinct(
    call: &mut Call<'_, '_>,
    count: usize,
    with_scores: bool,
) -> Result<(), CommandError> {
    let set = call.keys.sorted(call.key(1))?;
    let members: Vec<(&[u8], f64)> = match &set {
        None => Vec::new(),
        Some(set) if count >= set.len() => set.range(0..set.len()).collect(),
        Some(set) => {
            let members = random_count::draw_distinct(set, count).into_iter();
            members.filter_map(|member| Some((member, set.score(member)?))).collect()
        }
    };
    reply_members(&mut call.reply, members.into_iter(), with_scores);
    Ok(())
}

fn show_repeated(
    call: &mut Call<'_, '_>,
    repeats: Repeats,
    with_scores: bool,
) -> Result<(), CommandError> {
    let Some(set) = call.keys.sorted(call.key(1))? else {
        call.reply.array(0);
        return Ok(());
    };
    let in_pairs = with_scores && call.reply.protocol() == Protocol::Resp3;
    let show = |reply: &mut ReplyWriter<'_>| {
        let (member, score) = random_member(&set).unwrap_or_default();
        if in_pairs {
            reply.array(2);
        }
        reply.bulk(member);
        if with_scores {
            reply.double(score);
        }
    };
    let len = if with_scores && !in_pairs { 2 * repeats.count } else { repeats.count };
    let head = |reply: &mut ReplyWriter<'_>| reply.array(len);
    random_count::write_repeated(&mut call.reply, call.session, repeats, head, show)
}
