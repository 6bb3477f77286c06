//! Expiry of keys as clients see it.

use std::time::Duration;

use crate::support::against_both;
use headcount_client::Reply;

/// As in Redis, a command that accesses an expired key removes it without waiting for the timer.
#[test]
fn an_expired_key_is_reclaimed_by_whoever_asks_for_it() {
    against_both(&[], |server| {
        let mut client = server.connect();
        client.call(&["DEBUG", "SET-ACTIVE-EXPIRE", "0"]).expect("DEBUG");
        for (at, ask) in [
            &["GET", "key"][..],
            &["EXISTS", "key"],
            &["TTL", "key"],
            &["TYPE", "key"],
            &["STRLEN", "key"],
            &["MGET", "key", "other"],
            &["INCR", "other"],
        ]
        .iter()
        .enumerate()
        {
            let name = ask.get(1).expect("a key");
            client.call(&["SET", name, "1", "PX", "1"]).expect("SET");
            std::thread::sleep(Duration::from_millis(5));
            assert_eq!(client.call(&["DBSIZE"]).expect("DBSIZE"), Reply::Integer(1), "{ask:?}");
            client.call(ask).expect("a reply");
            let left = i64::from(ask[0] == "INCR");
            assert_eq!(client.call(&["DBSIZE"]).expect("DBSIZE"), Reply::Integer(left), "{ask:?}");
            assert_eq!(server.info("expired_keys"), Some((at + 1).to_string()), "{ask:?}");
        }
        client.call(&["DEBUG", "SET-ACTIVE-EXPIRE", "1"]).expect("DEBUG");
    });
}
