//! `maxmemory` as users see it: which keys are evicted and which stay, that no client waits long
//! for evictions, and that freed memory returns to the system.

use std::ops::Range;
use std::time::Duration;

use crate::support::random::Random;
use crate::support::{Server, eventually};
use headcount_client::{Client, Reply};
use rustix::process::Signal;

/// Sends one command for each number, many at a time, and waits for the replies.
fn send_all(client: &mut Client, numbers: Range<usize>, command: impl Fn(usize) -> Vec<String>) {
    let commands: Vec<Vec<String>> = numbers.map(command).collect();
    for some in commands.chunks(500) {
        let words: Vec<Vec<&str>> =
            some.iter().map(|words| words.iter().map(String::as_str).collect()).collect();
        let commands: Vec<&[&str]> = words.iter().map(Vec::as_slice).collect();
        client.send(&commands).expect("a pipeline sent");
        for _ in some {
            client.receive().expect("a reply");
        }
    }
}

fn words(command: &str) -> Vec<String> {
    command.split(' ').map(str::to_owned).collect()
}

fn fill(client: &mut Client, count: usize, options: &str) {
    let value = "v".repeat(100);
    send_all(client, 0..count, |at| words(format!("SET key:{at} {value} {options}").trim_end()));
}

fn number(server: &Server, field: &str) -> u64 {
    server.info(field).and_then(|value| value.parse().ok()).expect("a number")
}

fn set_maxmemory(client: &mut Client, policy: &str, bytes: u64) {
    let bytes = bytes.to_string();
    let set = ["CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", &bytes];
    assert_eq!(client.call(&set).expect("CONFIG SET"), Reply::Simple("OK".into()));
}

/// Returns the memory that counts towards `maxmemory`. Both numbers come from one reply, because
/// the log's buffers change all the time.
fn counted(server: &Server) -> u64 {
    let info = server.connect().call(&["INFO", "memory"]).expect("INFO");
    let info = crate::support::print::text(&info);
    let number = |field: &str| {
        let value = info.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        value.and_then(|value| value.parse::<u64>().ok()).expect("a number")
    };
    number("used_memory") - number("mem_not_counted_for_evict")
}

/// Waits until all writes are in the log, because they take memory until then.
fn wait_for_disk(server: &Server, client: &mut Client) {
    if server.info("aof_enabled").as_deref() == Some("1") {
        let kept = client.call(&["WAITAOF", "1", "0", "0"]).expect("WAITAOF");
        assert_eq!(kept, Reply::Array(vec![Reply::Integer(1), Reply::Integer(0)]));
    }
}

/// Flags for a server that keeps everything in memory, and for the default with a log.
const BOTH: [&[&str]; 2] = [&[], &["--appendonly", "yes"]];

/// Half of the keys are read often and the others once. Then the limit is lowered.
#[test]
fn the_least_frequently_used_go_first() {
    let server = Server::headcount(&["--maxmemory-policy", "allkeys-lfu", "--lfu-log-factor", "1"]);
    let mut client = server.connect();
    let empty = number(&server, "used_memory");
    fill(&mut client, 4_000, "");
    for _ in 0..20 {
        send_all(&mut client, 0..2_000, |at| words(&format!("GET key:{at}")));
    }
    let limit = empty + (number(&server, "used_memory") - empty) * 8 / 10;
    set_maxmemory(&mut client, "allkeys-lfu", limit);
    eventually("there is room", || counted(&server) <= limit);
    let mut left = |keys: std::ops::Range<usize>| {
        let names: Vec<String> = keys.map(|at| format!("key:{at}")).collect();
        let words = ["EXISTS".to_owned()].into_iter().chain(names).collect::<Vec<_>>();
        client.call(&words).expect("EXISTS")
    };
    let (Reply::Integer(often), Reply::Integer(once)) = (left(0..2_000), left(2_000..4_000)) else {
        panic!("EXISTS counts keys")
    };
    let (lost_often, lost_once) = (2_000 - often, 2_000 - once);
    assert!(
        lost_once > 200 && lost_often * 10 < lost_once,
        "{lost_often} read often, {lost_once} once"
    );
}

