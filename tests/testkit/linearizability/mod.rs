//! A linearizability checker (Herlihy and Wing, 1990). It decides, key by key, whether the
//! operations that clients saw can have happened one after the other, each at some moment between
//! its request and its reply. The search is that of Wing and Gong (1993), with the cache of visited
//! states by Lowe (2017).
//!
//! An operation with an unknown outcome may have happened at any time after its request, or never.

mod key;
pub mod one_server;
mod search;

pub use key::{ExactKey, Operation, Reply, When};
pub use search::{Judgement, judge};

use std::collections::BTreeMap;
use std::fmt;

/// The sequential specification of an object.
pub trait Model {
    type State: Clone + Eq + std::hash::Hash + fmt::Debug;
    type Operation: Clone + Eq + fmt::Debug;
    type Reply: Clone + Eq + fmt::Debug;

    /// The state of an object before its first operation.
    fn initial() -> Self::State;

    /// The state after `operation`, and its reply.
    fn apply(state: &Self::State, operation: &Self::Operation) -> (Self::State, Self::Reply);
}

/// An operation as its client saw it. All times are of one clock.
pub struct Call<M: Model> {
    pub asked: u64,
    pub operation: M::Operation,
    /// The time and content of the reply, or `None` if the outcome is unknown.
    pub answered: Option<(u64, M::Reply)>,
}

/// Number of operations on a key of which it must be known whether they are linearizable.
const DECIDED_MIN: usize = 100;

/// Returns what was known of `calls` when half of them had been asked.
fn beginning<M: Model>(calls: &[Call<M>]) -> Vec<Call<M>> {
    let mut times: Vec<u64> = calls.iter().map(|call| call.asked).collect();
    times.sort_unstable();
    let end = times.get(times.len() / 2).copied().unwrap_or_default();
    let known = |call: &Call<M>| Call {
        asked: call.asked,
        operation: call.operation.clone(),
        answered: call.answered.clone().filter(|(at, _)| *at < end),
    };
    calls.iter().filter(|call| call.asked < end).map(known).collect()
}

/// Lists `calls` in the order of their requests.
fn listed<M: Model>(calls: &[Call<M>]) -> String {
    let mut calls: Vec<_> = calls.iter().collect();
    calls.sort_by_key(|call| call.asked);
    let line = |call: &Call<M>| match &call.answered {
        Some((at, reply)) => format!("{} to {at}: {:?} → {reply:?}\n", call.asked, call.operation),
        None => format!("{}: {:?} → unknown\n", call.asked, call.operation),
    };
    calls.into_iter().map(line).collect()
}

/// The operations of all clients, by key.
pub struct History<M: Model> {
    keys: BTreeMap<String, Vec<Call<M>>>,
}

impl<M: Model> Default for History<M> {
    fn default() -> History<M> {
        History { keys: BTreeMap::new() }
    }
}

impl<M: Model> History<M> {
    pub fn push(&mut self, key: &str, call: Call<M>) {
        self.keys.entry(key.to_owned()).or_default().push(call);
    }

    /// The number of operations.
    #[expect(clippy::len_without_is_empty, reason = "tests only count the operations")]
    pub fn len(&self) -> usize {
        self.keys.values().map(Vec::len).sum()
    }

    /// Many operations with unknown outcomes can make the search endless. Then only the first half
    /// of the time is searched, which has to be linearizable, too.
    ///
    /// # Panics
    /// Panics if the operations on some key cannot have happened one after the other, or if that
    /// could not be decided for [`DECIDED_MIN`] of them.
    pub fn assert_linearizable(&self) {
        for (key, calls) in &self.keys {
            let (mut judgement, mut first) = (judge(calls), None);
            while judgement == Judgement::Undecided {
                let half = beginning(first.as_deref().unwrap_or(calls));
                if half.len() < DECIDED_MIN {
                    panic!("{key}: {} operations are too many\n{}", calls.len(), listed(calls));
                }
                judgement = judge(&half);
                first = Some(half);
            }
            if let Judgement::Violated(why) = judgement {
                panic!("{key} is not linearizable: {why}\n{}", listed(calls));
            }
        }
    }

    /// The first key that is not linearizable, with the reason.
    pub fn violation(&self) -> Option<String> {
        self.keys.iter().find_map(|(key, calls)| match judge(calls) {
            Judgement::Violated(why) => Some(format!("{key}: {why}")),
            _ => None,
        })
    }
}
