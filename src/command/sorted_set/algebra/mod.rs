//! ZUNION, ZINTER and ZDIFF, their STORE variants, and ZINTERCARD. Plain sets are accepted as
//! sources; their members have a score of 1.

mod compute;
mod options;

use super::events::{self, StoredMembers};
use super::reply::{reply_count, reply_members};
use crate::shared::stored_deadlines::KeptBy;
use crate::{Call, CommandError};
use compute::{Source, intersection_len};
use headcount_base::Name;
use options::AlgebraOptions;

pub(super) use compute::{difference, intersection, union};

/// Computes the members of the result, without duplicates and in any order.
type Operation = for<'v> fn(&'v [Source<'_>], &AlgebraOptions) -> Vec<(&'v [u8], f64)>;

pub(super) fn show(
    call: &mut Call<'_, '_>,
    name: &str,
    operation: Operation,
) -> Result<(), CommandError> {
    let names = options::source_keys(call.args.from(1), name)?;
    let sources = compute::sources(call.keys, call.session.db, names)?;
    let accepted = options::Accepted { weights: name != "zdiff", scores: true };
    let options = AlgebraOptions::parse(call.args.from(2 + names.len()), names.len(), accepted)?;
    let members = in_order(operation(&sources, &options));
    reply_members(&mut call.reply, members.into_iter(), options.with_scores);
    Ok(())
}

/// Stores the result. The destination may have any type and may be one of the sources, since it is
/// replaced only after the result is computed.
pub(super) fn store(
    call: &mut Call<'_, '_>,
    name: &'static str,
    kept_by: KeptBy,
    operation: Operation,
) -> Result<(), CommandError> {
    let destination = call.key(1);
    let names = options::source_keys(call.args.from(2), name)?;
    let sources = compute::sources(call.keys, call.session.db, names)?;
    let accepted = options::Accepted { weights: name != "zdiffstore", scores: false };
    let options = AlgebraOptions::parse(call.args.from(3 + names.len()), names.len(), accepted)?;
    let members = in_order(operation(&sources, &options)).into_iter();
    let scores = members.map(|(name, score)| (Name::from_slice(name), score)).collect();
    let members = StoredMembers::new(scores, &sources, kept_by);
    drop(sources);
    let count = events::store(call.keys, name, destination, &members);
    reply_count(call, count);
    Ok(())
}

/// Implements `ZINTERCARD numkeys key… [LIMIT limit]`.
pub(super) fn zintercard(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let names = options::source_keys(call.args.from(1), "zintercard")?;
    let sources = compute::sources(call.keys, call.session.db, names)?;
    let limit = options::parse_limit(call.args.from(2 + names.len()))?;
    let count = intersection_len(&sources, limit);
    reply_count(call, count);
    Ok(())
}

fn in_order(mut members: Vec<(&[u8], f64)>) -> Vec<(&[u8], f64)> {
    // Scores are always comparable, because none is NaN.
    members.sort_unstable_by(|(name, score), (other_name, other)| {
        let by_score = score.partial_cmp(other).unwrap_or(std::cmp::Ordering::Equal);
        by_score.then_with(|| name.cmp(other_name))
    });
    members
}
