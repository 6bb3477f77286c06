//! The promises of docs/concepts/events.md and docs/reference/history.md.

use super::clients::{COUNTER, CROWD, Clients, FEED, ROOMS, key, open, room_of, servers};
use super::episodes::Trouble;
use crate::simulator::allowances::Allowance;
use crate::simulator::plan::NodeIndex;
use crate::simulator::world::World;
use headcount_base::EntryId;
use headcount_base::derived_key::Derived;
use headcount_config::RecordingRules;
use headcount_store::{Aggregation, MINUTE_MS, Resolution};
use std::collections::{BTreeMap, BTreeSet};

/// A leave may describe a gap in the heartbeats that has ended this long ago, when its poll began.
const ROUND_MS: u64 = 1_020;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Event {
    id: EntryId,
    user: usize,
    is_join: bool,
}

#[derive(Default)]
pub struct Checks {
    has_faults: bool,
    has_moves: bool,
    /// All events that any node has had.
    known: BTreeSet<Event>,
    /// How many events each process had written at the last look.
    written: BTreeMap<usize, u64>,
    /// The highest peak of each minute that any recorder has noted.
    peaks: BTreeMap<u64, i64>,
}

macro_rules! require {
    ($holds:expr, $($why:tt)*) => {
        if !$holds {
            return Err(format!($($why)*));
        }
    };
}

impl Checks {
    pub fn new(troubles: &[Trouble]) -> Checks {
        use Trouble::*;
        Checks {
            has_faults: troubles.iter().any(|it| !matches!(it, Nothing | Move)),
            has_moves: troubles.contains(&Move),

            ..Checks::default()
        }
    }

    pub fn has_seen_leaves(&self) -> bool {
        self.known.iter().any(|event| !event.is_join)
    }

    pub fn highest_peak(&self) -> u64 {
        self.peaks.values().max().map_or(0, |peak| *peak as u64)
    }

    /// Judges the events that were just written.
    pub fn after_step(&mut self, world: &World, clients: &Clients) -> Result<(), String> {
        for node in (0..world.nodes.len()).filter(|node| !world.is_paused(*node)) {
            let Some(process) = &world.nodes[node].process else { continue };
            let status = process.keyspace.recording.status.lock().clone();
            if !self.has_faults && !self.has_moves && !process.keyspace.has_dirty() {
                counter_has_its_sums(world, node, COUNTER)?;
            }
            if status.is_recorder {
                raise(
                    &mut self.peaks,
                    history(world, node, CROWD, Aggregation::Max, Resolution::Minute),
                );
            }
            if self.written.insert(process.number, status.events) == Some(status.events) {
                continue;
            }
            let all = ROOMS.map(|room| events(world, node, &Derived::Events.name(room.as_bytes())));
            for event in all.into_iter().flatten().filter(|event| self.known.insert(*event)) {
                let (since_ms, until_ms) = clients.users[event.user].covered_ms;
                let is_covered =
                    event.user % 2 == 0 && (since_ms + ROUND_MS..until_ms).contains(&world.now_ms);
                require!(
                    event.is_join || !is_covered,
                    "node {node} wrote a false leave: {event:?}"
                );
            }
        }
        Ok(())
    }

    /// Checks that the last event of each user is right.
    pub fn are_announced(world: &World, clients: &Clients) -> Result<(), String> {
        for (user, state) in clients.users.iter().enumerate() {
            let stream = Derived::Events.name(room_of(user).as_bytes());
            for node in servers(world, room_of(user)) {
                let last = events(world, node, &stream).into_iter().rfind(|it| it.user == user);
                require!(
                    last.is_some_and(|it| it.is_join) == state.is_on,
                    "user {user} still has {last:?}"
                );
            }
        }
        Ok(())
    }

    /// Checks that the last event of each user in the feed is right.
    pub fn are_in_feed(world: &World, clients: &Clients) -> Result<(), String> {
        require!(!servers(world, FEED).is_empty(), "nobody serves the feed");
        for feed in servers(world, FEED).iter().map(|it| events(world, *it, FEED.as_bytes())) {
            for (user, state) in clients.users.iter().enumerate() {
                let last = feed.iter().rfind(|it| it.user == user);
                require!(
                    last.is_some_and(|it| it.is_join) == state.is_on,
                    "user {user} ends with {last:?}"
                );
            }
        }
        Ok(())
    }

