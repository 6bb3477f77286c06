//! ONCE on linearizable keys.

use super::{resolved, retention};
use crate::shared::linearizable_command::{LinearizableCommand, LinearizableRequest, ReplyShape};
use crate::{Args, CommandError, ResolvedRequest, request::permission};
use headcount_paxos::tokens::{TOKEN_BYTES_MAX, Token};
use xxhash_rust::xxh3::Xxh3Default;

const TOKEN_TOO_LONG: CommandError =
    CommandError::fixed("ERR a token for a linearizable key has at most 128 bytes");
const HAS_RETENTION: CommandError = CommandError::fixed(
    "ERR linearizable keys take no RETENTION. They keep all tokens for linearizable-token-retention",
);
/// A retry would repeat the second phase of MLIMIT, and so release the reservations of others.
const HAS_TWO_PHASES: CommandError =
    CommandError::fixed("ERR MLIMIT on linearizable keys takes no token. Use its option ID");

pub(crate) fn once(request: &LinearizableRequest<'_>) -> Result<LinearizableCommand, CommandError> {
    let (token, account) = (&request.args[1], request.account);
    let (None, args) = retention::split(request.args)? else { return Err(HAS_RETENTION) };
    let entry = resolved(args)?;
    let resolved = ResolvedRequest::new(entry, args);
    if let Err(denied) = permission::check_rules(account, &resolved) {
        let text = permission::text(denied, &account.name, &resolved, false);
        return Err(CommandError::text(format!("NOPERM {text}")));
    }
    if token.len() > TOKEN_BYTES_MAX {
        return Err(TOKEN_TOO_LONG);
    }
    let translate = entry.command.linearizable.ok_or(CommandError::SYNTAX)?;
    let command = translate(&LinearizableRequest { args, ..*request })?;
    if command.shape == ReplyShape::Limits {
        return Err(HAS_TWO_PHASES);
    }
    let token = Token { name: token.into(), command_hash: hash_of(args) };
    Ok(LinearizableCommand { token: Some(token), ..command })
}

/// Hash of the command as the client sent it. It is the same on every node, so a retry may go to
/// another one.
fn hash_of(request: Args<'_>) -> u64 {
    let mut hash = Xxh3Default::new();
    for word in request.iter() {
        hash.update(&(word.len() as u64).to_le_bytes());
        hash.update(word);
    }
    hash.digest()
}
