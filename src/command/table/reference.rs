//! Generates docs/reference/commands.md from the command table.

use crate::registry::{self, CommandEntry};
use crate::table::class::Class;
use crate::table::{Command, CommandGroup, Flags, reference_links};
use std::fmt::Write;

const HEAD: &str = "# Commands

<!-- Made from the command table: `UPDATE_EXPECT=1 cargo test --test library docs` writes this file. -->

Commands of Redis have its options, replies and error texts, with [these differences](differences.md), and are
[documented there](https://redis.io/docs/latest/commands/). `since` is the version of Redis that introduced a command, or the
version of Valkey or Headcount if Redis does not have it. `COMMAND DOCS` returns this page's content, with the synopsis as a
tree of arguments. In a cluster, the [class](../concepts/levels.md) of a command decides which node runs it.

These commands are recent or missing in Redis, or have further forms here. The links lead to their replies and examples, in
which `<…>` stands for what differs each time:

";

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

/// Returns the text of docs/reference/commands.md.
pub fn markdown() -> String {
    let mut text = HEAD.to_owned() + &index();
    for (group, title) in GROUPS {
        text.push_str(&format!("\n## {title}\n"));
        let mut entries: Vec<&CommandEntry> =
            registry::commands().filter(|entry| entry.command.group == *group).collect();
        entries.sort_by_key(|entry| entry.command.name);
        for entry in entries {
            text.push_str(&section(entry));
            entry.subcommands().for_each(|subcommand| text.push_str(&section(subcommand)));
        }
    }
    text
}

/// Returns a table with the commands that have examples, by group.
fn index() -> String {
    let mut text = "| kind | commands |\n|---|---|\n".to_owned();
    for (group, title) in GROUPS {
        let commands = registry::commands().filter(|entry| entry.command.group == *group);
        let mut links: Vec<String> = commands
            .flat_map(|entry| std::iter::once(entry).chain(entry.subcommands()))
            .filter_map(|entry| {
                let link = reference_links::examples(&entry.full_name)?;
                Some(format!("[{}]({link})", shown_name(entry)))
            })
            .collect();
        links.sort();
        if !links.is_empty() {
            text.push_str(&format!("| {title} | {} |\n", links.join(", ")));
        }
    }
    text
}

/// Returns the section of one command, which is empty for a container that only has subcommands.
fn section(entry: &CommandEntry) -> String {
    let command = entry.command;
    if !command.subcommands.is_empty() && command.arity != -1 {
        return String::new();
    }
    let name = shown_name(entry);
    let synopsis = format!("{name} {}", command.syntax);
    let mut text =
        format!("\n### {name}\n\n    {}\n\n{}\n", synopsis.trim_end(), sentence(command.summary));
    let mut facts = vec![command.complexity.to_owned(), format!("since {}", command.since)];
    let flags = shown_flags(command.flags);
    if !flags.is_empty() {
        facts.push(flags);
    }
    facts.extend(shown_class(command));
    // Writing to a `String` cannot fail.
    let _ = writeln!(text, "*{}*", facts.join(" · ").replace('*', "\\*"));
    if let Some(link) = reference_links::examples(&entry.full_name) {
        let _ = writeln!(text, "\n[Replies and an example]({link})");
    }
    text
}

fn shown_name(entry: &CommandEntry) -> String {
    entry.full_name.replace('|', " ").to_ascii_uppercase()
}

fn sentence(text: &str) -> String {
    format!("{}.", text.trim_end_matches('.'))
}

/// Returns the class of a command that uses keys.
fn shown_class(command: &Command) -> Option<String> {
    let class = match command.usual_class() {
        Class::Count => "count",
        Class::Read => "read",
        Class::Update => "update",
        Class::Decision => "decision",
    };
    let varies = if command.has_several_classes() { ", or another by its arguments" } else { "" };
    (!command.keys.is_empty()).then(|| format!("class: {class}{varies}"))
}

fn shown_flags(flags: Flags) -> String {
    flags.names().join(", ")
}
