//! Scripts of one connection share a Lua state, and must not notice each other.

use crate::support::{Server, against_both, show};
use headcount_client::Client;

/// Describes everything that an earlier script could have changed.
const PROBE: &str = "local map = redis.call('hgetall', 'hash') \
    local got = pcall(function() return missing end) \
    return {#KEYS, #ARGV, tostring(KEYS[1]), tostring(ARGV[1]), tostring(ARGV[2]), tostring(KEYS.extra), \
      tostring(getmetatable(KEYS)), tostring(getmetatable(ARGV)), tostring(map[1]), tostring(map.map), \
      type(redis.call), type(redis.pcall), type(redis.setresp), tostring(got), ('x'):rep(2), #string.format('%d', 3), \
      redis.call('get', 'text'), tostring(redis.pcall('incr', 'text').err), math.floor(2.5)}";

/// Scripts that change shared tables, or try to.
const INTRUDERS: &[&str] = &[
    "KEYS[1] = 'other' KEYS[2] = 'more' KEYS.extra = 'left' ARGV[1] = nil return 1",
    "setmetatable(KEYS, {__index = function() return 'left' end}) setmetatable(ARGV, {__len = error}) return 1",
    "KEYS = {'left'} return 1",
    "rawset(_G, 'KEYS', {'left'}) return 1",
    "missing = 1 return 1",
    "rawset(_G, 'missing', 1) return 1",
    "getmetatable(_G).__index = function() return 1 end return 1",
    "setmetatable(_G, nil) return 1",
    "redis.call = function() return 'left' end return 1",
    "rawset(redis, 'call', print) return 1",
    "getmetatable(redis).__index = {} return 1",
    "string.rep = function() return 'left' end return 1",
    "getmetatable('').__index = {rep = function() return 'left' end} return 1",
    "math.floor = nil return 1",
    "redis.setresp(3) return redis.call('hgetall', 'hash')",
    "redis.setresp(3) error('ended early')",
    "redis.setresp(3) return redis.call('unknown')",
    "local call = redis.call coroutine.wrap(function() call('get', 'text') coroutine.yield() end)() return 1",
    "table.sort({3, 2, 1}, function(a, b) redis.call('get', 'text') return a < b end) return 1",
    "return redis.pcall('incr', 'text')",
    "redis.call('incr', 'text')",
    "local function f() return f() + 1 end return f()",
];

fn eval(client: &mut Client, script: &str) -> String {
    show(&client.call(&["EVAL", script, "1", "key", "one", "two"]))
}

#[test]
fn a_script_leaves_nothing_to_the_next() {
    against_both(&[], |server| {
        let mut client = server.connect();
        client.call(&["HSET", "hash", "field", "value"]).expect("a reply");
        client.call(&["SET", "text", "x"]).expect("a reply");
        let before = eval(&mut client, PROBE);
        assert!(before.contains("\"key\"") && before.contains("\"field\""), "{before}");
        for script in INTRUDERS {
            // Once by a serving thread, and once by the thread for scripts with loops.
            for script in [(*script).to_owned(), format!("for i = 1, 99 do end {script}")] {
                eval(&mut client, &script);
                let after = eval(&mut client, PROBE);
                assert_eq!(after, before, "after {script}");
                let after = eval(&mut client, &format!("for i = 1, 99 do end {PROBE}"));
                assert_eq!(after, before, "with a loop, after {script}");
            }
        }
    });
}

/// A library may keep `redis.call` in a variable, and use it in later calls.
#[test]
fn a_library_may_keep_the_functions_of_the_server() {
    const LIBRARY: &str = "#!lua name=kept\nlocal call, keys\n\
        redis.register_function('keep', function(k) call, keys = redis.call, k return #k end)\n\
        redis.register_function('use', function(k) return {call('get', 'text'), #keys, #k} end)";
    against_both(&[], |server| {
        let mut client = server.connect();
        client.call(&["SET", "text", "x"]).expect("a reply");
        assert_eq!(show(&client.call(&["FUNCTION", "LOAD", LIBRARY])), "\"kept\"");
        assert_eq!(show(&client.call(&["FCALL", "keep", "2", "a", "b"])), "(integer) 2");
        let used = "1) \"x\"\n2) (integer) 2\n3) (integer) 1";
        assert_eq!(show(&client.call(&["FCALL", "use", "1", "c"])), used);
        assert_eq!(eval(&mut client, "return #KEYS"), "(integer) 1");
        assert_eq!(show(&client.call(&["FCALL", "use", "1", "c"])), used);
    });
}

/// Scripts that run by turns keep their own KEYS and ARGV, whichever way they are called.
#[test]
fn each_call_has_its_own_words() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let script = "return {tostring(KEYS[1]), tostring(ARGV[1]), #KEYS, #ARGV}";
    let digest = show(&client.call(&["SCRIPT", "LOAD", script]));
    let digest = digest.trim_matches('"');
    for turn in 0..20 {
        let key = format!("key{turn}");
        let expected = format!("1) \"{key}\"\n2) \"nil\"\n3) (integer) 1\n4) (integer) 0");
        assert_eq!(show(&client.call(&["EVALSHA", digest, "1", &key])), expected);
        let expected = "1) \"nil\"\n2) \"only\"\n3) (integer) 0\n4) (integer) 1";
        assert_eq!(show(&client.call(&["EVAL", script, "0", "only"])), expected);
    }
}

/// Calls that follow each other go to the script thread together, unless one has to be refused.
#[test]
fn a_pipeline_of_one_script_keeps_its_order_and_its_refusals() {
    const COUNT: &str = "for i = 1, 99 do end return redis.call('incr', KEYS[1])";
    against_both(&[], |server| {
        let mut client = server.connect();
        for line in ["ACL SETUSER ann on nopass ~a* +@all", "AUTH ann x", "SET a:text x"] {
            assert_eq!(show(&client.call(&line.split(' ').collect::<Vec<_>>())), "OK");
        }
        let request = |at: usize| match at % 50 {
            7 => vec!["EVAL", COUNT, "1", "forbidden"],
            20 => vec!["EVAL", COUNT, "1", "a:text"],
            25 => vec!["EVAL", COUNT, "1"],
            30 => vec!["INCR", "a"],
            _ => vec!["EVAL", COUNT, "1", "a"],
        };
        let requests: Vec<_> = (0..200).map(request).collect();
        client.send(&requests.iter().map(Vec::as_slice).collect::<Vec<_>>()).expect("a pipeline");
        let mut count = 0;
        for request in &requests {
            let reply = show(&client.receive());
            count += usize::from(request.last() == Some(&"a"));
            let expected = match request.last().copied() {
                Some("a") => format!("(integer) {count}"),
                Some("forbidden") => "(error) NOPERM".to_owned(),
                _ => "(error) ERR".to_owned(),
            };
            assert!(reply.starts_with(&expected), "{request:?}: {reply}");
        }
        assert_eq!(show(&client.call(&["GET", "a"])), format!("\"{count}\""));
    });
}
