//! What other users of the machine can read: the process list, and files.

use super::{call, refusal};
use crate::durability::server::DurableServer;
use crate::support::{CONFIG_FILE, Kind, Launch, Running, Server, eventually, free_port, program};
use rustix::process::Signal;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};
use tempfile::{NamedTempFile, TempDir};

#[cfg(target_os = "linux")]
#[test]
fn passwords_leave_the_process_list() {
    let folder = TempDir::new().expect("a folder");
    // This server never answers, so a subcommand goes on waiting for it.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let (port, other) = (free_port(), silent.local_addr().expect("an address").port());
    let server = "--requirepass sesame --cluster-secret=sesame --user ann on >sesame";
    for arguments in [
        format!("{server} --port {port}"),
        format!("container . headcount {server} --bind 127.0.0.1 --http-port 0 --port {port}"),
        format!("status --watch -a sesame --port {other}"),
        format!("compare redis://:sesame@127.0.0.1:{other} --pass=sesame --port {other}"),
    ] {
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).current_dir(&folder).stdout(Stdio::null());
        let process = Running(command.spawn().expect("a process"));
        eventually(&format!("only the secrets are hidden in {arguments}"), || {
            let shown = fs::read_to_string(format!("/proc/{}/cmdline", process.0.id()));
            shown.is_ok_and(|shown| shown.contains("\0--port\0") && !shown.contains("sesame"))
        });
    }
}

#[test]
fn a_file_gives_the_same_secret_however_it_was_saved() {
    let file = NamedTempFile::new().expect("a file");
    let path = file.path().to_str().expect("text");
    fs::write(&file, "first\n").expect("a file");
    let text = format!("requirepass old\nrequirepass-file {path}\ncluster-secret-file {path}\n");
    let mut server = Server::headcount_with_file(&text);
    let mut admin = server.connect();
    assert_eq!(call(&mut admin, "AUTH first"), "OK");
    let read_again = format!("CONFIG SET requirepass-file {path} cluster-secret-file {path}");
    for (saved, secret) in [
        (&b"a"[..], "a"),
        (b"b\r\n", "b"),
        (b" blanks\t \n \n", "blanks"),
        (b"\xff\xfec\0\r\0\n\0", "c"),
        (b"\xef\xbb\xbfsesame\n\n", "sesame"),
    ] {
        fs::write(&file, saved).expect("a file");
        assert_eq!(call(&mut admin, &read_again), "OK");
        assert_eq!(call(&mut server.connect(), &format!("AUTH {secret}")), "OK");
        assert!(call(&mut admin, "CONFIG GET cluster-secret").ends_with(&format!("\"{secret}\"")));
    }
    for (saved, reason) in [("\n", "the file is empty"), ("a\nb", "more than one line")] {
        fs::write(&file, saved).expect("a file");
        assert!(call(&mut admin, &read_again).contains(reason), "{saved}");
        assert!(refusal(&["--requirepass-file", path]).contains(reason), "{saved}");
    }
    assert!(refusal(&["--cluster-secret-file", "missing"]).contains("No such file"));

    assert_eq!(call(&mut admin, "ACL SETUSER ann on"), "OK");
    assert_eq!(call(&mut admin, "CONFIG REWRITE"), "OK");
    let written = fs::read_to_string(server.path(CONFIG_FILE)).expect("the file");
    assert!(!written.contains("sesame") && !written.contains(" #"), "{written}");
    fs::write(&file, "next").expect("a file");
    server.send_signal(Signal::TERM);
    eventually("it has ended", || server.has_ended());
    server.start_again();
    assert_eq!(call(&mut server.connect(), "AUTH next"), "OK");
}

fn mode(path: &Path) -> u32 {
    path.metadata().expect("a file").permissions().mode() & 0o777
}

/// Returns the number of files in a directory and below it.
fn assert_private(folder: &Path) -> usize {
    let check = |path: &Path| {
        assert_eq!(mode(path) & 0o027, 0, "{}", path.display());
        if path.is_dir() { assert_private(path) } else { 1 }
    };
    fs::read_dir(folder).expect("a folder").map(|it| check(&it.expect("an entry").path())).sum()
}

#[test]
fn other_users_cannot_read_what_the_program_writes() {
    let (folder, outside) = (TempDir::new().expect("a folder"), TempDir::new().expect("a folder"));
    let path = |name: &str| folder.path().join(name);
    let readable = |name: &str, text: &str| {
        fs::write(path(name), text).expect("a file");
        fs::set_permissions(path(name), Permissions::from_mode(0o666)).expect("a mode");
    };
    readable("own.conf", "logfile log\nbackup-interval 1\nexport-redis-data yes\naclfile ../users");
    readable("users", "user ann on");
    let mut shell = Command::new("sh");
    shell.args(["-c", "umask 0; exec \"$@\"", "sh", &program(), "own.conf"]);
    let (socket, pid) = (outside.path().join("socket"), outside.path().join("pid"));
    shell.arg("--unixsocket").arg(&socket).arg("--pidfile").arg(&pid);
    let launch = Launch::with_command(Kind::Headcount, shell).directory(folder.path());
    let server = launch.start().expect("a server");
    let mut client = server.connect();
    eventually("it has loaded", || call(&mut client, "SET a 1") == "OK");
    for command in ["SAVE", "ACL SAVE", "CONFIG REWRITE"] {
        assert_eq!(call(&mut client, command), "OK", "{command}");
    }
    for subcommand in ["dump", "export"] {
        readable(subcommand, "");
        let mut command = Command::new(program());
        command.args([subcommand, "--port", &server.port.to_string()]).stderr(Stdio::null());
        let output = File::create(path(subcommand)).expect("a file");
        assert!(command.stdout(output).status().expect("a program").success());
    }
    eventually("there is a backup", || {
        server.info("headcount_last_backup_time").is_some_and(|time| time.len() > 9)
    });
    assert_eq!([mode(&socket), mode(&pid)], [0o777, 0o644], "these follow the umask");
    assert!(server.signal(Signal::TERM).success());
    assert!(assert_private(folder.path()) >= 8);
}

#[test]
fn a_start_restricts_the_data_files_that_it_finds() {
    let flags = ["--backup-interval", "1", "--linearizable-prefix", "lock:", "--logfile", "log"];
    let mut durable = DurableServer::new(&flags);
    durable.start();
    assert_eq!([&["INCR", "k"][..], &["SAVE"]].map(|it| durable.ask(it)), ["(integer) 1", "OK"]);
    let found = |pattern: &str| -> Vec<_> {
        let paths = glob::glob(&format!("{}/{pattern}", durable.path().display()));
        paths.expect("a pattern").flatten().collect()
    };
    eventually("there is a backup", || !found("backups/*.hcb").is_empty());
    let paths = ["*.hcl", "*.hcs", "log", "linearizable", "backups/*.hcb"].map(found);
    assert!(durable.signal(Signal::TERM).success());
    for path in paths.iter().flatten() {
        fs::set_permissions(path, Permissions::from_mode(0o755)).expect("a mode");
    }
    durable.start();
    for path in paths.iter().flatten().filter(|path| path.exists()) {
        assert_eq!(mode(path) & 0o027, 0, "{}", path.display());
    }
}
