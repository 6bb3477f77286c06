//! HOTKEYS: finds the keys that take most CPU time and most bytes on the network.

use super::{ADMINISTRATION, BASE, HELP};
use crate::table::Command;
use crate::{Args, Call, CommandError};
use headcount_node::{HotKeysOptions, HotKeysReport};
use headcount_resp::KnownError;
use std::ops::RangeInclusive;

pub(crate) const HOTKEYS: Command = Command {
    name: "hotkeys",
    since: "8.6.0",
    summary: "Commands that find the busiest keys.",
    complexity: "See each subcommand",
    subcommands: &[GET, Command { since: "8.6.0", ..HELP }, RESET, START, STOP],
    ..BASE
};

const GET: Command = Command {
    name: "get",
    arity: 2,
    flags: ADMINISTRATION,
    since: "8.6.0",
    summary: "Returns the hot keys that the current or last session has found.",
    complexity: "O(K) for K keys in the reply",
    run: get,
    ..BASE
};

const RESET: Command = Command {
    name: "reset",
    arity: 2,
    flags: ADMINISTRATION,
    since: "8.6.0",
    summary: "Discards the result of the last measurement.",
    run: reset,
    ..BASE
};

const START: Command = Command {
    name: "start",
    flags: ADMINISTRATION,
    since: "8.6.0",
    summary: "Begins to measure which keys take the most CPU time or network traffic.",
    syntax: "METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio]",
    run: start,
    ..BASE
};

const STOP: Command = Command {
    name: "stop",
    arity: 2,
    flags: ADMINISTRATION,
    since: "8.6.0",
    summary: "Ends the measurement and keeps its result.",
    run: stop,
    ..BASE
};

fn start(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.node.hot_keys.is_active()
        && call.node.hot_keys.report(call.now_ms()).is_some_and(|it| it.is_active)
    {
        return Err(CommandError::fixed(KnownError::HotKeysRunning.text()));
    }
    let options = parse(call.args)?;
    call.node.hot_keys.start(options, call.now_ms());
    call.reply.ok();
    Ok(())
}

fn parse(args: Args<'_>) -> Result<HotKeysOptions, CommandError> {
    let is = |at: usize, word: &str| {
        args.get(at).is_some_and(|arg| arg.eq_ignore_ascii_case(word.as_bytes()))
    };
    if args.len() < 4 || !is(2, "METRICS") {
        return Err(CommandError::fixed("ERR METRICS parameter is required"));
    }
    let metrics = number(args, 3, 1..=2, "ERR METRICS count must be > 0 and <= 2")?;
    let metrics = usize::try_from(metrics).unwrap_or(usize::MAX);
    let mut options =
        HotKeysOptions { by_cpu: false, by_net: false, count: 10, duration_ms: 0, sample: 1 };
    let mut at = 4;
    while at < args.len() && at < 4 + metrics {
        let (is_known, is_set, twice) = match (is(at, "CPU"), is(at, "NET")) {
            (true, _) => (true, &mut options.by_cpu, "ERR METRICS CPU defined more than once!"),
            (_, is_net) => (is_net, &mut options.by_net, "ERR METRICS NET defined more than once!"),
        };
        if is_known && std::mem::replace(is_set, true) {
            return Err(CommandError::fixed(twice));
        }
        at += 1;
    }
    if at != 4 + metrics {
        let reason = "ERR METRICS count does not match number of metric types provided";
        return Err(CommandError::fixed(reason));
    }
    if !options.by_cpu && !options.by_net {
        let reason = "ERR METRICS no valid metrics passed. Supported: CPU|NET";
        return Err(CommandError::fixed(reason));
    }
    while at < args.len() {
        let has_value = at + 1 < args.len();
        if has_value && is(at, "COUNT") {
            let count = number(args, at + 1, 1..=64, "ERR COUNT must be between 1 and 64")?;
            options.count = usize::try_from(count).unwrap_or(1);
        } else if has_value && is(at, "DURATION") {
            let reason = "ERR DURATION must be between 0 and 1000000";
            options.duration_ms =
                number(args, at + 1, 0..=1_000_000, reason)?.unsigned_abs() * 1000;
        } else if has_value && is(at, "SAMPLE") {
            let reason = "ERR SAMPLE ratio must be positive";
            let sample = number(args, at + 1, 1..=i32::MAX.into(), reason)?;
            options.sample = u32::try_from(sample).unwrap_or(1);
        } else if has_value && is(at, "SLOTS") {
            let reason = "ERR SLOTS parameter cannot be used in non-cluster mode";
            return Err(CommandError::fixed(reason));
        } else {
            return Err(CommandError::SYNTAX);
        }
        at += 2;
    }
    Ok(options)
}

fn number(
    args: Args<'_>,
    at: usize,
    range: RangeInclusive<i64>,
    reason: &'static str,
) -> Result<i64, CommandError> {
    let number = args.get(at).and_then(headcount_base::number::parse_i64);
    number.filter(|number| range.contains(number)).ok_or(CommandError::fixed(reason))
}

fn stop(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.node.hot_keys.stop(call.now_ms()) {
        true => call.reply.ok(),
        false => call.reply.null(),
    }
    Ok(())
}

fn reset(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if !call.node.hot_keys.reset(call.now_ms()) {
        let reason = "ERR hotkey tracking session in progress, stop tracking first";
        return Err(CommandError::fixed(reason));
    }
    call.reply.ok();
    Ok(())
}

fn get(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.node.hot_keys.report(call.now_ms()) {
        Some(report) => write(call, &report),
        None => call.reply.null(),
    }
    Ok(())
}

fn write(call: &mut Call<'_, '_>, report: &HotKeysReport) {
    let reply = &mut call.reply;
    let integer = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
    let options = report.options;
    reply.array(1);
    reply.map(7 + 3 * usize::from(options.by_cpu) + 2 * usize::from(options.by_net));
    reply.bulk(b"tracking-active");
    reply.integer(report.is_active.into());
    reply.bulk(b"sample-ratio");
    reply.integer(options.sample.into());
    reply.bulk(b"selected-slots");
    reply.array(1);
    reply.array(2);
    reply.integer(0);
    reply.integer(16_383);
    for (name, value) in [
        ("all-commands-all-slots-us", report.total.cpu_us),
        ("net-bytes-all-commands-all-slots", report.total.net_bytes),
        ("collection-start-time-unix-ms", report.start_ms),
        ("collection-duration-ms", report.duration_ms),
    ] {
        reply.bulk(name.as_bytes());
        reply.integer(integer(value));
    }
    if options.by_cpu {
        let milliseconds = |seconds: f64| (seconds * 1000.0) as i64;
        reply.bulk(b"total-cpu-time-user-ms");
        reply.integer(milliseconds(report.cpu.user_s));
        reply.bulk(b"total-cpu-time-sys-ms");
        reply.integer(milliseconds(report.cpu.system_s));
    }
    if options.by_net {
        reply.bulk(b"total-net-bytes");
        reply.integer(integer(report.total.net_bytes));
    }
    let lists = [
        (options.by_cpu, "by-cpu-time-us", &report.by_cpu),
        (options.by_net, "by-net-bytes", &report.by_net),
    ];
    for (_, name, keys) in lists.into_iter().filter(|(is_wanted, ..)| *is_wanted) {
        reply.bulk(name.as_bytes());
        reply.array(2 * keys.len());
        for (key, weight) in keys {
            reply.bulk(key);
            reply.integer(integer(*weight));
        }
    }
}
