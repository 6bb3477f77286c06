//! Scheduled backups under a clock that jumps.

use super::*;
use crate::support::{Kind, Launch, faketime};
use headcount_needs::needs;

#[needs("libfaketime")]
#[test]
fn backups_go_on_after_a_clock_was_ahead_and_displace_those_of_that_time() {
    let [folder, home] = [(); 2].map(|()| TempDir::new().expect("a folder"));
    let (clock, mut command) = (home.path().join("clock"), Command::new(program()));
    fs::write(&clock, "+400d").expect("a file");
    command.env("LD_PRELOAD", faketime().expect("libfaketime"));
    command.env("FAKETIME_TIMESTAMP_FILE", &clock);
    command.envs([("FAKETIME_NO_CACHE", "1"), ("DONT_FAKE_MONOTONIC", "1")]);
    let launch = Launch::with_command(Kind::Headcount, command)
        .flags(["--backup-dir", folder.path().to_str().expect("a path")])
        .flags(["--backup-interval", "1", "--backup-keep", "2", "--appendonly", "yes"]);
    let server = launch.start().expect("a server");
    eventually("it has loaded", || ask(&mut server.connect(), "SET views 1") == "OK");
    let files = || backups(folder.path()).0;
    eventually("there is a backup", || !files().is_empty());
    let ahead = files().remove(0);
    fs::write(&clock, "+0").expect("a file");
    eventually(
        "only later backups are kept",
        || matches!(&files()[..], [_, last] if *last < ahead),
    );

    // The key still has its time from the wrong clock.
    let (file, other) = (backup(&home), start_with_log());
    dump(&server, &file);
    let mut restore = Command::new(program());
    restore.arg("restore").arg(file).args(["--port", &other.port.to_string()]);
    let said = restore.output().expect("a restore").stdout;
    assert!(String::from_utf8_lossy(&said).contains("If that clock is right"));
    assert!(restore.arg("--new").output().expect("a restore").status.success());
    assert_eq!(ask(&mut other.connect(), "INCR views"), "(integer) 2");
}
