//! Who is online. Senders renew their members at a fixed interval. Now and then a member leaves
//! without notice, and one with a new name comes.

use super::{Application, Expiry};
use crate::life::balancer::Balancer;
use crate::life::{Command, Reply, Size, Wrong};
use std::collections::{BTreeSet, HashMap};
use std::io;

const INTERVAL_S: usize = 10;
const TTL_S: u64 = 15;
/// Share of the members that are replaced in each interval.
const TURNOVER_PERMILLE: u32 = 100;
const SMALL_SET_MEMBERS: usize = 5;

pub struct Heartbeats {
    /// The members of each sender. Senders are assigned to the sets in turn.
    senders: Vec<Vec<String>>,
    sets: Vec<Set>,
    requests: usize,
    /// Number of members that there have been.
    names: usize,
}

struct Set {
    key: String,
    /// All members that had not expired at the last audit, and those since.
    members: HashMap<String, Expiry>,
}

impl Heartbeats {
    /// Each sender is a gateway that reports many users.
    pub fn in_large_set(size: Size) -> Heartbeats {
        Heartbeats::new(size.requests_per_s * INTERVAL_S, size.members_per_request, 1)
    }

    pub fn in_small_sets(size: Size) -> Heartbeats {
        let senders = size.requests_per_s * INTERVAL_S;
        Heartbeats::new(senders, 1, senders / SMALL_SET_MEMBERS)
    }

    fn new(senders: usize, members_each: usize, sets: usize) -> Heartbeats {
        let names: Vec<String> = (0..senders * members_each).map(name).collect();
        let set = |number| Set { key: format!("online:{sets}:{number}"), members: HashMap::new() };
        Heartbeats {
            senders: names.chunks(members_each).map(<[String]>::to_vec).collect(),
            sets: (0..sets).map(set).collect(),
            requests: 0,
            names: names.len(),
        }
    }
}

impl Application for Heartbeats {
    fn request(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        let (sender, sets) = (self.requests % self.senders.len(), self.sets.len());
        self.requests += 1;
        let (members, set) = (&mut self.senders[sender], &mut self.sets[sender % sets]);
        for member in members.iter_mut().filter(|_| balancer.random.chance(TURNOVER_PERMILLE)) {
            *member = name(self.names);
            self.names += 1;
        }
        let sent_ms = balancer.now_ms();
        let added =
            balancer.call(sender, &set.key, Command::Heartbeat { members, ttl_s: TTL_S })?;
        let (expiry, now_ms) = (Expiry::after(TTL_S, sent_ms, balancer), balancer.now_ms());
        let earlier = members.iter().map(|member| set.members.insert(member.clone(), expiry));
        let may_be_new = earlier.filter(|it| !it.is_some_and(|it| it.is_ahead(now_ms))).count();
        balancer.count_wrong(Wrong::Lost, added.count().saturating_sub(may_be_new as u64));
        Ok(())
    }

    fn audit(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        let (keys, sent_ms) = (self.sets.iter().map(|set| &set.key), balancer.now_ms());
        let by_key = balancer.read_everywhere(keys, Command::Members)?;
        let now_ms = balancer.now_ms();
        for (set, replies) in self.sets.iter_mut().zip(by_key) {
            set.members.retain(|_, expiry| !expiry.has_passed(sent_ms));
            let online = set.members.iter().filter(|(_, expiry)| expiry.is_ahead(now_ms));
            let online = online.map(|(member, _)| member);
            let (mut lost, mut endless) = (BTreeSet::new(), BTreeSet::new());
            for reply in &replies {
                let Reply::Members(shown) = reply else {
                    return Err(io::Error::other(format!("{} is {reply:?}", set.key)));
                };
                endless.extend(shown.iter().filter(|member| !set.members.contains_key(*member)));
                let shown: BTreeSet<&String> = shown.iter().collect();
                lost.extend(online.clone().filter(|member| !shown.contains(member)));
            }
            balancer.count_wrong(Wrong::Lost, lost.len() as u64);
            balancer.count_wrong(Wrong::Endless, endless.len() as u64);
        }
        Ok(())
    }
}

fn name(number: usize) -> String {
    format!("user:{number}")
}
