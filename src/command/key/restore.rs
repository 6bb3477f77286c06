//! RESTORE, RESTORE-ASKING and BACKUP.LOAD: create keys from the payloads of DUMP.

use super::redis_payload;
use crate::shared::payload_checks::check_not_ahead;
use crate::table::{Command, Flags, KeyPositions, KeySpec, Route, Split};
use crate::{Args, Call, CommandError};
use headcount_base::Replica;
use headcount_base::number::parse_i64;
use headcount_crdt::DecodedState;
use headcount_node::clock::unix_ms;
use headcount_replication::{BackupMerge, Loss, NotAdmitted, Payload, PayloadError};
use headcount_resp::KnownError;
use headcount_store::{EventClasses, ExportedValue, KeyRef, NotMerged, Value};

pub(crate) const RESTORE: Command = Command {
    name: "restore",
    arity: -4,
    flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::DANGEROUS),
    keys: &[KeySpec::first(&["OW", "update"])],
    since: "2.6.0",
    summary: "Stores a value that DUMP has encoded.",
    complexity: "O(N) for a value of N bytes",
    syntax: "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency] [MERGE] [LOST]",
    run: restore,
    ..Command::routed(Route::ByKey)
};

/// The form of RESTORE that a Redis Cluster sends while it moves slots. Here it is the same as
/// RESTORE.
pub(crate) const RESTORE_ASKING: Command = Command {
    name: "restore-asking",
    flags: RESTORE.flags.or(Flags::INTERNAL),
    since: "3.0.0",
    summary: "RESTORE as cluster nodes send it while a slot moves.",
    ..RESTORE
};

pub(crate) const BACKUP_LOAD: Command = Command {
    name: "backup.load",
    arity: -4,
    flags: RESTORE.flags,
    keys: &[KeySpec {
        place: KeyPositions::Range { first: 1, last: -1, step: 3 },
        access: &["OW", "update"],
    }],
    since: "headcount 0.6",
    summary: "Restores several keys, and tells what has happened to each. `headcount restore` sends it.",
    complexity: "O(N) for values of N bytes",
    syntax: "key mode payload [key mode payload ...]",
    run: load,
    ..Command::routed(Route::Split(Split::Triples))
};

const LARGE_BYTES: usize = 128 * 1024;

const INVALID_IDLETIME: CommandError =
    CommandError::fixed("ERR Invalid IDLETIME value, must be >= 0");
const INVALID_FREQ: CommandError =
    CommandError::fixed("ERR Invalid FREQ value, must be >= 0 and <= 255");
const INVALID_TTL: CommandError = CommandError::fixed("ERR Invalid TTL value, must be >= 0");
const BUSY: CommandError = CommandError::fixed("BUSYKEY Target key name already exists.");
const NOT_A_PAYLOAD: CommandError =
    CommandError::fixed("ERR DUMP payload version or checksum are wrong");
pub(super) const BAD_FORMAT: CommandError = CommandError::fixed("ERR Bad data format");

const MERGED_TTL: CommandError =
    CommandError::fixed("ERR MERGE takes the deadline that is in the payload: the TTL must be 0");
const NEEDS_TOMBSTONES: CommandError = CommandError::fixed(KnownError::MergeNeedsTombstones.text());
const STALE_PAYLOAD: CommandError = CommandError::fixed(KnownError::PayloadTooOld.text());
const UNKNOWN_DELETIONS: CommandError = CommandError::fixed(KnownError::DeletionsUnknown.text());
const AHEAD_OF_SELF: CommandError = CommandError::fixed(
    "ERR the payload has newer counts of this node than the node itself, whose data must have been lost or \
     replaced by an older copy",
);

/// The options that follow the payload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct RestoreKeyOptions {
    replace: bool,
    absolute: bool,
    idle_seconds: Option<u64>,
    frequency: Option<u8>,
    merge: bool,
    loss: Loss,
}

impl RestoreKeyOptions {
    fn parse(options: Args<'_>) -> Result<RestoreKeyOptions, CommandError> {
        let mut parsed = RestoreKeyOptions::default();
        let mut rest = options.iter();
        while let Some(option) = rest.next() {
            let is = |word: &str| option.eq_ignore_ascii_case(word.as_bytes());
            if is("replace") {
                parsed.replace = true;
            } else if is("merge") {
                parsed.merge = true;
            } else if is("lost") {
                parsed.loss = Loss::Stated;
            } else if is("absttl") {
                parsed.absolute = true;
            } else if is("idletime") && rest.len() > 0 && parsed.frequency.is_none() {
                let seconds = parse_i64(rest.next().unwrap_or_default());
                let seconds = seconds.ok_or(CommandError::NOT_INTEGER)?;
                parsed.idle_seconds = Some(u64::try_from(seconds).map_err(|_| INVALID_IDLETIME)?);
            } else if is("freq") && rest.len() > 0 && parsed.idle_seconds.is_none() {
                let frequency = parse_i64(rest.next().unwrap_or_default());
                let frequency = frequency.ok_or(CommandError::NOT_INTEGER)?;
                parsed.frequency = Some(u8::try_from(frequency).map_err(|_| INVALID_FREQ)?);
            } else {
                return Err(CommandError::SYNTAX);
            }
        }
        let is_lost = parsed.loss == Loss::Stated;
        match parsed {
            // MERGE takes the deadline and everything else from the payload, so no option other
            // than LOST applies.
            RestoreKeyOptions { merge: true, .. } if options.len() > 1 + usize::from(is_lost) => {
                Err(CommandError::SYNTAX)
            }
            RestoreKeyOptions { merge: false, .. } if is_lost => Err(CommandError::SYNTAX),
            parsed => Ok(parsed),
        }
    }
}

