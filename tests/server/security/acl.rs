//! ACL users, their files, and what happens to connections whose user changes. Scenarios run
//! against Headcount and, where both behave alike, against redis-server.

use crate::support::{CONFIG_FILE, HAS_REDIS, Kind, Server, against_both, eventually, print};
use headcount_client::{Client, Reply};
use std::fs;

fn call(client: &mut Client, words: &[&str]) -> String {
    let reply = client.call(words).expect("a reply");
    match &reply {
        Reply::Simple(_) | Reply::Bulk(_) | Reply::Error(_) => print::text(&reply),
        other => print::redis_cli(other),
    }
}

fn ok(client: &mut Client, words: &[&str]) {
    assert_eq!(call(client, words), "OK", "{words:?}");
}

/// Opens a connection that is authenticated as this user.
fn connect_as(server: &Server, user: &str, password: &str) -> Client {
    let mut client = server.connect();
    ok(&mut client, &["AUTH", user, password]);
    client
}

#[test]
fn users_of_the_configuration_file_are_there_and_rewritten() {
    let text = "user default on nopass ~* &* +@all -flushdb\nuser ann on >secret ~a* (+get ~b)\n";
    for server in Server::both_with_file(text) {
        let mut client = server.connect();
        assert!(call(&mut client, &["FLUSHDB"]).starts_with("NOPERM "));
        let mut ann = connect_as(&server, "ann", "secret");
        assert!(call(&mut ann, &["SET", "a", "1"]).starts_with("NOPERM "));
        ok(&mut client, &["ACL", "SETUSER", "ann", "+set"]);
        ok(&mut ann, &["SET", "a", "1"]);
        let users = call(&mut client, &["ACL", "LIST"]);
        ok(&mut client, &["CONFIG", "REWRITE"]);
        let written = fs::read_to_string(server.path(CONFIG_FILE)).expect("the file");
        let lines = written.lines().filter(|line| line.starts_with("user "));
        assert_eq!(lines.count(), 2, "{written}");
        let again = match server.kind {
            Kind::Headcount => Server::headcount_with_file(&written),
            Kind::Redis => Server::redis_with_file(&written),
        };
        assert_eq!(call(&mut again.connect(), &["ACL", "LIST"]), users);
    }
}

/// Redis behaves like this from 7.2 on; Redis 7.0 serves the client.
#[test]
fn who_waits_is_given_nothing_that_its_user_may_not_have_any_more() {
    let server = Server::headcount(&[]);
    if server.version() < (7, 2) {
        return;
    }
    let mut other = server.connect();
    for (wait, rule, reason) in [
        ("BLPOP q 0", "-blpop", "User ann has no permissions to run the 'blpop' command"),
        ("BLPOP other q 0", "resetkeys", "No permissions to access a key"),
        ("BLMOVE q to LEFT LEFT 0", "resetkeys", "No permissions to access a key"),
        ("BZPOPMIN q 0", "-@all", "User ann has no permissions to run the 'bzpopmin' command"),
    ] {
        ok(&mut other, &["FLUSHALL"]);
        ok(&mut other, &["ACL", "LOG", "RESET"]);
        ok(&mut other, &["ACL", "SETUSER", "ann", "on", "nopass", "~*", "+@all"]);
        let [mut ann, mut next] = [(); 2].map(|()| server.connect());
        ok(&mut ann, &["AUTH", "ann", ""]);
        for (at, client) in [&mut ann, &mut next].into_iter().enumerate() {
            let words: Vec<&str> = wait.split(' ').collect();
            client.send(&[&words]).expect("sent");
            let waiting = (at + 1).to_string();
            eventually("it waits", || server.info("blocked_clients").as_ref() == Some(&waiting));
        }
        ok(&mut other, &["ACL", "SETUSER", "ann", rule]);
        let is_scored = wait.starts_with("BZ");
        let words = if is_scored { &["ZADD", "q", "1", "x"][..] } else { &["RPUSH", "q", "x"] };
        assert_eq!(call(&mut other, words), "(integer) 1");
        let refused = print::text(&ann.receive().expect("a reply"));
        assert_eq!(refused, format!("NOPERM {reason}"), "{wait}");
        let given = print::redis_cli(&next.receive().expect("a reply"));
        assert!(given.contains("\"x\""), "who came next has it: {given}");
        assert!(call(&mut other, &["ACL", "LOG"]).contains("\"toplevel\""), "{wait}");
    }
}

