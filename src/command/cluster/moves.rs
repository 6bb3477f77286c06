//! Moving key slots between groups of nodes, by the commands of Valkey (MIGRATESLOTS,
//! GETSLOTMIGRATIONS, CANCELSLOTMIGRATIONS) and of Redis (MIGRATION).

use super::membership::node_id;
use super::slots::slot;
use super::{ADMINISTRATION, BASE, cluster, gets_tls_ports, long_id, status};
use crate::shared::cluster_members::{address_of, members, ranges_text};
use crate::table::Command;
use crate::{Args, Call, CommandError, subcommand_refused};
use headcount_base::number::parse_i64;
use headcount_replication::{SlotAssignment, SlotPhase, Status};
use headcount_store::SlotSet;
use xxhash_rust::xxh3::xxh3_64;

pub(crate) const MIGRATESLOTS: Command = Command {
    name: "migrateslots",
    arity: -4,
    flags: ADMINISTRATION,
    since: "valkey 9.0",
    summary: "Moves slots to the group of a node.",
    complexity: "O(N) for N slots",
    syntax: "<SLOTSRANGE start end [start end ...] NODE node-id [SLOTSRANGE start end [start end ...] \
             NODE node-id ...]>",
    run: migrate,
    ..BASE
};

pub(crate) const GETSLOTMIGRATIONS: Command = Command {
    name: "getslotmigrations",
    arity: 2,
    summary: "Returns the latest moves of slots.",
    complexity: "O(N) for N moves",
    syntax: "",
    run: list,
    ..MIGRATESLOTS
};

pub(crate) const CANCELSLOTMIGRATIONS: Command = Command {
    name: "cancelslotmigrations",
    summary: "Leaves the slots that are being copied where they are.",
    run: cancel_all,
    ..GETSLOTMIGRATIONS
};

pub(crate) const MIGRATION: Command = Command {
    name: "migration",
    arity: -3,
    since: "8.4.0",
    summary: "Moves slots to the group of this node, or lists or cancels moves.",
    syntax: "IMPORT start end [start end ...] | STATUS [ID id | ALL] | CANCEL <ID id | ALL>",
    run: migration,
    ..MIGRATESLOTS
};

const INVALID: CommandError = CommandError::fixed("ERR Invalid slot range");
const NONE: CommandError = CommandError::fixed("ERR No migrations ongoing");

/// The latest move of some slots.
struct SlotMigration<'s> {
    id: String,
    assignment: &'s SlotAssignment,
    slots: Vec<(u16, u16)>,
}

impl SlotMigration<'_> {
    fn is_copying(&self) -> bool {
        self.assignment.phase() == SlotPhase::Copying
            && self.assignment.from() != self.assignment.to()
    }

    fn operation(&self, status: &Status) -> &'static str {
        if self.assignment.to() == status.group { "IMPORT" } else { "EXPORT" }
    }

    fn state(&self) -> &'static str {
        match self.assignment.phase() {
            SlotPhase::Copying => "copying",
            SlotPhase::HandingOver => "handing-over",
            SlotPhase::Done if self.assignment.from() == self.assignment.to() => "cancelled",
            SlotPhase::Done => "success",
        }
    }

    /// What the move waits for, if it does.
    fn message(&self, status: &Status) -> String {
        match self.assignment.phase() == SlotPhase::Done || status.moves_wait_for.is_empty() {
            true => String::new(),
            false => format!("waiting for {}", status.moves_wait_for.join(", ")),
        }
    }
}

/// The moves that the slot map knows, by the time of their requests.
fn moves(status: &Status) -> Vec<SlotMigration<'_>> {
    let mut moves: Vec<SlotMigration<'_>> = Vec::new();
    for run in status.slot_map.ranges().filter(|run| run.assignment.requested().0.0 > 0) {
        let (stamp, by) = run.assignment.requested();
        let groups =
            xxh3_64([run.assignment.from(), run.assignment.to()].join(" ").as_bytes()) as u32;
        let id = format!("{:016x}{:08x}{:08x}{groups:08x}", stamp.0, by.node, by.epoch);
        match moves.iter_mut().find(|known| known.id == id) {
            Some(known) => known.slots.push((run.first, run.last)),
            None => moves.push(SlotMigration {
                id,
                assignment: run.assignment,
                slots: vec![(run.first, run.last)],
            }),
        }
    }
    moves.sort_by_key(|known| known.assignment.requested());
    moves
}

fn migrate(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let status = status(call)?;
    let (mut words, mut requests) = (call.args.from(2), Vec::new());
    while !words.is_empty() {
        let is = |at: usize, word: &str| {
            words.get(at).is_some_and(|it| it.eq_ignore_ascii_case(word.as_bytes()))
        };
        let end = (1..words.len()).find(|at| is(*at, "node"));
        let (Some(end), true) = (end, is(0, "slotsrange")) else {
            return Err(CommandError::SYNTAX);
        };
        let id = words.get(end + 1).ok_or(CommandError::SYNTAX)?;
        let group = group_of(&status, id).ok_or_else(|| {
            CommandError::text(format!("ERR Unknown node {}", String::from_utf8_lossy(id)))
        })?;
        requests.push((ranges(words.first(end).from(1))?, group));
        words = words.from(end + 2);
    }
    assign(call, &requests)?;
    call.reply.ok();
    Ok(())
}

/// Moves slots to groups. Nothing moves if one of the requests is refused.
fn assign(call: &Call<'_, '_>, requests: &[(SlotSet, &str)]) -> Result<(), CommandError> {
    let cluster = cluster(call)?;
    let moved = cluster.assign_slots(call.unlocked_keyspace()?, requests);
    moved.map_err(|slot| CommandError::text(format!("ERR {slot}. Try again in a moment")))
}

