//! A backup that is restored a second time counts nothing twice, whichever options it has.

use super::*;

#[test]
fn restore_lost_adds_no_count_that_was_reset_since_the_first_restore() {
    let (source, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    ask(&mut source.connect(), "INCRBY usage 7");
    dump(&source, &backup(&folder));
    let flags = ["--appendonly", "yes", "--dir", folder.path().to_str().expect("UTF-8")];
    let server = Server::headcount(&flags);
    for _ in 0..2 {
        restored(&server, &backup(&folder), &["--lost"]);
    }
    // After a restart, a deletion leaves no tombstone.
    assert!(server.signal(Signal::TERM).success());
    let server = Server::headcount(&flags);
    let client = &mut server.connect();
    assert_eq!(ask(client, "GETDEL usage"), "\"7\"");
    ask(client, "INCR usage");
    eventually("no tombstone is left", || {
        server.info("tombstones_waiting").is_none_or(|count| count == "0")
    });
    let text = output_text(&restore(&server, &backup(&folder), &["--lost"]));
    assert_eq!(ask(client, "GET usage"), "\"1\"", "{text}");
    assert!(text.contains("--lost is ignored"), "{text}");
}

#[test]
fn a_backup_that_has_overwritten_only_some_keys_is_not_merged() {
    let (source, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let client = &mut source.connect();
    for command in ["INCRBY usage 7", "SELECT 3", "INCR other"] {
        ask(client, command);
    }
    dump(&source, &backup(&folder));
    let server = Server::headcount(&["--appendonly", "yes", "--databases", "2"]);
    drop(server.connect());
    assert!(!restore(&server, &backup(&folder), &["--new"]).status.success());
    restore(&server, &backup(&folder), &[]);
    assert_eq!(ask(&mut server.connect(), "GET usage"), "\"7\"");
}

#[test]
fn only_backups_from_after_an_overwriting_restore_are_merged() {
    let (source, server) = (start_with_log(), start_with_log());
    let folders = [(); 3].map(|()| TempDir::new().expect("a folder"));
    let [used, newer, own] = folders.each_ref().map(backup);
    for path in [&used, &newer] {
        ask(&mut source.connect(), "INCRBY usage 7");
        dump(&source, path);
    }
    restored(&server, &used, &["--new"]);
    for path in [&used, &newer] {
        for flags in [&[][..], &["--lost"]] {
            let output = restore(&server, path, flags);
            assert_eq!(ask(&mut server.connect(), "GET usage"), "\"7\"");
            assert!(!output.status.success() && output_text(&output).contains("count it twice"));
        }
    }
    dump(&server, &own);
    restored(&server, &own, &[]);
    assert_eq!(ask(&mut server.connect(), "GET usage"), "\"7\"");
}
