//! Append-only files of redis-server: the import has what Redis would load.

use headcount_needs::needs;
use std::fs;
use std::path::PathBuf;

use headcount_client::Client;

use crate::support::{Server, eventually, print};
use crate::tools::rdb::fixtures;
use crate::tools::rdb::imports::{import, imported, show, stderr, stdout, told};
use crate::tools::rdb::originals::{Original, run};

/// Starts a redis-server with an append-only file, whose base has some keys and is followed by
/// further changes.
fn with_log(flags: &[&str]) -> Original {
    // Under `everysec`, Redis answers up to two seconds before it writes to a file that is being
    // synchronised.
    let log = ["--appendonly", "yes", "--appendfsync", "always"];
    let original = Original::start(&[&log, flags].concat());
    let mut client = original.server.connect();
    for command in [
        "SET count 5",
        "SET gone 1 PX 100",
        "SET session 1 PX 2000",
        "PEXPIRE session 4000000000",
        "HSET hash f 1 g 2",
        "RPUSH list a b c",
        "SADD set a b c",
        "ZADD zset 1 a 2.5 b",
        "SELECT 3",
        "SET other 1",
    ] {
        say(&mut client, command);
    }
    say(&mut client, "BGREWRITEAOF");
    eventually("the base is written", || {
        let info = say(&mut client, "INFO persistence");
        info.contains("aof_rewrite_in_progress:0") && info.contains("aof_rewrite_scheduled:0")
    });
    for command in [
        "INCR other",
        "SELECT 0",
        "INCRBY count 2",
        "MULTI",
        "INCR count",
        "HINCRBY hash f 10",
        "EXEC",
        "LPOP list",
        "SREM set a",
        "ZINCRBY zset 1 a",
        "XADD stream 1-1 f v",
        "XADD stream 1-2 f v",
        "XADD stream MAXLEN 2 1-3 f v",
        "XGROUP CREATE stream group 0",
        "XREADGROUP GROUP group ann COUNT 1 STREAMS stream >",
        "EVAL return(redis.call('INCR',KEYS[1])) 1 scripted",
        "SET deleted 1",
        "DEL deleted",
        "RENAME zset sorted",
    ] {
        say(&mut client, command);
    }
    let library = "#!lua name=limiter\nredis.register_function('take', function() return 1 end)";
    run(&mut client, &["FUNCTION", "LOAD", library]);
    // The key has expired by the time at which the file is imported.
    eventually("it expires", || say(&mut client, "EXISTS gone") == "(integer) 0");
    original
}

fn say(client: &mut Client, command: &str) -> String {
    let words: Vec<&str> = command.split(' ').collect();
    print::redis_cli(&run(client, &words))
}

/// Compares the replies of both servers.
fn holds_the_same(server: &Server, original: &Original) {
    let (mut ours, mut theirs) = (server.connect(), original.server.connect());
    for command in [
        "DBSIZE",
        "MGET count scripted deleted gone session",
        "PEXPIRETIME session",
        "HMGET hash f g",
        "LRANGE list 0 -1",
        "SMISMEMBER set a b c",
        "ZRANGE sorted 0 -1 WITHSCORES",
        "FCALL take 0",
        "XRANGE stream - +",
        "XPENDING stream group",
        "XREADGROUP GROUP group bob STREAMS stream >",
        "SELECT 3",
        "GET other",
        "DBSIZE",
    ] {
        assert_eq!(say(&mut ours, command), say(&mut theirs, command), "{command}");
    }
}

fn folder(original: &Original) -> PathBuf {
    original.server.path("appendonlydir")
}

/// Returns the files in the folder whose names have this ending, the newest last.
fn parts(original: &Original, ending: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder(original)).expect("a folder");
    let paths = entries.map(|entry| entry.expect("an entry").path());
    let mut paths: Vec<_> = paths.filter(|path| path.to_string_lossy().ends_with(ending)).collect();
    paths.sort();
    paths
}

#[needs("redis-server")]
#[test]
fn a_folder_with_a_base_and_what_came_after_it() {
    for flags in [&["--aof-timestamp-enabled", "yes"][..], &["--aof-use-rdb-preamble", "no"]] {
        let original = with_log(flags);
        let server = Server::headcount(&[]);
        // Importing the log twice has the same result as importing it once.
        for _ in 0..2 {
            let summary = imported(&folder(&original), &server, "--replace");
            assert_eq!(told(&summary, "stream"), Some(1), "{summary}");
            assert_eq!(told(&summary, "string"), Some(4), "{summary}");
        }
        holds_the_same(&server, &original);
    }
}

#[needs("redis-server")]
#[test]
fn one_file_that_begins_with_an_rdb_file() {
    let original = with_log(&[]);
    // Redis removes the files of earlier rewrites in the background, so there may be several.
    let last = |ending| parts(&original, ending).pop().expect("a file");
    let (base, log) = (last(".base.rdb"), last(".incr.aof"));
    let whole = [fs::read(base).expect("a base"), fs::read(log).expect("a log")].concat();
    let file = original.server.path("appendonly.aof");
    fs::write(&file, &whole).expect("a file");
    let server = Server::headcount(&[]);
    imported(&file, &server, "");
    holds_the_same(&server, &original);
}

