//! A user may do the same with keys of another group as with those of the node's own.

use headcount_client::Client;

use super::{assert_error, await_blocked, call, divided, pipeline, reply, send};
use crate::groups::{give, start_with};
use crate::nodes::Cluster;

fn log_in(cluster: &Cluster, rules: &str) -> Client {
    let mut client = cluster.server(0).connect();
    let set = format!("ACL SETUSER ann reset on nopass {rules}");
    assert_eq!(pipeline(&mut client, &[&set, "AUTH ann x"]), ["OK", "OK"]);
    client
}

#[test]
fn scripts_tokens_and_patterns_have_the_permissions_of_their_user() {
    let cluster = divided(&["main", "b"]);
    let admin = &mut cluster.server(0).connect();
    let ann = &mut log_in(&cluster, "+@all -set ~{?}pub:* (+get ~{?}open)");
    let replies = |ann: &mut Client, tag: &str| {
        let commands = [
            "EVAL \"return redis.call('INCR', KEYS[1])\" 1 TAGpub:n",
            "EVAL \"return redis.call('GET', ARGV[1])\" 1 TAGpub:n TAGopen",
            "ONCE tokenTAG INCR TAGpub:n",
            "EVAL \"return redis.call('SET', KEYS[1], 1)\" 1 TAGpub:n",
            "EVAL \"return redis.call('GET', ARGV[1])\" 1 TAGpub:n TAGsecret:1",
            "ONCE otherTAG SET TAGpub:n 1",
            "SORT_RO TAGpub:list GET TAGsecret:*",
        ];
        commands.map(|command| call(ann, &command.replace("TAG", tag)))
    };
    for tag in ["{a}", "{b}"] {
        call(admin, &format!("MSET {tag}secret:1 top {tag}open open"));
        call(admin, &format!("RPUSH {tag}pub:list 1"));
    }
    let forwarded = replies(ann, "{a}");
    assert_eq!(forwarded[..3], ["(integer) 1", "\"open\"", "(integer) 2"]);
    forwarded[3..].iter().for_each(|reply| assert_error(reply, ""));
    assert_eq!(forwarded, replies(ann, "{b}"));
}

#[test]
fn a_permission_that_is_lost_is_lost_for_queued_and_blocked_commands() {
    // With one thread, the new rules and the later RPUSH travel on the same link.
    let cluster = start_with(&["main", "b"], &["--io-threads", "1"]);
    give(&cluster, (8_192, 16_383), 1);
    let admin = &mut cluster.server(0).connect();
    let ann = &mut log_in(&cluster, "+@all ~*");
    pipeline(ann, &["MULTI", "INCR {a}n"]);
    call(admin, "ACL SETUSER ann -incr -multi");
    assert!(call(ann, "EXEC").starts_with("1) (error) NOPERM"));
    send(ann, &["BLPOP {a}jobs 0"]);
    await_blocked(&cluster, 1, 1);
    call(admin, "ACL SETUSER ann -blpop");
    call(admin, "RPUSH {a}jobs job");
    assert_error(&reply(ann), "NOPERM");
    assert_eq!(call(admin, "LLEN {a}jobs"), "(integer) 1");
    assert_eq!(call(admin, "EXISTS {a}n"), "(integer) 0");
}
