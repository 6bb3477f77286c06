//! BACKUP.BEGIN and BACKUP.NEXT: read the keys, tokens and libraries that a node has at one moment.

use super::{BASE, READS, check_reads_all};
use crate::request::backup::{OpenBackup, SharedBackup};
use crate::request::permission::check_rules;
use crate::shared::payload_checks::check_disk;
use crate::table::Command;
use crate::{Args, Call, CommandError, ResolvedRequest, registry};
use headcount_base::{NodeId, UnixMs, key_slot};
use headcount_crdt::{Delta, Generation, Key};
use headcount_node::Cluster;
use headcount_replication::{Payload, SlotMap};
use headcount_resp::Words;
use headcount_store::{BackupReader, FUNCTIONS, NoMoment, TOKENS, once_tokens};

pub(super) const BEGIN: Command = Command {
    name: "backup.begin",
    arity: 1,
    flags: READS,
    since: "headcount 0.6",
    summary: "Fixes the moment that BACKUP.NEXT reads. `headcount dump` sends it.",
    complexity: "O(N) for N keys, with one bit for each",
    tips: &["nondeterministic_output"],
    run: begin,
    ..BASE
};

pub(super) const NEXT: Command = Command {
    name: "backup.next",
    summary: "Encodes the next keys, tokens and libraries of a backup. `headcount dump` sends it.",
    complexity: "O(N) for all pages of N keys",
    run: next,
    ..BEGIN
};

/// A page ends after about this many keys or bytes, because scripts wait while it is read.
const PAGE_KEYS: usize = 2_048;
const PAGE_BYTES: usize = 256 << 10;

const NOT_BEGUN: CommandError = CommandError::fixed("ERR BACKUP.NEXT without BACKUP.BEGIN");
const FLUSHING: CommandError = CommandError::fixed("TRYAGAIN a flush is still deleting keys");
const TOO_MANY: CommandError =
    CommandError::fixed("TRYAGAIN too many backups are being read from this node");
const CATCHING_UP: CommandError = CommandError::fixed(
    "TRYAGAIN this node is catching up with its group, and may have half of a transaction",
);
const HANDING_OVER: CommandError =
    CommandError::fixed("TRYAGAIN this node's group is handing slots over, or taking them over");
const NO_LIBRARIES: CommandError = CommandError::fixed(
    "NOPERM the backup has function libraries, so it needs the permission for FUNCTION DUMP",
);

/// Checks the user, and returns the connection's backup. Both commands run on the script thread,
/// because they wait for shards, and a key may be large.
fn backup_of(call: &mut Call<'_, '_>) -> Result<SharedBackup, CommandError> {
    check_reads_all(call)?;
    let backup = call.session.backup.get_or_insert_default().clone();
    if call.session.can_repeat() { Err(CommandError::Heavy) } else { Ok(backup) }
}

/// As with DUMP, the reply is delayed until the states of the moment would survive a crash.
fn begin(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let shared = backup_of(call)?;
    shared.replace(None);
    check_disk(call)?;
    let node = call.node;
    let backup = match node.engine() {
        Some(cluster) => begin_with_engine(call, cluster)?,
        None => OpenBackup {
            reader: BackupReader::begin(&node.keyspace, call.now_ms()).map_err(refusal)?,
            payload: Payload { read_ms: UnixMs::new(call.now_ms()), ..Payload::default() },
            slots: SlotMap::default().slots(|_| true),
            remote_writers: Vec::new(),
        },
    };
    let slots: Vec<u16> = backup.slots.iter().collect();
    let ranges: Vec<&[u16]> = slots.chunk_by(|one, next| one + 1 == *next).collect();
    call.reply.array(2 * ranges.len());
    for slot in ranges.iter().flat_map(|range| [range.first(), range.last()]).flatten() {
        call.reply.integer(i64::from(*slot));
    }
    shared.replace(Some(backup));
    Ok(())
}

