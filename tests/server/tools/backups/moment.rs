//! A backup shows one moment, whatever happens while it is read.

use super::*;
use std::io::Read;

/// Loads a library whose function `answer` returns a number.
pub(super) fn load_library(server: &Server, number: &str) {
    let code = format!(
        "#!lua name=lib\nredis.register_function('answer', function() return {number} end)"
    );
    let reply = server.connect().call(&["FUNCTION", "LOAD", "REPLACE", &code]).expect("a reply");
    assert_eq!(reply, Reply::Bulk(b"lib".to_vec()));
}

/// Writes 4 MB that cannot be compressed, which is more than `headcount dump` buffers.
fn fill_buffers(client: &mut Client) {
    for key in 0..400 {
        let value: Vec<u8> = (0..1_250).flat_map(|_| rand::random::<u64>().to_le_bytes()).collect();
        client.call(&[b"SET", format!("noise:{key}").as_bytes(), &value]).expect("a reply");
    }
}

/// Writes a backup that is held up in the middle of database 0 while `meanwhile` runs.
fn dump_around(server: &Server, path: &Path, meanwhile: impl FnOnce()) {
    write_around("dump", server, path, meanwhile);
}

fn write_around(subcommand: &str, server: &Server, path: &Path, meanwhile: impl FnOnce()) {
    let mut command = headcount(server, &[subcommand]);
    let mut dump = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("a run");
    let (mut out, mut bytes) = (dump.stdout.take().expect("a pipe"), vec![0]);
    out.read_exact(&mut bytes).expect("the start of the backup");
    meanwhile();
    out.read_to_end(&mut bytes).expect("the rest");
    assert!(dump.wait().expect("its end").success());
    fs::write(path, bytes).expect("a file");
}

/// Runs commands, in which `#` stands for each of 100 numbers.
fn run_all(client: &mut Client, commands: &str) {
    for command in commands.split(", ") {
        for number in 0..if command.contains('#') { 100 } else { 1 } {
            let reply = ask(client, &command.replace('#', &number.to_string()));
            assert!(!reply.starts_with("(error)"), "{command}: {reply}");
        }
    }
}

const KEYS: &str = "INCR count:#, INCR count:#, SET string:# a, SET job:# a, SET gone:# a, \
    SET brief:# a, SADD set:# a, HINCRBY hash:# a 1, RPUSH list:# a b, ZADD sorted:# 1 a";
const WRITES: &str = "INCR count:#, SET string:# b, RENAME job:# running:#, DEL gone:#, \
    PEXPIRE brief:# 1, SADD set:# b, HINCRBY hash:# a 1, LPOP list:#, ZINCRBY sorted:# 1 a, SET new:# a";

fn later_writes_are_left_out(flags: &[&str]) {
    let (server, folder) = (Server::headcount(flags), TempDir::new().expect("a folder"));
    let client = &mut server.connect();
    fill_buffers(client);
    run_all(client, &format!("{KEYS}, SELECT 1, {KEYS}, SELECT 2, INCR a:#, SELECT 3, INCR b:#"));
    let before = digest(&server);
    dump_around(&server, &backup(&folder), || {
        run_all(client, &format!("SELECT 0, {WRITES}, SELECT 1, {WRITES}"));
        // Another backup has its own moment.
        let (between, other) = (digest_when_expired(&server), folder.path().join("other"));
        dump_around(&server, &other, || run_all(client, "INCR count:#, SWAPDB 2 4, FLUSHALL"));
        let target = start_with_log();
        restored(&target, &other, &[]);
        assert_eq!(digest(&target), between);
    });
    let target = start_with_log();
    restored(&target, &backup(&folder), &[]);
    assert_eq!(digest(&target), before);
}

fn digest_when_expired(server: &Server) -> String {
    let client = &mut server.connect();
    ask(client, "SELECT 1");
    eventually("the keys have expired", || ask(client, "EXISTS brief:99") == "(integer) 0");
    digest(server)
}

#[test]
fn a_backup_of_a_server_in_memory_has_no_later_write() {
    later_writes_are_left_out(&[]);
}

#[test]
fn a_backup_of_a_server_with_a_log_has_no_later_write() {
    later_writes_are_left_out(&["--appendonly", "yes"]);
}

/// Returns a new server with the keys of an RDB file.
fn imported(path: &Path) -> Server {
    let target = start_with_log();
    let output = headcount(&target, &["import"]).arg(path).output().expect("the program to run");
    assert!(output.status.success(), "{}", output_text(&output));
    target
}

