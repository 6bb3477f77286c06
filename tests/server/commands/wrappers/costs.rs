//! The memory that a wrapper takes for a command with many keys or members grows no faster than
//! their number.

use super::samples::{Request, parse};
use super::wrapper::{LIBRARY, NESTINGS, Wrapper, wrap};
use crate::support::{Server, print};
use crate::topology::ask;

/// The number of keys or members. A script can pass at most 8,000 arguments to a command.
const MANY: usize = 1_500;
/// The memory that one of them may take, including the request, the data and the reply.
const BYTES_OF_EACH: u64 = 4_000;

/// The start of each command, and the words that it repeats, in which `#` is a running number.
/// Small numbers are among the arguments, because they could name databases.
const COMMANDS: &[(&str, &str)] = &[
    ("MSET", "@k# 1"),
    ("MGET", "@k#"),
    ("MSETEX %many", "@k# 2"),
    ("DEL", "@k# 3"),
    ("SUNIONSTORE @new", "@k# 4"),
    ("ZUNIONSTORE @new %many", "@k#"),
    ("HSET @hash", "f# 5"),
    ("ZADD @sorted", "6 m#"),
    ("COPY @sorted @new REPLACE", "DB 7"),
    ("MLIMIT %many", "@limit# 8 9 1"),
];

fn request(start: &str, repeated: &str) -> Request {
    let repeated = (0..MANY).flat_map(|at| parse(&repeated.replace('#', &at.to_string())));
    parse(&start.replace("%many", &MANY.to_string())).into_iter().chain(repeated).collect()
}

#[test]
fn memory_is_linear_in_the_number_of_keys_and_members() {
    let server = Server::headcount(&["--appendonly", "yes"]);
    let mut client = server.connect();
    ask(&mut client, &["FUNCTION", "LOAD", LIBRARY]);
    let resident_peak = || -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", server.pid()));
        let status = status.expect("a running server");
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("a peak");
        line.trim_end_matches("kB").trim().parse::<u64>().expect("a number") << 10
    };
    let mut tokens = 0..;
    for (start, repeated) in COMMANDS {
        for nesting in NESTINGS.iter().filter(|it| **it != [Wrapper::EvalReadOnly]) {
            let mut wrapped = wrap(&request(start, repeated), nesting);
            if wrapped.is_refused {
                continue;
            }
            for word in wrapped.requests.iter_mut().flatten().filter(|word| *word == b"%token") {
                *word = format!("token{:?}", tokens.next()).into_bytes();
            }
            let before = resident_peak();
            for request in &wrapped.requests {
                let reply = print::redis_cli(&client.call(request).expect("a reply"));
                assert!(!reply.contains("(error)"), "{start} within {nesting:?}: {reply}");
            }
            let grown = resident_peak().saturating_sub(before);
            let most = BYTES_OF_EACH * MANY as u64;
            assert!(grown < most, "{start} within {nesting:?} takes {grown} bytes");
        }
    }
}
