//! The directive `rename-command`, which renames or disables commands.

use super::kind::CustomSyntax;
use super::settings::Config;
use super::users::written;

/// A line of `rename-command`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenamedCommand {
    pub command: Vec<u8>,
    /// The new name, or an empty name if the command is disabled.
    pub name: Vec<u8>,
}

/// The directive `rename-command`. Its lines are applied in order, so a command can take a name
/// that an earlier line has freed.
pub(super) const RENAME_COMMAND: CustomSyntax = CustomSyntax {
    syntax: "command new-name",
    show: |config| lines(config).join(" "),
    lines,
    set,
    reset: |config| config.renamed_commands.clear(),
};

fn lines(config: &Config) -> Vec<String> {
    let line = |it: &RenamedCommand| format!("{} {}", written(&it.command), written(&it.name));
    config.renamed_commands.iter().map(line).collect()
}

fn set(config: &mut Config, arguments: &[&[u8]]) -> Result<(), &'static str> {
    let [command, name] = arguments else { return Err("wrong number of arguments") };
    let renamed = RenamedCommand { command: command.to_vec(), name: name.to_vec() };
    config.renamed_commands.push(renamed);
    Ok(())
}