fn restore(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    check_size(call)?;
    let options = RestoreKeyOptions::parse(call.args.from(4))?;
    if options.merge && call.integer(2)? != 0 {
        return Err(MERGED_TTL);
    }
    restore_at(call, (1, call.key(1)), options, &mut None)?;
    call.reply.ok();
    Ok(())
}

/// Implements BACKUP.LOAD. The result for a key is 1 if it is new, 0 if it has existed, -1 if it is
/// missing afterwards, or the error of RESTORE.
fn load(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.args.len() % 3 != 1 {
        return Err(CommandError::arity(BACKUP_LOAD.name));
    }
    check_size(call)?;
    call.reply.array(call.args.len() / 3);
    let mut last = None;
    for at in (1..call.args.len()).step_by(3) {
        let (key, mode, none) = (call.key(at), &call.args[at + 1], RestoreKeyOptions::default());
        let options = if mode.eq_ignore_ascii_case(b"merge") {
            RestoreKeyOptions { merge: true, ..none }
        } else if mode.eq_ignore_ascii_case(b"lost") {
            RestoreKeyOptions { merge: true, loss: Loss::Stated, ..none }
        } else {
            RestoreKeyOptions { replace: true, absolute: true, ..none }
        };
        let has_existed = call.keys.exists(key)?;
        match restore_at(call, (at, key), options, &mut last) {
            Ok(()) if call.keys.exists(key)? => call.reply.integer((!has_existed).into()),
            Ok(()) => call.reply.integer(-1),
            Err(CommandError::Reply(text)) => call.reply.error(&text),
            Err(other) => return Err(other),
        }
        if call.keys.take_changed() {
            call.thread_stats.changed();
        }
    }
    Ok(())
}

/// Leaves large payloads to the script thread, because the other clients of this one would wait.
fn check_size(call: &Call<'_, '_>) -> Result<(), CommandError> {
    let is_heavy = call.args.bytes() > LARGE_BYTES && call.session.can_repeat();
    if is_heavy { Err(CommandError::Heavy) } else { Ok(()) }
}

/// Restores the key that is the argument `at`. Its TTL and its payload follow it.
fn restore_at<'k>(
    call: &mut Call<'_, 'k>,
    (at, key): (usize, KeyRef<'_>),
    options: RestoreKeyOptions,
    last: &mut Option<LastMerge<'k>>,
) -> Result<(), CommandError> {
    // The time is noted again afterwards, because a large key can take longer than the pause
    // that ends a restore.
    let recording = &call.node.keyspace.recording;
    let holds_events = recording.begins_restore(key.name) || recording.is_restoring(call.now_ms());
    let note = || holds_events.then(|| recording.note_restore(unix_ms()));
    note();
    let result = match options.merge {
        true => merge(call, (at, key), options.loss, last)
            .inspect(|()| call.keys.notify(EventClasses::GENERIC, "restore", key)),
        false => write(call, (at, key), options),
    };
    note();
    result.inspect(|()| recording.note_restored_key(key.name, unix_ms))
}