/// The command that finds the limit exceeded evicts only a few keys, which `benches/instructions`
/// checks. The rest is evicted in the background.
#[test]
fn a_limit_far_below_what_is_used_is_reached_in_the_background() {
    BOTH.iter().for_each(|flags| the_limit_is_reached(&Server::headcount(flags)));
}

fn the_limit_is_reached(server: &Server) {
    const KEYS: usize = 20_000;
    const LEAST: u64 = 14_000;
    let mut client = server.connect();
    let empty = number(server, "used_memory");
    fill(&mut client, KEYS, "");
    wait_for_disk(server, &mut client);
    let limit = empty + (number(server, "used_memory") - empty) / 4;
    set_maxmemory(&mut client, "allkeys-random", limit);
    client.call(&["SET", "new", "x"]).expect("SET");
    // The names of evicted keys are kept until they are in the log, and this memory is only
    // estimated. So it may take two rounds to reach the limit.
    let is_done = || number(server, "evicted_keys") > LEAST && counted(server) <= limit;
    eventually("the rest is evicted", is_done);
    // Not much more is evicted than the limit requires.
    assert!(counted(server) > limit * 8 / 10);
}

/// Overwrites 9 MB of sessions eight times, as fast as the server takes them.
#[test]
fn what_waits_for_the_disk_causes_no_eviction_and_no_refusal() {
    for policy in ["allkeys-lru", "noeviction"] {
        let server = Server::headcount(&["--appendonly", "yes"]);
        let (mut client, mut random) = (server.connect(), Random::new(1, 0));
        set_maxmemory(&mut client, policy, number(&server, "used_memory") + (13 << 20));
        for key in (0..900).cycle().take(8 * 900) {
            let words = std::iter::repeat_with(|| random.next().to_le_bytes());
            let value: Vec<u8> = words.take(1_250).flatten().collect();
            let reply = client.call(&[b"SET", format!("session:{key}").as_bytes(), &value]);
            assert_eq!(reply.expect("a reply"), Reply::Simple("OK".into()), "{policy}");
        }
        assert_eq!(number(&server, "evicted_keys"), 0);
    }
}

#[test]
fn a_restart_evicts_no_key_that_fits() {
    let dir = tempfile::tempdir().expect("a directory");
    let flags = ["--appendonly", "yes", "--dir", dir.path().to_str().expect("a path")];
    let server = Server::headcount(&flags);
    let mut client = server.connect();
    (0..3).for_each(|_| fill(&mut client, 60_000, ""));
    let limit = (counted(&server) + (1 << 20)).to_string();
    assert!(server.signal(Signal::TERM).success());
    let limited = ["--maxmemory", &limit, "--maxmemory-policy", "allkeys-lru"];
    let server = Server::headcount(&[flags, limited].concat());
    assert_eq!(server.connect().call(&["DBSIZE"]).expect("a reply"), Reply::Integer(60_000));
}

#[test]
fn without_keys_that_may_go_writes_are_refused_and_the_rest_goes_on() {
    for policy in ["noeviction", "volatile-lru", "volatile-ttl", "volatile-random"] {
        let server = Server::headcount(&[]);
        let mut client = server.connect();
        fill(&mut client, 1_000, "");
        set_maxmemory(&mut client, policy, 1);
        let oom = "OOM command not allowed when used memory > 'maxmemory'.";
        for (command, expected) in [
            (&["SET", "a", "1"][..], Reply::Error(oom.into())),
            (&["SADDEX", "s", "10", "m"], Reply::Error(oom.into())),
            (&["STRLEN", "key:1"], Reply::Integer(100)),
            (&["DEL", "key:1"], Reply::Integer(1)),
            (&["DBSIZE"], Reply::Integer(999)),
        ] {
            assert_eq!(client.call(command).expect("a reply"), expected, "{policy} {command:?}");
        }
    }
}

/// The only key with a deadline is found at once among many without one.
#[test]
fn the_only_key_that_may_go_goes() {
    BOTH.iter().for_each(|flags| the_only_one_goes(&Server::headcount(flags)));
}