#[test]
fn a_rewritten_file_without_users_has_none() {
    let server = Server::headcount_with_file("requirepass secret\n");
    let mut client = server.connect();
    ok(&mut client, &["AUTH", "secret"]);
    ok(&mut client, &["CONFIG", "REWRITE"]);
    let written = fs::read_to_string(server.path(CONFIG_FILE)).expect("the file");
    assert!(!written.contains("user"), "{written}");
}

#[test]
fn an_acl_file_is_loaded_and_saved() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("users.acl");
    let text = "user ann on nopass ~* &* +@all\nuser bob on nopass +@all\n";
    let path_text = path.to_str().expect("text").to_owned();
    against_both_with_file(&path, text, &["--aclfile", &path_text], |server| {
        let mut ann = connect_as(server, "ann", "");
        let mut default = server.connect();
        ok(&mut default, &["ACL", "SETUSER", "eve", "on", "nopass", "+get", "~*"]);
        ok(&mut default, &["ACL", "SAVE"]);
        let users = call(&mut default, &["ACL", "LIST"]);
        let saved = fs::read_to_string(&path).expect("the file");
        assert_eq!(saved.lines().count(), 4, "{saved}");
        // ACL LOAD closes the connections of all users but the default one. This includes the
        // client that sent it, after the reply.
        let mut bob = connect_as(server, "bob", "");
        ok(&mut bob, &["ACL", "LOAD"]);
        assert!(bob.call(&["PING"]).is_err() && ann.call(&["PING"]).is_err());
        assert_eq!(call(&mut default, &["ACL", "LIST"]), users);
        // A file with an error changes nothing.
        fs::write(&path, "user ann on +@all\nuser ann off\nuser bob <x\n").expect("written");
        let error = call(&mut default, &["ACL", "LOAD"]);
        let duplicate = "ERR WARNING: Duplicate user 'ann' found on line 2. ";
        assert!(error.starts_with(duplicate), "{error}");
        assert!(error.contains(":3: The password you are trying to remove"), "{error}");
        assert!(error.ends_with("no change to the previously active ACL rules was performed"));
        assert_eq!(call(&mut default, &["ACL", "LIST"]), users);
        fs::remove_file(&path).expect("it is there");
        let error = call(&mut default, &["ACL", "LOAD"]);
        assert!(error.ends_with(": No such file or directory"), "{error}");
    });
}

/// Redis has commands that Headcount lacks, and its ACL files name them.
#[test]
fn rules_on_commands_that_do_not_exist_are_kept_and_allow_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let (path, log) = (folder.path().join("users.acl"), folder.path().join("log"));
    let saved = "user ann on nopass ~* resetchannels -@all +@geo +get +replconf -migrate\n\
        user bob on nopass resetchannels -@all (~b* resetchannels -@all +get +json.get)\n\
        user default on nopass sanitize-payload ~* &* +@all\n\
        user eve on nopass ~* &* +@all -set -@array -psync\n";
    fs::write(&path, saved).expect("the file is written");
    let flags =
        ["--aclfile", path.to_str().expect("text"), "--logfile", log.to_str().expect("text")];
    let server = Server::headcount(&flags);
    let mut default = server.connect();
    for unknown in [
        "'ann' has rules on commands or categories that do not exist here: +replconf -migrate",
        "'bob' has rules on commands or categories that do not exist here: +json.get",
        "'eve' has rules on commands or categories that do not exist here: -@array -psync",
    ] {
        let written = fs::read_to_string(&log).expect("the log");
        assert!(written.contains(unknown), "{written}");
    }
    for (user, request) in [("ann", "SET a 1"), ("bob", "GET a"), ("eve", "SET a 1")] {
        let words: Vec<&str> = request.split(' ').collect();
        let refused = call(&mut connect_as(&server, user, ""), &words);
        assert!(refused.starts_with("NOPERM "), "{user}: {refused}");
    }
    assert_eq!(call(&mut connect_as(&server, "eve", ""), &["GET", "a"]), "(nil)");
    // ACL SETUSER refuses such a rule at once.
    let strict = call(&mut default, &["ACL", "SETUSER", "ann", "+replconf"]);
    assert!(strict.contains("Unknown command or category name in ACL"), "{strict}");
    ok(&mut default, &["ACL", "LOAD"]);
    ok(&mut default, &["ACL", "SAVE"]);
    let again = fs::read_to_string(&path).expect("the file");
    assert_eq!(again, saved);
}

