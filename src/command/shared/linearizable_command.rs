//! Commands on linearizable keys as operations on registers, and the outcomes as RESP replies. The
//! function in the `linearizable` column of a command's table row translates its requests.

use crate::shared::time_unit::TimeUnit;
use crate::{Args, CommandError};
use headcount_base::Name;
use headcount_base::number::parse_i64;
use headcount_node::Account;
use headcount_paxos::Outcome;
use headcount_paxos::comparison::digest;
use headcount_paxos::operation::{DeadlineChange, Operation, OperationError, Reply};
use headcount_paxos::tokens::Token;
use headcount_resp::{KnownError, ReplyWriter};
use std::sync::Arc;

/// Reply to an operation that may or may not have taken effect.
const UNKNOWN: &str =
    "UNKNOWN the command may or may not take effect. With a ONCE token it is safe to repeat it";
pub(crate) const NO_QUORUM: &str = "NOQUORUM not enough voters can be reached; nothing was done";

/// Number of integers in the reply of LIMIT.
pub(crate) const LIMIT_NUMBERS: usize = 4;

#[derive(Clone, Copy)]
pub(crate) struct LinearizableRequest<'a> {
    pub(crate) args: Args<'a>,
    /// The time to which relative deadlines are added, in Unix milliseconds.
    pub(crate) now_ms: u64,
    /// The client's user. ONCE checks the user's permission for the command that it runs.
    pub(crate) account: &'a Account,
}

/// The function that translates a command's requests on linearizable keys.
pub(crate) type Translate = fn(&LinearizableRequest<'_>) -> Translated;

pub(crate) type Translated = Result<LinearizableCommand, CommandError>;

/// The operations of a command, one per key, and how to combine their replies.
pub(crate) struct LinearizableCommand {
    pub(crate) operations: Vec<(Name, Operation)>,
    pub(crate) shape: ReplyShape,
    /// The idempotency token, if ONCE runs the command.
    pub(crate) token: Option<Token>,
}

/// How a command's reply is derived from those of its operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplyShape {
    /// The reply of the only operation, unchanged.
    Plain,
    /// 1 for `OK` and 0 for nil, as SETNX replies.
    Flag,
    /// Milliseconds, converted to the unit of TTL or PTTL.
    Time(TimeUnit),
    /// `string` for 1 and `none` for 0, as TYPE replies.
    Type,
    /// The digest of a value, as DIGEST replies.
    Digest,
    /// The sum of the integer replies of all keys.
    Sum,
    /// An array with the reply for each key.
    Array,
    /// `OK` once all keys are written.
    AllOk,
    /// An array of the integers that the operation's reply lists.
    Integers,
    /// An array with the reply of LIMIT for each key. The operations are reservations, which a
    /// second phase has to follow.
    Limits,
}

impl LinearizableCommand {
    /// A command with a single key.
    pub(crate) fn one(
        args: Args<'_>,
        operation: Operation,
        shape: ReplyShape,
    ) -> LinearizableCommand {
        let operations = vec![(Name::from_slice(&args[1]), operation)];
        LinearizableCommand { operations, shape, token: None }
    }

    /// A command whose arguments are all keys, with the same operation on each.
    pub(crate) fn each(
        args: Args<'_>,
        operation: &Operation,
        shape: ReplyShape,
    ) -> LinearizableCommand {
        let keys = args.iter().skip(1);
        let operations = keys.map(|key| (Name::from_slice(key), operation.clone())).collect();
        LinearizableCommand { operations, shape, token: None }
    }
}

impl ReplyShape {
    /// Writes the reply. If it is an error, returns its text.
    pub(crate) fn write(self, outcomes: &[Outcome], reply: &mut ReplyWriter<'_>) -> Option<String> {
        let error = outcomes.iter().find_map(error_of);
        if let Some(text) = error {
            reply.error(&text);
            return Some(text);
        }
        let mut done = outcomes.iter().filter_map(|outcome| match outcome {
            Outcome::Done(reply) => Some(reply),
            _ => None,
        });
        match self {
            ReplyShape::AllOk => reply.ok(),
            ReplyShape::Sum => reply.integer(done.map(integer).sum()),
            ReplyShape::Array => {
                reply.array(outcomes.len());
                done.for_each(|it| plain(it, reply));
            }
            ReplyShape::Limits => {
                reply.array(outcomes.len());
                done.for_each(|it| write_integers(integers(it).take(LIMIT_NUMBERS), reply));
            }
            _ => {
                if let Some(first) = done.next() {
                    self.one(first, reply);
                }
            }
        }
        None
    }

