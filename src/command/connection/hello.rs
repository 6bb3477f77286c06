//! HELLO: the handshake that selects the protocol version.

use super::auth::authenticate;
use super::client::{INVALID_NAME, set_name, valid_attribute};
use super::{BASE, HANDSHAKE_FLAGS};
use crate::request::redaction::hide;
use crate::shared::role::ReportedRole;
use crate::table::Command;
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_node::REDIS_VERSION;
use headcount_resp::Protocol;

pub(crate) const HELLO: Command = Command {
    name: "hello",
    arity: -1,
    flags: HANDSHAKE_FLAGS,
    since: "6.0.0",
    summary: "Selects the protocol version, optionally logs in, and describes the server.",
    syntax: "[protover [AUTH username password] [SETNAME clientname]]",
    redact: Some(hide_password),
    run: hello,
    ..BASE
};

const NO_AUTH: CommandError = CommandError::fixed(
    "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH \
     <user> <pass> option can be used to authenticate the client and select the RESP protocol \
     version at the same time",
);

#[derive(Debug, Default, PartialEq, Eq)]
struct HelloOptions<'a> {
    protocol: Option<Protocol>,
    credentials: Option<(&'a [u8], &'a [u8])>,
    name: Option<&'a [u8]>,
}

/// Hides the password for MONITOR and SLOWLOG. The words are parsed one by one, because a user or
/// client may itself be called `AUTH`.
fn hide_password(words: &mut [&[u8]]) {
    let mut at = 1;
    while let Some(word) = words.get(at) {
        at += match word.to_ascii_lowercase().as_slice() {
            b"auth" => {
                hide(words, at + 1, 2);
                3
            }
            b"setname" => 2,
            _ => 1,
        };
    }
}

fn hello(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let options = parse(call.args)?;
    if let Some((user, password)) = options.credentials {
        authenticate(call, user, password)?;
    }
    if !call.session.authenticated {
        return Err(NO_AUTH);
    }
    if let Some(name) = options.name {
        set_name(call, name);
    }
    if let Some(protocol) = options.protocol {
        call.session.set_protocol(protocol);
        call.reply.set_protocol(protocol);
    }
    describe(call);
    Ok(())
}

fn parse(args: Args<'_>) -> Result<HelloOptions<'_>, CommandError> {
    let mut options = HelloOptions::default();
    let Some(version) = args.get(1) else { return Ok(options) };
    options.protocol = Some(match parse_i64(version) {
        Some(2) => Protocol::Resp2,
        Some(3) => Protocol::Resp3,
        Some(_) => return Err(CommandError::fixed("NOPROTO unsupported protocol version")),
        None => {
            let text = "ERR Protocol version is not an integer or out of range";
            return Err(CommandError::fixed(text));
        }
    });
    let mut at = 2;
    while let Some(option) = args.get(at) {
        match (args.get(at + 1), args.get(at + 2)) {
            (Some(user), Some(password)) if option.eq_ignore_ascii_case(b"auth") => {
                options.credentials = Some((user, password));
                at += 3;
            }
            (Some(name), _) if option.eq_ignore_ascii_case(b"setname") => {
                if !valid_attribute(name) {
                    return Err(INVALID_NAME);
                }
                options.name = Some(name);
                at += 2;
            }
            _ => {
                let option = String::from_utf8_lossy(option);
                return Err(CommandError::text(format!(
                    "ERR Syntax error in HELLO option '{option}'"
                )));
            }
        }
    }
    Ok(options)
}

fn describe(call: &mut Call<'_, '_>) {
    let version = if call.session.protocol == Protocol::Resp3 { 3 } else { 2 };
    let mode = call.node.config().cluster_member.mode();
    let zone = call.node.config().cluster_member.zone();
    let role = match ReportedRole::of(call.node, false) {
        ReportedRole::Master { .. } => "master",
        ReportedRole::Replica { .. } => "replica",
    };
    let reply = &mut call.reply;
    reply.map(7 + usize::from(!zone.is_empty()));
    // Client libraries check these fields, so the server identifies itself as Redis.
    for (field, value) in [("server", "redis"), ("version", REDIS_VERSION)] {
        reply.bulk(field.as_bytes());
        reply.bulk(value.as_bytes());
    }
    reply.bulk(b"proto");
    reply.integer(version);
    reply.bulk(b"id");
    reply.integer(call.session.client.id.cast_signed());
    for (field, value) in [("mode", mode), ("role", role)] {
        reply.bulk(field.as_bytes());
        reply.bulk(value.as_bytes());
    }
    reply.bulk(b"modules");
    reply.array(0);
    if !zone.is_empty() {
        reply.bulk(b"availability_zone");
        reply.bulk(zone.as_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{refusal, with_words};

    fn error(request: &str) -> String {
        refusal(request, |args| parse(args).map(|_| ()))
    }

    // The expected texts are those of redis-server 7.0.15.
    #[test]
    fn the_first_error_is_that_of_redis() {
        let version = "ERR Protocol version is not an integer or out of range";
        assert_eq!(error("hello x auth"), version);
        assert_eq!(error("hello 4 foo"), "NOPROTO unsupported protocol version");
        assert_eq!(error("hello 3 foo"), "ERR Syntax error in HELLO option 'foo'");
        assert_eq!(error("hello 3 setname a auth b"), "ERR Syntax error in HELLO option 'auth'");
        assert_eq!(error("hello 2 setname"), "ERR Syntax error in HELLO option 'setname'");
        assert_eq!(
            error("hello 3 setname \u{e9} foo"),
            "ERR Client names cannot contain spaces, newlines or special characters."
        );
    }

    #[test]
    fn options_may_be_in_any_order() {
        let request = "HELLO 3 SetName n AUTH u p";
        with_words(request, |args| {
            let options = HelloOptions {
                protocol: Some(Protocol::Resp3),
                credentials: Some((b"u", b"p")),
                name: Some(b"n"),
            };
            assert_eq!(parse(args), Ok(options));
        });
        with_words("hello", |args| assert_eq!(parse(args), Ok(HelloOptions::default())));
    }
}
