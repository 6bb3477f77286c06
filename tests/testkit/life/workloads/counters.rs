//! Page views. Each is counted for its day, in a key that expires, and in a total that stays.

use super::{Application, Expiry, SLACK_MS, audit_expired};
use crate::life::balancer::Balancer;
use crate::life::{Command, NODES, Size, Wrong};
use std::collections::BTreeMap;
use std::io;

/// A second stands for an hour.
const DAY_S: u64 = 24;
const TTL_S: u64 = 30;
/// Average time between two views of a page.
const INTERVAL_S: usize = 2;

#[derive(Default)]
struct Counter {
    sum: u64,
    counted_ms: u64,
}

pub struct DailyCounters {
    pages: u64,
    counters: BTreeMap<String, Counter>,
    /// The expiry of each counter that has one.
    expiries: BTreeMap<String, Expiry>,
}

impl DailyCounters {
    pub fn new(size: Size) -> DailyCounters {
        let pages = (size.requests_per_s * INTERVAL_S) as u64;
        DailyCounters { pages, counters: BTreeMap::new(), expiries: BTreeMap::new() }
    }

    /// Increments a counter, and checks the reply if the node has had time to get all increments.
    fn count(&mut self, user: usize, key: &str, balancer: &mut Balancer<'_>) -> io::Result<u64> {
        let counter = self.counters.entry(key.to_owned()).or_default();
        let is_settled = !balancer.is_split() && counter.counted_ms + SLACK_MS < balancer.now_ms();
        let count = balancer.call(user, key, Command::Incr)?.count();
        *counter = Counter { sum: counter.sum + 1, counted_ms: balancer.now_ms() };
        let is_wrong = count > counter.sum || (is_settled && count < counter.sum);
        balancer.count_wrong(Wrong::Sum, is_wrong.into());
        Ok(count)
    }
}

impl Application for DailyCounters {
    fn request(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        let (user, page) = (balancer.random.index(NODES), balancer.random.below(self.pages));
        let sent_ms = balancer.now_ms();
        // The pages are in all time zones, so keys begin and expire at an even rate.
        let key = format!("views:{page}:{}", (sent_ms / 1_000 + page) / DAY_S);
        if self.count(user, &key, balancer)? == 1 {
            balancer.call(user, &key, Command::Expire { ttl_s: TTL_S })?;
            // Each side of a partition may set an expiry, and either may apply.
            let expiry = Expiry::after(TTL_S, sent_ms, balancer);
            self.expiries.entry(key).or_insert(expiry).latest_ms = expiry.latest_ms;
        }
        self.count(user, &format!("views:{page}"), balancer).map(drop)
    }

    fn audit(&mut self, balancer: &mut Balancer<'_>) -> io::Result<()> {
        let by_key = balancer.read_everywhere(self.counters.keys(), Command::Get)?;
        let now_ms = balancer.now_ms();
        let is_live = |key: &String| self.expiries.get(key).is_none_or(|it| it.is_ahead(now_ms));
        for ((key, counter), replies) in self.counters.iter().zip(by_key) {
            let is_wrong = is_live(key) && replies.iter().any(|it| it.count() != counter.sum);
            balancer.count_wrong(Wrong::Sum, is_wrong.into());
        }
        self.counters.retain(|key, _| is_live(key));
        audit_expired(&mut self.expiries, balancer)
    }
}