/// The engine's lock keeps merges and moves of slots away from the moment.
fn begin_with_engine(
    call: &mut Call<'_, '_>,
    cluster: &Cluster,
) -> Result<OpenBackup, CommandError> {
    let (keyspace, config) = (&call.node.keyspace, call.node.config());
    let mut engine = cluster.engine.lock();
    let (slot_map, now) = (cluster.slot_table.slot_map(), cluster.now());
    let group = call.node.cluster.as_ref().map(|_| &config.cluster_member.group[..]);
    let is_mine = |other: &str| group.is_none_or(|group| group == other);
    if slot_map.hand_overs().any(|(from, to)| is_mine(from) || is_mine(to)) {
        return Err(HANDING_OVER);
    }
    if engine.status(now).has_gap {
        return Err(CATCHING_UP);
    }
    let mut reader = Err(NoMoment::Flushing);
    let payload = engine.dump(keyspace, now, || {
        reader = BackupReader::begin(keyspace, now.wall_ms.get());
        Some(Key::default())
    });
    drop(engine);
    call.session.drains.dumped = cluster.progress.begun();
    let (reader, payload) = (reader.map_err(refusal)?, payload.unwrap_or_default());
    // A group without slots writes no backups, so all others keep its tokens.
    let is_remote = |node: &NodeId| {
        let other = slot_map.group_of(*node);
        !is_mine(other) && slot_map.ranges().any(|range| range.assignment.owner() == other)
    };
    let members = payload.origin.met.iter().map(|(node, _)| *node);
    let remote_writers = members.filter(is_remote).map(NodeId::get).collect();
    Ok(OpenBackup {
        reader,
        payload,
        slots: slot_map.slots(|it| is_mine(it.owner())),
        remote_writers,
    })
}

fn refusal(why: NoMoment) -> CommandError {
    match why {
        NoMoment::Flushing => FLUSHING,
        NoMoment::TooManyBackups => TOO_MANY,
    }
}

/// An error ends the backup, so that no later page can hide what is missing.
fn next(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let shared = backup_of(call)?;
    let mut backup = shared.replace(None).ok_or(NOT_BEGUN)?;
    if backup.reader.is_done() {
        call.reply.null();
        return Ok(());
    }
    let array = call.reply.begin_deferred_array();
    let page = write_page(call, &mut backup)?;
    if page.has_libraries && !may_read_libraries(call) {
        return Err(NO_LIBRARIES);
    }
    call.reply.end_deferred(array, 3 * page.keys);
    shared.replace(Some(backup));
    Ok(())
}

#[derive(Default)]
struct WrittenPage {
    keys: usize,
    bytes: usize,
    has_libraries: bool,
}

/// Replies with the database, the name and the payload of each key of the next page.
fn write_page(
    call: &mut Call<'_, '_>,
    backup: &mut OpenBackup,
) -> Result<WrittenPage, CommandError> {
    let OpenBackup { reader, payload, slots, remote_writers } = backup;
    // A token's expiry time is set by the node that has run its command.
    let is_remote = |it: &Generation| {
        it.deadline().at_ms().is_some()
            && remote_writers.contains(&it.deadline().tag().replica.node)
    };
    let has_all_slots = slots.others().is_empty();
    // Tokens are merged without their origin.
    let (mut encode, mut encode_token) = (payload.encoder(), Payload::default().encoder());
    let (mut page, mut read, mut encoded) = (WrittenPage::default(), 0, Vec::new());
    while read < PAGE_KEYS && page.bytes < PAGE_BYTES && !reader.is_done() {
        let stepped = reader.step(&call.node.keyspace, |db, name, state| {
            if db == TOKENS {
                let state = state.into_key();
                if !once_tokens::is_backed_up(name) || state.generations().iter().all(is_remote) {
                    return true;
                }
                encode_token(&Delta::Key(&state), &mut encoded);
            } else if db == FUNCTIONS || has_all_slots || slots.contains(key_slot(name)) {
                state.with_delta(|delta| encode(delta, &mut encoded));
            } else {
                return true;
            }
            call.reply.integer(i64::from(db));
            call.reply.bulk(name);
            call.reply.bulk(&encoded);
            page.keys += 1;
            page.bytes += name.len() + encoded.len();
            page.has_libraries |= db == FUNCTIONS;
            page.bytes < PAGE_BYTES
        });
        read += stepped.map_err(|error| {
            CommandError::text(format!("ERR a key cannot be read for the backup: {error}"))
        })?;
    }
    Ok(page)
}

fn may_read_libraries(call: &Call<'_, '_>) -> bool {
    let words = Words::new([&b"function"[..], b"dump"].into_iter());
    let request =
        registry::named(Args::of(&words)).map(|it| ResolvedRequest::new(it, Args::of(&words)));
    request.is_some_and(|request| check_rules(&call.session.account, &request).is_ok())
}
