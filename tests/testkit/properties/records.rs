//! Properties that hold for any records that a start may read. Tests and the fuzz target share
//! them.

use headcount_base::{Name, Replica, Tag, UnixMs};
use headcount_crdt::Delta;
use headcount_replication::JournalReplay;
use headcount_replication::batch::EncodedStates;
use headcount_replication::replay::merge;
use headcount_store::{
    ChangeHistory, DrainExtent, DrainTarget, KeyRef, Keyspace, LoadPartition, Mode, is_hidden,
};
use std::convert::Infallible;

pub const NOW_MS: u64 = 1_700_000_000_000;
pub const DATABASES: u16 = 4;

/// Kind and payload of a record.
pub type Record = (u8, Vec<u8>);

/// An empty keyspace, as at a start.
pub fn empty() -> Keyspace {
    let me = Replica { node: 1, epoch: 1 };
    Keyspace::new(DATABASES, me, ChangeHistory::Replicated, NOW_MS)
}

/// Checks that each record is either applied or refused, and that the resulting keyspace is
/// consistent.
pub fn are_taken_or_refused(records: &[Record]) {
    let (keyspace, mut replay) = (empty(), JournalReplay::default());
    for (kind, payload) in records {
        // A start would end here. The test continues, because the next record may still be valid.
        let _ = replay.apply(&keyspace, *kind, payload, UnixMs::new(NOW_MS));
    }
    is_a_state(&keyspace);
    if let Some(memory) = replay.into_replica_state() {
        let _ = (memory.node(), memory.continues_as());
    }
}

/// Checks that a snapshot's block of states is either merged or refused, and that the resulting
/// keyspace is consistent.
pub fn states_are_taken_or_refused(states: &[u8], count: u32) {
    let keyspace = empty();
    let _ = merge(
        &keyspace,
        EncodedStates { bytes: states, count },
        LoadPartition::WHOLE,
        UnixMs::new(NOW_MS),
    );
    is_a_state(&keyspace);
}

/// Checks that a keyspace is consistent: all its keys can be saved, read, expired and drained.
pub fn is_a_state(keyspace: &Keyspace) {
    let mut names: Vec<(u16, Name)> = Vec::new();
    for db in keyspace.databases_in_use() {
        assert!(db < DATABASES || is_hidden(db), "a database that is not there");
        for part in 0..keyspace.saver().parts() {
            let saved = keyspace.saver().save(
                db,
                part,
                |name: &Name, _: &Delta<'_>, _: &[Tag]| {
                    names.push((db, name.clone()));
                    Ok::<(), Infallible>(())
                },
                || Ok(()),
            );
            saved.expect("it cannot fail");
        }
    }
    for (db, name) in &names {
        let key = KeyRef::new(*db, name);
        let keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
        let _ = (keys.exists(key), keys.string(key));
    }
    keyspace.expirer().expire(NOW_MS, usize::MAX);
    keyspace.drain(DrainTarget::Peers { now_ms: NOW_MS }, DrainExtent::Whole, &mut |_| {});
    let _ = (0..DATABASES).map(|db| keyspace.digests().root(db)).fold(0, |all, root| all ^ root);
}
