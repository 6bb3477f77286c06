//! The ACL categories of each command. Most follow from the command's table row.

use crate::registry::{self, CommandEntry};
use crate::table::{CommandGroup, Flags, Reach};

/// Every category, in the order in which Redis lists the categories of a command.
pub(crate) const CATEGORIES: &[&str] = &[
    "keyspace",
    "read",
    "write",
    "set",
    "sortedset",
    "list",
    "hash",
    "string",
    "bitmap",
    "hyperloglog",
    "geo",
    "stream",
    "pubsub",
    "admin",
    "fast",
    "slow",
    "blocking",
    "dangerous",
    "connection",
    "transaction",
    "scripting",
];

pub fn categories(entry: &CommandEntry) -> Vec<&'static str> {
    CATEGORIES.iter().copied().filter(|category| belongs(entry, category)).collect()
}

fn belongs(entry: &CommandEntry, category: &str) -> bool {
    let command = entry.command;
    let has = |flag| command.flags.has(flag);
    let of_group = |group| command.group == group && !is_container(entry);
    let follows = match category {
        "keyspace" => works_on_keyspace(entry),
        "read" => has(Flags::READONLY) && command.group != CommandGroup::Scripting,
        "write" => has(Flags::WRITE),
        "set" => of_group(CommandGroup::Set),
        "hash" => of_group(CommandGroup::Hash),
        "sortedset" => of_group(CommandGroup::SortedSet),
        "list" => of_group(CommandGroup::List),
        "string" => of_group(CommandGroup::String),
        "bitmap" => of_group(CommandGroup::Bitmap),
        "hyperloglog" => of_group(CommandGroup::HyperLogLog),
        "geo" => of_group(CommandGroup::Geo),
        "stream" => of_group(CommandGroup::Stream),
        "connection" => of_group(CommandGroup::Connection),
        "scripting" => of_group(CommandGroup::Scripting),
        "transaction" => of_group(CommandGroup::Transactions),
        "pubsub" => has(Flags::PUBSUB),
        "admin" => has(Flags::ADMIN),
        "fast" => has(Flags::FAST),
        "slow" => !has(Flags::FAST),
        "blocking" => has(Flags::BLOCKING),
        "dangerous" => has(Flags::ADMIN) || has(Flags::DANGEROUS),
        _ => false,
    };
    // Subcommands inherit the additional categories of their container.
    let container = entry.parent.and_then(|parent| registry::all().get(parent)).unwrap_or(entry);
    follows || container.command.categories.contains(&category)
}

/// Whether a command only contains subcommands. Such a command has no categories except for its
/// speed.
fn is_container(entry: &CommandEntry) -> bool {
    !entry.command.subcommands.is_empty()
}

fn works_on_keyspace(entry: &CommandEntry) -> bool {
    let command = entry.command;
    let touches = command.flags.has(Flags::READONLY) || command.flags.has(Flags::WRITE);
    match command.group {
        // Redis assigns SORT to the types that it sorts.
        CommandGroup::Generic if command.reach == Reach::Patterns => false,
        CommandGroup::Generic => touches || entry.parent.is_some(),
        // This includes DBSIZE but not MEMORY USAGE, as in Redis.
        CommandGroup::Server => {
            let browses = command.reach == Reach::Browse && command.flags.has(Flags::READONLY);
            command.flags.has(Flags::WRITE) || browses
        }
        _ => false,
    }
}
