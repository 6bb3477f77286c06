//! Drains the store into batches of this node's batch log.
//!
//! A drain adds to the *open batch*, which enters the batch log when it is closed. A node with a
//! log drains before its replies, and closes the batch only at the next tick, so that peers do not
//! get a batch for each reply.

use super::Outbound;
use crate::caller::Now;
use crate::groups::Division;
use crate::wire::batch::{BatchHead, DbKey, Deltas, parts, report_too_large};
use crate::wire::{EncodedFrame, Ties, vector};
use headcount_base::{MonoMs, Name, Replica, Stamp, is_planted};
use headcount_crdt::{Delta, Generation, Kind};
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
    pub(crate) now: Now,
}

/// The states of a batch, with ties on those that multi-key commands have changed.
#[derive(Debug)]
pub(super) struct TiedStates {
    pub(crate) deltas: Deltas,
    pub(crate) ties: Ties,
}

/// A batch that is being written.
#[derive(Debug)]
pub(super) struct Draft {
    pub(crate) states: TiedStates,
    /// The keys that this node's multi-key commands have changed.
    pub(crate) atomic_keys: Vec<DbKey>,
    /// The states that nodes of other groups need; `None` if they get the whole batch.
    pub(crate) remote: Option<TiedStates>,
}

/// What the last drain into a batch has to say about the whole batch.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchEnd {
    pub(super) epoch: u32,
    /// No stamp in the batch is later than this one.
    pub(super) stamp: Stamp,
    pub(super) drained_ms: MonoMs,
}

/// The batch to which further drains may add.
#[derive(Debug)]
pub(super) struct OpenBatch {
    draft: Draft,
    end: BatchEnd,
}

impl BatchContext<'_> {
    /// Ends a batch whose states have just been read.
    pub(super) fn end(&self) -> BatchEnd {
        let stamp = self.keyspace.stamp(self.now.wall_ms.get());
        BatchEnd { epoch: self.me.epoch, stamp, drained_ms: self.now.mono_ms }
    }
}

impl TiedStates {
    fn new(deltas: Deltas) -> TiedStates {
        TiedStates { deltas, ties: Ties::default() }
    }

    /// Adds a delta. If it was written atomically with others, `hops` says how often it has been
    /// forwarded. Returns false if the delta is too large.
    fn push(&mut self, db: u16, name: &[u8], delta: &Delta<'_>, hops: Option<u8>) -> bool {
        let position = self.deltas.count();
        let fits = self.deltas.try_push(db, name, delta);
        if let Some(hops) = hops.filter(|_| fits) {
            self.ties.add(position, hops);
        }
        fits
    }
}

impl Draft {
    /// Creates a draft that also collects the states for other groups, if there is a `division`.
    pub(super) fn divided(deltas: Deltas, division: Option<&Division>, stamp: Stamp) -> Draft {
        let remote = division.map(|_| TiedStates::new(Deltas::new(stamp)));
        Draft { states: TiedStates::new(deltas), atomic_keys: Vec::new(), remote }
    }

    /// Adds the change of a key. A delta that is too large is added in parts, before each of which
    /// `make_room` may replace the draft.
    fn add(
        &mut self,
        division: Option<&Division>,
        drained: Drained<'_>,
        mut make_room: impl FnMut(&mut Self),
    ) {
        let Drained { db, name, delta, is_multi_key } = drained;
        let hops = is_multi_key.then_some(0);
        if !self.push(division, (db, name), delta, hops) {
            for part in parts(delta) {
                make_room(self);
                if !self.push(division, (db, name), &Delta::Key(&part), hops) {
                    report_too_large(db);
                }
            }
        }
        if is_multi_key {
            self.atomic_keys.push((db, Name::from_slice(name)));
        }
    }

    /// Returns false if the delta is too large.
    fn push(
        &mut self,
        division: Option<&Division>,
        (db, name): (u16, &[u8]),
        delta: &Delta<'_>,
        hops: Option<u8>,
    ) -> bool {
        let fits = self.states.push(db, name, delta, hops);
        if let Some((division, states)) = division.zip(self.remote.as_mut())
            && fits
            && division.is_remote(db, name)
        {
            states.push(db, name, delta, hops);
        }
        fits
    }

