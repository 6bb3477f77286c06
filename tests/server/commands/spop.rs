//! SPOP of a whole set.

use crate::support::{Server, against_both};
use headcount_client::Reply;

const MEMBERS: usize = 100_000;

fn fill(server: &Server) {
    let mut client = server.connect();
    for first in (0..MEMBERS).step_by(1_000) {
        let words = ["SADD", "s"].map(str::to_owned).into_iter();
        let members = (first..first + 1_000).map(|number| format!("user:{number}"));
        client.call(&words.chain(members).collect::<Vec<_>>()).expect("SADD");
    }
}

/// The reply has every member once, and the key is gone with its deadline.
#[test]
fn a_count_of_all_or_more_takes_the_whole_set() {
    against_both(&[], |server| {
        let mut client = server.connect();
        for count in ["5", "6", "9223372036854775807"] {
            client.call(&["SADD", "small", "a", "b", "c", "d", "e"]).expect("SADD");
            client.call(&["EXPIRE", "small", "100"]).expect("EXPIRE");
            let Ok(Reply::Array(mut popped)) = client.call(&["SPOP", "small", count]) else {
                panic!("SPOP {count}");
            };
            popped.sort_by_key(crate::support::print::text);
            let all = ["a", "b", "c", "d", "e"].map(|name| Reply::Bulk(name.into()));
            assert_eq!(popped, all, "SPOP {count}");
            for (command, expected) in [
                (&["EXISTS", "small"][..], 0),
                (&["SADD", "small", "x"], 1),
                (&["TTL", "small"], -1),
                (&["DEL", "small"], 1),
            ] {
                let reply = client.call(command).expect("a reply");
                assert_eq!(reply, Reply::Integer(expected), "{command:?} after SPOP {count}");
            }
        }
    });
}

/// Popping the whole set takes one read and one deletion, instead of a hundred thousand removals
/// while the set is locked.
#[test]
#[ignore = "a benchmark, which needs an optimised build and a quiet machine"]
fn benchmark_taking_all_is_faster_than_taking_all_but_one() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let mut timed = |count: usize| {
        fill(&server);
        client.call(&["CONFIG", "RESETSTAT"]).expect("CONFIG RESETSTAT");
        let popped = client.call(&["SPOP", "s", &count.to_string()]).expect("SPOP");
        assert!(matches!(popped, Reply::Array(members) if members.len() == count));
        client.call(&["DEL", "s"]).expect("DEL");
        let Ok(Reply::Bulk(info)) = client.call(&["INFO", "commandstats"]) else { panic!() };
        let info = String::from_utf8(info).expect("text");
        let took = info.split("cmdstat_spop:").nth(1).and_then(|it| it.split("usec=").nth(1));
        let took = took.and_then(|took| took.split(',').next()?.parse::<u64>().ok());
        took.expect("the time of SPOP in the server")
    };
    // Other load only adds time, so the shortest of several rounds counts.
    let mut best = |count| [0; 5].map(|_| timed(count)).into_iter().min().expect("times");
    let (most, all) = (best(MEMBERS - 1), best(MEMBERS));
    assert!(all * 3 < most * 2, "all but one in {most} µs, all in {all} µs");
}