fn the_only_one_goes(server: &Server) {
    let mut client = server.connect();
    fill(&mut client, 5_000, "");
    for policy in ["volatile-lru", "volatile-lrm", "volatile-ttl", "volatile-random"] {
        client.call(&["SET", "volatile", &"v".repeat(1 << 23), "EX", "1000"]).expect("SET");
        wait_for_disk(server, &mut client);
        let limit = number(server, "used_memory") - (1 << 22);
        set_maxmemory(&mut client, policy, limit);
        assert_eq!(client.call(&["SET", "a", "1"]).expect("SET"), Reply::Simple("OK".into()));
        assert_eq!(client.call(&["EXISTS", "volatile"]).expect("EXISTS"), Reply::Integer(0));
        assert_eq!(client.call(&["DBSIZE"]).expect("DBSIZE"), Reply::Integer(5_001));
        set_maxmemory(&mut client, policy, 0);
    }
}

#[test]
fn the_least_recently_used_and_the_next_to_expire_go_first() {
    const KEYS: usize = 10_000;
    let policies = ["allkeys-lru", "allkeys-lrm", "volatile-lru", "volatile-ttl"];
    for (policy, flags) in policies.into_iter().flat_map(|policy| BOTH.map(|flags| (policy, flags)))
    {
        let server = Server::headcount(flags);
        let mut client = server.connect();
        fill(&mut client, KEYS, "EX 1000");
        // The first half should stay: these keys are used later, and expire later.
        std::thread::sleep(Duration::from_millis(500));
        send_all(&mut client, 0..KEYS / 2, |at| words(&format!("EXPIRE key:{at} 2000")));
        wait_for_disk(&server, &mut client);
        // This removes about two in five keys, because they take only a part of the memory.
        let limit = counted(&server) * 85 / 100;
        set_maxmemory(&mut client, policy, limit);
        eventually("it is evicted", || {
            client.call(&["PING"]).expect("PING");
            counted(&server) <= limit
        });
        // The long requests below take memory too, and would evict hundreds of further keys.
        set_maxmemory(&mut client, policy, 0);
        let mut left = |from: usize, to: usize| {
            let names: Vec<String> = (from..to).map(|at| format!("key:{at}")).collect();
            let words = ["EXISTS"].into_iter().chain(names.iter().map(String::as_str));
            match client.call(&words.collect::<Vec<_>>()) {
                Ok(Reply::Integer(count)) => count as usize,
                other => panic!("{other:?}"),
            }
        };
        let (young, old) = (left(0, KEYS / 2), left(KEYS / 2, KEYS));
        assert!(young > KEYS / 2 * 9 / 10, "{policy}: {young} young and {old} old keys are left");
        assert!(old < KEYS / 2 * 8 / 10, "{policy}: {young} young and {old} old keys are left");
    }
}

#[test]
fn freed_memory_goes_back_to_the_system() {
    let server = Server::headcount(&["--io-threads", "2"]);
    let before = number(&server, "used_memory_rss");
    // Each connection is served by another thread, which has its own allocations.
    for (number, mut client) in [server.connect(), server.connect()].into_iter().enumerate() {
        let value = "v".repeat(4_000);
        send_all(&mut client, 0..10_000, |at| words(&format!("SET {number}:{at} {value}")));
    }
    assert!(number(&server, "used_memory_rss") > before + (60 << 20));
    server.connect().call(&["FLUSHALL"]).expect("FLUSHALL");
    eventually("the memory is given back", || {
        number(&server, "used_memory_rss") < before + (20 << 20)
    });
}

/// With peers an eviction would be a deletion on all nodes, and would take memory until all of them
/// had confirmed it.
#[test]
fn with_peers_nothing_is_evicted() {
    let port = crate::support::free_port().to_string();
    let server = Server::headcount(&["--cluster-port", &port]);
    let mut client = server.connect();
    fill(&mut client, 2_000, "");
    set_maxmemory(&mut client, "allkeys-lru", 100_000);
    let refused = client.call(&["SET", "one", "more"]).expect("a reply");
    assert!(matches!(&refused, Reply::Error(text) if text.starts_with(b"OOM ")), "{refused:?}");
    assert_eq!(client.call(&["DBSIZE"]).expect("a reply"), Reply::Integer(2_000));
    assert_eq!(number(&server, "evicted_keys"), 0);
}

/// Transparent huge pages would make memory resident that nothing uses.
#[cfg(target_os = "linux")]
#[test]
fn the_process_has_no_transparent_huge_pages() {
    let server = Server::headcount(&[]);
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.pid())).expect("status");
    assert!(status.lines().any(|line| line == "THP_enabled:\t0"), "{status}");
}
