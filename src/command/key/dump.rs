//! DUMP: serializes a key.

use super::redis_payload;
use crate::shared::payload_checks::check_disk;
use crate::table::{Command, Flags, KeySpec, Reach, Route};
use crate::{Call, CommandError};
use headcount_base::UnixMs;
use headcount_crdt::Key;
use headcount_replication::Payload;
use headcount_store::{EventClasses, KeyRef, Keys, Mode, Value};

pub(crate) const DUMP: Command = Command {
    name: "dump",
    arity: 2,
    flags: Flags::READONLY,
    keys: &[KeySpec::first(&["RO", "access"])],
    reach: Reach::Engine,
    since: "2.6.0",
    summary: "Encodes a key's value in the format that RESTORE accepts.",
    complexity: "O(N) for a value of N bytes",
    syntax: "key",
    tips: &["nondeterministic_output"],
    run: dump,
    ..Command::routed(Route::ByKey)
};

/// Maximum memory of a key that is serialized on a serving thread. Larger keys go to the script
/// thread.
const BRIEF_BYTES: usize = 128 * 1024;

/// Replies with the key in Redis's format, followed by its state, which has the contribution of
/// each node.
///
/// The reply is delayed until the state would survive a crash. Otherwise the restarted node could
/// count up to the payload's state again, and a later merge would take both contributions for one.
fn dump(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (keyspace, key, now_ms) = (&call.node.keyspace, call.key(1), call.now_ms());
    check_disk(call)?;
    if call.session.can_repeat() {
        let keys = keyspace.open_nowait(key, Mode::Shared, now_ms);
        let bytes = keys.map(|keys| keys.memory_bytes(key).map(Option::unwrap_or_default));
        if !bytes.is_some_and(|bytes| bytes.is_ok_and(|bytes| bytes <= BRIEF_BYTES)) {
            return Err(CommandError::Heavy);
        }
    }
    match dump_small(call, key).or_else(|| dump_copy(call, key)) {
        Some(payload) => call.reply.bulk(&payload),
        None => {
            call.keys.notify(EventClasses::KEY_MISS, "keymiss", key);
            call.reply.null();
        }
    }
    Ok(())
}

/// Encodes a small key while it is locked. The version vectors are encoded before the state, so the
/// store is drained first. Returns `None` if the key has been written since, or is not small.
fn dump_small(call: &mut Call<'_, '_>, key: KeyRef<'_>) -> Option<Vec<u8>> {
    if call.keys.is_of_script() {
        return None;
    }
    let (keyspace, now_ms) = (&call.node.keyspace, call.now_ms());
    // While the engine is locked, no merge and no other drain changes what the vectors cover.
    let (_engine, head) = match call.node.engine() {
        Some(cluster) => {
            let mut engine = cluster.engine.lock();
            let head = engine.dump(keyspace, cluster.now(), || Some(Key::default()))?;
            call.session.drains.dumped = cluster.progress.begun();
            (Some(engine), head)
        }
        None => (None, Payload { read_ms: UnixMs::new(now_ms), ..Payload::default() }),
    };
    let (keys, mut state) =
        (keyspace.open(key, Mode::Exclusive, now_ms.max(head.read_ms.get())), Vec::new());
    keys.states().with_drained(key, |whole| head.encoder()(whole, &mut state))?;
    Some(redis_payload::write(&Value::of_key(&keys, key)?, &state))
}

/// Encodes a copy of a key's state. Returns `None` if there is no such key.
fn dump_copy(call: &mut Call<'_, '_>, key: KeyRef<'_>) -> Option<Vec<u8>> {
    let (keyspace, now_ms) = (&call.node.keyspace, call.now_ms());
    let read = |keys: &Keys<'_>| {
        if keys.exists(key).unwrap_or(false) { keys.states().replicated(key) } else { None }
    };
    let payload = match call.node.engine() {
        Some(cluster) if call.keys.is_of_script() => {
            call.session.drains.dumped = cluster.progress.ticket();
            let state = call.with_key(key, read)?;
            cluster.engine.lock().dump_held(keyspace, state, cluster.now())
        }
        Some(cluster) => {
            let mut engine = cluster.engine.lock();
            let payload = engine.dump(keyspace, cluster.now(), || call.with_key(key, read));
            call.session.drains.dumped = cluster.progress.begun();
            payload?
        }
        None => {
            let state = call.with_key(key, read)?;
            Payload { read_ms: UnixMs::new(now_ms), state, ..Payload::default() }
        }
    };
    let state = payload.encode();
    let value = Value::of_state(key.name, payload.state, payload.read_ms.get())?;
    Some(redis_payload::write(&value, &state))
}