fn against_both_with_file(
    path: &std::path::Path,
    text: &str,
    flags: &[&str],
    script: impl Fn(&Server),
) {
    let write = || fs::write(path, text).expect("the file is written");
    write();
    let first = Server::headcount(flags);
    script(&first);
    write();
    if HAS_REDIS {
        script(&Server::redis(flags));
    }
}

#[test]
fn connections_of_users_that_go_are_closed() {
    against_both(&[], |server| {
        let mut client = server.connect();
        ok(&mut client, &["ACL", "SETUSER", "ann", "on", "nopass", "+@all", "~*", "&*"]);
        let (mut one, mut other) = (connect_as(server, "ann", ""), connect_as(server, "ann", ""));
        assert!(call(&mut client, &["CLIENT", "LIST"]).contains(" user=ann "));
        // A change of the rules applies to open connections at once.
        ok(&mut client, &["ACL", "SETUSER", "ann", "-ping"]);
        assert!(call(&mut one, &["PING"]).starts_with("NOPERM "));
        assert_eq!(call(&mut client, &["CLIENT", "KILL", "USER", "ann"]), "(integer) 2");
        assert!(one.call(&["PING"]).is_err() && other.call(&["PING"]).is_err());
        let mut one = connect_as(server, "ann", "");
        assert_eq!(call(&mut client, &["ACL", "DELUSER", "ann"]), "(integer) 1");
        assert!(one.call(&["GET", "a"]).is_err());
        eventually("ann is gone", || {
            !call(&mut client, &["CLIENT", "LIST"]).contains(" user=ann ")
        });
        ok(&mut client, &["PING", "OK"]);
    });
}

#[test]
fn a_default_user_that_is_off_lets_nobody_in() {
    against_both(&[], |server| {
        let mut client = server.connect();
        ok(&mut client, &["ACL", "SETUSER", "ann", "on", ">secret", "+@all", "~*", "&*"]);
        ok(&mut client, &["ACL", "SETUSER", "default", "off"]);
        let mut new = server.connect();
        assert_eq!(call(&mut new, &["GET", "a"]), "NOAUTH Authentication required.");
        ok(&mut new, &["AUTH", "ann", "secret"]);
        assert_eq!(call(&mut new, &["ACL", "WHOAMI"]), "ann");
        assert_eq!(call(&mut new, &["RESET"]), "RESET");
        assert_eq!(call(&mut new, &["GET", "a"]), "NOAUTH Authentication required.");
        assert_eq!(call(&mut client, &["ACL", "WHOAMI"]), "default", "who is in stays");
        ok(&mut client, &["CONFIG", "SET", "requirepass", "other"]);
        ok(&mut client, &["ACL", "SETUSER", "default", "on"]);
        ok(&mut new, &["AUTH", "other"]);
    });
}

#[test]
fn refusals_are_logged_with_all_there_is_to_know() {
    let server = Server::headcount(&["--acllog-max-len", "3"]);
    let mut client = server.connect();
    ok(&mut client, &["ACL", "SETUSER", "ann", "on", ">secret", "+set", "+multi", "~a*"]);
    let mut ann = server.connect();
    for request in [
        &["AUTH", "ann", "wrong"][..],
        &["AUTH", "ann", "secret"],
        &["GET", "a"],
        &["SET", "b", "1"],
        &["SET", "b", "1"],
        &["MULTI"],
        &["SET", "c", "1"],
    ] {
        let _ = call(&mut ann, request);
    }
    let log = call(&mut client, &["ACL", "LOG"]);
    let fields = [
        "count",
        "reason",
        "context",
        "object",
        "username",
        "age-seconds",
        "client-info",
        "entry-id",
        "timestamp-created",
        "timestamp-last-updated",
    ];
    fields.iter().for_each(|field| assert_eq!(log.matches(&format!("\"{field}\"")).count(), 3));
    for part in
        ["\"multi\"", "\"key\"", "\"c\"", "(integer) 2", "\"command\"", "\"get\"", "user=ann "]
    {
        assert!(log.contains(part), "{part}: {log}");
    }
    assert!(!log.contains("\"auth\""), "only three are kept: {log}");
    let info = call(&mut client, &["INFO", "stats"]);
    for count in ["auth:1", "cmd:1", "key:3", "channel:0"] {
        assert!(info.contains(&format!("acl_access_denied_{count}\r\n")), "{count}: {info}");
    }
}

