//! A selector: a set of commands, and the keys and channels that they may access.

use super::catalog::Catalog;
use super::command_set::CommandSet;
use super::patterns::{AccessMode, AllowedPatterns, KeyPattern};
use super::rules::{RuleContext, RuleError, UnknownNames, is_plain};
use std::collections::BTreeMap;

/// Permissions that apply together. A user has a root selector and may have more; a request is
/// allowed if a single selector allows all of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selector {
    pub(super) commands: CommandSet,
    /// For commands that `commands` does not contain: the first arguments with which they are
    /// allowed.
    pub(super) first_args: BTreeMap<usize, Vec<Vec<u8>>>,
    pub(super) keys: AllowedPatterns<KeyPattern>,
    pub(super) channels: AllowedPatterns<Vec<u8>>,
    /// Rules on unknown commands, in lower case and in the order in which they apply.
    pub(super) unknown: Vec<Vec<u8>>,
}

impl Selector {
    /// Creates a selector that allows nothing, except for all channels if `all_channels` is set.
    pub(crate) fn new(all_channels: bool) -> Selector {
        Selector {
            commands: CommandSet::NONE,
            first_args: BTreeMap::new(),
            keys: AllowedPatterns::NONE,
            channels: if all_channels { AllowedPatterns::All } else { AllowedPatterns::NONE },
            unknown: Vec::new(),
        }
    }

    /// Creates a selector that allows everything.
    pub(crate) fn everything() -> Selector {
        Selector { commands: CommandSet::ALL, keys: AllowedPatterns::All, ..Selector::new(true) }
    }

    pub(crate) fn is_everything(&self) -> bool {
        self.commands.is_all() && self.keys.is_all() && self.channels.is_all()
    }

    /// Applies one rule. An invalid rule leaves the selector unchanged.
    pub(crate) fn set(&mut self, rule: &[u8], context: RuleContext<'_>) -> Result<(), RuleError> {
        let keeps_unknown = context.unknown != UnknownNames::Refused;
        match rule.to_ascii_lowercase().as_slice() {
            b"allkeys" | b"~*" => self.keys = AllowedPatterns::All,
            b"resetkeys" => self.keys = AllowedPatterns::NONE,
            b"allchannels" | b"&*" => self.channels = AllowedPatterns::All,
            b"resetchannels" => self.channels = AllowedPatterns::NONE,
            b"allcommands" | b"+@all" => self.set_commands(CommandSet::ALL),
            b"nocommands" | b"-@all" => self.set_commands(CommandSet::NONE),
            // Valkey's `alldbs` allows all databases, which every user may access here.
            b"alldbs" if keeps_unknown => {}
            [b'd', b'b', b'=', ..] | b"resetdbs" if keeps_unknown => {
                return Err(RuleError::Databases);
            }
            _ => {
                return match self.set_one(rule, context.catalog) {
                    Err(RuleError::Unknown) if keeps_unknown => self.keep_unknown(rule, context),
                    result => result,
                };
            }
        }
        Ok(())
    }

    pub(super) fn set_commands(&mut self, commands: CommandSet) {
        self.commands = commands;
        self.unknown.clear();
        self.first_args.clear();
    }

    fn set_one(&mut self, rule: &[u8], catalog: &Catalog) -> Result<(), RuleError> {
        match rule {
            [b'~', pattern @ ..] => self.add_keys(pattern, AccessMode::BOTH),
            [b'%', rest @ ..] => {
                let (access, pattern) = key_access(rest).ok_or(RuleError::Syntax)?;
                self.add_keys(pattern, access)
            }
            [b'&', pattern @ ..] => self.add_channels(pattern),
            [sign @ (b'+' | b'-'), b'@', category @ ..] => {
                let category = catalog.category(category).ok_or(RuleError::Unknown)?;
                let is_in = *sign == b'+';
                if !is_in {
                    self.forget_unknown_additions();
                }
                category.members.iter().for_each(|member| self.put(*member, is_in, catalog));
                Ok(())
            }
            [b'+', name @ ..] => self.allow_command(name, catalog),
            [b'-', name @ ..] => {
                let command = catalog.find(name).ok_or(RuleError::Unknown)?;
                self.put(command, false, catalog);
                Ok(())
            }
            _ => Err(RuleError::Syntax),
        }
    }

    fn add_keys(&mut self, pattern: &[u8], access: AccessMode) -> Result<(), RuleError> {
        let AllowedPatterns::Listed(listed) = &mut self.keys else {
            return Err(RuleError::AfterAllKeys);
        };
        if !is_plain(pattern) {
            return Err(RuleError::Syntax);
        }
        match listed.iter_mut().find(|known| known.pattern == pattern) {
            Some(known) => {
                known.access.read |= access.read;
                known.access.write |= access.write;
            }
            None => listed.push(KeyPattern { pattern: pattern.to_vec(), access }),
        }
        Ok(())
    }

    fn add_channels(&mut self, pattern: &[u8]) -> Result<(), RuleError> {
        let AllowedPatterns::Listed(listed) = &mut self.channels else {
            return Err(RuleError::AfterAllChannels);
        };
        if !is_plain(pattern) {
            return Err(RuleError::Syntax);
        }
        if !listed.iter().any(|known| known == pattern) {
            listed.push(pattern.to_vec());
        }
        Ok(())
    }

    /// Allows `+get`, `+config|get`, or `+select|0` for a command that has no subcommands.
    fn allow_command(&mut self, name: &[u8], catalog: &Catalog) -> Result<(), RuleError> {
        let Some(bar) = name.iter().rposition(|byte| *byte == b'|') else {
            let command = catalog.find(name).ok_or(RuleError::Unknown)?;
            self.put(command, true, catalog);
            return Ok(());
        };
        let (container, word) = (&name[..bar], &name[bar + 1..]);
        let command = catalog.find(container).ok_or(RuleError::Unknown)?;
        if catalog.is_subcommand(command) {
            return Err(RuleError::FirstArgOfSubcommand);
        }
        if word.is_empty() {
            return Err(RuleError::Syntax);
        }
        if !catalog.subcommands(command).is_empty() {
            let command = catalog.find(name).ok_or(RuleError::Unknown)?;
            self.put(command, true, catalog);
            return Ok(());
        }
        // ACL SAVE would write a file that means something else, or cannot be loaded.
        if !is_plain(word) {
            return Err(RuleError::Syntax);
        }
        let words = self.first_args.entry(command).or_default();
        if !words.iter().any(|known| known.eq_ignore_ascii_case(word)) {
            words.push(word.to_vec());
        }
        Ok(())
    }

    /// Allows or forbids a command with all its subcommands.
    pub(super) fn put(&mut self, command: usize, is_in: bool, catalog: &Catalog) {
        self.commands.put(command, is_in);
        self.first_args.remove(&command);
        catalog.subcommands(command).for_each(|subcommand| self.commands.put(subcommand, is_in));
    }
}

/// Parses the access in front of a key pattern: `R~pattern`, `W~pattern` or `RW~pattern`.
fn key_access(rule: &[u8]) -> Option<(AccessMode, &[u8])> {
    let mut access = AccessMode::default();
    let mut rest = rule;
    while let [first, after @ ..] = rest {
        match first.to_ascii_uppercase() {
            b'R' if !access.read => access.read = true,
            b'W' if !access.write => access.write = true,
            b'~' => {
                rest = after;
                break;
            }
            _ => return None,
        }
        rest = after;
    }
    (access != AccessMode::default()).then_some((access, rest))
}
