//! What a restore learns of each key.

use super::*;

#[test]
fn a_key_that_a_blocked_client_consumes_at_once_is_restored() {
    let (source, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    ask(&mut source.connect(), "RPUSH jobs only");
    dump(&source, &backup(&folder));
    for options in [&[][..], &["--new"]] {
        let server = start_with_log();
        let (mut worker, mut client) = (server.connect(), server.connect());
        worker.send(&[&["BLPOP", "jobs", "0"]]).expect("a connection");
        eventually("it waits", || ask(&mut client, "INFO clients").contains("blocked_clients:1"));
        let report = restored(&server, &backup(&folder), options);
        assert!(report.starts_with("Restored 1 key ") && !report.contains("deleted"), "{report}");
        assert!(print::redis_cli(&worker.receive().expect("the job")).contains("only"));
    }
}

#[test]
fn each_key_of_one_command_has_its_own_result() {
    let (source, server) = (start_with_log(), start_with_log());
    ask(&mut source.connect(), "INCRBY count 5");
    let Ok(Reply::Bulk(payload)) = source.connect().call(&["DUMP", "count"]) else {
        panic!("a payload")
    };
    let triples: [[&[u8]; 3]; 5] = [
        [b"count", b"MERGE", &payload],
        [b"damaged", b"MERGE", &payload[1..]],
        [b"count", b"merge", &payload],
        [b"copy", b"0", &payload],
        [b"expired", b"1", &payload],
    ];
    let mut client = server.connect();
    let reply = client.call(&[&[&b"BACKUP.LOAD"[..]], triples.as_flattened()].concat());
    let Ok(Reply::Array(mut results)) = reply else { panic!("{reply:?}") };
    assert!(matches!(results.remove(1), Reply::Error(_)));
    assert_eq!(results, [1, 0, 1, -1].map(Reply::Integer));
    assert_eq!(ask(&mut client, "MGET count copy"), "1) \"5\"\n2) \"5\"");
}

#[test]
fn a_user_who_may_only_run_restore_gets_the_same_keys_and_counts() {
    let (source, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    fill(&source);
    dump(&source, &backup(&folder));
    let counts = ["+backup.load", "-backup.load"].map(|rule| {
        let server = start_with_log();
        ask(&mut server.connect(), &format!("ACL SETUSER ann on >pw ~* +@all {rule}"));
        [(); 2].map(|()| {
            let report = restored(&server, &backup(&folder), &["--user", "ann", "--pass", "pw"]);
            assert_eq!(digest(&server), digest(&source));
            report.split_once('\n').expect("two lines").1.to_owned()
        })
    });
    assert_eq!(counts[0], counts[1]);
}
