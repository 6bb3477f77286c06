//! Clusters that span regions: they send little, go round a broken link, and fetch their data once.

mod cluster;

use crate::simulator::profiles::{REGIONS, REGIONS_AND_MOVES};
use crate::simulator::runner::explore;
use cluster::Regions;
use headcount_base::number::parse_i64;
use headcount_crdt::{Deadline, MemberDeadline};
use headcount_replication::Copies;
use headcount_store::Missing;

const THREE: [usize; 3] = [0, 1, 2];
const NINE: [usize; 9] = [0, 1, 2, 0, 1, 2, 0, 1, 2];

#[test]
fn all_nodes_end_with_the_right_data() {
    explore("regions", &REGIONS);
}

#[test]
fn keys_move_between_groups_that_span_regions() {
    explore("regions and moves", &REGIONS_AND_MOVES);
}

fn count(world: &mut Regions, node: usize) {
    let name = format!("views:{}", world.random.below(1_000));
    world.with_key(node, &name, |keys, key| keys.add(key, 1).expect("a counter"));
}

fn renew(world: &Regions, node: usize, user: u64, for_ms: u64) {
    let deadline = MemberDeadline::Set(Some(world.now(node).wall_ms.get() + for_ms));
    let member = format!("user:{user}");
    world.with_key(node, "online", |keys, key| {
        let added =
            keys.edit_set(key, Missing::Create, |it| it.insert(member.as_bytes(), deadline));
        added.expect("a set");
    });
}

fn heartbeat(world: &mut Regions, node: usize) {
    let user = world.random.below(5_000);
    renew(world, node, user, 60_000);
}

/// Writes the time on one node, and returns how old the one is that another shows.
fn lag_ms(world: &Regions, from: usize, to: usize) -> u64 {
    let name = format!("clock:{from}");
    world.with_key(from, &name, |keys, key| {
        keys.set_string(key, world.now_ms.to_string().as_bytes(), Deadline::Clear);
    });
    let shown = world.with_key(to, &name, |keys, key| parse_i64(&keys.string(key).ok()??));
    world.now_ms - shown.unwrap_or(0) as u64
}

/// The greatest lag between two nodes, in either direction, during some time.
fn worst_lag_ms(world: &mut Regions, [one, other]: [usize; 2], for_ms: u64) -> u64 {
    let mut worst_ms = 0;
    world.run_with(for_ms, |world| {
        if world.now_ms.is_multiple_of(10) {
            worst_ms = worst_ms.max(lag_ms(world, one, other)).max(lag_ms(world, other, one));
        }
    });
    worst_ms
}

/// The IP bytes between regions for each of 2,000 writes a second, once all keys are in use.
fn bytes_per_write(regions: &[usize], write: fn(&mut Regions, usize)) -> usize {
    let mut world = Regions::form(1, regions, true);
    for node in 0..regions.len() {
        (0..4_000).for_each(|_| write(&mut world, node));
    }
    let load = |world: &mut Regions| {
        (0..2).for_each(|it| write(world, (2 * world.now_ms as usize + it) % regions.len()));
    };
    world.run_with(2_000, load);
    world.take_bytes_into();
    world.run_with(2_000, load);
    world.take_bytes_into().iter().sum::<usize>() / 4_000
}

/// Redis with a replica in each far region takes 75 bytes for an INCR, and 119 for a ZADD.
#[test]
fn writes_take_few_bytes_between_regions() {
    let of = |regions| [count, heartbeat].map(|write| bytes_per_write(regions, write));
    let (three, nine) = (of(&THREE), of(&NINE));
    assert!(three[0] < 75 && three[1] < 119, "{three:?}");
    assert!(nine[0] <= 550 && nine[1] <= 250, "{nine:?}");
}

