//! Members that expire: what a renewal costs, and how races with their deadlines end.

use crate::store::deadlines::{key, open};
use crate::store::key_expiry::{drain, send};
use crate::support::mesh::{Mesh, START_MS};
use headcount_base::Stamp;
use headcount_store::{DrainTarget, Kind, MemberDeadline, MemberExpiry, Missing};

const ANN: &[u8] = b"ann";
const HOUR_MS: u64 = 3_600_000;

#[derive(Clone, Copy, Debug)]
enum Counted {
    Field,
    Decimal,
    Score,
}

/// Three nodes with one member. They hear of each other's writes only in [`Race::result`].
struct Race(Mesh, Counted);

fn races() -> [Race; 3] {
    [Counted::Field, Counted::Decimal, Counted::Score].map(|counted| Race(Mesh::new(), counted))
}

impl Race {
    fn value(&self, node: usize) -> Option<u32> {
        let keys = open(&self.0, node);
        if let Counted::Score = self.1 {
            return Some(keys.sorted(key()).expect("a sorted set")?.score(ANN)? as u32);
        }
        let hash = keys.hash(key()).expect("a hash")?;
        Some(String::from_utf8_lossy(&hash.get(ANN)?).parse().expect("a number"))
    }

    fn add(&mut self, node: usize, by: u32) -> &mut Race {
        let to = self.value(node).unwrap_or(0) + by;
        let (mut keys, create) = (open(&self.0, node), Missing::Create);
        let added = match self.1 {
            Counted::Field => keys.edit_hash(key(), create, |it| _ = it.add(ANN, by.into())),
            Counted::Decimal => {
                keys.edit_hash(key(), create, |it| _ = it.move_to(ANN, &to.to_string()))
            }
            Counted::Score => keys.edit_sorted(key(), create, |it| it.count_to(ANN, to.into())),
        };
        drop(keys);
        assert_eq!((added, self.value(node)), (Ok(Some(())), Some(to)));
        self.wait(1)
    }

    fn set(&mut self, node: usize, to: u32) -> &mut Race {
        let (create, clear) = (Missing::Create, MemberDeadline::Set(None));
        let set = match self.1 {
            Counted::Score => {
                open(&self.0, node).edit_sorted(key(), create, |it| it.write(ANN, to.into()))
            }
            _ => open(&self.0, node)
                .edit_hash(key(), create, |it| _ = it.set(ANN, to.to_string().as_bytes(), clear)),
        };
        assert_eq!(set, Ok(Some(())));
        self.wait(1)
    }

    /// HPEXPIRE, which removes the member if `ttl_ms` is 0.
    fn expire(&mut self, node: usize, ttl_ms: u64) -> &mut Race {
        let (mut keys, at_ms) = (open(&self.0, node), self.0.now_ms + ttl_ms);
        let kind = if let Counted::Score = self.1 { Kind::SortedSet } else { Kind::Hash };
        if keys.edit_deadlines(key(), |it| it.set_deadline(ANN, Some(at_ms)))
            != Ok(Some((kind, true)))
        {
            keys.offer_member_deadlines(key(), &[kind], &[ANN], at_ms);
        }
        drop(keys);
        self.wait(1)
    }

    fn wait(&mut self, ms: u64) -> &mut Race {
        self.0.now_ms += ms;
        self
    }

    /// Delivers all writes, and checks what every node then shows.
    #[track_caller]
    fn result(&mut self, expected: Option<u32>) -> &mut Race {
        self.0.spread();
        self.0.spread();
        assert_eq!([0, 1, 2].map(|node| self.value(node)), [expected; 3], "{:?}", self.1);
        self
    }
}

#[test]
fn an_increment_keeps_a_deadline_that_it_has_not_seen() {
    for mut race in races() {
        race.add(0, 1).result(Some(1)).expire(0, 1_000).add(0, 1).add(1, 1).result(Some(3));
        race.wait(1_000).result(None);
        race.add(0, 1).result(Some(1)).expire(0, 1_000).expire(0, 0).add(1, 5).result(Some(5));
        race.wait(1_000).result(None);
    }
}

#[test]
fn a_deadline_that_overtakes_its_member_applies_but_revives_nothing() {
    for mut race in races() {
        race.add(0, 1).expire(1, 1_000).result(Some(1)).wait(1_000).result(None);
        race.expire(2, HOUR_MS).result(None).expire(1, HOUR_MS).result(None);
        race.add(0, 7).result(Some(7)).wait(HOUR_MS).result(Some(7));
    }
}

/// A new primary takes the stamps of the nodes ahead of their clocks.
#[test]
fn a_deadline_that_overtakes_its_member_applies_while_stamps_are_ahead() {
    for mut race in races() {
        race.0.nodes[0].observe(Stamp::at_ms(START_MS + 1_000));
        race.add(0, 1).expire(1, 300).result(Some(1)).wait(300).result(None);
    }
}

#[test]
fn a_new_window_has_nothing_of_one_that_its_node_has_never_seen() {
    for mut race in races() {
        race.add(0, 100).expire(0, 1_000).wait(4_000).add(2, 1).expire(2, HOUR_MS).result(Some(1));
    }
}

#[test]
fn a_missed_deadline_ends_what_was_created_before_it_and_nothing_else() {
    for mut race in races() {
        race.add(0, 100).expire(0, 1_000).wait(4_000).add(2, 1);
        // The node that has the expired value gets the new one only merged with it.
        race.0.drain(0);
        race.0.deliver(0, 2, 1);
        race.result(Some(1)).expire(2, 1_000).wait(4_000).add(1, 1).result(None);
    }
}

