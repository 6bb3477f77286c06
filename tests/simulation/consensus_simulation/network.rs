//! The simulated network: messages are late, reordered, duplicated and lost.

use crate::consensus_simulation::plan::{NodeIndex, Setting};
use crate::random::Random;
use headcount_paxos::envelope::Envelope;
use headcount_paxos::wire::decode_envelope;
use std::collections::{BTreeMap, BTreeSet};

pub struct Flight {
    pub from: NodeIndex,
    pub to: NodeIndex,
    pub envelope: Vec<u8>,
}

pub struct Network {
    flights: BTreeMap<(u64, u64), Flight>,
    sent: u64,
    pub cuts: BTreeSet<(NodeIndex, NodeIndex)>,
    delay_ms: u64,
    lost_permille: u32,
    doubled_permille: u32,
    random: Random,
}

impl Network {
    pub fn new(setting: &Setting, random: Random) -> Network {
        Network {
            flights: BTreeMap::new(),
            sent: 0,
            cuts: BTreeSet::new(),
            delay_ms: setting.delay_ms,
            lost_permille: setting.lost_permille,
            doubled_permille: setting.doubled_permille,
            random,
        }
    }

    /// From now on every message arrives exactly once.
    pub fn repair(&mut self) {
        self.cuts.clear();
        (self.lost_permille, self.doubled_permille) = (0, 0);
    }

    pub fn send(&mut self, from: NodeIndex, to: NodeIndex, envelope: &[u8], now_ms: u64) {
        // Forwarded operations arrive at most once, because connections number their frames.
        let once = matches!(decode_envelope(envelope), Ok(Envelope::Forward { .. }));
        let copies = 1 + u64::from(!once && self.random.chance(self.doubled_permille));
        for _ in 0..copies {
            if self.random.chance(self.lost_permille) {
                continue;
            }
            // Most messages are fast, and a few are very late.
            let slowest =
                self.random.pick(&[1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 8]);
            let at_ms = now_ms + 1 + self.random.below(self.delay_ms * slowest);
            self.put(at_ms, Flight { from, to, envelope: envelope.to_vec() });
        }
    }

    fn put(&mut self, at_ms: u64, flight: Flight) {
        self.sent += 1;
        self.flights.insert((at_ms, self.sent), flight);
    }

    /// Takes the next message that has arrived.
    pub fn arrive(&mut self, now_ms: u64) -> Option<Flight> {
        while self.flights.first_key_value().is_some_and(|((at_ms, _), _)| *at_ms <= now_ms) {
            let (_, flight) = self.flights.pop_first()?;
            if !self.cuts.contains(&(flight.from, flight.to)) {
                return Some(flight);
            }
            // The connection breaks, or delivers the message later when the cut has ended.
            if self.random.chance(200) {
                let at_ms = now_ms + self.random.between(10, 1_000);
                self.put(at_ms, flight);
            }
        }
        None
    }
}
