//! Rule R8: a node that the cluster has forgotten comes back as a new incarnation, and writes again
//! what it alone had contributed (see "Members that were away for too long" in
//! docs/design/replication.md). CLUSTER RESET takes the same steps.
//!
//! What the node had sent after the last batch that any member has of its stream is written again
//! at once. If batches before that one are missing, only the members' states show which writes have
//! arrived. The keys in question are kept aside, and compared with these states once they have been
//! pulled.

mod refusal;
mod refused;
mod saved;
mod unreplicated;

use super::caller::Now;
use super::identity::Identity;
use super::members::View;
use super::outbound::Stream;
use super::peers::Peers;
use super::versions::Versions;
use super::wire::batch::Deltas;
use super::wire::{KnownStream, Run, VersionVector};
use crate::base::Replica;
use crate::store::Keyspace;
use std::collections::BTreeMap;
use unreplicated::StreamTail;

pub use refusal::check;
pub use refused::Return;
pub use unreplicated::{Repeated, UnreplicatedKeys};

/// What a node that was forgotten still has to do.
#[derive(Debug, Default)]
pub struct Rejoining {
    /// The writes that the members may lack.
    unreplicated: UnreplicatedKeys,
    /// The members that have to be back before this node can rejoin.
    awaited: Vec<u32>,
    /// The members of other groups that were asked for the keys in doubt, each with its run.
    asked: BTreeMap<u32, Run>,
}

/// The streams that this node has written, which it gives up.
#[derive(Clone, Copy)]
pub struct OwnStreams<'a> {
    pub identity: &'a Identity,
    pub versions: &'a Versions,
    /// The stream of the present run.
    pub present: &'a Stream,
    /// What other nodes have of the streams.
    pub known: &'a [KnownStream],
    /// Whether the cluster has several groups.
    pub is_divided: bool,
}

impl Rejoining {
    /// The rejoining that an earlier run has begun.
    #[must_use]
    pub fn restored(unreplicated: UnreplicatedKeys) -> Rejoining {
        Rejoining { unreplicated, ..Rejoining::default() }
    }

    /// The keys that may have to be written again.
    #[must_use]
    pub fn unreplicated(&self) -> &UnreplicatedKeys {
        &self.unreplicated
    }

    /// The members that have to be back before this node, which is forgotten, can rejoin.
    #[must_use]
    pub fn awaited(&self) -> &[u32] {
        &self.awaited
    }

    /// Has the store continue as the replica `new`, with only those writes of this node that others
    /// lack for certain, and returns these. Writes that others may lack are kept for
    /// [`Rejoining::write_due`]. `draw_epoch` returns unused epochs.
    pub fn change_replica(
        &mut self,
        keyspace: &Keyspace,
        old: OwnStreams<'_>,
        new: Replica,
        what: Repeated,
        mut draw_epoch: impl FnMut() -> u32,
        now: Now,
    ) -> Deltas {
        let me = old.identity.replica();
        // The node's present replica cannot write the doubtful keys, as it has counted on them
        // since.
        let again = Replica { epoch: draw_epoch(), ..me };
        let known = known_stream(old.known, me.epoch);
        let present = StreamTail::of_present_run(old.present, me, again, known, old.is_divided);
        let mut tails = vec![present];
        if what == Repeated::All {
            tails.extend(old.earlier_tails(draw_epoch));
        }
        let mut first = Deltas::new(keyspace.stamp(now.wall_ms));
        let unreplicated = &mut self.unreplicated;
        unreplicated.note_lost_stream();
        keyspace.change_replica_id(new, now.wall_ms, |held| {
            tails.iter_mut().for_each(|tail| tail.add_without_baseline(held, what, now));
            if let Some(tail) = tails.first_mut() {
                tail.add_undrained(held);
            }
            let mut again = Vec::new();
            for tail in tails {
                unreplicated.extend(tail.doubtful(held));
                again.extend(tail.certain(held, new, what, now));
            }
            again.iter().for_each(|(db, name, key)| first.push(*db, name, key));
            again
        });
        self.awaited.clear();
        self.asked.clear();
        first
    }

    /// Asks the members of other groups for the keys in doubt, and returns whether all have
    /// answered. A key may have moved there, and rounds bring only the keys that this node keeps.
    pub fn fetch_abroad(&mut self, view: &View, peers: &mut Peers) -> bool {
        let mut has_all = true;
        for entry in view.others().filter(|entry| !view.is_in_my_group(entry.node)) {
            let Some(peer) = peers.get_mut(&entry.node) else { return false };
            if self.asked.insert(entry.node, peer.run()) != Some(peer.run()) {
                peer.sync.fetch(self.unreplicated.waiting());
                peer.request_misfits();
            }
            has_all &= !peer.sync.is_fetching();
        }
        has_all
    }

    /// Writes again what the members turn out to lack, once everything that they have has arrived.
    /// `holds` is what this node has of each stream. The caller sends the result in batch `seq`.
    pub fn write_due(
        &mut self,
        keyspace: &Keyspace,
        holds: &VersionVector,
        seq: u64,
        now: Now,
    ) -> Option<Deltas> {
        self.asked.clear();
        let deltas = self.unreplicated.write_due(keyspace, holds, seq, now);
        Some(deltas).filter(|deltas| deltas.count() > 0)
    }

    /// Forgets the writes that were repeated in batches up to `held`, which all members have.
    pub fn drop_held(&mut self, held: u64) {
        self.unreplicated.drop_held(held);
    }
}

impl OwnStreams<'_> {
    /// What other nodes lack of the streams that were written in earlier runs.
    fn earlier_tails(&self, mut draw_epoch: impl FnMut() -> u32) -> Vec<StreamTail> {
        let (me, epochs) = (self.identity.replica(), self.identity.epochs());
        let tail = |epoch: u32| {
            let (stream, known) = (Replica { epoch, ..me }, known_stream(self.known, epoch));
            let again = Replica { epoch: draw_epoch(), ..me };
            let since = epochs.shared(epoch).upto(known.held);
            (self.versions.last_of(stream) > known.held)
                .then(|| StreamTail::of_earlier_run(stream, again, known.upto, since))
        };
        epochs.others_than(me.epoch).filter_map(tail).collect()
    }
}

/// What other nodes have of the stream of one epoch, by the list `known`.
fn known_stream(known: &[KnownStream], epoch: u32) -> KnownStream {
    let nothing = KnownStream { epoch, ..KnownStream::default() };
    known.iter().find(|known| known.epoch == epoch).copied().unwrap_or(nothing)
}
