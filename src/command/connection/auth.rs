//! AUTH.

use super::{BASE, HANDSHAKE_FLAGS};
use crate::request::permission::note_failed_auth;
use crate::request::redaction::hide;
use crate::table::Command;
use crate::{Call, CommandError};
use headcount_acl::DEFAULT_USER;
use headcount_resp::KnownError;

pub(crate) const AUTH: Command = Command {
    name: "auth",
    arity: -2,
    flags: HANDSHAKE_FLAGS,
    since: "1.0.0",
    summary: "Logs this connection in with a password, and optionally a user name.",
    complexity: "O(N) for a user with N passwords",
    syntax: "[username] password",
    redact: Some(|words| hide(words, 1, usize::MAX)),
    run: auth,
    ..BASE
};

const NO_PASSWORD_SET: CommandError = CommandError::fixed(KnownError::NoPasswordSet.text());

fn auth(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let has_no_password = || call.node.access.default_account().user().needs_no_password();
    let args = call.args;
    let (user, password) = match args.len() {
        2 if has_no_password() => return Err(NO_PASSWORD_SET),
        2 => (DEFAULT_USER, &args[1]),
        3 => (&args[1], &args[2]),
        _ => return Err(CommandError::SYNTAX),
    };
    authenticate(call, user, password)?;
    call.reply.ok();
    Ok(())
}

/// Authenticates the connection as `user` if the password is right. Fails with WRONGPASS, which
/// does not reveal whether the user exists.
pub(crate) fn authenticate(
    call: &mut Call<'_, '_>,
    user: &[u8],
    password: &[u8],
) -> Result<(), CommandError> {
    match call.node.access.admit(user, password) {
        Some(account) => {
            call.session.become_user(account);
            Ok(())
        }
        None => {
            note_failed_auth(call.node, call.session, user, &call.args[0], call.now_ms());
            let text = "WRONGPASS invalid username-password pair or user is disabled.";
            Err(CommandError::fixed(text))
        }
    }
}
