//! SHUTDOWN: stops the server.

use super::{ADMINISTRATION, BASE};
use crate::table::{Command, Flags};
use crate::{After, Args, Call, CommandError, busy};
use headcount_node::ShutdownRequest;

pub(crate) const SHUTDOWN: Command = Command {
    name: "shutdown",
    arity: -1,
    flags: ADMINISTRATION.or(Flags::NO_MULTI).or(Flags::ALLOW_BUSY),
    since: "1.0.0",
    summary: "Stops the node in an orderly way.",
    complexity: "O(N) for N keys if a snapshot is written, otherwise O(1)",
    syntax: "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
    run: shutdown,
    ..BASE
};

/// Redis's reply if the data cannot be saved.
pub const SHUTDOWN_REFUSED: &str = "ERR Errors trying to SHUTDOWN. Check logs.";

#[derive(Debug, Default, PartialEq, Eq)]
struct Modifiers {
    save: bool,
    nosave: bool,
    now: bool,
    force: bool,
    abort: bool,
}

fn shutdown(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let modifiers = parse(call.args)?;
    if modifiers.abort {
        // In Redis, a shutdown waits for replicas and can be aborted meanwhile. Here it begins at
        // once.
        return Err(CommandError::fixed("ERR No shutdown in progress."));
    }
    let is_held_up = call.node.keyspace.locks.is_held_up();
    if is_held_up && !modifiers.nosave {
        return Err(CommandError::fixed(busy(call.node)));
    }
    if modifiers.save && !modifiers.force && call.node.disk().is_none() {
        tracing::warn!("SHUTDOWN SAVE is refused: this node keeps its data in memory only");
        return Err(CommandError::fixed(SHUTDOWN_REFUSED));
    }
    let failure = call.node.disk().and_then(|disk| disk.refusal());
    if let Some(failure) = failure.filter(|_| !modifiers.force && !modifiers.nosave) {
        tracing::warn!("SHUTDOWN is refused: the log cannot be written ({failure})");
        return Err(CommandError::fixed(SHUTDOWN_REFUSED));
    }
    tracing::warn!("User requested shutdown...");
    let Modifiers { now, force, .. } = modifiers;
    let request = ShutdownRequest { now, abandons_script: is_held_up, force };
    if call.node.saves_at_end(modifiers.save, modifiers.nosave) {
        let refusals = call.node.shutdown.request_after_saving(request);
        call.session.after = After::AwaitShutdown { refusals, silent: call.session.is_silent() };
    } else {
        call.node.shutdown.request(request);
        call.session.after = After::Shutdown;
    }
    Ok(())
}

fn parse(args: Args<'_>) -> Result<Modifiers, CommandError> {
    let mut modifiers = Modifiers::default();
    for word in args.from(1).iter() {
        match word.to_ascii_lowercase().as_slice() {
            b"save" => modifiers.save = true,
            b"nosave" => modifiers.nosave = true,
            b"now" => modifiers.now = true,
            b"force" => modifiers.force = true,
            b"abort" => modifiers.abort = true,
            _ => return Err(CommandError::SYNTAX),
        }
    }
    let alone = !(modifiers.save || modifiers.nosave || modifiers.now || modifiers.force);
    if (modifiers.abort && !alone) || (modifiers.save && modifiers.nosave) {
        return Err(CommandError::SYNTAX);
    }
    Ok(modifiers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::with_words;

    #[test]
    fn incompatible_modifiers_are_refused() {
        let refused = |request| with_words(request, |args| parse(args).is_err());
        for request in ["shutdown save nosave", "shutdown abort now", "shutdown foo"] {
            assert!(refused(request), "{request}");
        }
        for request in ["shutdown", "shutdown abort", "SHUTDOWN NoSave Now Force", "shutdown save"]
        {
            assert!(!refused(request), "{request}");
        }
    }
}
