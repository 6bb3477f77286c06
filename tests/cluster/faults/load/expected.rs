//! The values that must be there according to the replies that clients received.

use std::collections::{BTreeMap, BTreeSet};

use redis::Connection;

use crate::clients::{ask, members};

/// The set in which each client has its own members.
pub const SHARED_SET: &str = "online";

/// The combined effect of acknowledged commands.
#[derive(Clone, Debug, Default)]
pub struct Expected {
    /// The sums added to counters that all clients increment and none deletes, in quarters.
    pub sums: BTreeMap<String, i64>,
    /// Whether a member is in [`SHARED_SET`]. Only one client adds and removes each member.
    pub members: BTreeMap<String, bool>,
    /// The values of keys that only one client writes.
    pub own: BTreeMap<String, Option<i64>>,
    /// All values that were SET on registers that all clients write.
    pub registers: BTreeMap<String, BTreeSet<String>>,
}

impl Expected {
    /// Adds the results of another client, or later ones of the same client.
    pub fn add(&mut self, more: Expected) {
        for (key, sum) in more.sums {
            *self.sums.entry(key).or_default() += sum;
        }
        self.members.extend(more.members);
        self.own.extend(more.own);
        for (key, values) in more.registers {
            self.registers.entry(key).or_default().extend(values);
        }
    }

    /// Checks the values on a node.
    pub fn check(&self, node: &mut Connection) {
        for (key, sum) in &self.sums {
            // Quarters are exact in binary, so there is no rounding.
            assert_eq!(ask::<f64>(node, &format!("GET {key}")) * 4.0, *sum as f64, "{key}");
        }
        for (key, value) in &self.own {
            assert_eq!(ask::<Option<i64>>(node, &format!("GET {key}")), *value, "{key}");
        }
        let expected: Vec<_> =
            self.members.iter().filter(|(_, is_in)| **is_in).map(|(name, _)| name).collect();
        let found = members(node, SHARED_SET);
        assert!(found.iter().eq(expected.iter().copied()), "{found:?}\ninstead of {expected:?}");
        assert_eq!(ask::<usize>(node, &format!("SCARD {SHARED_SET}")), expected.len());
        for (key, values) in &self.registers {
            let value: String = ask(node, &format!("GET {key}"));
            assert!(values.contains(&value), "{key}: nobody has SET {value}");
        }
    }
}