#[test]
fn what_is_wrong_with_users_ends_the_start() {
    let refused = |flags: &[&str], why: &str| {
        let output = std::process::Command::new(crate::support::program())
            .args(["--port", "0", "--appendonly", "no", "--save", "", "--dir", "."])
            .args(flags)
            .output()
            .expect("it runs");
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!output.status.success() && error.contains(why), "{error}");
    };
    let duplicate = "Duplicate user found. A user can only be defined once in config files";
    refused(&["--user", "ann", "--user", "ann"], duplicate);
    refused(
        &["--user", "ann", "nosuch"],
        "Error loading ACL rule 'nosuch' for the user named 'ann': Syntax error",
    );
    refused(&["--user", "ann", "--aclfile", "x"], "please define either an ACL file or");
    refused(&["--aclfile", "/nosuch"], "opening file '/nosuch': No such file or directory");
}

#[test]
fn who_may_not_hear_a_channel_any_more_is_closed() {
    against_both(&[], |server| {
        let mut client = server.connect();
        ok(&mut client, &["ACL", "SETUSER", "ann", "on", "nopass", "+@all", "&a", "&b*", "&c"]);
        let subscribe = |words: &[&str]| {
            let mut subscriber = connect_as(server, "ann", "");
            assert!(call(&mut subscriber, words).contains(words[1]), "{words:?}");
            subscriber
        };
        let mut channel = subscribe(&["SUBSCRIBE", "a"]);
        let mut pattern = subscribe(&["PSUBSCRIBE", "b*"]);
        let mut shard = subscribe(&["SSUBSCRIBE", "c"]);
        let mut refused = connect_as(server, "ann", "");
        for words in [["SUBSCRIBE", "d"], ["PSUBSCRIBE", "b"], ["SSUBSCRIBE", "d"]] {
            assert!(call(&mut refused, &words).starts_with("NOPERM "), "{words:?}");
        }
        assert!(call(&mut refused, &["PUBLISH", "d", "x"]).starts_with("NOPERM "));
        assert_eq!(call(&mut refused, &["PUBLISH", "b1", "x"]), "(integer) 1");
        // Allowing more channels closes no connection.
        ok(&mut client, &["ACL", "SETUSER", "ann", "&e"]);
        assert!(call(&mut client, &["CLIENT", "LIST"]).contains(" sub=1 "));
        ok(&mut client, &["ACL", "SETUSER", "ann", "resetchannels", "&b*"]);
        let list = call(&mut client, &["CLIENT", "LIST"]);
        assert!(!list.contains(" sub=1 ") && !list.contains(" ssub=1 "), "{list}");
        assert!(list.contains(" psub=1 "), "{list}");
        assert!(channel.call(&["PING"]).is_err() && shard.call(&["PING"]).is_err());
        assert!(pattern.call(&["PING"]).is_ok());
    });
}

/// Entries are shortened as in SLOWLOG. Otherwise one could take as much memory as the longest
/// request.
#[test]
fn what_was_refused_is_kept_short() {
    let server = Server::headcount(&[]);
    let (mut client, mut ann) = (server.connect(), server.connect());
    ok(&mut client, &["ACL", "SETUSER", "ann", "on", ">secret", "+@all", "~a"]);
    ok(&mut ann, &["AUTH", "ann", "secret"]);
    let long = "k".repeat(1_000);
    assert!(call(&mut ann, &["GET", &long]).starts_with("NOPERM "));
    assert!(call(&mut ann, &["AUTH", &long, "x"]).starts_with("WRONGPASS "));
    let log = call(&mut client, &["ACL", "LOG"]);
    let short = format!("\"{}... (872 more bytes)\"", "k".repeat(128));
    assert_eq!(log.matches(&short).count(), 2, "{log}");
    assert!(!log.contains(&long));
}
