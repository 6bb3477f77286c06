//! Scripts with other clients present: they are atomic for all clients, and cannot block the server
//! for ever.

use crate::support::{Server, against_both, eventually, patience, show};
use headcount_client::{Client, Reply};
use headcount_needs::needs;
use rustix::process::Signal;
use std::time::{Duration, Instant};
use tempfile::TempDir;

const BUSY: &str =
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
const KILLED: &str = "ERR Script killed by user with SCRIPT KILL...";

fn eval(client: &mut Client, script: &str, words: &[&str]) -> Reply {
    let command: Vec<&str> = ["EVAL", script].into_iter().chain(words.iter().copied()).collect();
    client.call(&command).expect("a reply")
}

fn call(client: &mut Client, line: &str) -> String {
    show(&client.call(&line.split(' ').collect::<Vec<_>>()))
}

fn number(reply: &Reply) -> i64 {
    match reply {
        Reply::Integer(number) => *number,
        Reply::Bulk(text) => String::from_utf8_lossy(text).parse().expect("a number"),
        reply => panic!("{reply:?} is no number"),
    }
}

/// An error that a script gets from a command and returns is counted only for that command.
#[test]
fn errors_that_a_script_returns_are_counted() {
    against_both(&[], |server| {
        let mut client = server.connect();
        let looping = "for i = 1, 99 do end return redis.error_reply('MYE foo')";
        for script in ["return {err = 'MYE foo'}", "return redis.error_reply('MYE foo')", looping] {
            call(&mut client, "CONFIG RESETSTAT");
            assert_eq!(eval(&mut client, script, &["0"]), Reply::Error(b"MYE foo".to_vec()));
            assert_eq!(server.info("errorstat_MYE").as_deref(), Some("count=1"), "{script}");
            assert_eq!(server.info("total_error_replies").as_deref(), Some("1"), "{script}");
            let eval = server.info("cmdstat_eval").expect("it ran");
            assert!(eval.ends_with(",failed_calls=1"), "{script}: {eval}");
        }
        call(&mut client, "CONFIG RESETSTAT");
        call(&mut client, "SET text x");
        let returned = "return redis.pcall('incr', 'text')";
        assert!(matches!(eval(&mut client, returned, &["0"]), Reply::Error(_)));
        assert_eq!(server.info("total_error_replies").as_deref(), Some("1"));
        let incr = server.info("cmdstat_incr").expect("it ran");
        assert!(incr.ends_with(",failed_calls=1"), "{incr}");
    });
}

/// UNWATCH does not wait for the end of a script that holds the key, and later changes of the key
/// do not abort the transaction.
#[test]
fn what_is_not_watched_any_more_while_a_script_holds_it_is_not_noticed() {
    against_both(&["--busy-reply-threshold", "100"], |server| {
        let [mut client, mut other] = [(); 2].map(|()| server.connect());
        assert_eq!(call(&mut client, "WATCH k"), "OK");
        let script = run_on(server, "redis.call('get', 'k') while true do end");
        eventually("it holds the key", || call(&mut other, "PING").contains("BUSY"));
        assert_eq!(call(&mut client, "UNWATCH"), "OK");
        assert_eq!(call(&mut other, "SCRIPT KILL"), "OK");
        script.join().expect("it was killed");
        assert_eq!(call(&mut client, "WATCH other"), "OK");
        assert_eq!(call(&mut other, "SET k x"), "OK");
        assert_eq!(call(&mut client, "MULTI"), "OK");
        assert_eq!(call(&mut client, "PING"), "QUEUED");
        assert_eq!(call(&mut client, "EXEC"), "1) PONG");
    });
}

/// One thread serves all clients here.
#[test]
fn who_waits_for_a_key_of_a_script_does_not_delay_others() {
    let server = Server::headcount(&["--busy-reply-threshold", "0", "--io-threads", "1"]);
    let [mut listener, mut waiter, mut other] = [(); 3].map(|()| server.connect());
    call(&mut listener, "SUBSCRIBE begun");
    let endless = "redis.call('get', 'k') redis.call('publish', 'begun', '') while true do end";
    let script = run_on(&server, endless);
    listener.receive().expect("the script holds the key");
    waiter.send(&[&["SET", "k", "x"]]).expect("a request");
    // In one database, the two keys could share a shard.
    assert_eq!(call(&mut other, "SELECT 1"), "OK");
    assert_eq!(call(&mut other, "INCR other"), "(integer) 1");
    assert_eq!(call(&mut other, "SCRIPT KILL"), "OK");
    script.join().expect("it was killed");
    assert_eq!(show(&waiter.receive()), "OK");
}

