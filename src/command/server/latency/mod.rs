//! LATENCY: the history of latency spikes and the execution times of commands.

mod doctor;
mod graph;
mod histogram;

use super::{ADMINISTRATION, BASE, HELP};
use crate::table::Command;
use crate::{Call, CommandError};

pub(crate) const LATENCY: Command = Command {
    name: "latency",
    since: "2.8.13",
    summary: "Commands that report on latency.",
    complexity: "See each subcommand",
    subcommands: &[
        doctor::DOCTOR,
        graph::GRAPH,
        Command { since: "2.8.13", ..HELP },
        histogram::HISTOGRAM,
        HISTORY,
        LATEST,
        RESET,
    ],
    ..BASE
};

const HISTORY: Command = Command {
    name: "history",
    arity: 3,
    flags: ADMINISTRATION,
    since: "2.8.13",
    summary: "Lists the time and duration of each recorded spike of one event.",
    syntax: "event",
    tips: &["nondeterministic_output", "request_policy:all_nodes", "response_policy:special"],
    run: history,
    ..BASE
};

const LATEST: Command = Command {
    name: "latest",
    arity: 2,
    flags: ADMINISTRATION,
    since: "2.8.13",
    summary: "Shows the newest and the longest spike of every event.",
    tips: &["nondeterministic_output", "request_policy:all_nodes", "response_policy:special"],
    run: latest,
    ..BASE
};

const RESET: Command = Command {
    name: "reset",
    flags: ADMINISTRATION,
    since: "2.8.13",
    summary: "Discards the spikes of the given events, or of all.",
    syntax: "[event [event ...]]",
    tips: &["request_policy:all_nodes", "response_policy:all_succeeded"],
    run: reset,
    ..BASE
};

fn history(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let history = call.node.latency.history(&call.args[2]);
    let samples = history.map(|(_, history)| history.samples).unwrap_or_default();
    call.reply.array(samples.len());
    for sample in samples {
        call.reply.array(2);
        call.reply.integer(sample.unix_seconds.cast_signed());
        call.reply.integer(sample.latency_ms.into());
    }
    Ok(())
}

fn latest(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let events = call.node.latency.all();
    call.reply.array(events.len());
    for (name, history) in events {
        let last = history.samples.back();
        call.reply.array(4);
        call.reply.bulk(name.as_bytes());
        call.reply.integer(last.map_or(0, |sample| sample.unix_seconds.cast_signed()));
        call.reply.integer(last.map_or(0, |sample| sample.latency_ms.into()));
        call.reply.integer(history.max_ms.into());
    }
    Ok(())
}

fn reset(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let events = call.args.from(2);
    let removed = if events.is_empty() {
        call.node.latency.reset_all()
    } else {
        events.iter().filter(|event| call.node.latency.reset(event)).count()
    };
    call.reply.integer(removed as i64);
    Ok(())
}
