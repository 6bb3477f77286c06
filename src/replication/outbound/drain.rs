//! Drains the keys that were written out of the store, into batches of this node's stream.

use super::Outbound;
use super::baselines::{Baseline, Baselines};
use crate::caller::Now;
use crate::groups::Division;
use crate::progress::Progress;
use crate::wire::batch::Deltas;
use crate::wire::{Marks, SealedFrame, VersionVector, vector};
#[cfg(debug_assertions)]
use headcount_base::planted::{self, Bug};
use headcount_base::{Replica, Stamp};
use headcount_crdt::{Delta, Key};
use headcount_store::{Drained, Keyspace};

/// Size at which a batch is cut, even between keys that one command has written.
const BATCH_BYTES_MAX: usize = 64 << 20;

/// How much of the store a drain covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    Whole,
    /// Everything except the shards that a running script holds.
    BesideScript,
}

impl Extent {
    /// Returns the stamp up to which all writes are in the stream after a drain that began at
    /// `stamp`.
    fn upto(self, stamp: Stamp) -> Stamp {
        match self {
            Extent::Whole => stamp,
            Extent::BesideScript => Stamp::NEVER,
        }
    }
}

/// The context of a drain.
pub struct Drain<'a> {
    pub keyspace: &'a Keyspace,
    /// The replica as which this node writes.
    pub me: Replica,
    pub extent: Extent,
    /// Which keys other groups need; `None` if all nodes keep all keys.
    pub division: Option<&'a Division>,
    /// Receives the size of the encoder's buffer.
    pub progress: &'a Progress,
    pub now: Now,
}

/// The states of a batch, and which of them commands on several keys have changed.
pub(super) struct States {
    pub deltas: Deltas,
    pub marks: Marks,
}

/// A batch that is being written.
pub(super) struct Draft<'a> {
    pub states: States,
    pub baselines: Baselines,
    /// The states that nodes of other groups need; `None` if they get the whole batch.
    pub abroad: Option<(&'a Division, States)>,
}

impl States {
    fn new(deltas: Deltas) -> States {
        States { deltas, marks: Marks::default() }
    }

    /// Adds a state. If it belongs together with others, `hops` says how often it was forwarded.
    fn push(&mut self, db: u16, name: &[u8], state: &Key, hops: Option<u8>) {
        let position = self.deltas.count();
        self.deltas.push(db, name, state);
        // A state that is too large is left out.
        if let Some(hops) = hops.filter(|_| self.deltas.count() > position) {
            self.marks.add(position, hops);
        }
    }
}

impl<'a> Draft<'a> {
    /// A draft with these deltas, of whose keys nothing else is known.
    pub fn new(deltas: Deltas) -> Draft<'a> {
        Draft { states: States::new(deltas), baselines: Baselines::default(), abroad: None }
    }

    /// A draft whose states are divided as `division` says.
    fn divided(deltas: Deltas, division: Option<&'a Division>, stamp: Stamp) -> Draft<'a> {
        let abroad = division.map(|division| (division, States::new(Deltas::new(stamp))));
        Draft { abroad, ..Draft::new(deltas) }
    }

    fn add(&mut self, drained: Drained<'_>) {
        self.push(drained.db, drained.name, drained.state, drained.is_grouped.then_some(0));
        let before = Baseline { own: drained.baseline, since: drained.since };
        self.baselines.note(drained.db, drained.name, before);
    }

    fn push(&mut self, db: u16, name: &[u8], state: &Key, hops: Option<u8>) {
        self.states.push(db, name, state, hops);
        if let Some((division, states)) = &mut self.abroad
            && division.is_abroad(db, name)
        {
            states.push(db, name, state, hops);
        }
    }
}