    fn one(self, done: &Reply, reply: &mut ReplyWriter<'_>) {
        match self {
            ReplyShape::Flag => reply.integer((*done == Reply::Ok).into()),
            ReplyShape::Type if integer(done) == 1 => reply.simple("string"),
            ReplyShape::Type => reply.simple("none"),
            ReplyShape::Digest => match done {
                Reply::Text(text) => reply.bulk(digest(text).as_bytes()),
                other => plain(other, reply),
            },
            ReplyShape::Time(unit) => {
                let left_ms = integer(done);
                reply.integer(u64::try_from(left_ms).map_or(left_ms, |ms| unit.of_ms(ms)));
            }
            ReplyShape::Integers => write_integers(integers(done), reply),
            _ => plain(done, reply),
        }
    }
}

/// The numbers in a reply that lists integers in a string.
pub(crate) fn integers(done: &Reply) -> impl Iterator<Item = i64> + Clone {
    let text = if let Reply::Text(text) = done { &**text } else { &[] };
    text.split(|byte| *byte == b' ').filter_map(parse_i64)
}

fn write_integers(numbers: impl Iterator<Item = i64> + Clone, reply: &mut ReplyWriter<'_>) {
    reply.array(numbers.clone().count());
    numbers.for_each(|number| reply.integer(number));
}

fn plain(done: &Reply, reply: &mut ReplyWriter<'_>) {
    match done {
        Reply::Ok => reply.ok(),
        Reply::Nil | Reply::Error(_) => reply.null(),
        Reply::Integer(number) => reply.integer(*number),
        Reply::Text(text) => reply.bulk(text),
        Reply::Pair(first, second) => {
            reply.array(2);
            reply.integer(*first);
            reply.integer(*second);
        }
        Reply::FloatPair(first, second) => {
            reply.array(2);
            [first, second].iter().for_each(|it| reply.long_double(&String::from_utf8_lossy(it)));
        }
    }
}

fn integer(done: &Reply) -> i64 {
    if let Reply::Integer(number) = done { *number } else { 0 }
}

fn error_of(outcome: &Outcome) -> Option<String> {
    let error = match outcome {
        Outcome::NoQuorum => return Some(NO_QUORUM.to_owned()),
        Outcome::Unknown => return Some(UNKNOWN.to_owned()),
        Outcome::Done(Reply::Error(error)) => *error,
        Outcome::Done(_) => return None,
    };
    let error = match error {
        OperationError::NotInteger => CommandError::NOT_INTEGER,
        OperationError::Overflow => CommandError::OVERFLOW,
        OperationError::AppliedOverflow => CommandError::APPLIED_OVERFLOW,
        OperationError::NotFloat => CommandError::NOT_FLOAT,
        OperationError::InfiniteValue => CommandError::INFINITE_VALUE,
        OperationError::AppliedInfinite => CommandError::APPLIED_INFINITE,
        OperationError::WrongType => CommandError::WRONG_TYPE,
        OperationError::TooLong => CommandError::fixed("ERR a linearizable value is at most 1 MiB"),
        OperationError::TokenOfAnotherCommand => {
            CommandError::fixed(KnownError::TokenReused.text())
        }
        OperationError::TokensFull => {
            CommandError::fixed("ERR linearizable-tokens-max is reached: the command was not run")
        }
    };
    match error {
        CommandError::Reply(text) => Some(text.into_owned()),
        _ => None,
    }
}

/// Converts the deadline of an ordinary write to that of a register operation.
pub(crate) fn deadline(deadline: headcount_store::Deadline) -> DeadlineChange {
    match deadline {
        headcount_store::Deadline::Keep => DeadlineChange::Keep,
        headcount_store::Deadline::Clear => DeadlineChange::Clear,
        headcount_store::Deadline::At(at_ms) => DeadlineChange::At(at_ms),
    }
}

/// Converts an argument to a register value.
pub(crate) fn value(argument: &[u8]) -> Arc<[u8]> {
    Arc::from(argument)
}
