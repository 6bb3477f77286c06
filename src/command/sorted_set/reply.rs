//! Formats replies with members and scores.

use crate::Call;
use headcount_resp::{Protocol, ReplyWriter};

pub(super) fn reply_count(call: &mut Call<'_, '_>, count: usize) {
    call.reply.integer(i64::try_from(count).unwrap_or(i64::MAX));
}

/// Replies with an array of members. Scores follow each member directly in RESP2, and form a nested
/// pair with it in RESP3.
pub(super) fn reply_members<M: AsRef<[u8]>>(
    reply: &mut ReplyWriter<'_>,
    members: impl ExactSizeIterator<Item = (M, f64)>,
    with_scores: bool,
) {
    let in_pairs = with_scores && reply.protocol() == Protocol::Resp3;
    let per_member = if with_scores && !in_pairs { 2 } else { 1 };
    reply.array(members.len() * per_member);
    for (member, score) in members {
        if in_pairs {
            reply.array(2);
        }
        reply.bulk(member.as_ref());
        if with_scores {
            reply.double(score);
        }
    }
}
