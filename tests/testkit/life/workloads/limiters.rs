//! Rate limiters with windows of a second: INCR, and EXPIRE if the reply is 1.
//!
//! A key without an expiry is deleted once it is counted. Otherwise fewer and fewer keys would
//! expire, and the cost of expiry would be hidden.

use super::{Application, Expiry};
use crate::life::balancer::Balancer;
use crate::life::{Command, Reply, Size, Wrong};
use std::collections::{BTreeMap, VecDeque};
use std::io;

const WINDOW_S: u64 = 1;
const USER_REQUESTS_PER_S: usize = 4;
const EXPIRE: Command<'_> = Command::Expire { ttl_s: WINDOW_S };
/// Share of the windows with new names whose EXPIRE takes any connection of the pool.
const POOLED_PERMILLE: u32 = 100;

/// Each user has one key for all windows. Both commands take the same connection.
pub struct ReusedNames {
    keys: Vec<String>,
    /// For each user, until when each of the latest requests may count.
    requests: Vec<VecDeque<Expiry>>,
}

impl ReusedNames {
    pub fn new(size: Size) -> ReusedNames {
        let users = size.requests_per_s.div_ceil(USER_REQUESTS_PER_S);
        let keys = (0..users).map(|user| format!("limit:user:{user}")).collect();
        ReusedNames { keys, requests: vec![VecDeque::new(); users] }
    }
}

impl Application for ReusedNames {
    fn request(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        let (user, sent_ms) = (balancer.random.index(self.keys.len()), balancer.now_ms());
        let (key, requests) = (&self.keys[user], &mut self.requests[user]);
        let count = balancer.call(user, key, Command::Incr)?.count();
        if count == 1 {
            balancer.call(user, key, EXPIRE)?;
        }
        requests.retain(|expiry| !expiry.has_passed(sent_ms));
        requests.push_back(Expiry::after(WINDOW_S, sent_ms, balancer));
        if count > requests.len() as u64 {
            let is_endless = balancer.call(user, key, Command::Ttl)? == Reply::NO_EXPIRY;
            balancer.count_wrong(if is_endless { Wrong::Endless } else { Wrong::Sum }, 1);
            balancer.call(user, key, Command::Del)?;
        }
        Ok(())
    }

    fn audit(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        let by_key = balancer.read_everywhere(self.keys.iter(), Command::Ttl)?;
        let keys = self.keys.iter().zip(by_key);
        let endless = keys.filter(|(_, replies)| replies.contains(&Reply::NO_EXPIRY));
        let endless: Vec<String> = endless.map(|(key, _)| key.clone()).collect();
        balancer.expect_gone(&endless, Wrong::Endless)
    }
}

/// The name of a key has the user and the second.
pub struct NewNames {
    users: usize,
    /// The keys that have not been audited yet.
    keys: BTreeMap<String, Expiry>,
}

impl NewNames {
    pub fn new(size: Size) -> NewNames {
        NewNames { users: size.requests_per_s, keys: BTreeMap::new() }
    }
}

impl Application for NewNames {
    fn request(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        let (user, sent_ms) = (balancer.random.index(self.users), balancer.now_ms());
        let key = format!("limit:user:{user}:{}", sent_ms / (WINDOW_S * 1_000));
        if balancer.call(user, &key, Command::Incr)?.count() == 1 {
            if balancer.random.chance(POOLED_PERMILLE) {
                balancer.take_connection();
            }
            balancer.call(user, &key, EXPIRE)?;
            self.keys.insert(key, Expiry::after(WINDOW_S, sent_ms, balancer));
        }
        Ok(())
    }

    fn audit(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        super::audit_expired(&mut self.keys, balancer)
    }
}
