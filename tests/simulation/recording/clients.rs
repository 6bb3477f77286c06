//! Users who send heartbeats, a counter, and a set whose size jumps.

use super::episodes::STEP_MS;
use crate::random::Random;
use crate::simulator::plan::NodeIndex;
use crate::simulator::world::World;
use headcount_base::key_slot;
use headcount_replication::Sender;
use headcount_store::{KeyRef, Keys, MINUTE_MS, MemberDeadline, Missing, Mode};
use std::collections::BTreeMap;

pub const ROOMS: [&str; 3] = ["room:1", "room:2", "room:{3}"];
pub const FEED: &str = "hc:feed:room:";
pub const COUNTER: &str = "views";
pub const CROWD: &str = "crowd";
const USERS: usize = 12;
const TTL_MS: u64 = 2_000;

#[derive(Clone, Default)]
pub struct User {
    pub is_on: bool,
    next_ms: u64,
    /// The time for which the user's heartbeats have had no gap, up to the last one's deadline.
    pub covered_ms: (u64, u64),
}

pub struct Clients {
    random: Random,
    /// Users with even numbers avoid the faulty node, stay long, and often renew just in time.
    pub users: Vec<User>,
    pub avoided: Option<NodeIndex>,
    /// Whether the faulty node has had time to reconnect.
    pub is_healed: bool,
    /// Whether anything but heartbeats is written.
    pub are_changing: bool,
    /// How much earlier than at the last moment these users renew.
    pub lead_ms: u64,
    pub crowd_min: u64,
    /// The acknowledged increments, by the start of their minute.
    pub sums: BTreeMap<u64, i64>,
}

pub fn key(name: &(impl AsRef<[u8]> + ?Sized)) -> KeyRef<'_> {
    KeyRef::new(0, name.as_ref())
}

pub fn room_of(user: usize) -> &'static str {
    ROOMS[user % ROOMS.len()]
}

/// The nodes that serve a key.
pub fn servers(world: &World, name: &str) -> Vec<NodeIndex> {
    let serves = |node: &NodeIndex| {
        world.nodes[*node].process.as_ref().is_some_and(|it| {
            it.engine.handles().readiness.is_ready()
                && it.engine.handles().slot_table.answers(key_slot(name.as_bytes()), Sender::Client)
        })
    };
    (0..world.nodes.len()).filter(|node| !world.is_paused(*node)).filter(serves).collect()
}

/// Locks a key on a running node.
pub fn open<'w>(world: &'w World, node: NodeIndex, key: KeyRef<'_>) -> Keys<'w> {
    let process = world.nodes[node].process.as_ref().expect("it runs");
    process.keyspace.open(key, Mode::Exclusive, world.now(node).wall_ms.get())
}

impl Clients {
    pub fn new(seed: u64) -> Clients {
        let (random, users) = (Random::new(seed, 49), vec![User::default(); USERS]);
        Clients {
            random,
            users,
            avoided: None,
            is_healed: true,
            are_changing: false,
            lead_ms: 0,
            crowd_min: 0,
            sums: BTreeMap::new(),
        }
    }

    pub fn act(&mut self, world: &World) {
        (0..USERS).for_each(|user| self.act_as(user, world));
        if !self.are_changing {
            return;
        }
        if self.random.chance(100)
            && let Some(mut keys) = self.connect(world, COUNTER, None)
        {
            let by = self.random.pick(&[1, 1, 5, -2]);
            let value = keys.add(key(COUNTER), by).expect("a counter");
            keys.history().record_count(key(COUNTER), by, value);
            *self.sums.entry(keys.now_ms() / MINUTE_MS * MINUTE_MS).or_default() += by;
        }
        if self.random.chance(30)
            && let Some(mut keys) = self.connect(world, CROWD, None)
        {
            let members: Vec<_> = (0..self.crowd_min
                + self.random.below(world.now_ms % 20_000 / 500 + 2))
                .map(u64::to_le_bytes)
                .collect();
            keys.replace_set(key(CROWD), members.iter().map(|it| &it[..]));
        }
    }

    fn act_as(&mut self, number: usize, world: &World) {
        let (is_steady, now_ms, room) = (number.is_multiple_of(2), world.now_ms, room_of(number));
        let mut user = self.users[number].clone();
        let turns =
            self.are_changing && self.random.chance(if is_steady && user.is_on { 1 } else { 8 });
        if !turns && (!user.is_on || now_ms < user.next_ms) {
            return;
        }
        let Some(mut keys) = self.connect(world, room, self.avoided.filter(|_| is_steady)) else {
            return;
        };
        let member = number.to_string().into_bytes();
        user.is_on ^= turns;
        if user.is_on {
            let deadline = MemberDeadline::Set(Some(keys.now_ms() + TTL_MS));
            keys.edit_set(key(room), Missing::Create, |set| set.insert(&member, deadline))
                .expect("a set");
            let (since_ms, until_ms) = user.covered_ms;
            user.covered_ms = (if now_ms < until_ms { since_ms } else { now_ms }, now_ms + TTL_MS);
            let is_late = is_steady && self.are_changing && self.random.chance(700);
            user.next_ms =
                now_ms + if is_late { TTL_MS - STEP_MS - self.lead_ms } else { TTL_MS * 2 / 3 };
        } else if !is_steady && self.random.chance(700) {
            keys.edit_set(key(room), Missing::Skip, |set| set.remove(&member)).expect("a set");
        }
        self.users[number] = user;
    }

    fn connect<'w>(
        &mut self,
        world: &'w World,
        name: &str,
        avoided: Option<NodeIndex>,
    ) -> Option<Keys<'w>> {
        let mut nodes = servers(world, name);
        // Of a group of two, the node with the lower id is a majority by itself.
        let is_in_minority =
            |node| node == 4 && avoided == Some(3) && world.group_of(4) != world.group_of(0);
        nodes.retain(|node| Some(*node) != avoided && (self.is_healed || !is_in_minority(*node)));
        (!nodes.is_empty()).then(|| open(world, self.random.pick(&nodes), key(name)))
    }
}