#[test]
fn one_file_of_redis_6() {
    let server = Server::headcount(&[]);
    run(&mut server.connect(), &["SET", "a", "100"]);
    let file = fixtures::path("redis-6-appendonly.aof");
    assert!(stderr(&import(&file, &server, "")).contains("such as 'a'"));
    assert_eq!(show(&mut server.connect(), &["MGET", "a", "views"]), "1) \"100\"\n2) (nil)");
    for _ in 0..2 {
        let summary = imported(&file, &server, "--replace");
        assert_eq!(told(&summary, "string"), Some(2), "{summary}");
        let mut client = server.connect();
        assert_eq!(show(&mut client, &["MGET", "a", "views"]), "1) \"2\"\n2) \"1\"");
    }
}

/// After a crash the file may end with an incomplete command. Redis ignores that command when it
/// starts.
#[test]
fn what_is_incomplete_at_the_end_is_left_out_and_told() {
    let server = Server::headcount(&[]);
    let file = server.path("appendonly.aof");
    let whole = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n";
    let open = b"*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n";
    for (end, bytes) in [(&whole[..20], 20), (&open[..], open.len()), (&open[..30], 30)] {
        fs::write(&file, [&whole[..], end].concat()).expect("a file");
        let summary = imported(&file, &server, "--replace");
        assert_eq!(told(&summary, "bytes"), Some(bytes), "{summary}");
        assert_eq!(show(&mut server.connect(), &["GET", "a"]), "\"1\"");
    }
    // If another file follows, an incomplete command is damage.
    let folder = server.path("log");
    fs::create_dir(&folder).expect("a folder");
    let manifest = "file 1.aof seq 1 type b\nfile 2.aof seq 1 type i\n";
    fs::write(folder.join("appendonly.aof.manifest"), manifest).expect("a manifest");
    fs::write(folder.join("1.aof"), &whole[..20]).expect("a file");
    fs::write(folder.join("2.aof"), whole).expect("a file");
    let output = import(&folder, &server, "");
    assert!(!output.status.success());
    assert!(stderr(&output).contains("1.aof, byte 0: the file ends in the middle"), "{output:?}");
}

#[test]
fn damage_is_told_with_its_place_and_what_precedes_it_arrives_only_on_request() {
    let server = Server::headcount(&[]);
    let file = server.path("appendonly.aof");
    let set = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n";
    fs::write(&file, [&set[..], b"*x\r\n", set].concat()).expect("a file");
    let output = import(&file, &server, "");
    assert!(!output.status.success());
    assert!(stderr(&output).contains("byte 27: a command is malformed"), "{output:?}");
    assert_eq!(show(&mut server.connect(), &["GET", "a"]), "(nil)");
    let output = import(&file, &server, "--accept-loss");
    assert!(!output.status.success());
    assert!(stderr(&output).contains("1 key had been imported before that"), "{output:?}");
    assert_eq!(show(&mut server.connect(), &["GET", "a"]), "\"1\"");
}

#[test]
fn commands_that_fail_are_told() {
    let server = Server::headcount(&[]);
    let file = server.path("appendonly.aof");
    let text = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nx\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n*1\r\n$4\r\nSAVE\r\n";
    fs::write(&file, text).expect("a file");
    let output = import(&file, &server, "");
    assert!(!output.status.success());
    let summary = stdout(&output);
    assert_eq!((told(&summary, "commands"), told(&summary, "command 'save'")), (Some(1), Some(1)));
    assert!(summary.contains("byte 27: 'incr' 'a': ERR value is not an integer"), "{summary}");
}

/// A log may be empty if nothing has been written, but an RDB file never is.
#[test]
fn empty_files() {
    let server = Server::headcount(&[]);
    for (name, is_good) in [("appendonly.aof", true), ("dump.rdb", false)] {
        let file = server.path(name);
        fs::write(&file, "").expect("a file");
        let output = import(&file, &server, "");
        assert_eq!(output.status.success(), is_good, "{output:?}");
    }
}

#[test]
fn what_follows_an_rdb_file_is_not_passed_over() {
    let server = Server::headcount(&[]);
    let file = server.path("dump.rdb");
    let rdb = crate::tools::rdb::properties::forged(10, &[(0, b"\x01k\x01v".to_vec())]);
    fs::write(&file, [&rdb[..], b"*1\r\n"].concat()).expect("a file");
    let output = import(&file, &server, "");
    assert!(!output.status.success());
    let expected = format!("byte {}: the RDB file ends here, and more follows", rdb.len());
    assert!(stderr(&output).contains(&expected), "{output:?}");
}

#[test]
fn a_folder_without_a_log_is_refused_with_what_to_do() {
    let server = Server::headcount(&[]);
    let output = import(&server.path("."), &server, "");
    assert!(!output.status.success());
    assert!(stderr(&output).contains("Name the file to import, such as dump.rdb"), "{output:?}");
}