/// Starts a script that runs until it is killed, on a connection of its own.
fn run_on(server: &Server, script: impl Into<String>) -> std::thread::JoinHandle<Reply> {
    let (mut client, script) = (server.connect(), script.into());
    client.set_timeout(Some(2 * patience())).expect("a timeout");
    std::thread::spawn(move || eval(&mut client, &script, &["0"]))
}

/// The scripts use undeclared keys in any order. Every other one has a long loop, and therefore
/// runs on the scripts' thread.
const TRANSFER: &str = "redis.call('decrby', 'account:' .. ARGV[1], ARGV[3]) \
    redis.call('incrby', 'account:' .. ARGV[2], ARGV[3]) return 1";
const TRANSFER_SLOWLY: &str = "redis.call('incrby', 'account:' .. ARGV[2], ARGV[3]) \
    for i = 1, 100 do redis.call('get', 'account:' .. i % 7) end \
    return redis.call('decrby', 'account:' .. ARGV[1], ARGV[3])";
const SUM: &str = "local sum = 0 for i = 0, 6 do sum = sum + (redis.call('get', 'account:' .. i) or 0) end return sum";

#[test]
fn nobody_sees_half_of_a_script() {
    let server = Server::headcount(&["--io-threads", "3"]);
    let names: Vec<String> = (0..7).map(|number| format!("account:{number}")).collect();
    std::thread::scope(|scope| {
        for thread in 0..3usize {
            let (server, names) = (&server, &names);
            scope.spawn(move || {
                let mut client = server.connect();
                for turn in 0..150usize {
                    let (from, to) = ((turn * 3 + thread) % 7, (turn * 5 + 1) % 7);
                    let script = if turn % 2 == 0 { TRANSFER } else { TRANSFER_SLOWLY };
                    let words = ["0", &from.to_string(), &to.to_string(), &turn.to_string()];
                    eval(&mut client, script, &words);
                    let read = ["MGET"].into_iter().chain(names.iter().map(String::as_str));
                    let Ok(Reply::Array(read)) = client.call(&read.collect::<Vec<_>>()) else {
                        panic!("MGET answers a list")
                    };
                    let there = read.iter().filter(|reply| !matches!(reply, Reply::Null));
                    assert_eq!(there.map(number).sum::<i64>(), 0, "read by one command");
                    assert_eq!(number(&eval(&mut client, SUM, &["0"])), 0, "read by a script");
                    call(&mut client, "MULTI");
                    eval(&mut client, SUM, &["0"]);
                    let Ok(Reply::Array(read)) = client.call(&["EXEC"]) else { panic!("a list") };
                    assert_eq!(number(&read[0]), 0, "read by a script of a transaction");
                }
            });
        }
    });
}

#[test]
fn a_slow_script_is_told_of_and_killed() {
    let server = Server::headcount(&["--busy-reply-threshold", "100"]);
    let mut client = server.connect();
    for script in [
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "coroutine.wrap(function() while true do end end)()",
        "redis.call('get', 'held') while true do redis.pcall('get', 'other') end",
    ] {
        let running = run_on(&server, script);
        eventually("others are told", || call(&mut client, "PING").contains("BUSY"));
        for line in ["GET held", "MGET a b c", "INCR held", "KEYS *", "INFO", "DBSIZE", "SCAN 0"] {
            assert!(call(&mut client, line).contains(BUSY), "{line} during {script}");
        }
        let other = eval(&mut client, "for i = 1, 99 do end return 1", &["0"]);
        assert_eq!(other, Reply::Error(BUSY.as_bytes().to_vec()));
        assert!(call(&mut client, "SHUTDOWN").contains(BUSY));
        assert!(call(&mut client, "SCRIPT KILL").contains("OK"));
        let Reply::Error(text) = running.join().expect("a thread") else { panic!("it was killed") };
        assert!(String::from_utf8_lossy(&text).starts_with(KILLED));
        eventually("all is as before", || call(&mut client, "PING").contains("PONG"));
        assert_eq!(eval(&mut client, "return 7", &["0"]), Reply::Integer(7));
    }
    assert!(call(&mut client, "SCRIPT KILL").contains("NOTBUSY"));
}

