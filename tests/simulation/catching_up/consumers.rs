//! A consumer group reads on a node that catches up.

use super::data::Shape;
use super::run::{Run, VICTIM};
use super::{SMALL_WINDOW, conditions};
use headcount_crdt::{GroupProgress, PartName};
use headcount_store::Missing;
use headcount_testkit::life::Fault;

const GROUP: &[u8] = b"billing";

fn add_entry(run: &mut Run) {
    let added = run.cluster.with_key(0, "usage", |keys, key| {
        let (ids, now_ms) = (keys.entry_ids(), keys.now_ms());
        keys.edit_stream(key, Missing::Create, |stream| {
            if !stream.view().all().has_group(GROUP) {
                stream.put(PartName::Group { group: GROUP }, &GroupProgress::default().to_body());
            }
            let id = ids.next(stream.view().last_id(), now_ms).expect("an id");
            stream.add_entry(id, b"a request", ids);
        })
    });
    assert_eq!(added, Some(Ok(Some(()))));
}

/// The number of entries that the node has, and of those that a consumer would get there.
fn entries(run: &mut Run) -> (usize, usize) {
    let counts = run.cluster.with_key(VICTIM, "usage", |keys, key| {
        let stream = keys.stream(key).ok()??;
        Some((stream.length(), stream.all().group(GROUP)?.deliverable(keys.gap_cycle()).count()))
    });
    counts.flatten().expect("a stream with a group")
}

#[test]
fn a_group_waits_for_missed_entries_however_long_the_catch_up_takes() {
    let mut run = Run::start(Shape::Sessions, 100, conditions(SMALL_WINDOW));
    (0..600).for_each(|_| add_entry(&mut run));
    run.rest(5_000);
    run.fault(Fault::Cut);
    add_entry(&mut run);
    (run.items, run.writers) = (100_000, 1);
    (0..200).for_each(|_| _ = (run.change(15), run.work(100)));
    run.fault(Fault::Heal);
    run.rest(2_000);
    add_entry(&mut run);
    run.rest(1_000);
    run.fault(Fault::Cut);
    run.rest(90_000);
    assert_eq!(entries(&mut run), (601, 600), "the last entry would make the group skip one");
    run.fault(Fault::Heal);
    run.until("all entries are delivered", |run| entries(run) == (602, 602));
}
