//! The registry: an index of every command and subcommand of the table by name.

use crate::request::key_positions::{KeyArgument, fixed_keys};
use crate::table::{Command, KeyPositions, Reach};
use crate::{Args, FAMILIES};
use hashbrown::HashTable;
use headcount_config::RenamedCommand;
use std::sync::OnceLock;

/// A row of the command table with its position in the registry.
pub struct CommandEntry {
    pub command: &'static Command,
    /// The full name, such as `config|get` for a subcommand.
    pub full_name: String,
    /// The name by which clients call the command, in lower case. It differs from the command's own
    /// name after `rename-command`, and is empty if the command is disabled.
    pub(crate) called: &'static str,
    /// The index in [`all`], by which statistics and client handles refer to commands.
    pub index: usize,
    /// The index of the key argument if the command has exactly one, at a fixed position and in the
    /// selected database.
    pub(crate) only_key: Option<usize>,
    /// The key arguments, if they are at the same positions in all requests.
    pub(crate) fixed_keys: Option<Box<[KeyArgument]>>,
    /// The index of the key argument that is prefetched in a pipeline: the first key. In a script
    /// without keys that is another argument, and prefetching does nothing.
    pub(crate) prefetched_key: Option<usize>,
    /// The index of the container, if this is a subcommand.
    pub(crate) parent: Option<usize>,
    by_subcommand: Names,
}

struct Registry {
    entries: Vec<CommandEntry>,
    by_name: Names,
}

/// The indexes of commands by their names, in any letter case.
#[derive(Default)]
struct Names(HashTable<(&'static str, usize)>);

impl Names {
    #[inline]
    fn get(&self, name: &[u8]) -> Option<usize> {
        self.0.find(Names::hash(name), Names::is(name)).map(|(_, index)| *index)
    }

    fn insert(&mut self, name: &'static str, index: usize) {
        let hash = |(name, _): &(&str, usize)| Names::hash(name.as_bytes());
        self.0.insert_unique(hash(&(name, index)), (name, index), hash);
    }

    fn remove(&mut self, name: &[u8]) -> Option<usize> {
        let found = self.0.find_entry(Names::hash(name), Names::is(name)).ok()?;
        Some(found.remove().0.1)
    }

    fn is(name: &[u8]) -> impl Fn(&(&'static str, usize)) -> bool {
        move |(known, _)| known.as_bytes().eq_ignore_ascii_case(name)
    }

    /// Hashes the start of a name without the bit that tells the letter case. Clients cannot add
    /// names, so the hash needs no seed.
    fn hash(name: &[u8]) -> u64 {
        let add = |hash: u64, byte: &u8| hash.rotate_left(5) ^ u64::from(byte | 0x20);
        let hash = name.iter().take(HASHED_BYTES).fold(0, add).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        hash ^ hash >> 32
    }
}

static REGISTRY: OnceLock<Registry> = OnceLock::new();

/// Longer than any name in the table.
const HASHED_BYTES: usize = 32;
/// Maximum length of a name that `rename-command` can assign.
const MAX_NEW_NAME_BYTES: usize = 512;

/// Commands of Redis and Valkey that do not exist here. `rename-command` accepts and ignores them,
/// because clients cannot call them anyway.
const ABSENT: &[&str] =
    &["clusterscan", "commandlog", "migrate", "psync", "replconf", "sflush", "stralgo", "sync"];

fn registry() -> &'static Registry {
    REGISTRY.get_or_init(Registry::build)
}

/// Applies the `rename-command` directives to the whole process. This must happen before the first
/// lookup of a command.
///
/// # Errors
/// Returns the error of [`check_names`], or says that commands are already in use.
pub fn rename(lines: &[RenamedCommand]) -> Result<(), &'static str> {
    if lines.is_empty() {
        return Ok(());
    }
    let registry = Registry::renamed(lines).map_err(|(_, reason)| reason)?;
    REGISTRY.set(registry).map_err(|_| "rename-command comes too late: commands are in use")
}

/// Checks the `rename-command` directives.
///
/// # Errors
/// Returns the index of the first invalid line, and the reason in Redis's words.
pub fn check_names(lines: &[RenamedCommand]) -> Result<(), (usize, &'static str)> {
    if lines.is_empty() { Ok(()) } else { Registry::renamed(lines).map(drop) }
}

impl Registry {
    fn build() -> Registry {
        let mut registry = Registry { entries: Vec::new(), by_name: Names::default() };
        for command in FAMILIES.iter().copied().flatten() {
            let index = registry.push(command, None);
            registry.by_name.insert(command.name, index);
            for subcommand in command.subcommands {
                let child = registry.push(subcommand, Some(index));
                registry.entries[index].by_subcommand.insert(subcommand.name, child);
            }
        }
        registry
    }

    fn renamed(lines: &[RenamedCommand]) -> Result<Registry, (usize, &'static str)> {
        let mut registry = Registry::build();
        for (number, line) in lines.iter().enumerate() {
            registry.rename(line).map_err(|reason| (number, reason))?;
        }
        Ok(registry)
    }

    fn rename(&mut self, line: &RenamedCommand) -> Result<(), &'static str> {
        const NO_COMMAND: &str = "No such command in rename-command";
        let command = lower_case(&line.command).ok_or(NO_COMMAND)?;
        let name =
            lower_case(&line.name).ok_or("The new name of a command must be text (UTF-8)")?;
        let Some(index) = self.by_name.remove(command.as_bytes()) else {
            return if ABSENT.contains(&command.as_str()) { Ok(()) } else { Err(NO_COMMAND) };
        };
        if name.len() > MAX_NEW_NAME_BYTES {
            return Err("The new name of a command is too long");
        }
        if self.by_name.get(name.as_bytes()).is_some() {
            return Err("Target command name already exists");
        }
        // The name is leaked because the registry lives as long as the process.
        let name: &'static str = name.leak();
        if !name.is_empty() {
            self.by_name.insert(name, index);
        }
        self.entries[index].called = name;
        Ok(())
    }

    fn push(&mut self, command: &'static Command, parent: Option<usize>) -> usize {
        let index = self.entries.len();
        let full_name = match parent {
            Some(parent) => format!("{}|{}", self.entries[parent].command.name, command.name),
            None => command.name.to_owned(),
        };
        let by_subcommand = Names::default();
        let fixed_keys = fixed_keys(command);
        let only_key = match fixed_keys.as_deref() {
            Some([only]) if command.reach == Reach::Keys => Some(only.at),
            _ => None,
        };
        let of_script = (command.reach == Reach::Script).then_some(3);
        let prefetched_key = of_script.or(first_key(command));
        let called = command.name;
        self.entries.push(CommandEntry {
            command,
            full_name,
            called,
            index,
            only_key,
            fixed_keys,
            prefetched_key,
            parent,
            by_subcommand,
        });
        index
    }
}

