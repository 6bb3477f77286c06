//! ACL: manages users and their permissions.

mod categories;
mod dryrun;
mod edit;
mod file;
mod log;
mod show;

use super::{ADMINISTRATION, ALWAYS, BASE, HELP};
use crate::table::{Command, Flags};
use crate::{Call, CommandError, subcommand_refused};
use headcount_base::number::parse_i64;

pub(crate) const ACL: Command = Command {
    name: "acl",
    since: "6.0.0",
    summary: "Commands that manage users and their permissions.",
    complexity: "See each subcommand",
    subcommands: &[
        categories::CAT,
        edit::DELUSER,
        dryrun::DRYRUN,
        GENPASS,
        show::GETUSER,
        Command { since: "6.0.0", ..HELP },
        show::LIST,
        file::LOAD,
        log::LOG,
        file::SAVE,
        edit::SETUSER,
        show::USERS,
        WHOAMI,
    ],
    ..BASE
};

/// Flags of the subcommands that reveal nothing about other users.
const OWN: Flags = ALWAYS.or(Flags::NOSCRIPT);

const WHOAMI: Command = Command {
    name: "whoami",
    arity: 2,
    flags: OWN,
    since: "6.0.0",
    summary: "Replies with the user as whom this connection is logged in.",
    run: whoami,
    ..BASE
};

const GENPASS: Command = Command {
    name: "genpass",
    arity: -2,
    flags: OWN,
    since: "6.0.0",
    summary: "Replies with a random password in hexadecimal digits.",
    syntax: "[bits]",
    run: genpass,
    ..BASE
};

const GENPASS_BITS: i64 = 256;
const GENPASS_MAX_BITS: i64 = 4096;

/// Checks that a request has at most `most` words, including `ACL` and the subcommand's name.
fn at_most(call: &Call<'_, '_>, most: usize) -> Result<(), CommandError> {
    let fits = call.args.len() <= most;
    if fits { Ok(()) } else { Err(subcommand_refused("ACL", &call.args[1])) }
}

fn whoami(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.reply.bulk(&call.session.account.name);
    Ok(())
}

fn genpass(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    at_most(call, 3)?;
    let bits = match call.args.get(2) {
        Some(text) => parse_i64(text).ok_or(CommandError::NOT_INTEGER)?,
        None => GENPASS_BITS,
    };
    if !(1..=GENPASS_MAX_BITS).contains(&bits) {
        return Err(CommandError::text(format!(
            "ERR ACL GENPASS argument must be the number of bits for the output password, a positive \
             number up to {GENPASS_MAX_BITS}"
        )));
    }
    // Each hexadecimal digit encodes 4 bits, so the number of bits is rounded up.
    let digits = (bits.unsigned_abs() as usize).div_ceil(4);
    let digit = |_| b"0123456789abcdef"[usize::from(rand::random::<u8>() % 16)];
    call.reply.bulk(&(0..digits).map(digit).collect::<Vec<u8>>());
    Ok(())
}