/// Returns the time until a node's writes so far are confirmed by so many other regions.
fn confirmed_after_ms(world: &mut Regions, node: usize, regions: usize) -> u64 {
    let progress = world.process(node).engine.handles().progress;
    let (drain, began_ms) = (progress.ticket(), world.now_ms);
    progress.note_awaited();
    while progress.confirmed_by(drain, Copies::Regions) < regions {
        world.pass(1);
        assert!(world.now_ms < began_ms + 5_000, "no confirmation");
    }
    world.now_ms - began_ms
}

#[test]
fn a_bundle_delays_a_write_by_50_ms_at_most_and_wait_not_at_all() {
    let mut world = Regions::form(1, &[0, 1, 2, 0, 1], true);
    worst_lag_ms(&mut world, [0, 2], 1_000);
    assert!((120..=120 + 50 + 20).contains(&worst_lag_ms(&mut world, [0, 2], 3_000)));
    for (regions, trip_ms) in [(1, 80), (2, 240), (1, 80)] {
        worst_lag_ms(&mut world, [0, 2], 77);
        count(&mut world, 0);
        let took_ms = confirmed_after_ms(&mut world, 0, regions);
        assert!((trip_ms..trip_ms + 15).contains(&took_ms), "{regions} regions: {took_ms} ms");
    }
}

#[test]
fn nobody_leaves_and_writes_arrive_within_a_second_when_a_link_breaks() {
    for (seed, regions, has_labels) in [(1, &THREE[..], true), (2, &THREE, false), (3, &NINE, true)]
    {
        let mut world = Regions::form(seed, regions, has_labels);
        let load = |world: &mut Regions| {
            if world.now_ms.is_multiple_of(50) {
                let user = world.now_ms / 50 % 100;
                renew(world, user as usize % regions.len(), user, 10_000);
                lag_ms(world, 0, 2);
                lag_ms(world, 2, 0);
            }
        };
        world.run_with(6_000 + 170 * seed, load);
        world.cut(0, 2);
        let broken_ms = world.now_ms;
        world.run_with(16_000, |world| {
            load(world);
            for (from, to) in [(0, 2), (2, 0)].into_iter().filter(|_| world.now_ms % 50 == 0) {
                let online = world.with_key(to, "online", |keys, key| {
                    keys.set(key).expect("a set").map(|set| set.iter().count())
                });
                assert_eq!(online, Some(100), "seed {seed}");
                let (lag_ms, since_ms) = (lag_ms(world, from, to), world.now_ms - broken_ms);
                assert!(lag_ms < 1_000 || since_ms < 4_000, "{lag_ms} ms after {since_ms} ms");
            }
        });
        assert_eq!(world.relay(0, 2).map(|relay| regions[relay]), Some(1));
        count(&mut world, 0);
        assert!(!has_labels || confirmed_after_ms(&mut world, 0, 2) < 300);

        world.heal();
        assert!(worst_lag_ms(&mut world, [0, 2], 4_000) < 1_000);
        assert_eq!([world.relay(0, 2), world.relay(2, 0)], [None; 2]);
        let handshakes = world.statistics.handshakes;
        world.pass(10_000);
        assert_eq!(world.statistics.handshakes, handshakes, "the connections stay as they are");
    }
}

#[test]
fn another_member_takes_over_when_the_relay_ends() {
    let mut world = Regions::form(1, &[0, 1, 2, 1], true);
    world.cut(0, 2);
    world.pass(6_000);
    let relay = world.relay(0, 2).expect("a tunnel");
    world.kill(relay);
    world.pass(2_500);
    assert_eq!([world.relay(0, 2), world.relay(2, 0)], [Some(4 - relay); 2]);
}

#[test]
fn a_node_that_starts_behind_a_broken_link_is_reached() {
    let mut world = Regions::form(1, &[1, 0], true);
    world.cut(0, 2);
    let new = world.add(2);
    world.pass(8_000);
    worst_lag_ms(&mut world, [1, new], 1_000);
    assert!(world.serves(new) && worst_lag_ms(&mut world, [1, new], 2_000) < 300);
}