/// Nested tables with shared parts, which take little memory but would take for ever to serialise.
const SHARED_PARTS: &str = "local t = {} for i = 1, 60 do t = {t, t} end ";
/// Arguments with which a single call would take years.
const PATTERN: &str = "string.rep('a', 500), string.rep('a*', 30) .. 'b'";
/// Calls a command that cannot be interrupted.
const UNSTOPPABLE: &str = "for i = 1, 2 do redis.call('debug', 'sleep', 60) end";

#[test]
fn a_script_in_a_function_of_a_library_is_killed() {
    let server = Server::headcount(&["--busy-reply-threshold", "100"]);
    let mut client = server.connect();
    for script in [
        "return t",
        "return cjson.encode(t)",
        "return #cmsgpack.pack({t, t, t})",
        &format!("return string.find({PATTERN})"),
        &format!("return string.gsub({PATTERN}, '')"),
        &format!("for word in string.gmatch({PATTERN}) do end"),
    ] {
        let wide = "local t = {} for i = 1, 15 do local next = {} for n = 1, 99 do next[n] = t end t = next end ";
        let parts = if script.contains("cmsgpack") { wide } else { SHARED_PARTS };
        let running = run_on(&server, format!("{parts}{script}"));
        eventually("others are told", || call(&mut client, "PING").contains("BUSY"));
        assert_eq!(call(&mut client, "SCRIPT KILL"), "OK");
        let Reply::Error(text) = running.join().expect("a thread") else { panic!("it was killed") };
        assert!(String::from_utf8_lossy(&text).starts_with(KILLED), "{script}");
        eventually("all is as before", || call(&mut client, "PING").contains("PONG"));
    }
}

/// The script cannot be stopped, so other clients get BUSY, and the server ends without waiting for
/// it.
#[test]
fn a_script_that_cannot_be_stopped_does_not_keep_the_server_from_ending() {
    end_with_a_stuck_script();
}

#[test]
#[ignore = "a benchmark, which needs an optimised build and a quiet machine"]
fn benchmark_a_stuck_script_delays_the_end_by_less_than_eight_seconds() {
    let took = end_with_a_stuck_script();
    assert!(took < Duration::from_secs(8), "{took:?}");
}

/// Returns how long the server takes to end.
fn end_with_a_stuck_script() -> Duration {
    let server = Server::headcount(&["--busy-reply-threshold", "100", "--io-threads", "2"]);
    let mut client = server.connect();
    let mut stuck = server.connect();
    assert_eq!(call(&mut client, "DEBUG SET-DISABLE-DENY-SCRIPTS 1"), "OK");
    stuck.send(&[&["EVAL", UNSTOPPABLE, "0"]]).expect("sent");
    eventually("others are told", || call(&mut client, "MSET a 1 b 2").contains("BUSY"));
    assert_eq!(call(&mut client, "SCRIPT KILL"), "OK");
    let begun = Instant::now();
    assert!(server.signal(Signal::TERM).success());
    begun.elapsed()
}

/// Starts a server with a log and an endless script that has written `half`, and increments
/// `counted` beside it. Returns the server's directory, the server and the script's connection.
///
/// The script holds the whole shard of its key. It uses another database, so that the two keys
/// cannot share one. After `threshold_ms` every command gets BUSY.
fn count_beside_a_script(times: i64, threshold_ms: u32) -> (TempDir, Server, Client) {
    let dir = tempfile::tempdir().expect("a directory");
    let server = start_with_log(&dir);
    let [mut client, mut script] = [(); 2].map(|()| server.connect());
    assert_eq!(call(&mut script, &format!("CONFIG SET busy-reply-threshold {threshold_ms}")), "OK");
    assert_eq!(call(&mut script, "SELECT 1"), "OK");
    let endless = "redis.call('set', 'half', 1) while true do end";
    script.send(&[&["EVAL", endless, "0"]]).expect("sent");
    for count in 1..=times {
        assert_eq!(call(&mut client, "INCR counted"), format!("(integer) {count}"));
    }
    (dir, server, script)
}

