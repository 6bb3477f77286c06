//! Generates the index in docs/reference/commands.md from the command table.

use crate::registry::{self, CommandEntry};
use crate::table::class::Class;
use crate::table::{Command, CommandGroup, reference_links};

/// The groups in the order of the document.
const GROUPS: &[(CommandGroup, &str)] = &[
    (CommandGroup::String, "Counters and strings"),
    (CommandGroup::Bitmap, "Bitmaps"),
    (CommandGroup::HyperLogLog, "HyperLogLog"),
    (CommandGroup::Generic, "Keys"),
    (CommandGroup::List, "Lists"),
    (CommandGroup::Set, "Sets"),
    (CommandGroup::Hash, "Hashes"),
    (CommandGroup::SortedSet, "Sorted sets"),
    (CommandGroup::Geo, "Geo"),
    (CommandGroup::Stream, "Streams"),
    (CommandGroup::Limit, "Limits"),
    (CommandGroup::History, "History"),
    (CommandGroup::Connection, "Connection"),
    (CommandGroup::Server, "Server"),
    (CommandGroup::Cluster, "Cluster"),
    (CommandGroup::Transactions, "Transactions"),
    (CommandGroup::Scripting, "Scripts and functions"),
    (CommandGroup::PubSub, "Pub/Sub"),
];

/// The titles of the lists within a group. Commands without keys have no class.
const CLASSES: [(Option<Class>, &str); 5] = [
    (Some(Class::Count), "Counts"),
    (Some(Class::Read), "Reads"),
    (Some(Class::Update), "Updates"),
    (Some(Class::Decision), "Decisions"),
    (None, "Without keys"),
];

/// Returns a section for each group of commands, with a list for each class.
pub fn markdown() -> String {
    let mut text = String::new();
    for (group, title) in GROUPS {
        text.push_str(&format!("\n## {title}\n\n"));
        let commands = registry::commands().filter(|entry| entry.command.group == *group);
        let mut entries: Vec<&CommandEntry> =
            commands.flat_map(|entry| std::iter::once(entry).chain(entry.subcommands())).collect();
        entries.retain(|entry| entry.command.subcommands.is_empty() || entry.command.arity == -1);
        entries.sort_by_key(|entry| &entry.full_name);
        for (class, title) in CLASSES {
            let of_class = entries.iter().filter(|entry| class_of(entry.command) == class);
            let names: Vec<String> = of_class.map(|entry| item(entry)).collect();
            if !names.is_empty() {
                text.push_str(&format!("- **{title}:** {}\n", names.join(", ")));
            }
        }
    }
    text
}

fn class_of(command: &Command) -> Option<Class> {
    (!command.keys.is_empty()).then(|| command.usual_class())
}

/// Returns the name of a command, as a link if the manual has its replies and an example.
fn item(entry: &CommandEntry) -> String {
    let name = entry.full_name.replace('|', " ").to_ascii_uppercase();
    let mark = if entry.command.has_several_classes() { "†" } else { "" };
    match reference_links::examples(&entry.full_name) {
        Some(link) => format!("[{name}]({link}){mark}"),
        None => format!("{name}{mark}"),
    }
}
