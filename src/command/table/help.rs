//! HELP, a subcommand of all commands with subcommands.

use crate::table::{Command, Flags, Route};
use crate::{Call, CommandError, registry};

/// The row of HELP, to which a container adds `since` and its group.
pub(crate) const HELP: Command = Command {
    name: "help",
    arity: 2,
    flags: Flags::LOADING.or(Flags::STALE),
    summary: "Lists the subcommands with their syntax.",
    run: reply_help,
    ..Command::routed(Route::Local)
};

/// The subcommands of all commands: a section for each.
const TEXTS: &str = include_str!("help.txt");

/// Replies with the subcommands of the command that is called. Fails if there is no text for the
/// command.
pub(crate) fn reply_help(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let entry = registry::find(&call.args[0]).ok_or(CommandError::SYNTAX)?;
    let container = entry.command.name.to_ascii_uppercase();
    let mut sections = TEXTS.split("\n# ").filter_map(|section| section.split_once('\n'));
    let text = sections.find(|(name, _)| *name == container).map(|(_, text)| text);
    let lines: Vec<&str> = text.unwrap_or_default().trim_end().lines().collect();
    call.reply.array(lines.len() + 3);
    let usage = "<subcommand> [<arg> [value] [opt] ...]. Subcommands are:";
    call.reply.simple(&format!("{container} {usage}"));
    for line in lines {
        call.reply.simple(line);
    }
    call.reply.simple("HELP");
    call.reply.simple("    Show this list.");
    Ok(())
}

/// Returns Redis's error for a subcommand whose arguments have the wrong number or form.
/// `container` is in upper case.
pub(crate) fn subcommand_refused(container: &str, word: &[u8]) -> CommandError {
    let word = String::from_utf8_lossy(word.get(..128).unwrap_or(word));
    CommandError::text(format!(
        "ERR unknown subcommand or wrong number of arguments for '{word}'. Try {container} HELP."
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_help_has_a_text() {
        for entry in registry::all().iter().filter(|entry| entry.subcommand(b"help").is_some()) {
            let head = format!("\n# {}\n", entry.command.name.to_ascii_uppercase());
            assert!(TEXTS.contains(&head), "{head}");
        }
    }
}