fn first_key(command: &Command) -> Option<usize> {
    let spec = command.keys.first().filter(|spec| spec.are_keys())?;
    match spec.place {
        KeyPositions::Range { first, .. } => usize::try_from(first).ok(),
        _ => None,
    }
}

/// Returns every command, each followed by its subcommands.
pub fn all() -> &'static [CommandEntry] {
    &registry().entries
}

/// Returns the name by which a command is called, which `rename-command` may have changed.
pub fn called(name: &'static str) -> &'static str {
    all().iter().find(|entry| entry.full_name == name).map_or(name, |entry| entry.called)
}

/// Returns the commands that clients can call, without subcommands.
pub fn commands() -> impl Iterator<Item = &'static CommandEntry> {
    all().iter().filter(|entry| entry.parent.is_none() && entry.is_callable())
}

/// Returns the command with this name, in any letter case.
pub fn find(name: &[u8]) -> Option<&'static CommandEntry> {
    find_in(&registry().by_name, name)
}

/// Returns the command or subcommand with a full name such as `config|get`.
pub fn find_full(name: &[u8]) -> Option<&'static CommandEntry> {
    match name.iter().position(|byte| *byte == b'|') {
        Some(bar) => find(&name[..bar])?.subcommand(&name[bar + 1..]),
        None => find(name),
    }
}

/// Returns the command or subcommand that a request names.
pub fn named(request: Args<'_>) -> Option<&'static CommandEntry> {
    let entry = find(request.get(0)?)?;
    match request.get(1) {
        Some(word) if !entry.command.subcommands.is_empty() => entry.subcommand(word),
        _ => Some(entry),
    }
}

impl CommandEntry {
    /// Whether clients can call the command: `rename-command` may have disabled it or its
    /// container.
    pub(crate) fn is_callable(&self) -> bool {
        let container = self.parent.and_then(|parent| all().get(parent));
        !container.unwrap_or(self).called.is_empty()
    }

    pub fn is_exec(&self) -> bool {
        self.command.reach == Reach::Transaction
    }

    /// Whether the first word of a request is enough to identify the command.
    pub(crate) fn has_own_name(&self) -> bool {
        self.parent.is_none() && self.command.subcommands.is_empty()
    }

    /// Returns the subcommand with this name, in any letter case.
    pub(crate) fn subcommand(&self, name: &[u8]) -> Option<&'static CommandEntry> {
        find_in(&self.by_subcommand, name)
    }

    pub fn subcommands(&self) -> impl ExactSizeIterator<Item = &'static CommandEntry> + use<> {
        let first = self.index + 1;
        all()[first..first + self.command.subcommands.len()].iter()
    }
}

fn find_in(names: &Names, name: &[u8]) -> Option<&'static CommandEntry> {
    all().get(names.get(name)?)
}

fn lower_case(name: &[u8]) -> Option<String> {
    std::str::from_utf8(name).ok().map(str::to_ascii_lowercase)
}
