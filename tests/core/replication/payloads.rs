//! Payloads with arbitrary bytes are refused or accepted, and never cause a panic.

use headcount_base::{NodeId, Replica, UnixMs};
use headcount_crdt::MemberDeadline;
use headcount_replication::{Payload, PayloadError, PayloadOrigin};
use headcount_store::{ChangeHistory, Deadline, KeyRef, Keyspace, Missing, Mode};
use headcount_testkit::properties::payload::{forged, is_usable_or_refused};
use proptest::prelude::*;

/// Returns the bodies of real payloads, for tests to damage.
fn bodies() -> Vec<Vec<u8>> {
    let (a, b) = (Replica { node: 1, epoch: 7 }, Replica { node: 2, epoch: 8 });
    let nodes = [a, b].map(|me| Keyspace::new(1, me, ChangeHistory::Replicated, 1));
    let names = ["count", "text", "set", "ends"];
    for (node, keyspace) in nodes.iter().enumerate() {
        let now_ms = 1_699_999_999_000 + node as u64;
        for name in names {
            let key = KeyRef::new(0, name.as_bytes());
            let mut keys = keyspace.open(key, Mode::Exclusive, now_ms);
            match name {
                "count" => drop(keys.add(key, 5 - 7 * node as i64)),
                "text" => keys.set_string(key, b"hello", Deadline::At(1_700_000_900_000)),
                "ends" => keys.set_string(key, b"1", Deadline::At(now_ms + 1)),
                _ => drop(keys.edit_set(key, Missing::Create, |set| {
                    for member in [&b"x"[..], b"y", b"z"] {
                        set.insert(member, MemberDeadline::Set(Some(1_700_000_900_000)));
                    }
                    set.remove(b"y")
                })),
            }
        }
    }
    let mut bodies = Vec::new();
    for name in names {
        let theirs = nodes[1].states().get(0, name.as_bytes()).expect("a state");
        nodes[0].merge_delta(0, name.as_bytes(), &theirs, 1_699_999_999_500);
        let state = nodes[0].states().get(0, name.as_bytes()).expect("a state");
        let (holds, may) = ([(a, 5), (b, 9)].into(), [(b, 10)].into());
        let origin =
            PayloadOrigin { holds, may, met: vec![(NodeId::new(1), 3), (NodeId::new(2), 4)] };
        let payload = Payload { read_ms: UnixMs::new(1_699_999_999_600), origin, state };
        let bytes = payload.encode();
        assert_eq!(Payload::decode(&bytes), Ok(payload));
        is_usable_or_refused(&bytes);
        bodies.push(bytes[5..bytes.len() - 4].to_vec());
    }
    bodies
}

/// The slot of a float has a forgotten sum, but says that no addition is forgotten.
#[test]
fn a_forgotten_sum_of_no_additions_is_refused() {
    let body = [
        67, 0, 0, 0, 8, 48, 0, 0, 0, 77, 0, 0, 0, 254, 255, 255, 255, 11, 0, 0, 8, 0, 0, 0, 0, 4,
        0, 0, 255, 255,
    ];
    assert!(matches!(Payload::decode(&forged(&body)), Err(PayloadError::Malformed(_))));
}

proptest! {
    #[test]
    fn any_bytes(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        is_usable_or_refused(&bytes);
        is_usable_or_refused(&forged(&bytes));
    }

    #[test]
    fn payloads_that_were_changed(
        which in 0..4usize,
        places in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..6),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut body = bodies().swap_remove(which);
        for (place, byte) in places {
            let at = place.index(body.len());
            body[at] = byte;
        }
        is_usable_or_refused(&forged(&body));
        body.truncate(cut.index(body.len()));
        is_usable_or_refused(&forged(&body));
    }
}
