//! Commands by which backups read one moment of a node, and restore the tokens of ONCE and
//! linearizable keys. docs/design/backup.md says how they are used.

mod linearizable;
mod moment;
mod receipts;
mod tokens;

use super::table::{Command, Flags, Reach, Route};
use super::{Call, CommandError};

pub(crate) const ROWS: &[Command] = &[
    moment::BEGIN,
    moment::NEXT,
    receipts::RESTORED,
    linearizable::DUMP,
    linearizable::RESTORE,
    linearizable::RESTORED,
    tokens::DUMP,
    tokens::RESTORE,
];

/// Defaults for the rows of this family. These commands run without holding a key.
const BASE: Command =
    Command { reach: Reach::Engine, since: "headcount 0.1", ..Command::routed(Route::Local) };

const ALONE: Flags = Flags::NOSCRIPT.or(Flags::NO_MULTI);
const READS: Flags = Flags::READONLY.or(ALONE);
const WRITES: Flags = Flags::WRITE.or(Flags::DANGEROUS).or(ALONE);

const BAD_CURSOR: CommandError = CommandError::fixed("ERR invalid cursor");
const BAD_PAYLOAD: CommandError = CommandError::fixed("ERR Bad data format");

/// Refuses a user who may not read all keys. A token holds a reply, and so the data of any key.
fn check_reads_all(call: &Call<'_, '_>) -> Result<(), CommandError> {
    match call.session.account.user().reads_all_below(b"") {
        true => Ok(()),
        false => {
            Err(CommandError::fixed("NOPERM this command needs the permission to read all keys"))
        }
    }
}

fn check_writes_all(call: &Call<'_, '_>) -> Result<(), CommandError> {
    match call.session.account.writes_all_keys() {
        true => Ok(()),
        false => {
            Err(CommandError::fixed("NOPERM this command needs the permission to write all keys"))
        }
    }
}