/// The script's write cannot reach the disk, and the errors do not reveal it.
#[test]
fn busy_is_answered_although_replies_wait_for_the_disk() {
    let flags = ["--appendonly", "yes", "--appendfsync", "always", "--busy-reply-threshold", "50"];
    let server = Server::headcount(&flags);
    let mut script = server.connect();
    let endless = "redis.call('set', 'half', 1) while true do end";
    script.send(&[&["EVAL", endless, "0"]]).expect("sent");
    eventually("clients get BUSY", || {
        // A request that comes before the threshold waits for the end of the script.
        let mut client = server.connect_early();
        client.set_timeout(Some(Duration::from_millis(500))).expect("a timeout");
        call(&mut client, "PING").starts_with("(error) BUSY")
    });
    assert!(call(&mut server.connect_early(), "SCRIPT KILL").starts_with("(error) UNKILLABLE"));
    server.signal(Signal::KILL);
}

fn start_with_log(dir: &TempDir) -> Server {
    Server::headcount(&["--appendonly", "yes", "--dir", dir.path().to_str().expect("a path")])
}

/// Writes that are acknowledged while a script runs survive a kill. What the script has written so
/// far does not.
#[test]
fn a_script_that_runs_on_does_not_keep_others_from_the_disk() {
    let (dir, server, _script) = count_beside_a_script(40, 600_000);
    std::thread::sleep(Duration::from_millis(2_500));
    assert_eq!(call(&mut server.connect_early(), "INCR counted"), "(integer) 41");
    server.signal(Signal::KILL);
    let server = start_with_log(&dir);
    let mut client = server.connect();
    assert_eq!(call(&mut client, "GET counted"), "\"41\"");
    assert_eq!(call(&mut client, "SELECT 1"), "OK");
    assert_eq!(call(&mut client, "GET half"), "(nil)");
}

/// A server that is stopped while a script runs writes everything but the script's effects to its
/// log.
#[test]
fn a_server_that_stops_beside_a_script_has_written_all_others() {
    let (dir, server, _script) = count_beside_a_script(1, 3_000);
    let mut client = server.connect_early();
    eventually("others are told", || call(&mut client, "PING").contains("BUSY"));
    client.send(&[&["SHUTDOWN", "NOSAVE"]]).expect("sent");
    assert!(server.end().success());
    let server = start_with_log(&dir);
    let mut client = server.connect();
    assert_eq!(call(&mut client, "GET counted"), "\"1\"");
    assert_eq!(call(&mut client, "SELECT 1"), "OK");
    assert_eq!(call(&mut client, "GET half"), "(nil)");
}

/// A command that was already waiting when the script became slow also gets BUSY.
#[test]
fn who_waits_for_a_key_of_a_slow_script_is_told() {
    let server = Server::headcount(&["--busy-reply-threshold", "1000", "--io-threads", "2"]);
    let running = run_on(&server, "redis.call('get', 'held') while true do end");
    let mut client = server.connect();
    // The first attempts may run before the script does, or wait while it runs.
    eventually("it is told", || call(&mut client, "GET held").contains("BUSY"));
    assert!(call(&mut client, "SCRIPT KILL").contains("OK"));
    assert!(matches!(running.join().expect("a thread"), Reply::Error(_)));
    eventually("it is answered", || call(&mut client, "GET held").contains("nil"));
}

#[test]
fn a_script_that_has_written_is_not_killed() {
    let server = Server::headcount(&["--busy-reply-threshold", "50"]);
    let mut client = server.connect();
    let mut writer = server.connect();
    let endless = "redis.call('set', 'a', 1) while true do end";
    writer.send(&[&["EVAL", endless, "0"]]).expect("sent");
    eventually("others are told", || call(&mut client, "PING").contains("BUSY"));
    assert!(call(&mut client, "SCRIPT KILL").contains("UNKILLABLE"));
    assert!(call(&mut client, "SHUTDOWN").contains(BUSY));
    client.send(&[&["SHUTDOWN", "NOSAVE"]]).expect("sent");
    assert!(server.end().success());
}

