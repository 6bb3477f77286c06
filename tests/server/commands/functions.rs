//! Functions with other clients present: libraries are hidden from commands on keys, and slow
//! functions are reported and can be killed.

use crate::support::{Server, eventually, patience, show};
use headcount_client::{Client, Reply};

const BUSY: &str =
    "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.";
const BUSY_SCRIPT: &str =
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";

fn call(client: &mut Client, line: &str) -> String {
    show(&client.call(&line.split(' ').collect::<Vec<_>>()))
}

fn load(client: &mut Client, code: &str) -> String {
    show(&client.call(&["FUNCTION", "LOAD", "REPLACE", code]))
}

/// Sends a command on a connection of its own, and returns the thread that waits for the reply.
fn run_on(server: &Server, words: &'static [&'static str]) -> std::thread::JoinHandle<Reply> {
    let mut client = server.connect();
    client.set_timeout(Some(2 * patience())).expect("a timeout");
    std::thread::spawn(move || client.call(words).expect("a reply"))
}

#[test]
fn a_library_hides_from_all_that_looks_at_keys() {
    let server = Server::headcount(&["--enable-debug-command", "yes", "--databases", "2"]);
    let mut client = server.connect();
    let before = call(&mut client, "DEBUG DIGEST");
    load(&mut client, "#!lua name=lib\nredis.register_function('f', function() return 1 end)");
    assert_eq!(call(&mut client, "DEBUG DIGEST"), before);
    for (command, reply) in [
        ("DBSIZE", "(integer) 0"),
        ("KEYS *", "(empty array)"),
        ("RANDOMKEY", "(nil)"),
        ("EXISTS lib", "(integer) 0"),
        ("SWAPDB 0 1", "OK"),
        ("FLUSHALL", "OK"),
        ("DEBUG RELOAD", "OK"),
        ("FCALL f 0", "(integer) 1"),
    ] {
        assert_eq!(call(&mut client, command), reply, "{command}");
    }
    assert_eq!(server.info("number_of_libraries").as_deref(), Some("1"));
    assert_eq!(server.info("number_of_functions").as_deref(), Some("1"));
    assert_eq!(server.info("db0"), None);
}

const SLOW: &str = "#!lua name=slow\n\
    redis.register_function('spin', function() while true do end end)\n\
    redis.register_function('held', function() pcall(function() while true do redis.call('time') end end) while true do end end)\n\
    redis.register_function('write', function(keys) redis.call('set', keys[1], 1) while true do end end)";

#[test]
fn a_slow_function_is_told_of_and_killed() {
    let server = Server::headcount(&["--busy-reply-threshold", "20"]);
    let mut client = server.connect();
    load(&mut client, SLOW);
    for words in [&["FCALL", "SPIN", "1", "key", "word"], &["FCALL", "held", "1", "a", "b"]] {
        let running = run_on(&server, words);
        eventually("others are told", || call(&mut client, "PING").contains("BUSY"));
        for line in ["GET key", "EVAL ping 0", "FCALL spin 0", "FUNCTION LIST", "SCRIPT KILL"] {
            assert!(call(&mut client, line).contains(BUSY), "{line}");
        }
        let stats = call(&mut client, "FUNCTION STATS");
        let called = words.map(|word| format!("\"{word}\""));
        assert!(called.iter().all(|word| stats.contains(word)), "{stats}");
        assert!(stats.contains("duration_ms") && stats.contains("functions_count"), "{stats}");
        assert_eq!(call(&mut client, "FUNCTION KILL"), "OK");
        let Reply::Error(text) = running.join().expect("a thread") else { panic!("it was killed") };
        let text = String::from_utf8_lossy(&text).into_owned();
        assert!(text.starts_with("ERR Script killed by user with SCRIPT KILL..."), "{text}");
        eventually("all goes on", || call(&mut client, "PING") == "PONG");
    }
    assert!(call(&mut client, "FUNCTION KILL").contains("NOTBUSY"));
    assert!(!call(&mut client, "FUNCTION STATS").contains("duration_ms"));
}

/// Libraries cannot be read while a script runs, and FUNCTION STATS must not wait for that.
#[test]
fn what_was_deleted_before_a_script_is_not_counted() {
    let server = Server::headcount(&["--busy-reply-threshold", "600000"]);
    let mut client = server.connect();
    for delete in [&["FUNCTION", "DELETE", "lib"][..], &["FUNCTION", "FLUSH"]] {
        load(&mut client, "#!lua name=lib\nredis.register_function('f', function() end)");
        // The server executes both commands together, so nothing reads the libraries in between.
        let mut other = server.connect();
        other.send(&[delete, &["EVAL", "while true do end", "0"]]).expect("two commands to send");
        eventually("it is gone", || {
            call(&mut client, "FUNCTION STATS")
                .contains("\"libraries_count\"\n      2) (integer) 0")
        });
        eventually("the script ends", || call(&mut client, "SCRIPT KILL") == "OK");
    }
}

