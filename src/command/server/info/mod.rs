//! INFO: statistics of the server by section, with Redis's field names.

mod commands;
mod linearizable;
mod memory;
mod persistence;
mod replication;
mod report;
mod sections;
mod stats;

pub use persistence::durability;
pub use replication::{group_value, peer_value};
pub use report::{InfoReport, InfoValue};

use super::{ALWAYS, BASE};
use crate::table::{Command, Flags, Reach};
use crate::{After, Args, Call, CommandError};

pub(crate) const INFO: Command = Command {
    name: "info",
    arity: -1,
    flags: ALWAYS.or(Flags::DANGEROUS),
    // INFO locks the replication engine, whose lock comes before those of keys.
    reach: Reach::Engine,
    since: "1.0.0",
    summary: "Reports the node's state and counters as text, by section.",
    syntax: "[section [section ...]]",
    tips: &["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
    run: info,
    ..BASE
};

struct Section {
    /// The name by which clients request the section, in lower case.
    name: &'static str,
    title: &'static str,
    /// Whether INFO without arguments includes the section.
    default: bool,
    write: fn(&Call<'_, '_>, &mut InfoReport),
}

const fn section(
    name: &'static str,
    title: &'static str,
    default: bool,
    write: fn(&Call<'_, '_>, &mut InfoReport),
) -> Section {
    Section { name, title, default, write }
}

/// All sections, in Redis's order.
const SECTIONS: &[Section] = &[
    section("server", "Server", true, |call, to| sections::server(call.node, to)),
    section("clients", "Clients", true, |call, to| sections::clients(call.node, to)),
    section("memory", "Memory", true, |call, to| memory::memory(call.node, to)),
    section("persistence", "Persistence", true, |call, to| persistence::persistence(call.node, to)),
    section("stats", "Stats", true, stats::stats),
    section("replication", "Replication", true, replication::replication),
    section("linearizable", "Linearizable", true, |call, to| {
        linearizable::linearizable(call.node, to)
    }),
    section("cpu", "CPU", true, |call, to| sections::cpu(call.node, to)),
    section("modules", "Modules", true, |_, _| {}),
    section("commandstats", "Commandstats", false, |call, to| {
        commands::commandstats(call.node, to)
    }),
    section("errorstats", "Errorstats", true, |call, to| commands::errorstats(call.node, to)),
    section("latencystats", "Latencystats", false, |call, to| {
        commands::latencystats(call.node, to)
    }),
    section("cluster", "Cluster", true, |call, to| sections::cluster(call.node, to)),
    section("keyspace", "Keyspace", true, sections::keyspace),
];

fn info(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let names = call.args.from(1);
    let mut report = InfoReport::default();
    for section in SECTIONS.iter().filter(|section| wanted(section, names)) {
        report.begin(section.title);
        (section.write)(call, &mut report);
    }
    // Clients that parse all of INFO expect no JSON, so `all` and `everything` leave this out.
    if names.iter().any(|name| name.eq_ignore_ascii_case(b"health")) {
        report.begin("Health");
        let overview = serde_json::to_string(&call.node.health.overview(call.node));
        // Serialising plain structures into memory cannot fail.
        report.field("health", overview.unwrap_or_default());
    }
    if call.session.execution.takes_info_values {
        call.session.after = After::TakeInfo(report);
        call.reply.ok();
    } else {
        call.reply.verbatim(b"txt", report.text().as_bytes());
    }
    Ok(())
}

fn wanted(section: &Section, names: Args<'_>) -> bool {
    let names_it = |name: &[u8]| {
        let is = |word: &str| name.eq_ignore_ascii_case(word.as_bytes());
        is(section.name) || is("everything") || is("all") || section.default && is("default")
    };
    if names.is_empty() { section.default } else { names.iter().any(names_it) }
}
