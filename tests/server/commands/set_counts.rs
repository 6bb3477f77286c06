//! SUNIONCARD and SDIFFCARD on large sets, compared with what older commands reply.

use crate::support::Server;
use headcount_client::{Client, Reply};

fn integer(client: &mut Client, command: &str) -> i64 {
    match client.call(&command.split(' ').collect::<Vec<_>>()).expect("a reply") {
        Reply::Integer(number) => number,
        other => panic!("{other:?}"),
    }
}

#[test]
fn counts_equal_the_sizes_of_stored_results_and_estimates_equal_pfcount() {
    let server = Server::headcount(&[]);
    let client = &mut server.connect();
    for (key, members) in [("a", 0..3_000), ("b", 500..5_000), ("c", 0..40)] {
        let members: Vec<String> = members.map(|member| format!("user{member}")).collect();
        integer(client, &format!("SADD {key} {}", members.join(" ")));
        integer(client, &format!("PFADD all {}", members.join(" ")));
    }
    for keys in ["a b c", "c b a", "b c c", "a c none"] {
        for name in ["SUNION", "SDIFF"] {
            let stored = integer(client, &format!("{name}STORE result {keys}"));
            assert_eq!(integer(client, &format!("{name}CARD 3 {keys}")), stored, "{name} {keys}");
        }
    }
    let estimate = integer(client, "PFCOUNT all");
    assert_eq!(integer(client, "SUNIONCARD 3 a b c APPROX"), estimate);
    for limit in [1, 2_000, 4_000, 6_000] {
        let command = format!("SUNIONCARD 3 a b c APPROX LIMIT {limit}");
        assert_eq!(integer(client, &command), estimate.min(limit));
    }
}