#[test]
fn an_export_has_no_later_write() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let client = &mut server.connect();
    fill_buffers(client);
    run_all(client, &format!("{KEYS}, SELECT 1, {KEYS}"));
    let before = digest(&server);
    write_around("export", &server, &backup(&folder), || {
        run_all(client, &format!("SELECT 0, {WRITES}, SELECT 1, {WRITES}"));
    });
    assert_eq!(digest(&imported(&backup(&folder))), before);
}

#[test]
fn the_rdb_file_of_a_snapshot_has_each_renamed_key_once() {
    let (server, is_saved) = (start_with_log(), AtomicBool::new(false));
    let mut client = server.connect();
    fill_buffers(&mut client);
    run_all(&mut client, "SET job:# a");
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_saved.load(Ordering::Relaxed) {
                run_all(&mut client, "RENAME job:# running:#, RENAME running:# job:#");
            }
        });
        let reply = ask(&mut server.connect(), "SAVE");
        is_saved.store(true, Ordering::Relaxed);
        assert_eq!(reply, "OK");
    });
    let imported = imported(&server.path("dump.rdb"));
    let target = &mut imported.connect();
    for job in 0..100 {
        assert_eq!(ask(target, &format!("EXISTS job:{job} running:{job}")), "(integer) 1");
    }
}

#[test]
fn a_replay_after_a_restore_counts_each_event_once_also_in_the_history() {
    let start = || Server::headcount(&["--history-prefix", "usage"]);
    let (server, target, folder) = (start(), start(), TempDir::new().expect("a folder"));
    let client = &mut server.connect();
    let (first, second) = (
        "SELECT 1, ONCE a# INCR usage",
        "SELECT 0, ONCE b# INCR later, SELECT 1, ONCE c# INCR usage",
    );
    fill_buffers(client);
    run_all(client, first);
    dump_around(&server, &backup(&folder), || run_all(client, second));
    restored(&target, &backup(&folder), &["--new"]);
    let client = &mut target.connect();
    run_all(client, &format!("{first}, {second}"));
    assert_eq!(ask(client, "GET usage"), "\"200\"");
    assert_eq!(ask(&mut target.connect(), "GET later"), "\"100\"");
    let Ok(Reply::Array(minutes)) = client.call(&["TS.RANGE", "usage", "-", "+"]) else {
        panic!("no history")
    };
    let sum = |minute: &Reply| -> Option<i64> {
        let Reply::Array(parts) = minute else { return None };
        print::redis_cli(parts.last()?).trim_matches('"').parse().ok()
    };
    assert_eq!(minutes.iter().map(sum).sum::<Option<i64>>(), Some(200), "{minutes:?}");
}

#[test]
fn the_copies_for_a_backup_cause_no_refusal() {
    let (server, folder) = (Server::headcount(&[]), TempDir::new().expect("a folder"));
    let client = &mut server.connect();
    fill_buffers(client);
    let before = digest(&server);
    dump_around(&server, &backup(&folder), || {
        let used: u64 = server.info("used_memory").and_then(|it| it.parse().ok()).expect("bytes");
        ask(client, &format!("CONFIG SET maxmemory {}", used + 1_000_000));
        fill_buffers(client);
        assert_eq!(ask(client, "SET last 1"), "OK");
    });
    let target = start_with_log();
    restored(&target, &backup(&folder), &[]);
    assert_eq!(digest(&target), before);
}

#[test]
fn a_fifth_backup_has_to_wait_until_another_is_given_up() {
    let server = Server::headcount(&[]);
    let mut clients: Vec<Client> = (0..5).map(|_| server.connect()).collect();
    let replies: Vec<String> = clients.iter_mut().map(|it| ask(it, "BACKUP.BEGIN")).collect();
    assert_eq!(replies[3], "1) (integer) 0\n2) (integer) 16383");
    assert!(replies[4].contains("TRYAGAIN"), "{replies:?}");
    clients.remove(0);
    eventually("there is room", || ask(&mut clients[3], "BACKUP.BEGIN") == replies[0]);
}

#[test]
fn libraries_are_restored_and_replaced_only_by_restore_new() {
    let (server, target) = (Server::headcount(&[]), start_with_log());
    let folder = TempDir::new().expect("a folder");
    load_library(&server, "1");
    dump(&server, &backup(&folder));
    let answer_after = |flags: &[&str]| {
        assert!(restored(&target, &backup(&folder), flags).contains("Function libraries: 1"));
        ask(&mut target.connect(), "FCALL answer 0")
    };
    assert_eq!(answer_after(&[]), "(integer) 1");
    load_library(&target, "2");
    assert_eq!(answer_after(&[]), "(integer) 2");
    assert_eq!(answer_after(&["--new"]), "(integer) 1");
}
