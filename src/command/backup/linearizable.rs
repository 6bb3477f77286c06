//! LINEARIZABLE.DUMP, LINEARIZABLE.RESTORE and LINEARIZABLE.RESTORED.

use super::{BAD_CURSOR, BAD_PAYLOAD, BASE, READS, WRITES, check_reads_all, check_writes_all};
use crate::request::linearizable::submit;
use crate::shared::backup_page::{AFTER, NO_CURSOR};
use crate::shared::linearizable_command::{
    LinearizableCommand, LinearizableRequest, NO_QUORUM, ReplyShape, Translated, value,
};
use crate::table::{Command, Flags, KeySpec, Route};
use crate::{After, Call, CommandError};
use headcount_base::Name;
use headcount_base::number::parse_u64;
use headcount_node::RequestedPage;
use headcount_paxos::backup::restores_register;
use headcount_paxos::operation::{DeadlineChange, Operation, SetIf};
use headcount_paxos::wire::decode_saved;
use headcount_resp::KnownError;
use std::time::Duration;
use tokio::sync::oneshot;

pub(super) const DUMP: Command = Command {
    name: "linearizable.dump",
    arity: 2,
    flags: READS,
    summary: "Encodes the linearizable keys for a backup, in pages. `headcount dump` sends it.",
    complexity: "O(N) for all pages of N keys",
    syntax: "cursor",
    tips: &["nondeterministic_output"],
    run: dump,
    ..BASE
};

pub(super) const RESTORE: Command = Command {
    name: "linearizable.restore",
    arity: 3,
    flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::DANGEROUS),
    keys: &[KeySpec::first(&["RW", "access", "insert"])],
    linearizable: Some(restore),
    since: BASE.since,
    summary: "Stores what LINEARIZABLE.DUMP has encoded, but overwrites no value. `headcount restore` sends it.",
    complexity: "O(N) for a payload of N bytes",
    syntax: "key payload",
    run: |call| Err(if call.node.consensus.is_some() { OTHER_PREFIX } else { NO_PREFIX }),
    ..Command::routed(Route::ByKey)
};

pub(super) const RESTORED: Command = Command {
    name: "linearizable.restored",
    arity: -2,
    flags: WRITES,
    summary: "Reads or records which backups of other voters were restored. `headcount restore` sends it.",
    syntax: "origin [unix-time-milliseconds]",
    run: restored,
    ..BASE
};

const NO_PREFIX: CommandError = CommandError::fixed(KnownError::NoLinearizableKeys.text());
const OTHER_PREFIX: CommandError = CommandError::fixed(
    "ERR there are no linearizable keys with this name: linearizable-prefix has other prefixes",
);

fn dump(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let consensus = call.node.consensus.as_deref().ok_or(NO_PREFIX)?;
    check_reads_all(call)?;
    let after = match &call.args[1] {
        NO_CURSOR => None,
        cursor => Some(Name::from_slice(cursor.strip_prefix(AFTER).ok_or(BAD_CURSOR)?)),
    };
    let timeout = Duration::from_millis(call.node.config().linearizable.timeout_ms.into());
    let (done, page) = oneshot::channel();
    consensus.list(RequestedPage { after, timeout, done });
    call.session.after = After::AwaitPage { page, silent: call.session.is_silent() };
    Ok(())
}

fn restore(request: &LinearizableRequest<'_>) -> Translated {
    let saved = decode_saved(&request.args[2]).map_err(|_| BAD_PAYLOAD)?;
    Ok(LinearizableCommand::one(request.args, Operation::Restore(saved.into()), ReplyShape::Plain))
}

/// Reads or sets the time of the latest backup of the voters `origin` that was restored here.
/// Voters lack nothing of their own backups, so for them it is the end of time.
fn restored(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let consensus = call.node.consensus.as_deref().ok_or(NO_PREFIX)?;
    check_writes_all(call)?;
    let number = |word: &[u8]| parse_u64(word).ok_or(CommandError::NOT_INTEGER);
    let (origin, at_ms) = (number(&call.args[1])?, call.args.get(2).map(number).transpose()?);
    if call.args.len() > 3 {
        return Err(CommandError::SYNTAX);
    }
    let own = consensus.stats().cluster.ok_or(CommandError::fixed(NO_QUORUM))?;
    let operation = match at_ms {
        None if origin == own => {
            call.reply.bulk(i64::MAX.to_string().as_bytes());
            return Ok(());
        }
        None => Operation::Get,
        Some(at_ms) => Operation::Set {
            value: value(at_ms.to_string().as_bytes()),
            condition: SetIf::Always,
            returns_old: false,
            deadline: DeadlineChange::Clear,
        },
    };
    let operations = vec![(restores_register(origin), operation)];
    let asked = LinearizableCommand { operations, shape: ReplyShape::Plain, token: None };
    let silent = call.session.is_silent();
    submit(call.session, asked, silent);
    Ok(())
}