#[test]
fn what_a_script_does_is_shown() {
    let server = Server::headcount(&[]);
    let (mut client, mut monitor) = (server.connect(), server.connect());
    assert!(show(&monitor.call(&["MONITOR"])).contains("OK"));
    eval(&mut client, "redis.call('select', 2) return redis.call('incr', KEYS[1])", &["1", "n"]);
    // MONITOR shows the script first and then its commands, as in Redis.
    for shown in ["] \"EVAL\" ", " lua] \"select\" \"2\""] {
        let Ok(Reply::Simple(line)) = monitor.receive() else { panic!("a line") };
        let line = String::from_utf8_lossy(&line).into_owned();
        assert!(line.contains(shown), "{line}");
    }
    let stats = call(&mut client, "INFO commandstats");
    assert!(stats.contains("cmdstat_incr:calls=1"), "{stats}");
    assert!(stats.contains("cmdstat_eval:calls=1"), "{stats}");
    assert_eq!(server.info("number_of_cached_scripts").as_deref(), Some("1"));
    assert_ne!(server.info("used_memory_lua").as_deref(), Some("0"));
    assert!(call(&mut client, "CLIENT INFO").contains("db=0"));
}

/// Builds a random value and passes it through cmsgpack, cjson and the reply.
const RANDOM: &str = "math.randomseed(tonumber(ARGV[1])) \
    local function value(depth) \
      local kind = math.random(depth > 4 and 5 or 8) \
      if kind == 1 then return math.random(1000) - 500 \
      elseif kind == 2 then return math.random() * 10 ^ math.random(20) \
      elseif kind == 3 then return string.rep(string.char(math.random(256) - 1), math.random(40) - 1) \
      elseif kind == 4 then return math.random(2) == 1 \
      elseif kind == 5 then return cjson.null \
      elseif kind == 6 then return {ok = 'fine'} end \
      local t = {} \
      for i = 1, math.random(6) - 1 do \
        if kind == 7 then t[i] = value(depth + 1) else t['k' .. math.random(9)] = value(depth + 1) end \
      end \
      return t \
    end \
    local v = value(0) \
    local packed, text = cmsgpack.pack(v), cjson.encode({v}) \
    local again = cmsgpack.unpack(packed) \
    return {v, redis.sha1hex(packed), text, cmsgpack.pack(again) == packed, cjson.encode(cjson.decode(text)), \
      {map = {k = v}}, {double = 1.5}}";

#[needs("redis-server")]
#[test]
fn random_values_come_out_as_redis_has_them() {
    let redis = Server::redis(&[]);
    let server = Server::headcount(&[]);
    let (mut ours, mut theirs) = (server.connect(), redis.connect());
    for seed in 1..300 {
        let words = ["0", &seed.to_string()];
        let (ours, theirs) = (eval(&mut ours, RANDOM, &words), eval(&mut theirs, RANDOM, &words));
        assert_eq!(ours, theirs, "seed {seed}");
    }
}

/// Builds a random pattern and text, and returns the results of all pattern functions.
const RANDOM_PATTERN: &str = "math.randomseed(tonumber(ARGV[1])) \
    local function pick(list) return list[math.random(#list)] end \
    local classes = {'a', 'b', '.', '%a', '%A', '%d', '%s', '%p', '%w', '%x', '%.', '[ab]', '[^a]', '[a-c1]', '[%d_]', '[]a]', \
      '%b()', '%f[%a]', '()', '(', ')', '%1', '$', '^', '-', '%', '[', '%z'} \
    local function join(list, max) \
      local t = {} \
      for i = 1, math.random(max) do t[i] = pick(list) end \
      return table.concat(t) \
    end \
    local parts = {} \
    for i = 1, math.random(5) do parts[i] = pick(classes) .. pick({'', '', '', '*', '+', '-', '?'}) end \
    local pattern, text = table.concat(parts), join({'a', 'b', 'c', 'A', '1', ' ', '.', '(', ')', '_', ']'}, 9) \
    local replacement = join({'x', '%0', '%1', '%2', '%%'}, 3) \
    local function all() \
      local t = {} \
      for one, two in string.gmatch(text, pattern) do t[#t + 1] = tostring(one) .. tostring(two) end \
      return table.concat(t, ',') \
    end \
    return {pattern, text, {pcall(string.find, text, pattern, math.random(5) - 2)}, {pcall(string.match, text, pattern)}, \
      {pcall(string.gsub, text, pattern, replacement)}, {pcall(all)}}";