#[test]
fn a_renewed_count_outlasts_each_expiry_on_other_nodes() {
    for mut race in races() {
        race.set(0, 1_000).result(Some(1_000)).add(1, 20).add(2, 300);
        for round in 0..3 {
            race.expire(0, 1_000).result(Some(1_320 + 3 * round));
            race.add(0, 1).expire(0, HOUR_MS).wait(2_000).add(1, 1).add(2, 1);
            race.result(Some(1_323 + 3 * round));
        }
        race.expire(1, 0).result(None).add(0, 1).result(Some(1));
    }
}

#[test]
fn increments_that_have_raced_a_flush_are_renewed_like_others() {
    for mut race in races() {
        race.add(0, 1).expire(0, 1_000).result(Some(1));
        race.expire(1, 0).add(0, 100).expire(1, 5_000).result(Some(100));
        race.wait(2_000).result(Some(100)).add(0, 10).expire(0, HOUR_MS);
        race.wait(4_000).add(2, 1).result(Some(111));
    }
}

#[test]
fn a_deadline_that_finds_its_member_expired_removes_nothing() {
    for mut race in races() {
        race.add(0, 100).expire(2, 1_000).result(Some(100)).expire(0, HOUR_MS).wait(2_000);
        race.expire(2, HOUR_MS).result(Some(100));
    }
}

#[test]
fn a_cut_off_node_flushes_only_what_it_shows() {
    for mut race in races() {
        race.add(0, 100).expire(0, 1_000).result(Some(100)).expire(0, HOUR_MS).wait(2_000);
        race.add(2, 1).expire(2, HOUR_MS).expire(2, 0).result(Some(100));
    }
}

#[test]
fn an_offer_outlasts_a_deletion_but_not_a_later_hset() {
    let [mut race, ..] = races();
    race.add(0, 1).expire(2, 1_000);
    open(&race.0, 2).delete(key());
    race.result(Some(1)).wait(1_000).result(None);
    race.expire(2, 1_000).wait(300).set(0, 5).result(Some(5)).wait(1_000).result(Some(5));
}

#[test]
fn a_renewal_restores_nothing_that_a_client_has_removed() {
    let removals: [fn(&mut Race) -> &mut Race; 3] =
        [|it| it.expire(2, 0).add(2, 5), |it| it.set(2, 5), |it| it.expire(2, 0).set(2, 5)];
    for removal in removals {
        for mut race in races() {
            removal(race.add(0, 1_000).expire(0, 1_000).result(Some(1_000))).expire(2, 1_000);
            race.expire(0, HOUR_MS).wait(2_000).add(2, 1).result(Some(1));
        }
    }
}

#[test]
fn a_removal_covers_a_count_that_another_node_restores_meanwhile() {
    let removals: [fn(&mut Race) -> &mut Race; 3] = [
        |it| it.expire(0, 0).add(0, 5),
        |it| it.set(0, 5),
        |it| {
            open(&it.0, 0).delete(key());
            it.add(0, 5)
        },
    ];
    for (removal, (from, to)) in removals.into_iter().flat_map(|it| [(it, (0, 1)), (it, (1, 0))]) {
        for mut race in races() {
            race.set(0, 1_000).result(Some(1_000)).add(0, 200).add(1, 30).add(2, 40);
            race.expire(0, 1_000).result(Some(1_270)).expire(0, HOUR_MS);
            send(&mut race.0, 0, 1);
            send(&mut race.wait(2_000).add(2, 1).0, 2, 1);
            assert_eq!(race.value(1), Some(1_271));
            send(&mut removal(&mut race).0, from, to);
            assert_eq!(race.value(to), Some(6), "{:?}", race.1);
            race.result(Some(6));
        }
    }
}

#[test]
fn a_flush_spares_a_count_that_is_not_restored_on_its_node_yet() {
    for mut race in races() {
        race.add(0, 100).expire(0, 1_000).result(Some(100)).add(0, 20).expire(0, HOUR_MS);
        race.wait(2_000).add(2, 3).expire(2, HOUR_MS).0.drain(2);
        send(&mut race.0, 0, 2);
        assert_eq!(race.value(2), Some(23));
        race.expire(2, 0).result(Some(100));
    }
}

#[test]
fn a_new_count_outlives_an_old_one_that_arrives_before_its_deadline() {
    for mut race in races() {
        race.add(0, 100).0.drain(0);
        race.expire(0, 1_000).wait(4_000).add(2, 4).0.drain(2);
        send(&mut race.0, 0, 2);
        race.result(Some(4));
    }
}

#[test]
fn a_renewal_is_sent_and_logged_without_the_field() {
    for (len, node) in [(200, 0), (200, 1), (4_000, 0), (4_000, 1)] {
        for target in [DrainTarget::Log, DrainTarget::Peers { now_ms: START_MS }] {
            let mut race = Race(Mesh::new(), Counted::Field);
            let (value, deadline) = (vec![b'x'; len], MemberDeadline::Set(Some(START_MS + 10)));
            let set = open(&race.0, 0)
                .edit_hash(key(), Missing::Create, |it| it.set(ANN, &value, deadline));
            assert_eq!(set, Ok(Some(true)));
            race.expire(2, 5).0.spread();
            let Race(mesh, _) = race.expire(node, HOUR_MS).wait(100);
            let (delta, bytes) = drain(&mesh.nodes[node], target, START_MS);
            assert!(bytes < 64, "{bytes} bytes");
            mesh.nodes[2].merge_delta(0, key().name, &delta, mesh.now_ms);
            let expiry = open(mesh, 2).member_expiry_of(key(), ANN);
            assert_eq!(expiry, Ok(Some(MemberExpiry::At(START_MS + 1 + HOUR_MS))));
        }
    }
}