#[test]
fn each_kind_is_killed_by_its_own_command() {
    let server = Server::headcount(&["--busy-reply-threshold", "20"]);
    let mut client = server.connect();
    load(&mut client, SLOW);
    let running = run_on(&server, &["EVAL", "while true do end", "0"]);
    eventually("others are told", || call(&mut client, "PING").contains(BUSY_SCRIPT));
    assert!(call(&mut client, "FUNCTION KILL").contains(BUSY_SCRIPT));
    assert!(call(&mut client, "FUNCTION STATS").contains(BUSY_SCRIPT));
    assert_eq!(call(&mut client, "SCRIPT KILL"), "OK");
    running.join().expect("a thread");

    let _running = run_on(&server, &["FCALL", "write", "1", "key"]);
    eventually("others are told", || call(&mut client, "PING").contains(BUSY));
    assert!(call(&mut client, "FUNCTION KILL").contains("UNKILLABLE"));
    assert!(call(&mut client, "SHUTDOWN").contains(BUSY));
    call(&mut client, "SHUTDOWN NOSAVE");
    server.end();
}

#[test]
fn a_library_that_loads_for_too_long_is_given_up() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let timeout = "(error) ERR Error registering functions: ERR FUNCTION LOAD timeout";
    assert_eq!(load(&mut client, "#!lua name=lib\nwhile true do end"), timeout);
    // A library that timed out leaves nothing behind, and does not affect the next one.
    let half = "#!lua name=lib\nredis.register_function('f', function() end) while true do end";
    assert_eq!(load(&mut client, half), timeout);
    assert_eq!(call(&mut client, "FCALL f 0"), "(error) ERR Function not found");
    let globals =
        "#!lua name=lib\nredis.register_function('f', function() return type(string) end)";
    assert_eq!(load(&mut client, globals), "\"lib\"");
    assert_eq!(call(&mut client, "FCALL f 0"), "\"table\"");
}

#[test]
fn memory_and_users_are_asked_first() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let code = "#!lua name=lib\nredis.register_function('set', function(keys) return redis.call('set', keys[1], 1) end)\n\
        redis.register_function{function_name='more', callback=function(keys) return redis.call('set', keys[1], 1) end, flags={'allow-oom'}}\n\
        redis.register_function{function_name='get', callback=function(keys) return redis.call('get', keys[1]) end, flags={'no-writes'}}";
    load(&mut client, code);
    call(&mut client, "CONFIG SET maxmemory 1");
    let refused = "(error) OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'";
    assert_eq!(call(&mut client, "FCALL set 1 k"), refused);
    assert_eq!(call(&mut client, "FCALL more 1 k"), "OK");
    assert_eq!(call(&mut client, "FCALL get 1 k"), "\"1\"");
    assert!(load(&mut client, code).contains("OOM command not allowed"));
    call(&mut client, "CONFIG SET maxmemory 0");

    call(&mut client, "ACL SETUSER ann on nopass ~k* +fcall +get");
    let mut ann = server.connect();
    assert_eq!(call(&mut ann, "AUTH ann x"), "OK");
    assert_eq!(call(&mut ann, "FCALL get 1 k"), "\"1\"");
    assert!(call(&mut ann, "FCALL get 1 other").starts_with("(error) NOPERM"));
    assert!(call(&mut ann, "FCALL set 1 k").contains("can't run this command"));
    assert!(call(&mut ann, "FUNCTION LIST").starts_with("(error) NOPERM"));
}

#[test]
fn what_a_function_does_is_shown() {
    let server = Server::headcount(&[]);
    let (mut client, mut monitor) = (server.connect(), server.connect());
    assert!(show(&monitor.call(&["MONITOR"])).contains("OK"));
    load(
        &mut client,
        "#!lua name=lib\nredis.register_function('f', function(keys) return redis.call('incr', keys[1]) end)",
    );
    assert_eq!(call(&mut client, "FCALL f 1 key"), "(integer) 1");
    call(&mut client, "PING");
    for shown in ["\"FUNCTION\" \"LOAD\"", "\"FCALL\" \"f\"", "lua] \"incr\" \"key\"", "\"PING\""] {
        let Ok(Reply::Simple(line)) = monitor.receive() else { panic!("a line") };
        let line = String::from_utf8_lossy(&line).into_owned();
        assert!(line.contains(shown), "{line}");
    }
}
