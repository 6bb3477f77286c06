//! The search for a linearization: an order in which the operations can have happened.

use super::{Call, Model};
use std::collections::HashSet;
use xxhash_rust::xxh3::{Xxh3, xxh3_128_with_seed};

/// Maximum number of steps of a search, which take some seconds.
const STEPS_MAX: u64 = 20_000_000;

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Judgement {
    Linearizable,
    /// No order exists. The text describes the longest one that was found.
    Violated(String),
    /// The search took too many steps.
    Undecided,
}

/// Searches for an order in which `calls`, all on one object, can have happened.
pub fn judge<M: Model>(calls: &[Call<M>]) -> Judgement {
    Search::new(calls).run()
}

/// Index of the list's head, which lies before the first event and after the last.
const HEAD: usize = 0;

/// A request or a reply. All events form a linked list in the order of time. Those of calls that
/// have a position in the order being tried are taken out of it.
struct Event {
    call: usize,
    is_reply: bool,
    before: usize,
    after: usize,
}

/// A call that has a position in the order being tried.
struct Placed<S> {
    /// Index of the request's event.
    event: usize,
    /// The state before the call.
    before: S,
    turn: Turn,
}

/// Which calls are tried for the next position. Calls with unknown outcome are tried last, because
/// most of them have not happened.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Turn {
    Known,
    Unknown,
}

struct Search<'c, M: Model> {
    calls: &'c [Call<M>],
    events: Vec<Event>,
    /// Index of each call's reply among the events.
    replies: Vec<Option<usize>>,
    /// For each call with unknown outcome, the previous such call with the same operation. Swapping
    /// the two changes nothing, so the earlier one always goes first.
    twins: Vec<Option<usize>>,
    is_placed: Vec<bool>,
    /// The order being tried.
    order: Vec<Placed<M::State>>,
    state: M::State,
    /// Combined hash of the calls in the order, so that the set need not be hashed at each step.
    placed_hash: u128,
    /// Hashes of the sets of calls that were tried, each with the state that it led to.
    tried: HashSet<u128>,
    deepest: (usize, String),
}

