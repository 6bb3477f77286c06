//! Every node reads what INCRBYFLOAT has replied.

use crate::support::mesh::Mesh;
use headcount_base::long_double::LongDouble;
use headcount_crdt::Deadline;
use headcount_store::{KeyRef, Mode};

/// Runs INCRBYFLOAT on the first node, and reads the key on all.
fn check_increment(mesh: &mut Mesh, key: KeyRef<'_>, by: &str) {
    let mut keys = mesh.nodes[0].open(key, Mode::Exclusive, mesh.now_ms);
    let before = keys.string(key).ok().flatten().expect("a string").to_vec();
    let [value, by] = [&*before, by.as_bytes()].map(|it| LongDouble::parse(it).expect("a number"));
    let reply = (value + by).to_redis_string();
    assert!(keys.move_number_to(key, &reply).is_ok());
    drop(keys);
    mesh.spread();
    for node in &mesh.nodes {
        let keys = node.open(key, Mode::Shared, mesh.now_ms);
        let read = keys.string(key).ok().flatten().expect("a string");
        assert_eq!(String::from_utf8_lossy(&read), reply);
    }
}

/// A long double shows 182.46 as 182.46000000000000001.
#[test]
fn amounts_keep_the_digits_that_a_long_double_gives_them() {
    let mut mesh = Mesh::new();
    for cents in (18_246..100_000).step_by(397) {
        let amount = format!("{}.{:02}", cents / 100, cents % 100);
        let key = KeyRef::new(0, amount.as_bytes());
        let mut keys = mesh.nodes[0].open(key, Mode::Exclusive, mesh.now_ms);
        keys.set_string(key, amount.as_bytes(), Deadline::Clear);
        drop(keys);
        ["0.96", "2.49", "0.5"].into_iter().for_each(|by| check_increment(&mut mesh, key, by));
    }
}

#[test]
fn adding_nothing_normalises_a_number_that_setbit_has_changed() {
    let (mut mesh, key) = (Mesh::new(), KeyRef::new(0, b"key"));
    let mut keys = mesh.nodes[0].open(key, Mode::Exclusive, mesh.now_ms);
    keys.set_string(key, b"0.50", Deadline::Clear);
    assert!(keys.put_bits(key, [(7, true)].into_iter()).is_ok());
    drop(keys);
    check_increment(&mut mesh, key, "0");
}
