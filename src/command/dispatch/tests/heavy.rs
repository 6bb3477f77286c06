use super::*;

/// More members than a command changes on a serving thread.
const MEMBERS: usize = 6_000;

/// Runs a request as a connection does that can hand it over to the script thread. Returns the
/// reply, and whether it came from there.
fn serve(connected: &mut Connected, line: &str) -> (String, bool) {
    let Connected { node, session } = connected;
    session.execution.hands_over = true;
    let reply = run(node, session, &[line]);
    session.execution.hands_over = false;
    let After::AwaitScript { request, silent } = std::mem::take(&mut session.after) else {
        return (reply, false);
    };
    assert_eq!((&*reply, silent), ("", false), "{line}");
    let (thread_stats, mut config) = (node.stats.for_thread(), CachedConfig::default());
    let mut batch = Batch::new(node, &thread_stats, &mut config, NOW_MS);
    let done = batch.execute_handed_over(*request);
    batch.finish();
    (String::from_utf8_lossy(&done.reply).replace("\r\n", "|"), true)
}

/// Creates a large key by a command such as `SADD s`.
fn fill(connected: &mut Connected, command: &str) {
    let member = |at| match command.starts_with('Z') {
        true => format!(" {at} m{at}"),
        false => format!(" m{at}"),
    };
    let members: String = (0..MEMBERS).map(member).collect();
    connected.run(&["FLUSHALL", &format!("{command}{members}")]);
}

#[test]
fn only_what_changes_thousands_of_members_leaves_the_thread_of_its_client() {
    let mut connected = Connected::with(|_| ());
    for (key, few, many, left) in [
        ("ZADD z", "ZREMRANGEBYRANK z 0 9", "ZREMRANGEBYRANK z 0 -2", ":1|"),
        ("ZADD z", "ZREMRANGEBYRANK z 0 9", "ZREMRANGEBYRANK z 0 -1", ":0|"),
        ("ZADD z", "ZREMRANGEBYSCORE z 0 9", "ZREMRANGEBYSCORE z -inf (5999", ":1|"),
        ("ZADD z", "ZREMRANGEBYLEX z (m (m1", "ZREMRANGEBYLEX z - +", ":0|"),
        ("ZADD z", "ZPOPMIN z 9", "ZPOPMAX z 5990", ":1|"),
        ("SADD s", "SPOP s 9", "SPOP s 5990", ":1|"),
        ("SADD s", "SPOP s 9", "SPOP s 100000", ":0|"),
        ("RPUSH l", "LPOP l 9", "RPOP l 5990", ":1|"),
        ("RPUSH l", "LMPOP 2 none l LEFT COUNT 9", "LMPOP 2 none l LEFT COUNT 5990", ":1|"),
        ("RPUSH l", "LTRIM l 9 -1", "LTRIM l -1 -1", ":1|"),
    ] {
        fill(&mut connected, key);
        assert!(!serve(&mut connected, few).1, "{few}");
        let (reply, is_handed_over) = serve(&mut connected, many);
        assert!(is_handed_over && !reply.starts_with('-'), "{many}: {reply}");
        let count = match key {
            "ZADD z" => "ZCARD z",
            "SADD s" => "SCARD s",
            _ => "LLEN l",
        };
        assert_eq!(connected.run(&[count]), left, "{many}");
    }
}

#[test]
fn a_large_key_is_dumped_on_the_script_thread() {
    let mut connected = Connected::with(|_| ());
    fill(&mut connected, "ZADD z");
    connected.run(&["SADD small a"]);
    assert!(!serve(&mut connected, "DUMP small").1);
    assert_eq!(serve(&mut connected, "DUMP none"), ("$-1|".to_owned(), false));
    let (payload, is_handed_over) = serve(&mut connected, "DUMP z");
    assert!(is_handed_over && payload.len() > MEMBERS, "{} bytes", payload.len());
    // While another thread holds the key, the client's thread does not wait for it.
    let key = KeyRef::new(0, b"small");
    let held = connected.node.keyspace.open(key, Mode::Exclusive, NOW_MS);
    let mut session = session_of(&connected.node);
    session.execution.hands_over = true;
    assert_eq!(run(&connected.node, &mut session, &["DUMP small"]), "");
    assert!(matches!(session.after, After::AwaitScript { silent: false, .. }));
    drop(held);
}

/// INCR needs only a shared lock, and must not come between a read and the moment in which CLIENT
/// TRACKING remembers it.
#[test]
fn a_remembered_read_excludes_increments() {
    let mut connected = Connected::with(|_| ());
    connected.run(&["SET k 1"]);
    let Connected { node, session } = &mut connected;
    let held = node.keyspace.open(KeyRef::new(0, b"k"), Mode::Shared, NOW_MS);
    session.execution.hands_over = true;
    assert_eq!(run(node, session, &["GET k"]), "$1|1|");
    assert_eq!(run(node, session, &["HELLO 3", "CLIENT TRACKING ON"]).matches("+OK").count(), 1);
    assert_eq!(run(node, session, &["GET k"]), "");
    assert!(matches!(session.after, After::Repeat));
    drop(held);
    session.after = After::Nothing;
    assert_eq!(run(node, session, &["GET k"]), "$1|1|");
}

#[test]
fn only_brief_scripts_and_functions_stay_on_the_thread_of_their_client() {
    let mut connected = Connected::with(|_| ());
    let load = |connected: &mut Connected, body: &str| {
        let register = format!("redis.register_function('f', function(keys) {body} end)");
        let code = format!("#!lua name=lib\nlocal calls = 0 {register}").replace(' ', "\t");
        assert_eq!(serve(connected, &format!("FUNCTION LOAD REPLACE {code}")).0, "$3|lib|");
    };
    for (body, first, second, is_handed_over) in [
        ("return 7", ":7|", ":7|", false),
        ("calls = calls + 1 return calls", ":1|", ":2|", true),
        ("for i = 1, #keys do redis.call('incr', keys[i]) end return 8", ":8|", ":8|", false),
        ("for i = 1, 10 do redis.call('HINCRBY', 'h', i, 1) end return 6", ":6|", ":6|", false),
        ("for i = 1, #keys do redis.call('smembers', 's') end return 5", ":5|", ":5|", true),
        ("while true do return 9 end", ":9|", ":9|", true),
    ] {
        load(&mut connected, body);
        for reply in [first, second] {
            assert_eq!(serve(&mut connected, "FCALL F 1 k"), (reply.to_owned(), is_handed_over));
        }
    }
    let script = format!("EVAL {} 0", "for i = 1, #ARGV do end return 1".replace(' ', "\t"));
    assert_eq!(serve(&mut connected, &format!("{script} a b")), (":1|".to_owned(), false));
    assert_eq!(serve(&mut connected, &(script + &" a".repeat(99))), (":1|".into(), true));
    let slow = "for _, key in ipairs(KEYS) do redis.call('smembers', key) end return 2";
    let request = format!("EVAL {} 1 s", slow.replace(' ', "\t"));
    assert_eq!(serve(&mut connected, &request), (":2|".into(), true));
}