    /// Checks what has to hold some time after a fault.
    pub fn at_rest(&self, world: &World, clients: &Clients) -> Result<(), String> {
        for process in world.nodes.iter().filter_map(|node| node.process.as_ref()) {
            require!(process.engine.handles().readiness.is_ready(), "a node is loading");
            let standoff = process.engine.status(world.now(0)).standoff;
            require!(standoff.is_none(), "a node stays out: {standoff:?}");
            require!(!process.engine.membership.slot_map().is_moving(), "slots are moving");
        }
        // The simulator's disks may fail at a shutdown, too.
        let has_stopped = world.boots.iter().any(|boot| boot.kept_drain.is_some());
        let may_lose = |allowance| has_stopped && world.tolerance.allows(allowance);
        for (user, state) in clients.users.iter().enumerate() {
            self.check_user(world, user, state.is_on)?;
        }
        for node in servers(world, COUNTER) {
            counter_has_its_sums(world, node, COUNTER)?;
            let mut sums = history(world, node, COUNTER, Aggregation::Sum, Resolution::Minute);
            sums.retain(|(_, sum)| *sum != 0);
            let expected: Vec<_> =
                clients.sums.clone().into_iter().filter(|it| it.1 != 0).collect();
            require!(
                sums == expected || may_lose(Allowance::LostSums),
                "sums {sums:?}, not {expected:?}"
            );
        }
        for node in servers(world, CROWD) {
            let mut peaks = BTreeMap::new();
            raise(&mut peaks, history(world, node, CROWD, Aggregation::Max, Resolution::Minute));
            require!(
                peaks == self.peaks || may_lose(Allowance::LostPeaks),
                "peaks {peaks:?}, not {:?}",
                self.peaks
            );
            let size = open(world, node, key(CROWD))
                .set(key(CROWD))
                .expect("a set")
                .map(|it| it.len() as i64);
            let peak = peaks.get(&(world.now(node).wall_ms.get() / MINUTE_MS * MINUTE_MS)).copied();
            require!(peak >= size, "the peak is {peak:?}, and the size {size:?}");
        }
        Ok(())
    }

    fn check_user(&self, world: &World, user: usize, is_on: bool) -> Result<(), String> {
        let room = room_of(user);
        let of_user = |node, stream: &[u8]| -> Vec<Event> {
            events(world, node, stream).into_iter().filter(|event| event.user == user).collect()
        };
        let [stream, seen, outbox] =
            [Derived::Events, Derived::Seen, Derived::Outbox].map(|it| it.name(room.as_bytes()));
        let feeds: Vec<_> =
            servers(world, FEED).into_iter().map(|node| of_user(node, FEED.as_bytes())).collect();
        for node in servers(world, room) {
            let own = of_user(node, &stream);
            let last = own.last();
            require!(
                last.is_some_and(|it| it.is_join) == is_on,
                "user {user} on node {node} ends with {last:?}"
            );
            let alternates = own.iter().enumerate().all(|(at, it)| it.is_join == (at % 2 == 0));
            let may_repeat =
                || world.tolerance.has_faults && world.tolerance.allows(Allowance::RepeatedEvent);
            require!(alternates || may_repeat(), "an event of user {user} is repeated");
            require!(of_user(node, &outbox).is_empty(), "the outbox of {room} is not empty");
            let keys = open(world, node, key(&seen));
            let hash = keys.hash(key(&seen)).expect("a hash");
            let field = hash.and_then(|it| Some(text(&it.get(user.to_string().as_bytes())?)));
            let expected =
                last.map(|it| format!("{} {}", if is_on { "join" } else { "leave" }, it.id));
            require!(field == expected, "user {user} has {field:?} in the hash, not {expected:?}");
            for feed in &feeds {
                let lacking = own.iter().find(|event| !feed.contains(event));
                require!(lacking.is_none(), "the feed lacks {lacking:?}");
                let last = feed.last();
                require!(last.is_some_and(|it| it.is_join) == is_on, "the feed ends with {last:?}");
            }
        }
        Ok(())
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn events(world: &World, node: NodeIndex, stream: &[u8]) -> BTreeSet<Event> {
    let keys = open(world, node, key(stream));
    let Some(stream) = keys.stream(key(stream)).expect("a stream") else { return BTreeSet::new() };
    let entries = stream.all().entries_in(EntryId::MIN..=EntryId::MAX).map(|entry| {
        let strings: Vec<&[u8]> = entry.strings().collect();
        let id = strings.get(9).map_or(entry.id(), |id| EntryId::parse(id, 0).expect("an id"));
        Event {
            id,
            user: text(strings[3]).parse().expect("a user"),
            is_join: strings[5] == b"join",
        }
    });
    entries.collect()
}

/// Whether the last event of each user in a stream is a join.
pub fn last_events(world: &World, node: NodeIndex, stream: &str) -> BTreeMap<usize, bool> {
    events(world, node, stream.as_bytes()).iter().map(|it| (it.user, it.is_join)).collect()
}

pub fn history(
    world: &World,
    node: NodeIndex,
    name: &str,
    of: Aggregation,
    resolution: Resolution,
) -> Vec<(u64, i64)> {
    let history =
        open(world, node, key(name)).history().read(key(name), &RecordingRules::default());
    let history = history.expect("it is held");
    let buckets = history.series(of).at(resolution).iter();
    buckets
        .map(|(it, value)| (it.start_ms, value.to_string().parse().expect("an integer")))
        .collect()
}

fn raise(peaks: &mut BTreeMap<u64, i64>, noted: Vec<(u64, i64)>) {
    for (minute_ms, peak) in noted {
        peaks.entry(minute_ms).and_modify(|known| *known = peak.max(*known)).or_insert(peak);
    }
}

/// An increment and its buckets arrive, and are lost, together. Returns the counter's value.
pub fn counter_has_its_sums(world: &World, node: NodeIndex, name: &str) -> Result<i64, String> {
    let total = open(world, node, key(name))
        .string(key(name))
        .expect("a string")
        .map_or(0, |it| text(&it).parse().expect("an integer"));
    for resolution in Resolution::ALL {
        let buckets = history(world, node, name, Aggregation::Sum, resolution);
        let sum: i64 = buckets.iter().map(|(_, sum)| sum).sum();
        require!(sum == total, "node {node} has counted {total} in {name}, and recorded {sum}");
    }
    Ok(total)
}
