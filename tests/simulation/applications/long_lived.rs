//! Fields, members and limits that are written once. Those with an hour to live outlast any fault,
//! and the others are gone in the end.

use super::scenario::{Scenario, User};
use headcount_base::limit::LimitRequest;
use headcount_store::{AccessError, KeyRef, Keys, MemberDeadline, Missing};

const TTLS_MS: [u64; 3] = [2_000, 15_000, 3_600_000];

/// A key, how to add an element with a time to live to it, and how to count its elements.
struct Holder {
    key: &'static str,
    add: fn(&mut Keys<'_>, KeyRef<'_>, u64) -> Result<(), AccessError>,
    count: fn(&mut Keys<'_>, KeyRef<'_>) -> Result<usize, AccessError>,
}

const HOLDERS: [Holder; 3] = [
    Holder {
        key: "carts",
        add: |keys, key, ttl_ms| {
            let (name, deadline) = member(keys, ttl_ms);
            keys.edit_hash(key, Missing::Create, |it| it.set(&name, b"x", deadline)).map(drop)
        },
        count: |keys, key| Ok(keys.hash(key)?.map_or(0, |hash| hash.len())),
    },
    Holder {
        key: "visitors",
        add: |keys, key, ttl_ms| {
            let (name, deadline) = member(keys, ttl_ms);
            keys.edit_set(key, Missing::Create, |it| it.insert(&name, deadline)).map(drop)
        },
        count: |keys, key| Ok(keys.set(key)?.map_or(0, |set| set.len())),
    },
    Holder {
        key: "quota",
        add: |keys, key, period_ms| {
            let request = LimitRequest { max: 10, period_ms, amount: 1, is_forced: false };
            let usage = keys.limit_usage(key, None)?;
            keys.take_from_limit(key, &request, None, &usage).map(drop)
        },
        count: |keys, key| Ok(keys.limit_usage(key, None)?.others as usize),
    },
];

fn member(keys: &Keys<'_>, ttl_ms: u64) -> ([u8; 8], MemberDeadline) {
    (ttl_ms.to_le_bytes(), MemberDeadline::Set(Some(keys.now_ms() + ttl_ms)))
}

pub struct LongLived;

impl User for LongLived {
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String> {
        for Holder { key, add, .. } in HOLDERS {
            for (node, ttl_ms) in TTLS_MS.into_iter().enumerate() {
                assert_eq!(scenario.run(node, key, |keys, key| add(keys, key, ttl_ms))?, Ok(()));
            }
        }
        Ok(None)
    }

    fn audit(&self, scenario: &mut Scenario, node: usize) -> Result<(), String> {
        HOLDERS.iter().try_for_each(|it| match scenario.run(node, it.key, it.count)? {
            Ok(1) => Ok(()),
            other => Err(format!("{} has {other:?} elements on node {node}, not one", it.key)),
        })
    }
}