impl<'c, M: Model> Search<'c, M> {
    fn new(calls: &'c [Call<M>]) -> Search<'c, M> {
        let (events, replies) = list(calls);
        Search {
            calls,
            events,
            replies,
            twins: twins(calls),
            is_placed: vec![false; calls.len()],
            order: Vec::new(),
            state: M::initial(),
            placed_hash: 0,
            tried: HashSet::new(),
            deepest: (0, "nothing fits in the first place".to_owned()),
        }
    }

    fn run(mut self) -> Judgement {
        let (mut at, mut turn) = (self.events[HEAD].after, Turn::Known);
        for _ in 0..STEPS_MAX {
            // All replies are explained. The calls that are left have never happened.
            if at == HEAD {
                return Judgement::Linearizable;
            }
            if self.events[at].is_reply && turn == Turn::Known {
                (at, turn) = (self.events[HEAD].after, Turn::Unknown);
            } else if self.events[at].is_reply {
                // The call of this reply has no position yet, and none before the reply fits.
                self.note_depth(at);
                let Some(last) = self.take_back() else {
                    return Judgement::Violated(self.deepest.1);
                };
                (at, turn) = (self.events[last.event].after, last.turn);
            } else if self.place(at, turn) {
                (at, turn) = (self.events[HEAD].after, Turn::Known);
            } else {
                at = self.events[at].after;
            }
        }
        Judgement::Undecided
    }

    /// Appends the call of this request to the order, if its reply fits and the resulting set and
    /// state were not tried before.
    fn place(&mut self, event: usize, turn: Turn) -> bool {
        let index = self.events[event].call;
        let call = &self.calls[index];
        if call.answered.is_some() != (turn == Turn::Known) {
            return false;
        }
        let (state, reply) = M::apply(&self.state, &call.operation);
        let fits = match &call.answered {
            Some((_, answered)) => *answered == reply,
            // A call that changes nothing need not have happened.
            None => state != self.state && self.twins[index].is_none_or(|it| self.is_placed[it]),
        };
        let placed_hash = self.placed_hash ^ xxh3_128_with_seed(&index.to_le_bytes(), 1);
        if !fits || !self.tried.insert(placed_hash ^ hash_of(&state)) {
            return false;
        }
        let before = std::mem::replace(&mut self.state, state);
        self.order.push(Placed { event, before, turn });
        (self.is_placed[index], self.placed_hash) = (true, placed_hash);
        self.lift(event);
        if let Some(reply) = self.replies[index] {
            self.lift(reply);
        }
        true
    }

    /// Removes the last call from the order.
    fn take_back(&mut self) -> Option<Placed<M::State>> {
        let mut last = self.order.pop()?;
        let index = self.events[last.event].call;
        std::mem::swap(&mut self.state, &mut last.before);
        self.is_placed[index] = false;
        self.placed_hash ^= xxh3_128_with_seed(&index.to_le_bytes(), 1);
        if let Some(reply) = self.replies[index] {
            self.put_back(reply);
        }
        self.put_back(last.event);
        Some(last)
    }

    fn lift(&mut self, event: usize) {
        let Event { before, after, .. } = self.events[event];
        self.events[before].after = after;
        self.events[after].before = before;
    }

    /// Undoes the most recent `lift` that has not been undone.
    fn put_back(&mut self, event: usize) {
        let Event { before, after, .. } = self.events[event];
        self.events[before].after = event;
        self.events[after].before = event;
    }

    fn note_depth(&mut self, reply: usize) {
        if self.order.len() < self.deepest.0 || self.order.is_empty() && self.deepest.0 > 0 {
            return;
        }
        let call = &self.calls[self.events[reply].call];
        let last: Vec<String> =
            self.order.iter().rev().take(5).map(|it| self.show(it.event)).collect();
        let why = format!(
            "after {} of {} operations (the last first: {}) the state is {:?}, and {:?} was answered {:?}",
            self.order.len(),
            self.calls.len(),
            last.join(", "),
            self.state,
            call.operation,
            call.answered.as_ref().map(|it| &it.1),
        );
        self.deepest = (self.order.len(), why);
    }

    fn show(&self, event: usize) -> String {
        let call = &self.calls[self.events[event].call];
        match &call.answered {
            Some((_, reply)) => format!("{:?} → {reply:?}", call.operation),
            None => format!("{:?} → unknown", call.operation),
        }
    }
}

fn hash_of(state: &impl std::hash::Hash) -> u128 {
    let mut hasher = Xxh3::with_seed(2);
    state.hash(&mut hasher);
    hasher.digest128()
}

/// Lists all requests and replies in the order of time, after the head, and the index of each
/// call's reply.
fn list<M: Model>(calls: &[Call<M>]) -> (Vec<Event>, Vec<Option<usize>>) {
    // Of events with the same time, requests come first, because the calls may have overlapped.
    let asked = calls.iter().enumerate().map(|(call, it)| (it.asked, false, call));
    let answered = calls.iter().enumerate();
    let answered = answered.filter_map(|(call, it)| Some((it.answered.as_ref()?.0, true, call)));
    let mut times: Vec<(u64, bool, usize)> = asked.chain(answered).collect();
    times.sort_unstable();
    let count = times.len() + 1;
    let around = |at: usize| ((at + count - 1) % count, (at + 1) % count);
    let mut replies = vec![None; calls.len()];
    let mut events = vec![Event { call: 0, is_reply: false, before: count - 1, after: 1 % count }];
    for (place, (_, is_reply, call)) in times.into_iter().enumerate() {
        let (before, after) = around(place + 1);
        if is_reply {
            replies[call] = Some(place + 1);
        }
        events.push(Event { call, is_reply, before, after });
    }
    (events, replies)
}

fn twins<M: Model>(calls: &[Call<M>]) -> Vec<Option<usize>> {
    let mut unknown: Vec<usize> =
        (0..calls.len()).filter(|it| calls[*it].answered.is_none()).collect();
    unknown.sort_by_key(|it| calls[*it].asked);
    let mut twins = vec![None; calls.len()];
    for (place, &call) in unknown.iter().enumerate() {
        let same = |it: &&usize| calls[**it].operation == calls[call].operation;
        twins[call] = unknown[..place].iter().rev().find(same).copied();
    }
    twins
}