fn group_of<'s>(status: &'s Status, id: &[u8]) -> Option<&'s str> {
    let node = node_id(id)?;
    let peer = status.peers.iter().find(|peer| peer.node == node);
    peer.map(|peer| &*peer.group).or_else(|| (status.node == node).then_some(&*status.group))
}

/// Parses pairs of a first and a last slot.
fn ranges(words: Args<'_>) -> Result<SlotSet, CommandError> {
    if words.is_empty() || !words.len().is_multiple_of(2) {
        return Err(CommandError::SYNTAX);
    }
    let words: Vec<&[u8]> = words.iter().collect();
    let mut slots = Vec::new();
    for pair in words.chunks(2) {
        let number = |word: &[u8]| parse_i64(word).and_then(slot).ok_or(INVALID);
        let (first, last) = (number(pair[0])?, number(pair[1])?);
        if first > last {
            return Err(INVALID);
        }
        slots.extend(first..=last);
    }
    Ok(slots.into_iter().collect())
}

fn list(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let status = status(call)?;
    let uses_tls = gets_tls_ports(call);
    let moves = moves(&status);
    let node = |group: &str| {
        members(&status, uses_tls, group).first().map_or_else(String::new, |it| long_id(it.node))
    };
    call.reply.array(moves.len());
    for known in &moves {
        let created_s = (known.assignment.requested().0.ms() / 1000).cast_signed();
        let texts = [
            ("name", known.id.clone()),
            ("operation", known.operation(&status).to_owned()),
            ("slot_ranges", ranges_text(&known.slots)),
            ("target_node", node(known.assignment.to())),
            ("source_node", node(known.assignment.from())),
            ("state", known.state().to_owned()),
            ("message", known.message(&status)),
        ];
        let numbers = [
            ("create_time", created_s),
            ("last_update_time", created_s),
            ("last_ack_time", created_s),
            ("cow_size", 0),
            ("remaining_repl_size", 0),
        ];
        call.reply.map(texts.len() + numbers.len());
        for (name, text) in texts {
            call.reply.bulk(name.as_bytes());
            call.reply.bulk(text.as_bytes());
        }
        for (name, number) in numbers {
            call.reply.bulk(name.as_bytes());
            call.reply.integer(number);
        }
    }
    Ok(())
}

fn cancel_all(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match cancel(call, None)? {
        0 => Err(NONE),
        _ => {
            call.reply.ok();
            Ok(())
        }
    }
}

/// Cancels the move with this id, or all, as long as they are copying. Returns their number.
fn cancel(call: &Call<'_, '_>, id: Option<&[u8]>) -> Result<usize, CommandError> {
    let status = status(call)?;
    let moves = moves(&status).into_iter().filter(SlotMigration::is_copying);
    let moves = moves.filter(|known| id.is_none_or(|id| id == known.id.as_bytes()));
    let requests: Vec<(SlotSet, &str)> = moves
        .map(|known| {
            let slots = known.slots.iter().flat_map(|(first, last)| *first..=*last);
            (slots.collect(), known.assignment.from())
        })
        .collect();
    assign(call, &requests)?;
    Ok(requests.len())
}

fn migration(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let words = call.args;
    let id = match words.get(3) {
        Some(word) if word.eq_ignore_ascii_case(b"id") => words.get(4),
        _ => None,
    };
    let is_all = words.get(3).is_some_and(|word| word.eq_ignore_ascii_case(b"all"));
    match (words[2].to_ascii_lowercase().as_slice(), words.len()) {
        (b"import", 5..) => {
            let group = call.node.config().cluster_member.group.clone();
            assign(call, &[(ranges(words.from(3))?, &group)])?;
            let status = status(call)?;
            let latest = moves(&status).pop().map(|latest| latest.id).unwrap_or_default();
            call.reply.bulk(latest.as_bytes());
        }
        (b"status", 3) => show(call, None)?,
        (b"status", 4) if is_all => show(call, None)?,
        (b"status", 5) if id.is_some() => show(call, id)?,
        (b"cancel", 4) if is_all => {
            let count = cancel(call, None)?;
            call.reply.integer(count as i64);
        }
        (b"cancel", 5) if id.is_some() => {
            let count = cancel(call, id)?;
            call.reply.integer(count as i64);
        }
        _ => return Err(subcommand_refused("CLUSTER", &words[1])),
    }
    Ok(())
}

/// Replies with moves in the form of Redis.
fn show(call: &mut Call<'_, '_>, id: Option<&[u8]>) -> Result<(), CommandError> {
    let status = status(call)?;
    let mut moves = moves(&status);
    moves.retain(|known| id.is_none_or(|id| id == known.id.as_bytes()));
    let address = |group: &str| address_of(&status, group).unwrap_or_default();
    call.reply.array(moves.len());
    for known in moves.iter().rev() {
        let created_ms = known.assignment.requested().0.ms().cast_signed();
        let texts = [
            ("id", known.id.clone()),
            ("slots", ranges_text(&known.slots)),
            ("source", address(known.assignment.from())),
            ("dest", address(known.assignment.to())),
            ("operation", known.operation(&status).to_ascii_lowercase()),
            ("state", if known.state() == "success" { "completed" } else { known.state() }.into()),
            ("last_error", known.message(&status)),
        ];
        call.reply.map(texts.len() + 3);
        for (name, text) in texts {
            call.reply.bulk(name.as_bytes());
            call.reply.bulk(text.as_bytes());
        }
        for (name, number) in [("retries", 0), ("create_time", created_ms), ("write_pause_ms", 0)] {
            call.reply.bulk(name.as_bytes());
            call.reply.integer(number);
        }
    }
    Ok(())
}
