//! DUMP: serializes a key.

use super::redis_payload;
use crate::shared::payload_checks::check_disk;
use crate::table::{Command, Flags, KeySpec, Reach, Route};
use crate::{Call, CommandError};
use headcount_base::UnixMs;
use headcount_replication::Payload;
use headcount_store::{EventClasses, Keys, Mode, Value};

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
    let read = |keys: &Keys<'_>| {
        if keys.exists(key).unwrap_or(false) { keys.states().replicated(key) } else { None }
    };
    check_disk(call)?;
    if call.session.can_repeat() {
        let keys = keyspace.open_nowait(key, Mode::Shared, now_ms);
        let bytes = keys.map(|keys| keys.memory_bytes(key).map(Option::unwrap_or_default));
        if !bytes.is_some_and(|bytes| bytes.is_ok_and(|bytes| bytes <= BRIEF_BYTES)) {
            return Err(CommandError::Heavy);
        }
    }
    let payload = match call.node.engine() {
        Some(cluster) if call.keys.is_of_script() => {
            call.session.drains.dumped = cluster.progress.ticket();
            let state = call.with_key(key, read);
            state.map(|state| cluster.engine.lock().dump_held(keyspace, state, cluster.now()))
        }
        Some(cluster) => {
            let mut engine = cluster.engine.lock();
            let payload = engine.dump(keyspace, cluster.now(), || call.with_key(key, read));
            call.session.drains.dumped = cluster.progress.begun();
            payload
        }
        None => call.with_key(key, read).map(|state| Payload {
            read_ms: UnixMs::new(now_ms),
            state,
            ..Payload::default()
        }),
    };
    let sealed = payload.and_then(|payload| {
        let state = payload.encode();
        let value = Value::of_state(key.name, payload.state, payload.read_ms.get())?;
        Some(redis_payload::write(&value, &state))
    });
    match sealed {
        Some(payload) => call.reply.bulk(&payload),
        None => {
            call.keys.notify(EventClasses::KEY_MISS, "keymiss", key);
            call.reply.null();
        }
    }
    Ok(())
}
