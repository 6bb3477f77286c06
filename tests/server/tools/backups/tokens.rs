//! The tokens of ONCE in backups, and the permissions for them.

use super::*;

const COMMANDS: [&str; 3] =
    ["ONCE a INCRBY usage 5", "ONCE b HINCRBY bill ann 2", "ONCE c LPOP jobs"];

/// Runs the commands, the last one as a user who may not write all keys.
fn run_commands(server: &Server) -> Vec<String> {
    let mut client = server.connect();
    ask(&mut client, "ACL SETUSER worker on nopass +@all ~jobs");
    let mut replies = vec![ask(&mut client, COMMANDS[0]), ask(&mut client, COMMANDS[1])];
    assert_eq!(ask(&mut client, "AUTH worker any"), "OK");
    replies.push(ask(&mut client, COMMANDS[2]));
    replies
}

#[test]
fn a_retry_does_not_run_again_after_a_restore_or_a_restart() {
    let (source, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    ask(&mut source.connect(), "RPUSH jobs first second");
    let replies = run_commands(&source);
    dump(&source, &backup(&folder));
    let dir = TempDir::new().expect("a folder");
    let with_log = ["--appendonly", "yes", "--dir", dir.path().to_str().expect("UTF-8")];
    for (flags, options) in [(&with_log[..], &[][..]), (&[], &["--new"])] {
        let server = Server::headcount(flags);
        eventually("it has loaded", || ask(&mut server.connect(), "PING") == "PONG");
        for _ in 0..2 {
            let report = restored(&server, &backup(&folder), options);
            assert!(
                report.starts_with("Restored 3 keys") && report.contains("of ONCE"),
                "{report}"
            );
        }
        // DUMP answers once all earlier writes are on disk.
        ask(&mut server.connect(), "DUMP usage");
        assert_eq!((run_commands(&server), digest(&server)), (replies.clone(), digest(&source)));
    }
    let restarted = Server::headcount(&with_log);
    eventually("it has loaded", || ask(&mut restarted.connect(), "PING") == "PONG");
    assert_eq!((run_commands(&restarted), digest(&restarted)), (replies, digest(&source)));
}

#[test]
fn a_backup_fails_if_its_user_may_not_read_everything() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let (mut client, path) = (server.connect(), backup(&folder));
    ask(&mut client, COMMANDS[0]);
    let mut is_complete = |rules: &str| {
        ask(&mut client, &format!("ACL SETUSER saver reset on >pw +@connection +info {rules}"));
        let mut command = headcount(&server, &["dump", "--user", "saver", "--pass", "pw"]);
        let dumped = command.stdout(File::create(&path).expect("a file")).output().expect("a run");
        let checked = Command::new(program()).arg("check").arg(&path).output().expect("a run");
        assert_eq!(dumped.status.success(), checked.status.success(), "{dumped:?} {checked:?}");
        assert_eq!(dumped.status.success(), !output_text(&dumped).contains("NOPERM"), "{dumped:?}");
        dumped.status.success()
    };
    assert!(!is_complete("+@read ~usage") && !is_complete("+scan +dump ~*"));
    assert!(is_complete("+@read ~*"));
    moment::load_library(&server, "1");
    assert!(!is_complete("+@read ~*"));
    assert!(is_complete("+@read +function|dump ~*"));
}

#[test]
fn wrong_requests_restore_no_token() {
    let (source, server) = (start_with_log(), start_with_log());
    let mut client = source.connect();
    ask(&mut client, COMMANDS[0]);
    let Ok(Reply::Array(page)) = client.call(&["TOKENS.DUMP", "0"]) else { panic!("no page") };
    let [_, Reply::Array(pairs)] = &page[..] else { panic!("{page:?}") };
    let [Reply::Bulk(name), Reply::Bulk(payload), ..] = &pairs[..] else { panic!("{pairs:?}") };
    let mut client = server.connect();
    let refusal = |client: &mut Client, rest: &[&[u8]]| {
        let words = [&[&b"TOKENS.RESTORE"[..], name, payload], rest].concat();
        print::redis_cli(&client.call(&words).expect("a reply"))
    };
    assert_eq!(refusal(&mut client, &[b"other", &payload[1..]]), "(error) ERR Bad data format");
    assert!(refusal(&mut client, &[b"other"]).contains("wrong number of arguments"));
    assert_eq!(ask(&mut client, "TOKENS.DUMP x"), "(error) ERR invalid cursor");
    ask(&mut client, "ACL SETUSER meter on nopass +@all ~usage");
    ask(&mut client, "AUTH meter any");
    assert!(refusal(&mut client, &[]).starts_with("(error) NOPERM"));
    assert!(ask(&mut client, "TOKENS.DUMP 0").starts_with("(error) NOPERM"));
    ask(&mut client, COMMANDS[0]);
    assert_eq!(ask(&mut client, "GET usage"), "\"5\"");
}

/// The times up to which histories were trimmed are stored beside the tokens.
#[test]
fn a_backup_has_the_times_of_removed_history_and_calls_them_no_tokens() {
    let start =
        |days| Server::headcount(&["--history-prefix", "k", "--history-retention", "1", "1", days]);
    let (source, server, folder) = (start("2"), start("100000"), TempDir::new().expect("a folder"));
    let (mut client, path) = (source.connect(), backup(&folder));
    ask(&mut client, "SET other 1");
    // The minute is the first of 2026. A change of the rules has the recorder look at it.
    ask(&mut client, "HINCRBY hc:history:{k} n29453760 5");
    ask(&mut client, "CONFIG SET events-max-entries 7");
    eventually("it is removed", || ask(&mut client, "EXISTS hc:history:{k}") == "(integer) 0");

    let mut command = headcount(&source, &["dump"]);
    let dumped = command.stdout(File::create(&path).expect("a file")).output().expect("a run");
    let checked = Command::new(program()).arg("check").arg(&path).output().expect("a run");
    let report = restored(&server, &path, &["--new"]);
    for text in [output_text(&dumped), output_text(&checked), report] {
        assert!(text.contains("1 key") && !text.contains("ONCE"), "{text}");
    }
    let day = ask(&mut server.connect(), "TS.RANGE k 1767225600000 + AGGREGATION sum 86400000");
    assert!(day.contains("cannot answer this before 1767312000000"), "{day}");
}
