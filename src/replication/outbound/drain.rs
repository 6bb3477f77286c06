//! Drains the store into batches of this node's batch log.

use super::Outbound;
use super::baselines::Baselines;
use crate::caller::Now;
use crate::groups::Division;
use crate::progress::DrainProgress;
use crate::wire::batch::{DbKey, Deltas};
use crate::wire::{EncodedFrame, Marks, VersionVector, vector};
use headcount_base::{Name, Replica, Stamp, is_planted};
use headcount_crdt::{Delta, Incarnation, Kind};
use headcount_store::{DrainExtent, DrainTarget, Drained, Keyspace};

/// Size at which a batch is cut, even between keys that one command has written.
const BATCH_BYTES_MAX: usize = 64 << 20;

/// What is needed to append a batch to this node's batch log.
pub(crate) struct BatchContext<'a> {
    pub(crate) keyspace: &'a Keyspace,
    /// The replica as which this node writes.
    pub(crate) me: Replica,
    /// Tells which keys other groups need; `None` if they need no batch of their own.
    pub(crate) division: Option<&'a Division>,
    /// Receives the size of the encoder's buffer.
    pub(crate) progress: &'a DrainProgress,
    pub(crate) now: Now,
}

/// The states of a batch, with marks on those that multi-key commands have changed.
pub(super) struct MarkedStates {
    pub(crate) deltas: Deltas,
    pub(crate) marks: Marks,
}

/// A batch that is being written.
pub(super) struct Draft<'a> {
    pub(crate) states: MarkedStates,
    pub(crate) baselines: Baselines,
    /// The keys that this node's multi-key commands have changed.
    pub(crate) atomic_keys: Vec<DbKey>,
    /// The states that nodes of other groups need; `None` if they get the whole batch.
    pub(crate) remote: Option<(&'a Division, MarkedStates)>,
}

impl MarkedStates {
    fn new(deltas: Deltas) -> MarkedStates {
        MarkedStates { deltas, marks: Marks::default() }
    }

    /// Adds a delta. If it was written atomically with others, `hops` says how often it has been
    /// forwarded.
    fn push(&mut self, db: u16, name: &[u8], delta: &Delta<'_>, hops: Option<u8>) {
        let position = self.deltas.count();
        self.deltas.push_delta(db, name, delta);
        // The encoder skips a delta that is too large.
        if let Some(hops) = hops.filter(|_| self.deltas.count() > position) {
            self.marks.add(position, hops);
        }
    }
}

impl<'a> Draft<'a> {
    /// Creates a draft that has these deltas, and neither baselines nor marks.
    pub(crate) fn new(deltas: Deltas) -> Draft<'a> {
        let (states, baselines) = (MarkedStates::new(deltas), Baselines::default());
        Draft { states, baselines, atomic_keys: Vec::new(), remote: None }
    }

    /// Creates a draft that also collects the states for other groups, if there is a `division`.
    pub(super) fn divided(
        deltas: Deltas,
        division: Option<&'a Division>,
        stamp: Stamp,
    ) -> Draft<'a> {
        let remote = division.map(|division| (division, MarkedStates::new(Deltas::new(stamp))));
        Draft { remote, ..Draft::new(deltas) }
    }

    fn add(&mut self, Drained { db, name, delta, baseline, is_multi_key }: Drained<'_>) {
        self.push(db, name, delta, is_multi_key.then_some(0));
        if is_multi_key {
            self.atomic_keys.push((db, Name::from_slice(name)));
        }
        if let Some(baseline) = baseline {
            self.baselines.note(db, name, &baseline, delta);
        }
    }

    fn push(&mut self, db: u16, name: &[u8], delta: &Delta<'_>, hops: Option<u8>) {
        self.states.push(db, name, delta, hops);
        if let Some((division, states)) = &mut self.remote
            && division.is_remote(db, name)
        {
            states.push(db, name, delta, hops);
        }
    }
}

fn is_of_limit(delta: &Delta<'_>) -> bool {
    let is_limit = |it: &Incarnation| it.collections().each().any(|(kind, _)| kind == Kind::Limit);
    match delta {
        Delta::Members(_, _, members) => members.kind() == Kind::Limit,
        Delta::Key(key) => key.incarnations().iter().any(is_limit),
        _ => false,
    }
}