#[test]
fn a_node_that_is_down_or_restarts_gets_no_tunnel() {
    let mut world = Regions::form(1, &[0, 1, 2, 2], true);
    world.kill(2);
    world.pass(3_000);
    let asked = world.statistics.tunnels_asked;
    world.pass(20_000);
    assert_eq!(world.statistics.tunnels_asked, asked);
    world.start(2);
    world.run_with(5_000, |world| assert!((0..4).all(|node| world.relay(node, 2).is_none())));
    assert!(world.serves(2));
}

#[test]
fn a_far_connection_outlasts_a_stall_of_three_seconds() {
    let mut world = Regions::form(1, &[0, 2], true);
    let handshakes = world.statistics.handshakes;
    world.cut(0, 2);
    world.pass(3_000);
    world.heal();
    world.pass(3_000);
    assert_eq!(world.statistics.handshakes, handshakes);
}

/// Starts nodes in these regions, and gives them 3,000 keys.
fn with_data(seed: u64, regions: &[usize]) -> Regions {
    let mut world = Regions::form(seed, regions, true);
    for key in 0..3_000 {
        let value = Vec::from_iter((0..25).flat_map(|_| world.random.next().to_le_bytes()));
        world
            .with_key(0, &key.to_string(), |keys, it| keys.set_string(it, &value, Deadline::Clear));
    }
    world.pass(2_000);
    world
}

/// Returns the bytes that enter a region when empty nodes start in it at these intervals.
fn fetched_bytes(seed: u64, old: &[usize], pauses_ms: &[u64]) -> usize {
    let mut world = with_data(seed, old);
    world.take_bytes_into();
    for pause_ms in pauses_ms {
        world.add(2);
        world.pass(*pause_ms);
    }
    let (new, began_ms) = (old.len()..old.len() + pauses_ms.len(), world.now_ms);
    let is_last = |world: &Regions, node| {
        world.with_key(node, "2999", |keys, it| keys.exists(it).expect("a key"))
    };
    while !new.clone().all(|node| world.serves(node)) {
        world.pass(1);
        assert!(new.clone().all(|node| !world.serves(node) || is_last(&world, node)));
        assert!(world.now_ms < began_ms + 10_000, "seed {seed}: the nodes do not serve");
    }
    world.pass(3_000);
    world.take_bytes_into()[2]
}

#[test]
fn one_copy_of_the_data_enters_a_region() {
    let copy = fetched_bytes(0, &[0, 1], &[0]);
    for (seed, pauses_ms) in (1..).zip([[0, 0, 0], [0, 0, 0], [100, 700, 0], [1_500, 10, 0]]) {
        let bytes = fetched_bytes(seed, &[0, 1], &pauses_ms);
        assert!(bytes < copy + copy / 4, "seed {seed}: {bytes} bytes, and {copy} for one node");
    }
    let bytes = fetched_bytes(5, &[0, 1, 2], &[0, 0]);
    assert!(bytes < copy / 4, "{bytes} bytes although a node of the region has the data");
}

#[test]
fn new_nodes_of_a_region_that_is_cut_off_do_not_take_a_part_of_the_data_for_all() {
    let mut world = with_data(1, &[0, 1]);
    let new = [2; 3].map(|region| world.add(region));
    while new.iter().all(|node| world.status(*node).keys_pulled == 0) {
        world.pass(1);
    }
    [0, 1].into_iter().for_each(|region| world.cut(region, 2));
    world.run_with(25_000, |world| assert!(new.iter().all(|node| !world.serves(*node))));
    world.heal();
    world.pass(8_000);
    assert!(new.iter().all(|node| world.serves(*node)));
}

/// Otherwise an EXPIRE that overtakes its key meanwhile would leave that key for ever.
#[test]
fn the_offers_of_deadlines_stay_in_use_while_a_far_node_joins() {
    let mut world = Regions::form(1, &[0, 1], true);
    let new = world.add(2);
    world.run_with(4_000, |world| {
        assert!((0..new).all(|node| world.process(node).keyspace.stamps_deadlines()));
    });
    assert!(world.serves(new));
}
