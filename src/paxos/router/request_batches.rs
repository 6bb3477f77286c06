//! Batches of operations that were submitted together and are answered together.

use super::peers::PeerId;
use crate::Outcome;
use crate::operation::Request;
use headcount_base::{Name, is_planted};
use std::collections::BTreeMap;

/// The driver's id of a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BatchId(pub u64);

/// The recipient of a batch's outcomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Submitter {
    Driver(BatchId),
    /// A peer that has forwarded the batch under its own `id`.
    Peer {
        peer: PeerId,
        id: u64,
    },
}

#[derive(Clone, Debug)]
struct RequestBatch {
    submitter: Submitter,
    outcomes: Vec<Option<Outcome>>,
    /// Indexes of operations that another node may have executed without confirming it.
    uncertain: Vec<usize>,
    left: usize,
    deadline_ms: u64,
}

/// Identifies an operation by its batch and its index there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BatchPosition {
    batch: u64,
    index: usize,
}

/// All unfinished batches.
#[derive(Clone, Debug, Default)]
pub(super) struct RequestBatches {
    request_batches: BTreeMap<u64, RequestBatch>,
    last: u64,
    operations: usize,
}

impl RequestBatches {
    /// Number of unfinished operations.
    pub(super) fn operations(&self) -> usize {
        self.operations
    }

    /// Adds a batch and returns its operations with their positions.
    pub(super) fn begin(
        &mut self,
        submitter: Submitter,
        requests: Vec<(Name, Request)>,
        deadline_ms: u64,
    ) -> Vec<(BatchPosition, Name, Request)> {
        self.last += 1;
        let (batch, left) = (self.last, requests.len());
        self.operations += left;
        let (outcomes, uncertain) = (vec![None; left], Vec::new());
        self.request_batches
            .insert(batch, RequestBatch { submitter, outcomes, uncertain, left, deadline_ms });
        let places = requests.into_iter().enumerate();
        places
            .map(|(index, (key, request))| (BatchPosition { batch, index }, key, request))
            .collect()
    }

    pub(super) fn deadline_ms(&self, position: BatchPosition) -> u64 {
        self.request_batches.get(&position.batch).map_or(0, |batch| batch.deadline_ms)
    }

    /// Notes that an operation may have been executed, so that it can no longer end as
    /// [`Outcome::NoQuorum`].
    pub(super) fn mark_uncertain(&mut self, position: BatchPosition) {
        if is_planted!(UncertaintyForgotten) {
            return;
        }
        if let Some(batch) = self.request_batches.get_mut(&position.batch) {
            batch.uncertain.push(position.index);
        }
    }

    /// Ends an operation. Returns the outcomes of the whole batch if it was the last one.
    pub(super) fn end(
        &mut self,
        position: BatchPosition,
        outcome: Outcome,
    ) -> Option<(Submitter, Vec<Outcome>)> {
        let batch = self.request_batches.get_mut(&position.batch)?;
        let slot = batch.outcomes.get_mut(position.index).filter(|slot| slot.is_none())?;
        let is_uncertain =
            outcome == Outcome::NoQuorum && batch.uncertain.contains(&position.index);
        *slot = Some(if is_uncertain { Outcome::Unknown } else { outcome });
        batch.left -= 1;
        self.operations = self.operations.saturating_sub(1);
        if batch.left > 0 {
            return None;
        }
        let batch = self.request_batches.remove(&position.batch)?;
        Some((batch.submitter, batch.outcomes.into_iter().flatten().collect()))
    }
}
