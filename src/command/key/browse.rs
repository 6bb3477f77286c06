//! KEYS, SCAN, RANDOMKEY and DBSIZE.

use crate::shared::key_cursor::ScanOrder;
use crate::shared::scan_options::{ScanOptions, parse_cursor, reply_page};
use crate::table::{Browse, Command, CommandGroup, Flags, Reach, Route};
use crate::{Call, CommandError};
use headcount_base::{glob, key_slot};
use headcount_replication::SlotMap;
use headcount_store::SlotSet;
use std::sync::Arc;

pub(crate) const KEYS: Command = Command {
    name: "keys",
    arity: 2,
    flags: Flags::READONLY.or(Flags::DANGEROUS),
    reach: Reach::Whole,
    since: "1.0.0",
    summary: "Lists, in one reply, the keys whose names fit a glob pattern.",
    complexity: "O(N) for N keys in the database, if names and pattern are short",
    syntax: "pattern",
    tips: &["request_policy:all_shards", "nondeterministic_output_order"],
    run: keys,
    ..Command::routed(Route::Browse(Browse::Union))
};

pub(crate) const SCAN: Command = Command {
    name: "scan",
    arity: -2,
    flags: Flags::READONLY,
    reach: Reach::Browse,
    since: "2.8.0",
    summary: "Lists the keys of the database in pages, by a cursor.",
    complexity: "O(1) per page, O(N) for all N keys",
    syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type]",
    tips: &["nondeterministic_output", "request_policy:special"],
    run: scan,
    ..Command::routed(Route::Browse(Browse::Cursor))
};

pub(crate) const RANDOMKEY: Command = Command {
    name: "randomkey",
    arity: 1,
    flags: Flags::READONLY,
    reach: Reach::Browse,
    since: "1.0.0",
    summary: "Picks a key of the database at random.",
    tips: &["request_policy:all_shards", "nondeterministic_output"],
    run: randomkey,
    ..Command::routed(Route::Browse(Browse::Random))
};

pub(crate) const DBSIZE: Command = Command {
    name: "dbsize",
    arity: 1,
    flags: Flags::READONLY.or(Flags::FAST),
    reach: Reach::Browse,
    group: CommandGroup::Server,
    since: "1.0.0",
    summary: "Counts the keys of the selected database.",
    tips: &["request_policy:all_shards", "response_policy:agg_sum"],
    run: dbsize,
    ..Command::routed(Route::Browse(Browse::Sum))
};

/// This node's share in a reply that covers several groups. The node may also have copies of keys
/// that are moving, which another group reports.
struct Share {
    slot_map: Arc<SlotMap>,
    slots: SlotSet,
}

impl Share {
    fn of(call: &Call<'_, '_>) -> Option<Share> {
        let cluster = call.node.cluster.as_ref().filter(|_| is_routed(call))?;
        let (slot_map, config) = (cluster.slot_table.slot_map(), call.node.config());
        // A transaction or script runs in one group.
        let covers_all = config.has_single_server_view() && !call.session.execution.in_exec;
        (covers_all && slot_map.is_divided()).then(|| {
            let slots = slot_map.slots(|it| it.owner() == config.cluster_member.group);
            Share { slot_map, slots }
        })
    }

    fn has(&self, name: &[u8]) -> bool {
        self.slots.contains(key_slot(name))
    }
}

/// Whether this node executes the command because it is a primary.
fn is_routed(call: &Call<'_, '_>) -> bool {
    let is_for_this_node = call.session.modes.read_only || call.session.execution.is_own;
    call.node.cluster.is_some() && !is_for_this_node && call.node.config().needs_primary()
}

fn keys(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let pattern = &call.args[1];
    // The glob `*` does not match the empty name, but KEYS * must list it.
    let every = pattern == b"*";
    let share = Share::of(call);
    let deferred = call.reply.begin_deferred_array();
    let mut matching = 0;
    let matches = |name: &[u8]| {
        (every || glob::matches(pattern, name, false)) && share.iter().all(|it| it.has(name))
    };
    call.keys.listing().for_each_matching(call.session.db, &matches, &mut |name| {
        call.reply.bulk(name);
        matching += 1;
    });
    call.reply.end_deferred(deferred, matching);
    Ok(())
}

fn scan(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cursor = parse_cursor(&call.args[1])?;
    let options = ScanOptions::of_keys(call.args, 2)?;
    let (share, mut names) = (Share::of(call), Vec::new());
    let mut wanted =
        |name: &[u8], kind| options.wants_key(name, kind) && share.iter().all(|it| it.has(name));
    let mut scan = |cursor| {
        let page = call.keys.listing().scan(call.session.db, cursor, options.count, &mut wanted);
        names = page.names;
        page.cursor
    };
    let next = if is_routed(call) {
        let group = &call.node.config().cluster_member.group;
        let of_cluster = share.as_ref().map(|share| ScanOrder::of_cluster(&share.slot_map));
        of_cluster.unwrap_or_else(|| ScanOrder::of_group(group)).page(cursor, group, scan)
    } else {
        scan(cursor)
    };
    reply_page(&mut call.reply, next, &names);
    Ok(())
}

fn randomkey(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.keys.listing().random_name(call.session.db) {
        Some(name) => call.reply.bulk(&name),
        None => call.reply.null(),
    }
    Ok(())
}

fn dbsize(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let mut count = 0;
    match Share::of(call)
        .filter(|share| call.node.keyspace.digests().has_keys_in(&share.slots.others()))
    {
        None => count = call.keys.listing().len(call.session.db),
        Some(share) => {
            let mut add = |name: &[u8]| count += usize::from(share.has(name));
            call.keys.listing().for_each_name(call.session.db, &mut add);
        }
    }
    call.reply.integer(count as i64);
    Ok(())
}
