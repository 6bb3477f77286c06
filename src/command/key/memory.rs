//! MEMORY: the memory use of a key and of the server.

use super::index::every_database;
use super::memory_report::{self, Statistic};
use super::{SECOND, memory_doctor};
use crate::table::help;
use crate::table::{Command, CommandGroup, Flags, KeySpec, Reach, Route};
use crate::{Args, Call, CommandError};

pub(crate) const MEMORY: Command = Command {
    name: "memory",
    arity: -2,
    summary: "Commands that report on memory.",
    complexity: "See each subcommand",
    subcommands: &[DOCTOR, HELP, MALLOC_STATS, PURGE, STATS, USAGE],
    ..LOOKS_AT_SERVER
};

const DOCTOR: Command = Command {
    name: "doctor",
    summary: "Gives advice on the node's memory use, in prose.",
    tips: &["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
    run: doctor,
    ..LOOKS_AT_SERVER
};

const HELP: Command = Command { since: "4.0.0", group: CommandGroup::Server, ..help::HELP };

const MALLOC_STATS: Command = Command {
    name: "malloc-stats",
    summary: "Shows the memory allocator's own report.",
    tips: &["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
    run: malloc_stats,
    ..LOOKS_AT_SERVER
};

const PURGE: Command = Command {
    name: "purge",
    summary: "Gives unused memory back to the operating system where possible.",
    complexity: "Grows with the allocated memory, and can be slow",
    tips: &["request_policy:all_shards", "response_policy:all_succeeded"],
    run: purge,
    ..LOOKS_AT_SERVER
};

const STATS: Command = Command {
    name: "stats",
    reach: Reach::Browse,
    summary: "Breaks the node's memory use down by purpose.",
    tips: &["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
    run: stats,
    ..LOOKS_AT_SERVER
};

const USAGE: Command = Command {
    name: "usage",
    arity: -3,
    flags: Flags::READONLY,
    keys: &[KeySpec { place: SECOND, access: &["RO"] }],
    summary: "Replies with about how many bytes a key and its value occupy.",
    complexity: "O(N) for a set of N members",
    syntax: "key [SAMPLES count]",
    run: usage,
    route: Route::ByKey,
    ..LOOKS_AT_SERVER
};

/// Defaults for the rows of subcommands on the server.
const LOOKS_AT_SERVER: Command = Command {
    arity: 2,
    group: CommandGroup::Server,
    since: "4.0.0",
    ..Command::routed(Route::Local)
};

fn usage(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    check_samples(call.args.from(3))?;
    match call.keys.memory_bytes(call.key(2))? {
        Some(bytes) => call.reply.integer(bytes as i64),
        None => call.reply.null(),
    }
    Ok(())
}

/// Checks `SAMPLES count`, which may be repeated. The count has no effect, because sizes are known
/// rather than estimated.
fn check_samples(options: Args<'_>) -> Result<(), CommandError> {
    let mut rest = options.iter();
    while let Some(option) = rest.next() {
        let count = rest.next().ok_or(CommandError::SYNTAX)?;
        if !option.eq_ignore_ascii_case(b"samples") {
            return Err(CommandError::SYNTAX);
        }
        if headcount_base::number::parse_i64(count).ok_or(CommandError::NOT_INTEGER)? < 0 {
            return Err(CommandError::SYNTAX);
        }
    }
    Ok(())
}

fn stats(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let keys = every_database(call).map(|db| call.keys.listing().len(db) as u64).sum();
    let report = memory_report::report(&call.node.memory(), keys);
    call.reply.map(report.len());
    for (name, value) in report {
        call.reply.bulk(name.as_bytes());
        match value {
            Statistic::Count(count) => call.reply.integer(i64::try_from(count).unwrap_or(i64::MAX)),
            Statistic::Difference(difference) => call.reply.integer(difference),
            Statistic::Ratio(ratio) => call.reply.double(ratio),
        }
    }
    Ok(())
}

fn doctor(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let text = memory_doctor::diagnosis(&call.node.memory(), call.node.clients.len());
    call.reply.verbatim(b"txt", text.as_bytes());
    Ok(())
}

fn malloc_stats(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.reply.bulk(b"Stats not supported for the current allocator");
    Ok(())
}

fn purge(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.node.purge_memory();
    call.reply.ok();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::with_words;

    fn check(text: &str) -> Result<(), CommandError> {
        with_words(text, check_samples)
    }

    /// Compared with Redis 7.0.15: `MEMORY USAGE k …`.
    #[test]
    fn samples_are_checked_as_in_redis() {
        for fine in ["", "samples 0", "SAMPLES 5 samples 9223372036854775807"] {
            assert_eq!(check(fine), Ok(()), "{fine}");
        }
        for syntax in ["samples", "samples -1", "foo", "foo 1", "samples 1 foo"] {
            assert_eq!(check(syntax), Err(CommandError::SYNTAX), "{syntax}");
        }
        assert_eq!(check("samples x"), Err(CommandError::NOT_INTEGER));
    }
}
