//! Derives the command that returns the elements of a blocking pop to their key.

use crate::Args;
use crate::registry::{self, CommandEntry};
use headcount_base::number::parse_i64;
use headcount_resp::{Protocol, ReplyToken, ReplyWriter};

/// Whether a command may block, and takes elements that only its reply has afterwards.
pub fn is_blocking_pop(entry: &CommandEntry) -> bool {
    ["blpop", "brpop", "blmpop", "bzpopmin", "bzpopmax", "bzmpop"].contains(&&*entry.full_name)
}

/// Encodes the command that undoes a blocking pop; `None` if the request has popped nothing.
pub fn undo_pop(args: Args<'_>, reply: &[u8]) -> Option<Vec<u8>> {
    let entry = registry::named(args).filter(|entry| is_blocking_pop(entry))?;
    let strings = strings_of(reply);
    let (key, popped) = strings.split_first()?;
    let name = match &*entry.full_name {
        "blpop" => "lpush",
        "brpop" => "rpush",
        "blmpop" => {
            let keys = usize::try_from(parse_i64(args.get(2)?)?).ok()?;
            let is_left = args.get(keys.checked_add(3)?)?.eq_ignore_ascii_case(b"left");
            if is_left { "lpush" } else { "rpush" }
        }
        _ => "zadd",
    };
    let mut words = vec![registry::called(name).as_bytes(), key];
    if name == "zadd" {
        // A member that was added again keeps its new score.
        words.push(b"NX");
    }
    // Reversal restores the order of a list, and puts each score before its member.
    words.extend(popped.iter().rev());
    let mut request = Vec::new();
    ReplyWriter::new(&mut request, Protocol::Resp2).request(&words);
    Some(request)
}

/// Returns the strings and scores of a reply, however they are nested.
fn strings_of(mut reply: &[u8]) -> Vec<&[u8]> {
    let mut strings = Vec::new();
    while let Ok((token, rest)) = ReplyToken::split(reply) {
        match token {
            ReplyToken::Bulk(string) | ReplyToken::Double(string) => strings.push(string),
            ReplyToken::Array(_) => {}
            _ => break,
        }
        reply = rest;
    }
    strings
}
