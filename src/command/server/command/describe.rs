//! COMMAND and COMMAND INFO.

use super::super::{ALWAYS, BASE};
use super::facts::find;
use super::fixed_reply::FixedReply;
use crate::registry::{self, CommandEntry};
use crate::table::categories::categories;
use crate::table::key_range::key_range;
use crate::table::{Command, KeyPositions, KeySpec};
use crate::{Call, CommandError};
use headcount_resp::ReplyWriter;

pub(crate) const INFO: Command = Command {
    name: "info",
    flags: ALWAYS,
    since: "2.8.13",
    summary: "Shows the arity, flags and key positions of the given commands, or of all.",
    complexity: "O(N) for N commands",
    syntax: "[command-name [command-name ...]]",
    tips: &["nondeterministic_output_order"],
    run: info,
    ..BASE
};

pub(crate) fn all(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    static ALL: FixedReply = FixedReply::new(|reply| {
        reply.array(registry::commands().count());
        registry::commands().for_each(|entry| describe(reply, entry));
    });
    ALL.write(&mut call.reply);
    Ok(())
}

fn info(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let names = call.args.from(2);
    if names.is_empty() {
        return all(call);
    }
    call.reply.array(names.len());
    for name in names.iter() {
        match registry::find_full(name) {
            Some(entry) => describe(&mut call.reply, entry),
            None => call.reply.null(),
        }
    }
    Ok(())
}

/// Describes a command and its subcommands, which cannot be nested further.
fn describe(reply: &mut ReplyWriter<'_>, entry: &CommandEntry) {
    let command = entry.command;
    reply.array(10);
    reply.bulk(entry.full_name.as_bytes());
    reply.integer(command.arity.into());
    simple_set(reply, command.flags.names().iter());
    for number in key_range(command) {
        reply.integer(number.into());
    }
    let categories: Vec<String> =
        categories(entry).iter().map(|category| format!("@{category}")).collect();
    simple_set(reply, categories.iter());
    reply.set(command.tips.len());
    command.tips.iter().for_each(|tip| reply.bulk(tip.as_bytes()));
    reply.set(command.keys.len());
    for spec in command.keys {
        describe_keys(reply, spec, find(&[&entry.full_name], "keys", "notes"));
    }
    // As in Redis, the type is a set if there are no subcommands, and an array otherwise.
    match command.subcommands.len() {
        0 => reply.set(0),
        count => reply.array(count),
    }
    for subcommand in entry.subcommands() {
        describe(reply, subcommand);
    }
}

fn simple_set(reply: &mut ReplyWriter<'_>, names: impl ExactSizeIterator<Item = impl AsRef<str>>) {
    reply.set(names.len());
    for name in names {
        reply.simple(name.as_ref());
    }
}

/// Returns a note on why the positions of a command's keys are not specified.
fn unknown_notes(spec: &KeySpec) -> Option<&'static str> {
    match spec.place {
        KeyPositions::Unknown => {
            Some("The patterns of BY and GET name keys that depend on the sorted elements.")
        }
        KeyPositions::StoreOption => Some("STORE has no fixed position among the options."),
        KeyPositions::Nested { .. } | KeyPositions::Wrapped => {
            Some("Those of the command that is run.")
        }
        KeyPositions::Range { .. }
        | KeyPositions::Counted { .. }
        | KeyPositions::AfterWord { .. }
        | KeyPositions::Streams { .. } => None,
    }
}

/// Redis's name for a key spec that cannot be expressed.
const UNKNOWN: &str = "unknown";

fn describe_keys(reply: &mut ReplyWriter<'_>, spec: &KeySpec, notes: Option<&str>) {
    let notes = unknown_notes(spec).or(notes);
    let (index, kind) = match spec.place {
        KeyPositions::Range { first, .. } => (first, "range"),
        KeyPositions::Counted { at, .. } => (at, "keynum"),
        KeyPositions::AfterWord { first, .. } | KeyPositions::Streams { first } => (first, "range"),
        KeyPositions::StoreOption
        | KeyPositions::Nested { .. }
        | KeyPositions::Wrapped
        | KeyPositions::Unknown => (0, UNKNOWN),
    };
    reply.map(3 + usize::from(notes.is_some()));
    if let Some(notes) = notes {
        reply.bulk(b"notes");
        reply.bulk(notes.as_bytes());
    }
    reply.bulk(b"flags");
    simple_set(reply, spec.access.iter());
    reply.bulk(b"begin_search");
    match (kind, spec.place) {
        (UNKNOWN, _) => describe_step(reply, kind, &[]),
        (_, KeyPositions::AfterWord { word, first }) => describe_keyword(reply, word, first),
        (_, KeyPositions::Streams { first }) => describe_keyword(reply, "STREAMS", first),
        _ => describe_step(reply, "index", &[("index", index.into())]),
    }
    reply.bulk(b"find_keys");
    match spec.place {
        KeyPositions::Range { first, last, step } => {
            // Redis reports the last key relative to the first one.
            let last = if last < 0 { last } else { last - first };
            let fields = [("lastkey", last.into()), ("keystep", step.into()), ("limit", 0)];
            describe_step(reply, kind, &fields);
        }
        KeyPositions::Streams { .. } => {
            // The limit divides the arguments: the second half are ids.
            describe_step(reply, kind, &[("lastkey", -1), ("keystep", 1), ("limit", 2)]);
        }
        KeyPositions::AfterWord { .. } => {
            describe_step(reply, kind, &[("lastkey", 0), ("keystep", 1), ("limit", 0)]);
        }
        KeyPositions::Counted { step, .. } => {
            let fields = [("keynumidx", 0), ("firstkey", 1), ("keystep", step.into())];
            describe_step(reply, kind, &fields);
        }
        KeyPositions::StoreOption
        | KeyPositions::Nested { .. }
        | KeyPositions::Wrapped
        | KeyPositions::Unknown => {
            describe_step(reply, kind, &[]);
        }
    }
}

fn describe_keyword(reply: &mut ReplyWriter<'_>, word: &str, first: i16) {
    reply.map(2);
    reply.bulk(b"type");
    reply.bulk(b"keyword");
    reply.bulk(b"spec");
    reply.map(2);
    reply.bulk(b"keyword");
    reply.bulk(word.as_bytes());
    reply.bulk(b"startfrom");
    reply.integer(first.into());
}

fn describe_step(reply: &mut ReplyWriter<'_>, kind: &str, fields: &[(&str, i64)]) {
    reply.map(2);
    reply.bulk(b"type");
    reply.bulk(kind.as_bytes());
    reply.bulk(b"spec");
    reply.map(fields.len());
    for (name, value) in fields {
        reply.bulk(name.as_bytes());
        reply.integer(*value);
    }
}
