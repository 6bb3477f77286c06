//! Tells what waits for the disk, and describes the state that a restart needs.

use crate::engine::disk::{last_sendable, may_send_to};
use crate::engine::{Departure, ReplicationEngine};
use crate::journal::{Journal, JournalRecord, ReplicaState, Unfetched};
use crate::settings::ReplicationSettings;
use crate::wire::VersionVector;
use crate::wire::message::TrailingField;
use headcount_base::Stamp;

/// Reads the state that [`Persistence`](super::Persistence) changes.
pub struct Durability<'e> {
    engine: &'e ReplicationEngine,
}

impl ReplicationEngine {
    /// Borrows the engine to ask what waits for the disk.
    #[inline]
    pub fn durability(&self) -> Durability<'_> {
        Durability { engine: self }
    }
}

impl Durability<'_> {
    /// Whether so many records wait for the disk that the node must not receive more.
    pub fn is_under_back_pressure(&self) -> bool {
        self.engine.journal.as_ref().is_some_and(Journal::is_full)
    }

    /// Size of the records that wait to be written to disk.
    pub fn journal_bytes(&self) -> usize {
        self.engine.journal.as_ref().map_or(0, Journal::bytes)
    }

    /// Whether a batch has to reach the disk before it may be sent to a connected peer.
    pub fn holds_back(&self) -> bool {
        let engine = self.engine;
        engine.outbound.batch_log().last()
            > last_sendable(engine.journal.as_ref(), &engine.identity)
            && engine.peers.outgoing_ids().next().is_some()
    }

    /// Whether peers are waiting for records of this node to become durable.
    pub fn wants_sync(&self) -> bool {
        let engine = self.engine;
        engine.identity.is_open() && !engine.is_announced()
            || engine.awaits_disk()
            || engine.awaits_end_of_fence()
            || self.wants_files_aside()
            || engine.journal.as_ref().is_some_and(|it| it.awaited_drain > engine.stored_drain())
            || engine
                .peers
                .outgoing_ids()
                .any(|(node, _)| !may_send_to(engine.journal.as_ref(), node))
    }

    /// Whether the node is about to give up its keys, and waits until the files that have them are
    /// set aside (see [`note_files_aside`](super::Persistence::note_files_aside)).
    pub fn wants_files_aside(&self) -> bool {
        matches!(self.engine.departure, Some(Departure::GivingUp { awaits_files: true, .. }))
    }

    /// Whether the journal is complete, so that a restart would recover every logged write.
    pub fn logs_all(&self) -> bool {
        self.engine.journal.as_ref().is_some_and(Journal::is_whole)
    }

    /// Describes the store's current state. Call this after a drain.
    pub fn replica_state(&self) -> ReplicaState {
        let engine = self.engine;
        let ReplicationSettings { node, incarnation, .. } = *engine.settings();
        let uncompared = engine.peers.iter().filter(|(_, peer)| !peer.sync.is_acquainted());
        ReplicaState {
            node,
            incarnation,
            holds: engine.versions.holds().clone(),
            may: engine.versions.may().clone(),
            inbound: engine.versions.inbound().clone(),
            view: engine.view.entries().clone(),
            departures: engine.view.departures.clone(),
            voters: engine.roles.quorum.voters.clone(),
            restored_ms: engine.folding.restored_ms,
            slot_map: engine.view.slot_map().clone(),
            unused: VersionVector::new(),
            quorum: engine.view.quorum().to_vec(),
            stored_writes: Vec::new(),
            provenance: engine.admission.provenance.clone(),
            collected: engine.collector.record().all(),
            reserved: engine.journal.as_ref().map_or(Stamp::NEVER, Journal::reserved),
            epochs: engine.identity.epochs().clone(),
            record_groups: engine.journal.as_ref().map_or(0, |journal| journal.counted().0),
            common_version: engine.peers.common_version(),
            unfetched: Unfetched {
                since_ms: TrailingField(engine.staleness.old_since_ms),
                is_partial: engine.has_unfinished_fetch(),
                nodes: uncompared.map(|(node, _)| *node).collect(),
            },
            fences: engine.absence.stored.records().cloned().collect(),
            stale_since_ms: None,
            old_names: Default::default(),
        }
    }

    /// Encodes the current [`ReplicaState`] for a snapshot. Call this right after
    /// [`take_record_group`](super::Persistence::take_record_group).
    pub fn replica_state_record(&self) -> JournalRecord {
        self.replica_state().record()
    }
}
