//! Checks what the server does with arbitrary bytes as a DUMP payload. Tests and the fuzz target
//! share these checks.

use headcount_base::Replica;
use headcount_replication::{Payload, PayloadError};
use headcount_store::{
    BackupState, ChangeHistory, DrainExtent, DrainTarget, KeyRef, Keyspace, Mode,
};

const NOW_MS: u64 = 1_700_000_000_000;

/// Builds a payload with a valid header and checksum around `body`.
pub fn forged(body: &[u8]) -> Vec<u8> {
    let mut bytes = [&b"HCKY\x01"[..], body].concat();
    let checksum = crc32c::crc32c(&bytes);
    bytes.extend(checksum.to_le_bytes());
    bytes
}

/// Checks that a payload is either refused or can be encoded, restored and merged, and that merging
/// it twice has the same result as merging it once.
pub fn is_usable_or_refused(bytes: &[u8]) {
    let payload = match Payload::decode(bytes) {
        Ok(payload) => payload,
        Err(PayloadError::Malformed(_) | PayloadError::NotOurs) => return,
        Err(PayloadError::Newer { version }) => return assert!(version > 1),
    };
    assert_eq!(Payload::decode(&payload.encode()).as_ref(), Ok(&payload));
    let me = Replica { node: 1, epoch: 1 };
    let key = KeyRef::new(0, b"k");
    for history in [ChangeHistory::Replicated, ChangeHistory::None] {
        let keyspace = Keyspace::new(1, me, history, NOW_MS);
        let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
        let is_there =
            keys.copies().put_visible(key, payload.state.clone(), payload.read_ms.get(), None);
        assert_eq!(keys.exists(key), Ok(is_there));
    }
    // The server refuses states with stamps so far in the future, because its hybrid logical clock
    // would have to jump there.
    if payload.state.max_stamp().ms() > NOW_MS + 60_000 {
        return;
    }
    let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, NOW_MS);
    let merge = || {
        let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
        let merged = keys.restorer().merge(
            key,
            BackupState::new(payload.state.clone(), payload.read_ms.get()),
            &[],
            |_| Ok::<(), ()>(()),
        );
        drop(keys);
        keyspace.drain(DrainTarget::Peers { now_ms: NOW_MS }, DrainExtent::Whole, &mut |_| {});
        (merged.is_ok(), keyspace.digests().root(0))
    };
    assert_eq!(merge(), merge());
}
