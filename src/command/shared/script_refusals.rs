//! The errors for scripts that may not run and for commands that a script may not call, in Redis's
//! words.

use crate::CommandError;
use headcount_acl::Denied;
use headcount_config::Config;
use headcount_node::Node;
use headcount_node::scripts::ScriptKind;
use headcount_script::ScriptFlags;

pub(crate) const UNKNOWN: &str = "ERR Unknown Redis command called from script";
pub(crate) const ARITY: &str = "ERR Wrong number of args calling Redis command from script";
pub(crate) const NOT_ALLOWED: &str = "ERR This Redis command is not allowed from script";
pub(crate) const NOT_LOCAL: &str =
    "ERR Script attempted to access a non local key in a cluster node";
pub(crate) const NOT_ON_PRIMARY: &str = "ERR Script attempted to access a key that needs the \
     primary, but does not run there. Declare such a key in KEYS";
pub(crate) const READ_ONLY: &str = "ERR Write commands are not allowed from read-only scripts.";

/// The error of SCRIPT KILL and FUNCTION KILL if no node runs a script.
pub const NOT_BUSY: &str = "NOTBUSY No scripts in execution right now.";

pub(crate) const NO_SCRIPT: CommandError =
    CommandError::fixed("NOSCRIPT No matching script. Please use EVAL.");

const SNAPSHOT_FAILED: &str = "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to \
    persist to disk. Writable scripts are blocked. Use 'no-writes' flag for read only scripts.";
const LOG_FAILED: &str = "MISCONF Redis is configured to persist data to AOF, but it's currently unable to persist \
    to disk. Writable scripts are blocked. Use 'no-writes' flag for read only scripts. AOF error: ";
const OUT_OF_MEMORY: CommandError = CommandError::fixed(
    "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'",
);
const NOT_READ_ONLY: CommandError =
    CommandError::fixed("ERR Can not execute a script with write flag using *_ro command.");

const BUSY_SCRIPT: &str =
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
const BUSY_FUNCTION: &str =
    "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.";

/// Returns the error for other clients while a script or function has been running for too long.
pub(crate) const fn busy_with(kind: ScriptKind) -> &'static str {
    match kind {
        ScriptKind::Script => BUSY_SCRIPT,
        ScriptKind::Function => BUSY_FUNCTION,
    }
}

/// Returns the BUSY error for whatever is running now.
pub fn busy(node: &Node) -> &'static str {
    busy_with(node.scripts.running.kind())
}

/// Returns the error for a script's command that the user may not run.
pub(crate) fn denied(denied: Denied) -> &'static str {
    match denied {
        Denied::Command => "ERR The user executing the script can't run this command or subcommand",
        Denied::Key(_) => {
            "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments"
        }
        Denied::Channel(_) => {
            "ERR The user executing the script can't publish to the channel mentioned in the command"
        }
    }
}

/// Checks whether a script may start, by the flags that its shebang declares. The commands of a
/// script without a shebang are checked one by one instead.
pub(crate) fn before(
    node: &Node,
    config: &Config,
    flags: ScriptFlags,
    is_read_only: bool,
    is_out_of_memory: bool,
) -> Result<(), CommandError> {
    if flags.is_plain || flags.no_writes {
        return Ok(());
    }
    if let Some(disk) = node.disk() {
        if disk.lacks_snapshot(config) {
            return Err(CommandError::fixed(SNAPSHOT_FAILED));
        }
        if let Some(failure) = disk.refusal() {
            return Err(CommandError::text(format!("{LOG_FAILED}{failure}")));
        }
    }
    if is_read_only {
        return Err(NOT_READ_ONLY);
    }
    if is_out_of_memory && !flags.allow_oom {
        return Err(OUT_OF_MEMORY);
    }
    Ok(())
}