impl Outbound {
    /// Drains the store, and returns the frames of the new batches. `may` is the upper bound of
    /// this node's state. Unless `needs_states` is set, because peers or the log read them, the
    /// batches are empty.
    #[inline(never)] // benches/instructions counts the calls of this function.
    pub(crate) fn drain(
        &mut self,
        context: &BatchContext<'_>,
        extent: DrainExtent,
        may: &VersionVector,
        needs_states: bool,
    ) -> Vec<EncodedFrame> {
        let (keyspace, now_ms) = (context.keyspace, context.now.wall_ms);
        let (target, division) = match keyspace.has_peers() {
            true => (DrainTarget::Peers { now_ms: now_ms.get() }, context.division),
            false => (DrainTarget::Log, None),
        };
        let stamp = keyspace.stamp(now_ms.get());
        let mut draft = Draft::divided(self.buffers.begin(stamp), division, stamp);
        let (mut frames, mut has_changes, mut split) = (Vec::new(), false, Vec::new());
        keyspace.drain(target, extent, &mut |drained| {
            has_changes = true;
            if !needs_states {
                return;
            }
            if self.atomic_writes.concerns(drained.db, drained.name) && !is_planted!(ForwardedAlone)
            {
                split.push((drained.db, Name::from_slice(drained.name)));
            }
            self.has_limits |= is_of_limit(drained.delta);
            draft.add(drained);
            context.progress.set_encoding_bytes(draft.states.deltas.bytes());
            if draft.states.deltas.bytes() >= BATCH_BYTES_MAX {
                let next = Draft::divided(Deltas::new(stamp), division, stamp);
                let full = std::mem::replace(&mut draft, next);
                frames.push(self.push(context, full, Stamp::NEVER));
            }
        });
        // Multi-key commands cannot be blocked while a script runs.
        let is_whole = extent == DrainExtent::Whole;
        if !split.is_empty() && self.are_batches_held {
            let needs = self.atomic_writes.take_needs(&split);
            if let Some((division, states)) = &mut draft.remote
                && split.iter().any(|(db, name)| division.is_remote(*db, name))
            {
                states.marks.needs = needs.all;
            }
            draft.states.marks.needs = needs.direct;
        } else if !split.is_empty() && is_whole {
            self.complete_commands(context, &mut draft, may);
        }
        // The log needs even an empty batch: its number tells which states precede a deletion.
        if draft.states.deltas.count() > 0 || has_changes && target == DrainTarget::Log {
            let upto = if is_whole { stamp } else { Stamp::NEVER };
            frames.push(self.push(context, draft, upto));
        }
        frames
    }

    /// Adds the keys that other nodes have written atomically with keys of the batch, because some
    /// members may lack them (see `atomic_writes`).
    fn complete_commands(
        &mut self,
        context: &BatchContext<'_>,
        draft: &mut Draft<'_>,
        may: &VersionVector,
    ) {
        let keyspace = context.keyspace;
        let _blocked = keyspace.merge_together();
        let target = DrainTarget::Peers { now_ms: context.now.wall_ms.get() };
        keyspace.drain(target, DrainExtent::MultiKeyWrites, &mut |drained| draft.add(drained));
        let written = draft.baselines.iter().map(|(key, _)| key);
        for (((db, name), hops), merged) in self.atomic_writes.take_with(written) {
            if let Some(part) = keyspace.states().part(db, &name, &merged) {
                draft.push(db, &name, &Delta::Key(&part), Some(hops));
            }
        }
        let mut may = may.clone();
        if self.batch_log.last() > 0 {
            vector::raise(&mut may, context.me, self.batch_log.last());
        }
        if let Some((_, states)) = &mut draft.remote {
            states.marks.may.clone_from(&may);
        }
        draft.states.marks.may = may;
    }

    /// Frees the buffers for encoding batches. The engine calls this when nothing was written.
    pub(crate) fn free_buffers(&mut self) {
        self.buffers.free();
    }

    /// Capacity of the buffers for encoding batches, in bytes.
    pub(crate) fn buffer_bytes(&self) -> usize {
        self.buffers.bytes()
    }
}