    fn heap_bytes(&self) -> usize {
        let states = self.remote.iter().chain([&self.states]);
        states.map(|it| it.deltas.capacity_bytes()).sum()
    }
}

fn is_of_limit(delta: &Delta<'_>) -> bool {
    let is_limit = |it: &Generation| it.collections().each().any(|(kind, _)| kind == Kind::Limit);
    match delta {
        Delta::Members(_, _, members) => members.kind() == Kind::Limit,
        Delta::Key(key) => key.generations().iter().any(is_limit),
        _ => false,
    }
}

impl Outbound {
    /// Drains the store into the open batch, and returns the frames of batches that have become
    /// full. Unless `needs_states` is set, because peers or the log read them, the batches are
    /// empty.
    #[inline(never)] // benches/instructions counts the calls of this function.
    pub(crate) fn drain(
        &mut self,
        context: &BatchContext<'_>,
        extent: DrainExtent,
        needs_states: bool,
    ) -> Vec<EncodedFrame> {
        let (keyspace, now_ms) = (context.keyspace, context.now.wall_ms);
        let (target, division) = match keyspace.has_peers() {
            true => (DrainTarget::Peers { now_ms: now_ms.get() }, context.division),
            false => (DrainTarget::Log, None),
        };
        let stamp = keyspace.stamp(now_ms.get());
        let was_open = self.open.is_some();
        let mut open = self.open.take().unwrap_or_else(|| {
            let draft = Draft::divided(self.buffers.begin(stamp), division, stamp);
            Box::new(OpenBatch { draft, end: context.end() })
        });
        let draft = &mut open.draft;
        let (mut frames, mut has_changes, mut split) = (Vec::new(), was_open, Vec::new());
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
            let mut make_room = |draft: &mut Draft| {
                if draft.states.deltas.bytes() >= BATCH_BYTES_MAX {
                    let next = Draft::divided(Deltas::new(stamp), division, stamp);
                    frames.push(self.push(std::mem::replace(draft, next), context.end()));
                }
            };
            draft.add(division, drained, &mut make_room);
            make_room(draft);
        });
        if !split.is_empty() {
            self.note_needs(draft, division, &split);
        }
        // The log needs even an empty batch: its number tells which states precede a deletion.
        if draft.states.deltas.count() > 0 || has_changes && target == DrainTarget::Log {
            open.end = context.end();
            self.open = Some(open);
        }
        frames
    }

    /// Appends the open batch to the batch log, and returns its frame.
    #[inline]
    pub(crate) fn close_batch(&mut self) -> Option<EncodedFrame> {
        self.open.take().map(|open| self.push(open.draft, open.end))
    }

    /// The head that the open batch would get now, and its encoded states.
    pub(crate) fn open_batch(&self) -> Option<(BatchHead, &[u8])> {
        let OpenBatch { draft, end } = self.open.as_deref()?;
        let deltas = &draft.states.deltas;
        Some((self.next_head(deltas, *end), deltas.as_bytes()))
    }

    /// Records which batches of other nodes this batch needs: those in which the keys `split` were
    /// written atomically with other keys (see `atomic_writes`).
    fn note_needs(&mut self, draft: &mut Draft, division: Option<&Division>, split: &[DbKey]) {
        let needs = self.atomic_writes.take_needs(split);
        if let Some((division, states)) = division.zip(draft.remote.as_mut())
            && split.iter().any(|(db, name)| division.is_remote(*db, name))
        {
            vector::join(&mut states.ties.needs, &needs.all);
        }
        vector::join(&mut draft.states.ties.needs, &needs.direct);
    }

    /// Frees the buffers for encoding batches. The engine calls this when nothing was written.
    pub(crate) fn free_buffers(&mut self) {
        self.buffers.free();
    }

    /// Capacity of the buffers for encoding batches, in bytes.
    pub(crate) fn buffer_bytes(&self) -> usize {
        self.buffers.bytes() + self.open.as_ref().map_or(0, |open| open.draft.heap_bytes())
    }
}
