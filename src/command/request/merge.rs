//! Derives the reply to a request from the replies of several groups.

use crate::table::Needs;
use headcount_resp::{ErrorCode, Protocol, ReplyToken, ReplyWriter, items};
use rand::seq::IteratorRandom;
use std::collections::HashSet;

/// How the reply to a request follows from those to its pieces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Merge {
    /// The replies are integers, which are added up.
    Sum,
    /// The replies are arrays of values. For each key of the request, this has the index of the
    /// reply with its value.
    Values(Vec<usize>),
    /// As `Values`, but the error of a piece is the value of each of its keys.
    Results(Vec<usize>),
    /// The replies are arrays, whose distinct items are joined.
    Union,
    /// One of the replies is drawn, which is nil only if all are.
    Random,
    /// The replies are alike. The first one is that of this node, if it has a piece.
    Alike(Needs),
}

impl Merge {
    /// Whether the request fails unless all of its pieces succeed.
    pub fn needs_all(&self) -> bool {
        !matches!(self, Merge::Alike(Needs::Own) | Merge::Results(_))
    }

    /// Appends the reply to `out`. `writes` says whether a piece that has succeeded has changed
    /// data, which the error of another piece must not deny.
    pub fn write(&self, replies: &[Vec<u8>], writes: bool, out: &mut Vec<u8>) {
        let mut reply = ReplyWriter::new(out, Protocol::Resp2);
        let mut errors = replies.iter().filter(|reply| is_error(reply));
        let success = replies.iter().find(|reply| !is_error(reply));
        let chosen = match (self, errors.clone().next()) {
            (Merge::Alike(Needs::Own), _) | (Merge::Alike(_), None) => replies.first(),
            (Merge::Values(sources), None) | (Merge::Results(sources), _) => {
                let mut values: Vec<_> =
                    replies.iter().map(|it| (is_error(it).then_some(&it[..]), items(it))).collect();
                reply.array(sources.len());
                for source in sources {
                    let piece = values.get_mut(*source);
                    let value = piece.and_then(|(error, values)| error.or_else(|| values.next()));
                    reply.written(value.unwrap_or(b"$-1\r\n"));
                }
                return;
            }
            (_, Some(error)) if writes && success.is_some() => {
                return reply.error(&in_part(error));
            }
            (_, first @ Some(_)) => {
                errors.find(|error| ErrorCode::OutcomeUnknown.matches(error)).or(first)
            }
            (Merge::Sum, None) => {
                return reply.integer(replies.iter().filter_map(|reply| integer(reply)).sum());
            }
            (Merge::Random, None) => {
                let found = replies.iter().filter(|it| !matches!(&it[..], b"$-1\r\n" | b"_\r\n"));
                found.choose(&mut rand::rng()).or(replies.first())
            }
            (Merge::Union, None) => {
                let all: HashSet<&[u8]> = replies.iter().flat_map(|reply| items(reply)).collect();
                reply.array(all.len());
                return all.into_iter().for_each(|item| reply.written(item));
            }
        };
        reply.written(chosen.map_or(&[], Vec::as_slice));
    }
}

/// The error for a write that has succeeded in some groups, and failed with `error` in another.
fn in_part(error: &[u8]) -> String {
    let text = error_text(error);
    let cause = text.strip_suffix(NOTHING_DONE).unwrap_or(&text);
    let code = ErrorCode::OutcomeUnknown;
    format!("{code} the command has taken effect in some groups, but another has failed: {cause}")
}

/// The end of every error that says that a forwarded request was not executed.
pub const NOTHING_DONE: &str = "; nothing was done";

pub fn is_error(reply: &[u8]) -> bool {
    reply.starts_with(b"-")
}

/// The text of an encoded error, beginning with its code.
pub fn error_text(reply: &[u8]) -> String {
    String::from_utf8_lossy(reply.get(1..).unwrap_or_default().trim_ascii_end()).into_owned()
}

/// Decodes a reply that is an integer.
pub(crate) fn integer(reply: &[u8]) -> Option<i64> {
    match ReplyToken::split(reply) {
        Ok((ReplyToken::Integer(number), _)) => Some(number),
        _ => None,
    }
}

/// The integers of a reply that is one, or an array of some.
pub fn integers(reply: &[u8]) -> Vec<i64> {
    integer(reply).into_iter().chain(items(reply).filter_map(integer)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merged(merge: &Merge, writes: bool, replies: &[&str]) -> String {
        let replies: Vec<Vec<u8>> = replies.iter().map(|reply| reply.as_bytes().to_vec()).collect();
        let mut out = Vec::new();
        merge.write(&replies, writes, &mut out);
        String::from_utf8(out).expect("UTF-8")
    }

    #[test]
    fn values_come_in_the_order_of_the_keys() {
        let replies = ["*2\r\n$1\r\na\r\n$-1\r\n", "*1\r\n$1\r\nb\r\n"];
        let values = merged(&Merge::Values(vec![0, 1, 0]), false, &replies);
        assert_eq!(values, "*3\r\n$1\r\na\r\n$1\r\nb\r\n$-1\r\n");
        assert_eq!(merged(&Merge::Sum, true, &[":2\r\n", ":5\r\n"]), ":7\r\n");
    }

    #[test]
    fn the_error_of_a_group_is_the_result_of_each_of_its_keys() {
        let results = merged(&Merge::Results(vec![1, 0, 1]), true, &["*1\r\n:1\r\n", "-OOM\r\n"]);
        assert_eq!(results, "*3\r\n-OOM\r\n:1\r\n-OOM\r\n");
    }

    #[test]
    fn an_error_does_not_deny_what_another_group_has_done() {
        let down = "-UNAVAILABLE group 'b' is down; nothing was done\r\n";
        assert_eq!(merged(&Merge::Sum, false, &[":2\r\n", down]), down);
        assert_eq!(merged(&Merge::Sum, true, &[down, down]), down);
        let in_part = merged(&Merge::Sum, true, &[":2\r\n", down]);
        assert!(in_part.starts_with("-UNKNOWN ") && !in_part.contains("nothing"), "{in_part}");
        assert_eq!(merged(&Merge::Sum, true, &[down, "-UNKNOWN lost\r\n"]), "-UNKNOWN lost\r\n");
    }
}