/// Writes the visible value of a payload as a new one.
fn write(
    call: &mut Call<'_, '_>,
    (at, key): (usize, KeyRef<'_>),
    options: RestoreKeyOptions,
) -> Result<(), CommandError> {
    if !options.replace && call.keys.exists(key)? {
        return Err(BUSY);
    }
    let ttl_ms = u64::try_from(call.integer(at + 1)?).map_err(|_| INVALID_TTL)?;
    let bytes = call.args.get(at + 2).unwrap_or_default();
    let encoded = redis_payload::encoded_state(bytes);
    let dumped = Dumped::open(bytes, &encoded)?;
    // A group that has lost its data has to see the counts that are overwritten. Otherwise they
    // would be added when a lost node returns, or when the backup is merged, too.
    if let Dumped::Payload(payload) = &dumped
        && options.replace
        && call.node.engine().is_some_and(|it| it.collected.has_lost(payload, Loss::Unstated))
    {
        // A payload that cannot be merged still overwrites the key.
        let _ = merge(call, (at, key), Loss::Unstated, &mut None);
    }
    let from_ms = if options.absolute { 0 } else { call.now_ms() };
    let expires_at_ms = (ttl_ms > 0).then(|| from_ms.saturating_add(ttl_ms));
    if expires_at_ms.is_some_and(|expires_at_ms| expires_at_ms <= call.now_ms()) {
        let was_there = call.keys.delete(key);
        call.keys.notify_deleted(was_there, key);
    } else if dumped.put(call, key, expires_at_ms) {
        call.keys.notify(EventClasses::GENERIC, "restore", key);
        if let Some(idle_seconds) = options.idle_seconds {
            call.keys.usage().set_idle(key, idle_seconds.saturating_mul(1_000))?;
        }
        if let Some(frequency) = options.frequency {
            call.keys.usage().set_frequency(key, frequency)?;
        }
    }
    Ok(())
}

/// A deserialized payload.
enum Dumped<'a> {
    /// The CRDT state from a payload of Headcount, with the contribution of each node.
    Payload(Box<Payload<DecodedState<'a>>>),
    /// A value from Redis or Valkey.
    Value(Value),
}

impl<'a> Dumped<'a> {
    /// Reads a payload, whose [`redis_payload::encoded_state`] is `encoded`.
    fn open(bytes: &[u8], encoded: &'a [u8]) -> Result<Dumped<'a>, CommandError> {
        let read = redis_payload::read_state(encoded);
        match read.and_then(|(head, state)| Ok(head.decode()?.map(|()| state))) {
            Ok(payload) => Ok(Dumped::Payload(Box::new(payload))),
            Err(PayloadError::Malformed(_)) => Err(BAD_FORMAT),
            // The value in Redis's format is read even if a newer version has written the state.
            Err(error) => {
                let value = redis_payload::read(bytes)?.map(Dumped::Value);
                value.map_or_else(|| checked(Err(error)), Ok)
            }
        }
    }

    /// Replaces the key by the value. Returns false if the key is missing afterwards, because all
    /// of the value has expired.
    fn put(self, call: &mut Call<'_, '_>, key: KeyRef<'_>, expires_at_ms: Option<u64>) -> bool {
        match self {
            Dumped::Payload(payload) => call.keys.copies().put_visible(
                key,
                payload.state,
                payload.read_ms.get(),
                expires_at_ms,
            ),
            Dumped::Value(value) => call.keys.copies().put_value(key, value, expires_at_ms),
        }
    }
}

/// Returns the value in a payload; `None` if all of it has expired.
pub(super) fn value_in(bytes: &[u8], name: &[u8]) -> Result<Option<Value>, CommandError> {
    Ok(match Dumped::open(bytes, &redis_payload::encoded_state(bytes))? {
        Dumped::Payload(payload) => {
            ExportedValue::of_decoded(name, payload.state, payload.read_ms.get()).map(|it| it.value)
        }
        Dumped::Value(value) => Some(value),
    })
}

/// The merge of a command's last payload. The next payload usually has the same head, which is
/// then neither decoded nor admitted again.
struct LastMerge<'k> {
    head: Vec<u8>,
    loss: Loss,
    merge: BackupMerge<'k>,
}

/// Implements RESTORE … MERGE: merges the CRDT state in the payload, with the contributions of all
/// nodes. Merging is idempotent, so repeating the command is harmless.
fn merge<'k>(
    call: &mut Call<'_, 'k>,
    (at, key): (usize, KeyRef<'_>),
    loss: Loss,
    last: &mut Option<LastMerge<'k>>,
) -> Result<(), CommandError> {
    let encoded = redis_payload::encoded_state(call.args.get(at + 2).unwrap_or_default());
    let (head, state) = checked(redis_payload::read_state(&encoded))?;
    let last = match last {
        Some(last) if last.head == head.encoded && last.loss == loss => last,
        _ => {
            let engine = call.node.engine().ok_or(NEEDS_TOMBSTONES)?;
            let merge = engine.collected.begin_merge(checked(head.decode())?, loss, engine.now());
            last.insert(LastMerge { head: head.encoded.to_vec(), loss, merge })
        }
    };
    check_not_ahead(call, state.max_stamp())?;
    last.merge.merge(call.keys, key, state).map_err(|why| match why {
        NotMerged::NoTombstones => NEEDS_TOMBSTONES,
        NotMerged::Ahead(writer) if writer == call.node.keyspace.me() => AHEAD_OF_SELF,
        NotMerged::Ahead(Replica { node, .. }) => CommandError::text(format!(
            "TRYAGAIN the payload has newer counts of node {node:08x} than this node: try again in a moment"
        )),
        NotMerged::NotAdmitted(NotAdmitted::Stale) => STALE_PAYLOAD,
        NotMerged::NotAdmitted(NotAdmitted::Unknown) => UNKNOWN_DELETIONS,
        NotMerged::NotAdmitted(why @ NotAdmitted::Removed(_)) => {
            CommandError::text(format!("{}{why}", KnownError::PayloadOfRemovedNode.text()))
        }
    })
}

fn checked<T>(opened: Result<T, PayloadError>) -> Result<T, CommandError> {
    opened.map_err(|error| match error {
        PayloadError::NotOurs => NOT_A_PAYLOAD,
        PayloadError::Newer { .. } => CommandError::text(format!("ERR the payload is {error}")),
        PayloadError::Malformed(_) => BAD_FORMAT,
    })
}
