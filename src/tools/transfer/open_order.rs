//! Finds commands whose result depends on an order that Redis does not specify. Running such a
//! command again may give other data than it has given in Redis.
//!
//! Two such cases are not found here, and only `headcount compare` shows them:
//! `SORT … BY … ALPHA STORE` with equal weights, and an XADD or XTRIM of Redis 8.8 with ACKED or
//! DELREF. Redis can get another result for these too when it replays its own file.

use crate::remote::ask;
use headcount_base::number::parse_u64;
use headcount_client::Reply;
use headcount_command::{Args, LocalClient};
use headcount_store::KeyRef;

const MIXED_SCORES: &str =
    "Redis may have chosen other members, because this range by names has different scores";
const EQUAL_DISTANCES: &str =
    "Redis may have chosen other members, because COUNT ends between two at the same distance";

/// Fails with the reason if the command, whose `name` is in lower case, is such a one on the
/// present data of `copy`.
pub(super) fn check(copy: &mut LocalClient, name: &str, args: Args<'_>) -> Result<(), String> {
    let has_option = |word: &[u8]| args.iter().skip(5).any(|it| it.eq_ignore_ascii_case(word));
    let reason = match name {
        "zremrangebylex" => has_mixed_scores(copy, args.get(1)).then_some(MIXED_SCORES),
        "zrangestore" if has_option(b"bylex") => {
            has_mixed_scores(copy, args.get(2)).then_some(MIXED_SCORES)
        }
        "geosearchstore" | "georadius" | "georadiusbymember" if !has_option(b"any") => {
            (ends_in_tie(copy, name, args) == Some(true)).then_some(EQUAL_DISTANCES)
        }
        _ => None,
    };
    reason.map_or(Ok(()), |reason| Err(reason.to_owned()))
}

fn has_mixed_scores(copy: &LocalClient, name: Option<&[u8]>) -> bool {
    let key = KeyRef::new(copy.db(), name.unwrap_or_default());
    let keys = copy.open(key);
    let Ok(Some(set)) = keys.sorted(key) else { return false };
    let score = |rank: usize| set.range(rank..rank + 1).next().map(|(_, score)| score);
    set.len() > 1 && score(0) != score(set.len() - 1)
}

/// Repeats a search by location as a read with one more result, and returns whether the last two
/// are equally far. Returns `None` if the search has no COUNT, or does not reach it.
fn ends_in_tie(copy: &mut LocalClient, name: &str, args: Args<'_>) -> Option<bool> {
    // The read, and the number of arguments of `args` that precede its key and its options.
    let (read, key_at, options_at): (&[u8], _, _) = match name {
        "geosearchstore" => (b"GEOSEARCH", 2, 3),
        "georadius" => (b"GEORADIUS_RO", 1, 6),
        _ => (b"GEORADIUSBYMEMBER_RO", 1, 5),
    };
    let mut words: Vec<&[u8]> = vec![read];
    words.extend(args.iter().take(options_at).skip(key_at));
    let (mut options, mut count) = (args.iter().skip(options_at), None);
    while let Some(option) = options.next() {
        match &option.to_ascii_lowercase()[..] {
            b"count" => count = parse_u64(options.next()?),
            b"storedist" if name == "geosearchstore" => {}
            b"store" | b"storedist" => _ = options.next(),
            b"frommember" => words.extend([option, options.next()?]),
            _ => words.push(option),
        }
    }
    let count = usize::try_from(count?).ok()?;
    let one_more = count.checked_add(1)?.to_string();
    words.extend([&b"COUNT"[..], one_more.as_bytes(), b"WITHDIST"]);
    let Reply::Array(found) = ask(copy, &words).ok()? else { return None };
    let distance = |rank: usize| match found.get(rank)? {
        Reply::Array(parts) => parts.get(1),
        _ => None,
    };
    Some(distance(count)? == distance(count.checked_sub(1)?)?)
}
