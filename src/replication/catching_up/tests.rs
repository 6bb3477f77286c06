//! Catching up alone, with peers that a test sets by hand.

use super::*;
use crate::facts::Fixture;
use crate::wire::{Notice, Service};

/// The time after which a node without data begins to serve clients.
fn serves_after_ms(around: &Fixture) -> Option<u64> {
    let mut part = CatchingUp::new(Fixture::at(0));
    (0..=60_000).step_by(100).find(|ms| {
        part.review(around.facts(), Fixture::at(*ms));
        part.is_serving()
    })
}

#[test]
fn a_node_without_addresses_serves_at_once() {
    assert_eq!(serves_after_ms(&Fixture::new(1)), Some(0));
}

#[test]
fn a_node_waits_for_an_absent_member_but_not_for_ever() {
    let mut around = Fixture::new(1);
    around.add_member(2);
    assert!(serves_after_ms(&around).is_some_and(|ms| (1_000..=10_000).contains(&ms)));
}

#[test]
fn a_node_that_has_stopped_serving_waits_for_its_release() {
    let (around, mut part) = (Fixture::new(1), CatchingUp::new(Fixture::at(0)));
    part.stop_serving(Fixture::at(0));
    part.review(around.facts(), Fixture::at(60_000));
    assert!(!part.readiness().is_ready());
    part.release();
    assert!(part.readiness().is_ready());
}

#[test]
fn only_a_node_that_is_cut_off_counts_absent_members_as_writers() {
    let (mut around, part) = (Fixture::new(1), CatchingUp::new(Fixture::at(0)));
    around.add_member(2);
    around.add_member(3);
    let now = Fixture::at(9_000);
    assert_eq!(part.data_age_ms(around.facts(), now), 9_000);

    let mut around = Fixture::new(1);
    around.add_member(2);
    around.connect(3, Notice { service: Service::Since(1), ..Notice::default() }, now);
    let of_connected =
        around.peers.values().last().map(|it| part.data_age_of(around.facts(), it, now));
    assert_eq!(Some(part.data_age_ms(around.facts(), now)), of_connected);
}