impl Outbound {
    /// Drains the store of a node with peers, and returns the frames of the new batches. `may` is
    /// the upper bound of this node's state, and `all_hold` tells whether all members have reported
    /// to hold everything within a vector.
    pub fn drain_for_peers(
        &mut self,
        drain: &Drain<'_>,
        may: &VersionVector,
        all_hold: impl Fn(&VersionVector) -> bool,
    ) -> Vec<SealedFrame> {
        let (keyspace, wall_ms) = (drain.keyspace, drain.now.wall_ms);
        let stamp = keyspace.stamp(wall_ms);
        self.together.forget_known(all_hold);
        let division = drain.division;
        let mut draft = Draft::divided(self.buffers.begin(stamp), division, stamp);
        let (mut frames, mut has_companions) = (Vec::new(), false);
        let sink = &mut |drained: Drained<'_>| {
            has_companions |= self.together.concerns(drained.db, drained.name);
            draft.add(drained);
            drain.progress.set_encoding_bytes(draft.states.deltas.bytes());
            if draft.states.deltas.bytes() >= BATCH_BYTES_MAX {
                let next = Draft::divided(Deltas::new(stamp), division, stamp);
                let full = std::mem::replace(&mut draft, next);
                frames.push(self.push(drain, full, Stamp::NEVER));
            }
        };
        match drain.extent {
            Extent::Whole => keyspace.drain(wall_ms, sink),
            Extent::BesideScript => keyspace.drain_beside_script(wall_ms, sink),
        }
        // While a script runs, commands on several keys cannot be blocked.
        if has_companions && drain.extent == Extent::Whole {
            self.add_companions(drain, &mut draft, may);
        }
        if draft.states.deltas.count() > 0 {
            frames.push(self.push(drain, draft, drain.extent.upto(stamp)));
        }
        frames
    }

    /// Adds what others have written together with keys of the batch, for members that may lack it
    /// (see `together`).
    fn add_companions(&mut self, drain: &Drain<'_>, draft: &mut Draft<'_>, may: &VersionVector) {
        #[cfg(debug_assertions)]
        if planted::is(Bug::ForwardedAlone) {
            return;
        }
        let (keyspace, wall_ms) = (drain.keyspace, drain.now.wall_ms);
        let _blocked = keyspace.drain_and_block(wall_ms, &mut |drained| draft.add(drained));
        let written = draft.baselines.iter().map(|(key, _)| key);
        for (((db, name), hops), merged) in self.together.take_with(written) {
            if let Some(part) = keyspace.part(db, &name, &merged) {
                draft.push(db, &name, &part, Some(hops));
            }
        }
        let mut may = may.clone();
        if self.stream.last() > 0 {
            vector::raise(&mut may, drain.me, self.stream.last());
        }
        if let Some((_, states)) = &mut draft.abroad {
            states.marks.may.clone_from(&may);
        }
        draft.states.marks.may = may;
    }

    /// Drains the store of a node without peers, and returns the frames of the new batches. Only
    /// the disk gets them, so they have none of the baselines that rejoining a cluster needs. If
    /// states are not logged either (`is_logged`), the batches are empty.
    pub fn drain_for_disk(&mut self, drain: &Drain<'_>, is_logged: bool) -> Vec<SealedFrame> {
        let stamp = drain.keyspace.stamp(drain.now.wall_ms);
        let mut deltas = self.buffers.begin(stamp);
        let (mut frames, mut any) = (Vec::new(), false);
        let sink = &mut |db, name: &[u8], delta: &Delta<'_>| {
            any = true;
            if !is_logged {
                return;
            }
            deltas.push_delta(db, name, delta);
            drain.progress.set_encoding_bytes(deltas.bytes());
            if deltas.bytes() >= BATCH_BYTES_MAX {
                let full = std::mem::replace(&mut deltas, Deltas::new(stamp));
                frames.push(self.append(drain, full));
            }
        };
        match drain.extent {
            Extent::Whole => drain.keyspace.drain_alone(sink),
            Extent::BesideScript => drain.keyspace.drain_alone_beside_script(sink),
        }
        // An empty batch has a use, too: its number marks which states are older than a deletion.
        if any {
            frames.push(self.push(drain, Draft::new(deltas), drain.extent.upto(stamp)));
        }
        frames
    }

    /// Frees the memory for encoding batches, because nothing was written lately.
    pub fn free_buffers(&mut self) {
        self.buffers.free();
    }

    /// Memory that is kept for encoding batches.
    pub fn buffer_bytes(&self) -> usize {
        self.buffers.bytes()
    }
}
