//! COMMAND DOCS.

use super::super::{ALWAYS, BASE};
use super::arguments::{Argument, arguments};
use super::facts;
use super::fixed_reply::FixedReply;
use crate::registry::{self, CommandEntry};
use crate::table::{Command, Flags};
use crate::{Call, CommandError};
use headcount_resp::ReplyWriter;

pub(crate) const DOCS: Command = Command {
    name: "docs",
    flags: ALWAYS,
    since: "7.0.0",
    summary: "Shows the summary, history and arguments of the given commands, or of all.",
    complexity: "O(N) for N commands",
    syntax: "[command-name [command-name ...]]",
    tips: &["nondeterministic_output_order"],
    run: docs,
    ..BASE
};

fn docs(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    static ALL: FixedReply =
        FixedReply::new(|reply| DocsField::Commands(registry::commands().collect()).write(reply));
    let names = call.args.from(2);
    if names.is_empty() {
        ALL.write(&mut call.reply);
    } else {
        let entries = names.iter().filter_map(registry::find_full).collect();
        DocsField::Commands(entries).write(&mut call.reply);
    }
    Ok(())
}

/// The name and value of a field in the description of a command.
type Field<'a> = (&'static str, DocsField<'a>);

enum DocsField<'a> {
    Text(&'a str),
    Integer(i64),
    Flags(Vec<&'static str>),
    Changes(Vec<(&'static str, &'static str)>),
    Arguments(&'a [Argument]),
    Commands(Vec<&'a CommandEntry>),
}

/// Creates a text field, if there is a value.
fn text<'a>(name: &'static str, value: Option<&'a str>) -> Option<Field<'a>> {
    value.map(|value| (name, DocsField::Text(value)))
}

/// Creates a field for flags, if any is set.
fn flags<'a>(name: &'static str, flags: Vec<&'static str>) -> Option<Field<'a>> {
    (!flags.is_empty()).then_some((name, DocsField::Flags(flags)))
}

impl DocsField<'_> {
    /// Writes the value. Subcommands have no further ones, and arguments are nested only as deep as
    /// the synopses of the table.
    fn write(self, reply: &mut ReplyWriter<'_>) {
        match self {
            DocsField::Text(text) => reply.bulk(text.as_bytes()),
            DocsField::Integer(number) => reply.integer(number),
            DocsField::Flags(names) => {
                reply.set(names.len());
                names.iter().for_each(|name| reply.simple(name));
            }
            DocsField::Changes(changes) => {
                reply.set(changes.len());
                for (version, change) in changes {
                    reply.array(2);
                    reply.bulk(version.as_bytes());
                    reply.bulk(change.as_bytes());
                }
            }
            DocsField::Arguments(arguments) => {
                reply.array(arguments.len());
                arguments.iter().for_each(|argument| write_argument(reply, argument));
            }
            DocsField::Commands(entries) => {
                reply.map(entries.len());
                for entry in entries {
                    reply.bulk(entry.full_name.as_bytes());
                    write_command(reply, entry);
                }
            }
        }
    }
}

fn write_map<'a>(reply: &mut ReplyWriter<'_>, fields: impl IntoIterator<Item = Option<Field<'a>>>) {
    let fields: Vec<Field<'_>> = fields.into_iter().flatten().collect();
    reply.map(fields.len());
    for (name, value) in fields {
        reply.bulk(name.as_bytes());
        value.write(reply);
    }
}

fn write_command(reply: &mut ReplyWriter<'_>, entry: &CommandEntry) {
    let command = entry.command;
    let deprecated = deprecation(entry);
    let changes = facts::all(&entry.full_name, "changed");
    let arguments = arguments(entry);
    let subcommands: Vec<&CommandEntry> = entry.subcommands().collect();
    write_map(
        reply,
        [
            text("summary", Some(command.summary)),
            text("since", Some(command.since)),
            text("group", Some(command.group.name())),
            text("complexity", Some(command.complexity)),
            flags("doc_flags", doc_flags(entry)),
            text("deprecated_since", deprecated.map(|(since, _)| since)),
            text("replaced_by", deprecated.map(|(_, replacement)| replacement)),
            (!changes.is_empty()).then_some(("history", DocsField::Changes(changes))),
            (!arguments.is_empty()).then_some(("arguments", DocsField::Arguments(&arguments))),
            (!subcommands.is_empty()).then_some(("subcommands", DocsField::Commands(subcommands))),
        ],
    );
}

/// Returns the version that deprecated the command, and its replacement.
fn deprecation(entry: &CommandEntry) -> Option<(&'static str, &'static str)> {
    facts::all(&entry.full_name, "deprecated").pop()
}

fn doc_flags(entry: &CommandEntry) -> Vec<&'static str> {
    let deprecated = deprecation(entry).map(|_| "deprecated");
    let internal = entry.command.flags.has(Flags::INTERNAL).then_some("syscmd");
    deprecated.into_iter().chain(internal).collect()
}

fn write_argument(reply: &mut ReplyWriter<'_>, argument: &Argument) {
    let key_spec = argument.key_spec.and_then(|index| i64::try_from(index).ok());
    let within = argument.arguments.as_slice();
    write_map(
        reply,
        [
            text("name", Some(&argument.name)),
            text("type", Some(argument.kind.name())),
            text("display_text", argument.display_text.as_deref()),
            key_spec.map(|index| ("key_spec_index", DocsField::Integer(index))),
            text("token", argument.token),
            text("since", argument.since),
            text("deprecated_since", argument.deprecated_since),
            flags("flags", argument.flags()),
            (!within.is_empty()).then_some(("arguments", DocsField::Arguments(within))),
        ],
    );
}
