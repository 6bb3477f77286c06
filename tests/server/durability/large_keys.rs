//! Commands that remove most of a large key, or replace it, leave the same data after a crash.

use crate::durability::server::DurableServer;
use rustix::process::Signal;

const MEMBERS: usize = 6_000;

#[test]
fn large_keys_that_were_emptied_or_replaced_stay_so_after_a_crash() {
    let mut durable = DurableServer::new(&["--appendfsync", "always"]);
    durable.start();
    let members: Vec<String> = (0..MEMBERS).map(|at| format!("m{at}")).collect();
    for name in ["all", "most", "set", "expires", "renamed"] {
        let scored = members.iter().enumerate().flat_map(|(at, m)| [at.to_string(), m.clone()]);
        let words: Vec<String> = ["ZADD".into(), name.into()].into_iter().chain(scored).collect();
        durable.ask(&words.iter().map(String::as_str).collect::<Vec<_>>());
    }
    durable.ask(&["EXPIREAT", "expires", "4102444800"]);
    let asked = [
        ("ZREMRANGEBYRANK all 0 -1", "(integer) 6000"),
        ("ZREMRANGEBYSCORE most -inf (5999", "(integer) 5999"),
        ("SET set text", "OK"),
        ("SET expires text KEEPTTL", "OK"),
        ("SET other text", "OK"),
        ("RENAME other renamed", "OK"),
    ];
    for (command, reply) in asked {
        let words: Vec<&str> = command.split(' ').collect();
        assert_eq!(durable.ask(&words), reply, "{command}");
    }
    for _ in 0..2 {
        assert_eq!(durable.ask(&["EXISTS", "all", "other"]), "(integer) 0");
        assert_eq!(durable.ask(&["ZRANGE", "most", "0", "-1"]), "1) \"m5999\"");
        assert_eq!(durable.ask(&["MGET", "set", "expires", "renamed"]).matches("text").count(), 3);
        assert_eq!(durable.ask(&["EXPIRETIME", "expires"]), "(integer) 4102444800");
        assert_eq!(durable.ask(&["EXPIRETIME", "set"]), "(integer) -1");
        durable.signal(Signal::KILL);
        durable.start();
    }
}
