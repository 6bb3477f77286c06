//! Measures how heartbeats to one set scale from one thread to two, within the process.

use super::Extent;
use super::support::{machine, median, profile, short, spread, table};
use super::tables::PIPELINE;
use headcount_base::Replica;
use headcount_crdt::MemberDeadline;
use headcount_store::{
    Author, ChangeHistory, DirectAccess, DirectKey, DrainExtent, DrainTarget, KeyRef, Keyspace,
    Missing, Mode,
};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::time::Instant;

const NOW_MS: u64 = 1_700_000_000_000;
const DEADLINE: MemberDeadline = MemberDeadline::Set(Some(NOW_MS + 3_600_000));
/// The number of heartbeats between two drains, which are not timed.
const STEP: usize = 32_768;

/// Returns the text of the results. They depend on where the host puts the two cores: two threads
/// are hardly faster than one while their cores share no cache.
pub fn measure(extent: Extent) -> String {
    let members: Vec<_> = super::names(extent.keys / 10);
    let keyspace =
        Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::Replicated, NOW_MS);
    members.iter().for_each(|member| add(&keyspace, member));
    let rows = [PIPELINE, 1].map(|pipeline| {
        let turn =
            |seed| [1, 2].map(|threads| time_ns(&keyspace, &members, (threads, pipeline), seed));
        let turns: Vec<_> = (0..9 * extent.rounds as u64).map(turn).collect();
        let of = |number: fn(&[f64; 2]) -> f64| turns.iter().map(number).collect::<Vec<_>>();
        vec![
            pipeline.to_string(),
            format!("{:.0}", median(&of(|it| it[0]))),
            format!("{:.0}", median(&of(|it| it[1]))),
            spread(&of(|it| it[0] / it[1])),
        ]
    });
    format!(
        "## Heartbeats side by side\n\n`cargo bench --bench maps`.  \n{}. Built with the profile `{}`.\n\nThreads renew random \
         members of one set of {}, in the store of a node with peers. Times are the elapsed ns for each heartbeat of all \
         threads, without drains: medians of {} turns.\n\n{}",
        machine::describe(),
        profile::own_profile(),
        short(members.len()),
        9 * extent.rounds,
        table(&["pipeline", "one thread", "two threads", "rate of two / one"], &rows)
    )
}

fn online() -> KeyRef<'static> {
    KeyRef::new(0, b"online")
}

fn add(keyspace: &Keyspace, member: &[u8]) {
    let mut keys = keyspace.open(online(), Mode::Exclusive, NOW_MS);
    keys.edit_set(online(), Missing::Create, |set| set.insert(member, DEADLINE)).expect("a set");
}

/// Returns the elapsed time of a heartbeat, while some threads share [`STEP`] of them.
fn time_ns(
    keyspace: &Keyspace,
    members: &[super::Name],
    (threads, pipeline): (usize, usize),
    seed: u64,
) -> f64 {
    let mut random = SmallRng::seed_from_u64(seed * 2 + threads as u64);
    let mut request = || (online(), members[random.random_range(0..members.len())]);
    let requests: Vec<_> = (0..STEP.min(4 * members.len())).map(|_| request()).collect();
    keyspace.drain(DrainTarget::Peers { now_ms: NOW_MS }, DrainExtent::Whole, &mut |_| ());
    let access = DirectAccess { author: Author::default(), will_write: true, now_ms: NOW_MS };
    let renew =
        |it: &super::Name, key: &mut DirectKey<'_>| key.add_members(&[it], DEADLINE).is_ok();
    let serve = |requests: &[(KeyRef<'_>, super::Name)]| {
        for group in requests.chunks(pipeline) {
            let done = keyspace.write_directly(access, group, |it| Some(it), renew);
            group[done..].iter().for_each(|(_, member)| add(keyspace, member));
        }
    };
    let start = Instant::now();
    std::thread::scope(|scope| {
        requests.chunks(requests.len() / threads).for_each(|own| _ = scope.spawn(|| serve(own)));
    });
    // The next reader ends the loan.
    drop(keyspace.open(online(), Mode::Exclusive, NOW_MS));
    start.elapsed().as_nanos() as f64 / requests.len() as f64
}
