//! A later primary returns the elements of a blocking pop whose reply was missed, and never one
//! that a client has got (Q7). Node 0 is the deposed primary.

use crate::support::drains::Drains;
use crate::support::mesh::Mesh;
use headcount_config::Config;
use headcount_store::{
    DrainExtent, End, KeyRef, Keys, ListEdit, Missing, Mode, POP_RECORD_MS, PopSource,
    ReclaimedPop, Scope, ServedTenure, Side,
};

const TICKET: u64 = 7;

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"jobs")
}

impl Mesh {
    /// Lets node 0 fill the list and serve it.
    fn with_jobs(fill: impl FnOnce(&mut Keys<'_>)) -> Mesh {
        let mut mesh = Mesh::new();
        mesh.begin_tenure(0);
        fill(&mut mesh.nodes[0].open(key(), Mode::Exclusive, mesh.now_ms));
        mesh.spread();
        mesh
    }

    fn begin_tenure(&mut self, node: usize) {
        let mut config = Config::default();
        config.apply("primary-prefix", &["*"]).expect("a directive");
        self.now_ms += 1_000;
        let first_stamp = self.nodes[node].stamp(self.now_ms);
        let tenure = ServedTenure { first_stamp, is_in_doubt: true, has_quorum: true };
        self.nodes[node].quorum_keys.serve(&config.one_address.levels, tenure);
    }

    fn pop_jobs(&self, node: usize, end: End, count: usize, ticket: Option<u64>) {
        let mut keys = self.nodes[node].open(key(), Mode::Exclusive, self.now_ms);
        let mut claimant = keys.claims().claimant(key());
        claimant.ticket = ticket;
        let popped = keys.edit_list(key(), Missing::Skip, |list| {
            (0..count).map_while(|_| list.pop_claimed(end, &claimant)).count()
        });
        assert_eq!(popped, Ok(Some(count)));
    }

    fn reclaim_pop(&self, node: usize, ticket: u64) -> Option<ReclaimedPop> {
        self.nodes[node].pop_records().reclaim(ticket, |_| true, |_| true, self.now_ms)
    }

    /// The values that a node would return, joined.
    fn returned(&self, node: usize) -> String {
        let values =
            self.reclaim_pop(node, TICKET).into_iter().flat_map(|pop| pop.elements).flat_map(
                |element| match element.source {
                    PopSource::List { value, .. } => value,
                    PopSource::Sorted { .. } => panic!("no sorted set"),
                },
            );
        String::from_utf8(values.collect()).expect("letters")
    }

    /// Drains a node, and counts the members of its sets.
    fn drain_proofs(&self, node: usize) -> usize {
        let mut proofs = 0;
        self.nodes[node].drain_states(self.now_ms, &mut |it| {
            proofs += it.state.members::<()>(self.now_ms).map(|set| set.len()).sum::<usize>();
        });
        proofs
    }

    fn listed_jobs(&self, node: usize) -> String {
        let keys = self.nodes[node].open(key(), Mode::Exclusive, self.now_ms);
        let list = keys.list(key()).expect("a list");
        list.iter().flat_map(|it| it.iter()).map(String::from_utf8_lossy).collect()
    }
}

/// Writes `abcde` in each way in which an element can get its position.
fn five(keys: &mut Keys<'_>) {
    let edited = keys.edit_list(key(), Missing::Create, |list| {
        [b"c", b"x", b"e"].into_iter().for_each(|job| list.push(End::Right, job));
        list.push(End::Left, b"a");
        list.insert(0, Side::After, b"b");
        list.set(3, b"d");
    });
    assert_eq!(edited, Ok(Some(())));
}

#[test]
fn pops_share_a_record_only_within_a_drain() {
    let mut mesh = Mesh::with_jobs(five);
    let pop_and_join = |mesh: &Mesh, ticket| {
        mesh.pop_jobs(0, End::Left, 1, Some(ticket));
        mesh.nodes[0].pop_records().join(TICKET, ticket)
    };
    mesh.pop_jobs(0, End::Left, 2, Some(TICKET));
    assert!(pop_and_join(&mesh, TICKET + 1));
    mesh.spread();
    assert!(!pop_and_join(&mesh, TICKET + 2));
    mesh.spread();
    mesh.begin_tenure(1);
    assert_eq!(mesh.returned(1), "abc");
    let lengths = [1, 2].map(|it| mesh.reclaim_pop(1, TICKET + it).map(|pop| pop.elements.len()));
    assert_eq!(lengths, [Some(0), Some(1)]);
}

#[test]
fn only_what_the_successor_has_not_handed_out_returns() {
    for handed_out in 0..=5 {
        let mut mesh = Mesh::with_jobs(five);
        mesh.pop_jobs(0, End::Left, 5, Some(TICKET));
        mesh.begin_tenure(1);
        mesh.pop_jobs(1, End::Left, handed_out, None);
        mesh.spread();
        mesh.begin_tenure(2);
        assert_eq!([mesh.returned(2), mesh.returned(2)], [&"abcde"[handed_out..], ""]);
    }
}

#[test]
fn a_reclaimed_element_waits_until_the_successor_knows_whether_it_is_back() {
    for (is_back, expected) in [(true, ""), (false, "a")] {
        let mut mesh = Mesh::with_jobs(five);
        mesh.pop_jobs(0, End::Left, 1, Some(TICKET));
        let pops = Vec::from_iter(mesh.reclaim_pop(0, TICKET));
        mesh.spread();
        if is_back {
            assert_eq!(
                mesh.nodes[0].pop_records().return_popped(&pops, true, mesh.now_ms),
                Some(true)
            );
        }
        mesh.begin_tenure(1);
        let has_all_of = |node| node != mesh.nodes[0].me().node_id();
        let early = mesh.nodes[1].pop_records().reclaim(TICKET, |_| true, has_all_of, mesh.now_ms);
        assert!(early.is_none());
        mesh.spread();
        assert_eq!(mesh.returned(1), expected);
        assert_eq!(mesh.listed_jobs(1), if is_back { "abcde" } else { "bcde" });
    }
}

#[test]
fn a_former_primary_leaves_its_reclaimed_elements_to_the_successor() {
    let mut mesh = Mesh::with_jobs(five);
    mesh.pop_jobs(0, End::Left, 2, Some(TICKET));
    let pops = Vec::from_iter(mesh.reclaim_pop(0, TICKET));
    mesh.nodes[0].quorum_keys.clear();
    assert_eq!(mesh.nodes[0].pop_records().return_popped(&pops, true, mesh.now_ms), Some(false));
    mesh.spread();
    mesh.begin_tenure(1);
    assert_eq!([mesh.returned(1), mesh.listed_jobs(1)], ["ab", "cde"]);
}

#[test]
fn an_element_leaves_its_list_if_its_record_arrives_first() {
    let mut mesh = Mesh::with_jobs(five);
    mesh.pop_jobs(0, End::Left, 2, Some(TICKET));
    mesh.begin_tenure(1);
    mesh.nodes[0].drain_states(mesh.now_ms, &mut |it| {
        if it.db != 0 {
            mesh.nodes[1].merge_delta(it.db, it.name, it.state, mesh.now_ms);
        }
    });
    assert_eq!(
        [mesh.listed_jobs(1), mesh.returned(1), mesh.listed_jobs(1)],
        ["abcde", "ab", "cde"]
    );
}

#[test]
fn a_drain_beside_a_script_has_a_pop_with_its_record() {
    let mut mesh = Mesh::with_jobs(five);
    mesh.pop_jobs(0, End::Right, 1, Some(TICKET));
    let script = mesh.nodes[0].try_open(Scope::Script, Mode::Exclusive, mesh.now_ms);
    mesh.nodes[0].drain_extent(DrainExtent::BesideScript, mesh.now_ms, &mut |it| {
        mesh.nodes[1].merge_delta(it.db, it.name, it.state, mesh.now_ms);
    });
    drop(script);
    mesh.begin_tenure(1);
    assert_eq!([mesh.listed_jobs(1), mesh.returned(1)], ["abcd", "e"]);
}

#[test]
fn a_record_ends_with_its_delivery_or_after_an_hour() {
    for (is_delivered, later_ms, expected) in
        [(false, POP_RECORD_MS - 1, "a"), (false, POP_RECORD_MS + 1, ""), (true, 0, "")]
    {
        let mut mesh = Mesh::with_jobs(five);
        mesh.pop_jobs(0, End::Left, 1, Some(TICKET));
        mesh.spread();
        assert!(!is_delivered || mesh.nodes[0].pop_records().delete(&[TICKET], mesh.now_ms));
        mesh.now_ms += later_ms;
        assert_eq!(mesh.returned(0), expected);
    }
}

#[test]
fn the_proofs_of_a_long_backlog_are_bounded_and_return_nothing_twice() {
    const JOBS: usize = 150_000;
    let mut mesh = Mesh::with_jobs(|keys| {
        let push = |list: &mut ListEdit<'_>| (0..JOBS).for_each(|_| list.push(End::Right, b"x"));
        assert_eq!(keys.edit_list(key(), Missing::Create, push), Ok(Some(())));
    });
    mesh.pop_jobs(0, End::Right, 1, Some(TICKET));
    mesh.begin_tenure(1);
    mesh.pop_jobs(1, End::Left, JOBS, None);
    assert!((1..JOBS * 3 / 4).contains(&mesh.drain_proofs(1)));
    mesh.drain(0);
    mesh.deliver(0, 1, usize::MAX);
    assert_eq!(mesh.returned(1), "");
}

#[test]
fn the_proofs_of_many_keys_are_bounded_and_return_nothing_twice() {
    const KEYS: usize = 130_000;
    let mut mesh = Mesh::with_jobs(five);
    mesh.pop_jobs(0, End::Left, 1, Some(TICKET));
    mesh.begin_tenure(1);
    for name in (0..KEYS).map(|number| number.to_string()).chain(["jobs".to_owned()]) {
        let key = KeyRef::new(0, name.as_bytes());
        let mut keys = mesh.nodes[1].open(key, Mode::Exclusive, mesh.now_ms);
        assert_eq!(
            keys.edit_list(key, Missing::Create, |it| it.push(End::Left, b"x")),
            Ok(Some(()))
        );
        assert!(keys.delete(key));
    }
    assert!((1..KEYS * 9 / 10).contains(&mesh.drain_proofs(1)));
    mesh.drain(0);
    mesh.deliver(0, 1, usize::MAX);
    assert_eq!(mesh.returned(1), "");
}
