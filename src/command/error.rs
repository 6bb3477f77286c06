//! The errors of commands.

use headcount_resp::KnownError;
use headcount_script::Failure;
use headcount_store::AccessError;
use std::borrow::Cow;

/// Why a command did not write a reply.
///
/// Clients match on error texts, so these are identical to those of Redis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CommandError {
    /// An error reply, beginning with the code: `ERR …`, `WRONGTYPE …`.
    Reply(Cow<'static, str>),
    /// The error that a script raised or returned.
    Script(Failure),
    /// The command needs exclusive access to its keys. The dispatcher runs it again; clients never
    /// see this.
    NeedsExclusive,
    /// The command has not run, because its keys are not available yet. The connection executes it
    /// again after the others of its thread; clients never see this.
    Contended,
    /// The command has not run, because it would keep the other clients of its thread waiting. The
    /// script thread runs it instead; clients never see this.
    Heavy,
}

impl CommandError {
    pub(crate) const SYNTAX: CommandError = CommandError::fixed(KnownError::Syntax.text());
    pub(crate) const NOT_INTEGER: CommandError = CommandError::fixed(KnownError::NotInteger.text());
    pub(crate) const NOT_FLOAT: CommandError =
        CommandError::fixed("ERR value is not a valid float");
    pub(crate) const OUT_OF_RANGE: CommandError =
        CommandError::fixed("ERR value is out of range, must be positive");
    pub(crate) const OVERFLOW: CommandError = CommandError::fixed(KnownError::Overflow.text());
    pub(crate) const INFINITE_VALUE: CommandError =
        CommandError::fixed("ERR value cannot be Infinity");
    /// The increment that INCREX would have to apply, after clamping to its bounds, is out of
    /// range.
    pub(crate) const APPLIED_OVERFLOW: CommandError =
        CommandError::fixed("ERR applied increment would overflow");
    pub(crate) const APPLIED_INFINITE: CommandError =
        CommandError::fixed("ERR applied increment would be Infinity");
    pub(crate) const WRONG_TYPE: CommandError =
        CommandError::fixed("WRONGTYPE Operation against a key holding the wrong kind of value");
    pub(crate) const NO_SUCH_KEY: CommandError = CommandError::fixed("ERR no such key");

    pub(crate) const fn fixed(text: &'static str) -> CommandError {
        CommandError::Reply(Cow::Borrowed(text))
    }

    /// Creates an error whose text depends on the request.
    pub(crate) fn text(text: impl Into<String>) -> CommandError {
        CommandError::Reply(Cow::Owned(text.into()))
    }

    pub(crate) fn arity(name: &str) -> CommandError {
        CommandError::text(format!("ERR wrong number of arguments for '{name}' command"))
    }
}

impl From<AccessError> for CommandError {
    fn from(error: AccessError) -> CommandError {
        match error {
            AccessError::WrongType => CommandError::WRONG_TYPE,
            AccessError::NotInteger => CommandError::NOT_INTEGER,
            AccessError::NotFloat => CommandError::NOT_FLOAT,
            AccessError::Overflow => CommandError::OVERFLOW,
            AccessError::NeedsExclusive => CommandError::NeedsExclusive,
        }
    }
}
