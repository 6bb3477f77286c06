//! A server removes its own files from `backup-dir`, and no others.

use super::*;

/// Starts a server with a key that keeps one backup in `folder`. All have the same node id.
fn start(folder: &TempDir) -> Server {
    let folder = folder.path().to_str().expect("a path");
    let schedule = ["--backup-dir", folder, "--backup-interval", "1", "--backup-keep", "1"];
    let others = ["--appendonly", "yes", "--cluster-node-id", "7", "--logfile", "log"];
    let server = Server::headcount(&[schedule, others].concat());
    ask(&mut server.connect(), "INCR views");
    server
}

/// Returns the backups that a server has logged.
fn written(server: &Server) -> Vec<PathBuf> {
    let log = fs::read_to_string(server.path("log")).expect("a log");
    log.lines().filter_map(|line| Some(line.split_once("Backup written to ")?.1.into())).collect()
}

/// Waits for a backup that begins after this call, and returns its path.
fn await_backup(server: &Server) -> PathBuf {
    let before = written(server).len();
    eventually("backups are written", || written(server).len() > before + 1);
    written(server).remove(before + 1)
}

#[test]
fn servers_that_share_a_folder_remove_only_their_own_backups() {
    let folder = TempDir::new().expect("a folder");
    let (one, other) = (start(&folder), start(&folder));
    let named = |name: &str| folder.path().join(format!("headcount-{name}.hcb"));
    // Up to 795faf89 the time was the whole name.
    let [own, foreign, manual] =
        ["2020-01-01T00-00-00Z", "2020-01-02T00-00-00Z", "0-by-hand"].map(named);
    await_backup(&other);
    dump(&other, &backup(&folder));
    assert!(other.signal(Signal::TERM).success());
    fs::rename(backup(&folder), &foreign).expect("a file");
    dump(&one, &own);
    dump(&one, &manual);
    await_backup(&one);
    assert!(one.signal(Signal::TERM).success());
    let (left, partial) = backups(folder.path());
    assert_eq!((left.len(), partial), (4, 0), "{left:?}");
    assert_eq!(left[..2], [manual, foreign]);
}

#[test]
fn a_restart_removes_what_a_kill_has_left() {
    let folder = TempDir::new().expect("a folder");
    let mut server = start(&folder);
    let before = await_backup(&server);
    server.send_signal(Signal::KILL);
    let named =
        |name: &str| folder.path().join(format!("headcount-2020-01-01T00-00-00Z{name}.part"));
    let own = [before.with_extension("part"), server.path("headcount-export.part")];
    let (abandoned, in_use) = (named(""), named("-b-00000008-00000000"));
    own.iter().chain([&in_use]).for_each(|path| fs::write(path, "").expect("a file"));
    File::create(&abandoned)
        .and_then(|it| it.set_modified(SystemTime::UNIX_EPOCH))
        .expect("a file");
    server.start_again();
    ask(&mut server.connect(), "INCR views");
    await_backup(&server);
    for path in own.iter().chain([&abandoned, &before]) {
        assert!(!path.exists(), "{path:?}");
    }
    assert!(in_use.exists());
}