#[needs("redis-server")]
#[test]
fn random_patterns_match_what_they_match_in_redis() {
    let redis = Server::redis(&[]);
    let server = Server::headcount(&[]);
    let (mut ours, mut theirs) = (server.connect(), redis.connect());
    for seed in 1..2000 {
        let words = ["0", &seed.to_string()];
        let replies = [&mut ours, &mut theirs].map(|client| eval(client, RANDOM_PATTERN, &words));
        assert_eq!(replies[0], replies[1], "seed {seed}");
    }
}

/// Whatever a script requests, the server keeps running.
#[test]
fn hostile_scripts_fail_alone() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    client.set_timeout(Some(2 * patience())).expect("a timeout");
    for script in [
        "local t = {} t[1] = t return t",
        "local function f() return f() + 1 end return f()",
        "local t = {} for i = 1, 3000 do t = {t} end return cjson.encode(t)",
        "local t = {} for i = 1, 3000 do t = {t} end return #cmsgpack.pack(t)",
        "return cmsgpack.unpack(string.rep('\\145', 100000))",
        "return cmsgpack.unpack('\\221\\255\\255\\255\\255')",
        "cjson.decode_max_depth(1000000) return cjson.decode(string.rep('[', 100000))",
        "return string.find(string.rep('a', 300000), string.rep('a?', 300000))",
        "return string.rep('x', 1e10)",
        "return struct.pack('c2147483647', 'x')",
        "return struct.unpack('c2147483647', 'x')",
        "return loadstring('\\27Lua')()",
        "for i = 1, 99 do loadstring(string.rep('x = {} ', 5000), 'a\\0' .. i) collectgarbage('step', i) end",
        "return unpack({}, 1, 1e8)",
        "error(setmetatable({}, {__tostring = function() error('again') end}))",
        "return table.concat(setmetatable({}, {__index = error}), ',', 1, 10)",
        "redis.call = nil",
        "return getmetatable(redis).__index",
        "local n, t = pairs(redis) t.call = nil",
        "rawset(string, 'rep', nil) return 1",
        "getmetatable('').__index.rep = nil",
        "error({})",
        "error({err = {}})",
        "return redis.call('debug', 'panic')",
    ] {
        // The client refuses replies that are nested too deeply, and has to reconnect.
        if client.call(&["EVAL", script, "0"]).is_err() {
            client = server.connect();
            client.set_timeout(Some(2 * patience())).expect("a timeout");
        }
        assert_eq!(
            eval(&mut client, "return ('x'):rep(3)", &["0"]),
            Reply::Bulk(b"xxx".to_vec()),
            "{script}"
        );
        assert!(show(&client.call(&["PING"])).contains("PONG"), "{script}");
    }
}

#[test]
fn an_error_that_a_script_returns_is_an_error() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    for script in [
        "return redis.error_reply('MINE is this')",
        "return {err='MINE is this'}",
        "error({err='MINE is this'})",
        "return redis.pcall('select', 99)",
    ] {
        call(&mut client, "CONFIG RESETSTAT");
        assert!(matches!(eval(&mut client, script, &["0"]), Reply::Error(_)), "{script}");
        let stats = server.info("cmdstat_eval").expect("it ran");
        assert!(stats.ends_with("rejected_calls=0,failed_calls=1"), "{script}: {stats}");
        assert_eq!(server.info("total_error_replies").as_deref(), Some("1"), "{script}");
        let code = if script.contains("MINE") { "MINE" } else { "ERR" };
        let counted = server.info(&format!("errorstat_{code}"));
        assert_eq!(counted.as_deref(), Some("count=1"), "{script}");
    }
}

#[test]
fn many_words_fit_a_script() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let words: Vec<String> = (0..100_000).map(|number| number.to_string()).collect();
    let words: Vec<&str> = ["50000"].into_iter().chain(words.iter().map(String::as_str)).collect();
    let script = "return #KEYS + #ARGV .. ARGV[#ARGV]";
    assert_eq!(eval(&mut client, script, &words), Reply::Bulk(b"10000099999".to_vec()));
}
