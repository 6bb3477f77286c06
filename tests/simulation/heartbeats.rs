//! A heartbeat on one side of a partition keeps its session alive there, and everywhere once the
//! partition has ended. A session without heartbeats expires on all nodes at its deadline, to the
//! millisecond, partition or not.

use crate::simulator::keys::key_id_of;
use crate::simulator::plan::{Action, Command, Fault, MemberTtl, NodeIndex, Plan, Setting, Step};
use crate::simulator::profile::Profile;
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;

/// Indexes of `text:0`, which is a session of its own, and of `set:0`, which has one member per
/// session. Both are in database 0.
const SESSION: usize = 5;
const ONLINE: usize = 7;
const BEATING: u8 = 0b01;
const BOTH: u8 = 0b11;

const BORN_MS: u64 = 200;
const TTL_MS: u64 = 3_000;
const BEATS_MS: u64 = 1_500;
const BEAT_TTL_MS: u64 = 4_000;
const HEALED_MS: u64 = 4_200;

/// Node 0 is separated from nodes 1 and 2 once all nodes know both sessions. Then node 1 gets a
/// heartbeat for one of them.
fn plan(seed: u64) -> Plan {
    let mut setting: Setting = Profile::ALL.plan(seed).setting;
    (setting.nodes, setting.skew_ms, setting.start_ms) = (3, vec![0; 5], vec![0; 5]);
    (setting.delay_ms, setting.tick_ms) = ((1, 20), 20);
    (setting.window_bytes, setting.buffer_bytes, setting.durable) = (100_000, 100_000, false);
    let command = |at_ms, node, command| Step { at_ms, action: Action::Command(node, command) };
    let fault = |at_ms, fault| Step { at_ms, action: Action::Fault(fault) };
    let (session, online) = (key_id_of(0, SESSION), key_id_of(0, ONLINE));
    let insert = |members, in_ms| Command::Insert {
        key_id: online,
        members,
        ends: MemberTtl::In(Some(in_ms)),
    };
    let steps = vec![
        command(BORN_MS, 0, Command::Append { key_id: session }),
        command(BORN_MS, 0, Command::Expire { key_id: session, in_ms: Some(TTL_MS) }),
        command(BORN_MS, 0, insert(BOTH, TTL_MS)),
        fault(1_200, Fault::Split { side: 0b001 }),
        command(BEATS_MS, 1, Command::Expire { key_id: session, in_ms: Some(BEAT_TTL_MS) }),
        command(BEATS_MS, 1, insert(BEATING, BEAT_TTL_MS)),
        fault(HEALED_MS, Fault::Heal),
    ];
    Plan { seed, setting, steps }
}

/// Runs until `at_ms` and checks what a node shows: whether the session exists, and which members
/// are online.
fn expect(world: &mut World, at_ms: u64, node: NodeIndex, session: bool, online: u8) {
    world.run_until(at_ms).expect("no promise is broken");
    let seen = |key_id| format!("{:?}", world.view(node, key_id).expect("it can be read"));
    let (text, members) = (seen(key_id_of(0, SESSION)), seen(key_id_of(0, ONLINE)));
    let context = format!("seed {}, node {node} at {at_ms} ms: {text}, {members}", world.plan.seed);
    assert_eq!(text != "nothing", session, "{context}");
    let is_in = |member: u8| members.contains(&format!("{member}: "));
    assert_eq!([is_in(0), is_in(1)], [online & 1 != 0, online & 2 != 0], "{context}");
}

#[test]
fn a_heartbeat_counts_on_the_side_that_heard_it_and_after_the_cut_everywhere() {
    fix_hash_seed();
    for seed in 0..20 {
        let plan = plan(seed);
        let mut world = World::new(&plan, false);
        let (expires_at_ms, beat_ends_ms) = (BORN_MS + TTL_MS, BEATS_MS + BEAT_TTL_MS);
        for node in 0..3 {
            expect(&mut world, expires_at_ms - 1, node, true, BOTH);
        }
        expect(&mut world, expires_at_ms, 0, false, 0);
        for node in 1..3 {
            expect(&mut world, expires_at_ms, node, true, BEATING);
        }
        for node in 0..3 {
            expect(&mut world, beat_ends_ms - 1, node, true, BEATING);
        }
        for node in 0..3 {
            expect(&mut world, beat_ends_ms, node, false, 0);
        }
        world.finish().expect("all agree, and nothing waits");
    }
}
