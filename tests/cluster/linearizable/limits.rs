//! Clients of all nodes take from limits as fast as they can, and still no more than the maximum
//! passes.

use super::Voters;
use crate::clients::{ask, try_ask};
use redis::Connection;
use std::thread::scope;

const MAX: usize = 100;

/// Has a client of each node send requests until one is refused, and returns how many have passed.
/// `passes` gets a text that differs for each request.
fn take_all(voters: &Voters, passes: impl Fn(&mut Connection, &str) -> bool + Sync) -> usize {
    let take = |node: usize| {
        let mut client = voters.connect(node);
        (0..).take_while(|nth| passes(&mut client, &format!("{node}:{nth}"))).count()
    };
    scope(|scope| {
        let clients: Vec<_> = (0..3).map(|node| scope.spawn(move || take(node))).collect();
        clients.into_iter().map(|client| client.join().expect("a count")).sum()
    })
}

fn left(voters: &Voters, key: &str, max: usize) -> usize {
    ask::<[usize; 4]>(&mut voters.connect(0), &format!("LIMIT {key} {max} 1000 BY 0"))[1]
}

#[test]
fn limits_hold_over_all_nodes() {
    let voters = Voters::start(3, &[]);
    let limit = format!("LIMIT exact:rate {MAX} 1000");
    assert_eq!(take_all(&voters, |client, _| ask::<[i64; 4]>(client, &limit)[0] == 1), MAX);
    let throttle = format!("CL.THROTTLE exact:bucket {} 1 100000", MAX - 1);
    assert_eq!(take_all(&voters, |client, _| ask::<[i64; 5]>(client, &throttle)[0] == 0), MAX);
    let [_, _, given_back, ..]: [i64; 5] = ask(&mut voters.connect(1), &format!("{throttle} -7"));
    assert_eq!(given_back, 7);
    assert_eq!(take_all(&voters, |client, _| ask::<[i64; 5]>(client, &throttle)[0] == 0), 7);
}

#[test]
fn a_request_that_one_limit_refuses_takes_nothing_from_another() {
    let voters = Voters::start(3, &[]);
    for (run, is_named) in [false, true].into_iter().enumerate() {
        let (wide, narrow) = (format!("exact:wide:{run}"), format!("exact:narrow:{run}"));
        let passed = take_all(&voters, |client, name| {
            let id = if is_named { format!(" ID {name}") } else { String::new() };
            let request = format!("MLIMIT 2 {wide} 1000 1000 2 {narrow} {MAX} 1000 1{id}");
            let [[of_wide, ..], [of_narrow, ..]]: [[i64; 4]; 2] = ask(client, &request);
            assert_eq!(of_wide, 2 * of_narrow, "all or none");
            of_narrow == 1
        });
        assert_eq!(passed, MAX);
        assert_eq!(
            [left(&voters, &wide, 1_000), left(&voters, &narrow, MAX)],
            [1_000 - 2 * MAX, 0]
        );
    }
}

/// The next command would otherwise see what a refused request has reserved.
#[test]
fn a_pipeline_continues_after_both_rounds_of_mlimit() {
    let voters = Voters::start(1, &[]);
    let mut all = redis::pipe();
    for request in ["INCR exact:n", "MLIMIT 2 exact:a 1 100 1 exact:b 0 100 1", "EXISTS exact:a"] {
        let words: Vec<&str> = request.split(' ').collect();
        all.cmd(words[0]).arg(&words[1..]);
    }
    let replies: (i64, [[i64; 4]; 2], i64) = all.query(&mut voters.connect(0)).expect("replies");
    assert_eq!(replies, (1, [[0, 1, 0, 0], [0, 0, -1, 0]], 0));
}

#[test]
fn mlimit_takes_no_token_and_no_other_keys() {
    let voters = Voters::start(1, &[]);
    let refusal = |request| {
        let error = try_ask::<()>(&mut voters.connect(0), request).expect_err("a refusal");
        error.detail().unwrap_or_default().to_owned()
    };
    assert!(refusal("ONCE t MLIMIT 1 exact:a 1 1 1").ends_with("Use its option ID"));
    assert!(refusal("MLIMIT 2 exact:a 1 1 1 other 1 1 1").starts_with("all keys of a command"));
}
