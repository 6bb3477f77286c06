//! A meter with its own ledger, as in docs/guides/metering.md. Each event counts once, in a total
//! or in the usage of its period, and each invoice equals the ledger.

use super::features::HISTORY_PREFIX as TOTAL;
use super::scenario::{Scenario, User};
use crate::recording::checks::history;
use crate::simulator::plan::NodeIndex;
use crate::synced::calls::{Call, Progress};
use headcount_base::Name;
use headcount_base::number::parse_i64;
use headcount_resp::Protocol;
use headcount_store::{
    Aggregation, Counted, Increment, KeyRef, Keys, Missing, Mode, Resolution, TokenRecord,
    once_tokens,
};
use std::collections::BTreeMap;

const CUSTOMERS: [&str; 2] = ["acme", "nova"];
const PERIOD_MS: u64 = 8_000;
/// The default of `once-retention`.
const RETENTION_MS: u64 = 86_400_000;

#[derive(Clone)]
struct Event {
    token: u64,
    key: String,
    customer: usize,
    units: i64,
}

#[derive(Default)]
pub struct Meter {
    /// What each key has to hold for each customer. The total has only the first.
    ledger: BTreeMap<String, [i64; CUSTOMERS.len()]>,
    /// The events whose replies were lost.
    unanswered: Vec<Event>,
    /// The periods that have no invoice yet.
    open: Vec<String>,
    invoicing: Option<Call>,
}

fn period_at(now_ms: u64) -> String {
    format!("period:{}", now_ms / PERIOD_MS)
}

fn read(keys: &mut Keys<'_>, key: KeyRef<'_>) -> [i64; CUSTOMERS.len()] {
    if key.name == TOTAL.as_bytes() {
        return [keys.string(key).ok().flatten().and_then(|it| parse_i64(&it)).unwrap_or(0), 0];
    }
    let usage = keys.hash(key).expect("a hash");
    CUSTOMERS
        .map(|it| usage.as_ref().and_then(|all| parse_i64(&all.get(it.as_bytes())?)).unwrap_or(0))
}

impl Event {
    /// Runs INCRBY or HINCRBY, and returns what it has done.
    fn count(&self, keys: &mut Keys<'_>, key: KeyRef<'_>) -> Increment {
        if self.key == TOTAL {
            keys.add(key, self.units).expect("a counter");
            keys.history().record_increment(key, self.units);
            return Increment::String(self.units);
        }
        let field = CUSTOMERS[self.customer].as_bytes();
        keys.edit_hash(key, Missing::Create, |hash| hash.add(field, self.units)).expect("a hash");
        Increment::Field(Name::from_slice(field), self.units)
    }

    /// Sends the event to any node, with ONCE if the meter retries.
    fn send(&self, scenario: &mut Scenario) -> Result<(), String> {
        let (node, token) = (scenario.any_node(), &self.token.to_le_bytes());
        let (node, key) = (scenario.route(node, &self.key)?, KeyRef::new(0, self.key.as_bytes()));
        let tokens = once_tokens::to_lock(token).into_iter().filter(|_| scenario.features.retries);
        let held: Vec<_> = tokens.chain([key]).collect();
        let has_run = scenario.world.with_keyspace(node, |keyspace, now_ms| {
            let mut keys = keyspace.open(&held[..], Mode::Exclusive, now_ms);
            if !scenario.features.retries {
                self.count(&mut keys, key);
            } else if keys.tokens().find(token).is_empty() {
                let count = Counted::new(key, self.count(&mut keys, key));
                let record = TokenRecord::new(b"", 0, Protocol::Resp2, Vec::new());
                keys.tokens().add(token, record, Some(count), now_ms + RETENTION_MS);
            } else {
                return false;
            }
            true
        });
        let Event { token, customer, units, .. } = self;
        let text = format!("event {token} adds {units} for {customer}: {has_run}");
        scenario.transcribe(node, &self.key, &text);
        Ok(())
    }
}

impl Meter {
    fn new_event(&mut self, scenario: &mut Scenario) -> Event {
        let (now_ms, random) = (scenario.now_ms(), &mut scenario.random);
        let (key, customer) = match random.chance(400) {
            true => (TOTAL.to_owned(), 0),
            false => (period_at(now_ms), random.index(CUSTOMERS.len())),
        };
        if key != TOTAL && !self.ledger.contains_key(&key) {
            self.open.push(key.clone());
        }
        let units = random.pick(&[1, 5, 9]);
        self.ledger.entry(key.clone()).or_default()[customer] += units;
        Event { token: now_ms, key, customer, units }
    }

    /// Reads the oldest period with SYNCED once all its events are answered, and deletes some.
    fn invoice(&mut self, scenario: &mut Scenario) -> Result<(), String> {
        let Some(key) = self.open.first().cloned() else { return Ok(()) };
        let Some(call) = self.invoicing.take() else {
            let is_over =
                key != period_at(scenario.now_ms()) || scenario.now_ms() >= scenario.end_ms;
            let node = scenario.any_node();
            if is_over && self.unanswered.iter().all(|event| event.key != key) {
                let node = scenario.executor(node, &key);
                self.invoicing = node.and_then(|it| Call::begin(&mut scenario.world, it, &key));
            }
            return Ok(());
        };
        match call.progress(&scenario.world) {
            Progress::Waiting => self.invoicing = Some(call),
            Progress::Passed if scenario.shunned != Some(call.node) => {
                self.check(scenario, call.node, &key)?;
                self.open.remove(0);
                if scenario.random.chance(500) {
                    scenario.world.with_key(call.node, &key, |keys, key| keys.delete(key));
                    scenario.transcribe(call.node, &key, "Del");
                    self.ledger.insert(key, [0; CUSTOMERS.len()]);
                }
            }
            Progress::Passed | Progress::Failed => {}
        }
        Ok(())
    }

    fn check(&self, scenario: &mut Scenario, node: NodeIndex, key: &str) -> Result<(), String> {
        let (shown, owed) = (scenario.world.with_key(node, key, read), self.ledger[key]);
        scenario.transcribe(node, key, &format!("Read = {shown:?}"));
        scenario.demand(shown == owed, key, &format!("has {shown:?}, and the ledger {owed:?}"))
    }
}

impl User for Meter {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        let is_day = scenario.now_ms() < scenario.end_ms;
        let mut events = std::mem::take(&mut self.unanswered);
        events.extend(is_day.then(|| self.new_event(scenario)));
        for event in events {
            // A client may repeat an event before the first node has told the others.
            for _ in 0..1 + usize::from(scenario.features.retries && scenario.random.chance(100)) {
                event.send(scenario)?;
            }
            if scenario.features.retries && scenario.random.chance(200) {
                self.unanswered.push(event);
            }
        }
        self.invoice(scenario)?;
        let has_work = is_day || !self.open.is_empty() || !self.unanswered.is_empty();
        Ok(has_work.then(|| scenario.now_ms() + scenario.random.between(1, 500)))
    }

    fn audit(&self, scenario: &mut Scenario, node: NodeIndex) -> Result<(), String> {
        for key in self.ledger.keys() {
            let node = scenario.route(node, key)?;
            self.check(scenario, node, key)?;
            if key == TOTAL && scenario.features.records {
                let days = history(&scenario.world, node, key, Aggregation::Sum, Resolution::Day);
                let sum: i64 = days.iter().map(|(_, sum)| sum).sum();
                scenario.demand(
                    sum == self.ledger[key][0],
                    key,
                    &format!("has recorded {days:?}"),
                )?;
            }
        }
        Ok(())
    }
}
