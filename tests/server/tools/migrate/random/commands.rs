//! Random commands that write, and where they are most likely to reveal an error.

use crate::differential::{Command, generate};
use headcount_client::Client;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

/// Databases that commands use.
pub const DATABASES: [&str; 4] = ["0", "1", "2", "3"];
/// Number of members of a large collection, which is sent in several parts.
const LARGE: usize = 2_500;
/// Maximum time until a near deadline.
pub const SOON_MS: u64 = 300;

/// In the notation of `differential/generate.rs`, with the words of [`fill`]. These commands touch
/// a part of a large collection, lists with equal elements, and deadlines that are near.
const GRAMMAR: &[&str] = &[
    "RPUSH list same+ same",
    "LPUSH list same+ same",
    "LINSERT list BEFORE same member",
    "LINSERT list AFTER same same",
    "LSET list index same",
    "LREM list few same",
    "LTRIM list few -2",
    "LTRIM list 1 -1",
    "LMOVE list list end end",
    "RPOPLPUSH list list",
    "LMPOP 2 list list end COUNT few",
    "LPOP list few",
    "RPOP list few",
    "SORT list ALPHA STORE list",
    "COPY list list REPLACE",
    "RENAME list list",
    "SREM large:set number number",
    "SADD large:set number number",
    "SPOP large:set few",
    "SMOVE large:set s number",
    "HSET large:hash number value",
    "HINCRBY large:hash number int",
    "HINCRBYFLOAT large:hash number float",
    "HDEL large:hash number number",
    "ZADD large:sorted float number",
    "ZINCRBY large:sorted few number",
    "ZREMRANGEBYSCORE large:sorted number number",
    "ZPOPMIN large:sorted few",
    "LSET large:list number same",
    "LREM large:list 2 number",
    "LINSERT large:list AFTER number same",
    "LTRIM large:list few -2",
    "LPOP large:list few",
    "PEXPIRE any soon",
    "PEXPIRE any soon",
    "PEXPIRE any far",
    "PERSIST any",
    "SET any value PX soon",
    "SET any value KEEPTTL",
    "GETEX any PX soon",
    "SETEX any 1000 few",
    "HPEXPIRE hash soon FIELDS 2 member member",
    "HPEXPIRE hash far FIELDS 1 member",
    "HPEXPIRE large:hash far FIELDS 2 number number",
    "HPERSIST hash FIELDS 1 member",
    "HSET hash member few member value",
    "HINCRBY hash member few",
    "HSETEX hash PX soon FIELDS 1 member value",
    "HSETEX hash KEEPTTL FIELDS 1 member few",
    "HGETEX hash PX far FIELDS 1 member",
    "HGETDEL hash FIELDS 2 member member",
    "XADD stream * member value",
    "XADD stream * member value same few",
    "XADD stream MAXLEN few * member value",
    "XADD stream MINID ~ 5 NOMKSTREAM * member value",
    "XADD stream step member value",
    "XADD stream step member value",
    "XDEL stream step step",
    "XTRIM stream MAXLEN few",
    "XTRIM stream MINID step",
    "XSETID stream 20-0",
    "XGROUP CREATE stream same step MKSTREAM",
    "XGROUP CREATE stream same 0",
    "XGROUP SETID stream same step",
    "XGROUP CREATECONSUMER stream same member",
    "XGROUP DELCONSUMER stream same member",
    "XGROUP DESTROY stream same",
    "XREADGROUP GROUP same member COUNT 2 STREAMS stream >",
    "XREADGROUP GROUP same member COUNT 2 STREAMS stream >",
    "XREADGROUP GROUP same member COUNT 1 NOACK STREAMS stream >",
    "XACK stream same step step step",
    "XCLAIM stream same member 0 step step FORCE",
    "XAUTOCLAIM stream same member 0 0 COUNT 2",
    "DEL any",
    "UNLINK any any",
    "COPY any any REPLACE",
    "RENAME any any",
    "MOVE any db",
];

const SCRIPT: &str = "redis.call('INCR', KEYS[1]) redis.call('RPUSH', KEYS[2], 'a', 'b') \
                      redis.call('SET', KEYS[3], redis.call('LLEN', KEYS[2])) return redis.call('DEL', KEYS[1])";

fn one_of(choices: &[&str], rng: &mut StdRng) -> String {
    (*choices.choose(rng).expect("a choice")).to_owned()
}

fn fill(word: &str, rng: &mut StdRng) -> String {
    match word {
        "list" => one_of(&["l1", "l2", "a"], rng),
        "hash" => one_of(&["h1", "h2"], rng),
        "same" => one_of(&["x", "y"], rng),
        "any" => one_of(&["a", "b", "s", "z", "l1", "h1", "n", "h", "x1"], rng),
        "stream" => one_of(&["x1", "x2"], rng),
        "step" => format!("{}-{}", rng.random_range(1..12), rng.random_range(0..2)),
        "few" => rng.random_range(-2..4).to_string(),
        "number" => rng.random_range(0..LARGE).to_string(),
        "soon" => rng.random_range(1..SOON_MS).to_string(),
        "far" => rng.random_range(1_000_000..9_000_000).to_string(),
        other => other.to_owned(),
    }
}

/// Adds a command or words to those commands of which Redis may not tell its replicas all effects.
fn replicated(mut command: Command) -> Vec<Command> {
    let has = |word: &str| command.iter().any(|it| it.eq_ignore_ascii_case(word.as_bytes()));
    let words = |words: &[&str]| words.iter().map(|word| word.as_bytes().to_vec()).collect();
    match command[0].to_ascii_uppercase().as_slice() {
        // If all its writes have failed, it may still have made the text longer. So another one
        // follows, which cannot fail.
        b"BITFIELD" if has("FAIL") => {
            let last: Command = words(&["SET", "u1", "0", "1"]);
            command.extend(last);
            vec![command]
        }
        // Since 7.2 it creates a consumer even if it claims nothing.
        b"XCLAIM" | b"XAUTOCLAIM" if command.len() > 3 => {
            let mut create: Command = words(&["XGROUP", "CREATECONSUMER"]);
            create.extend_from_slice(&command[1..4]);
            vec![create, command]
        }
        // Neither does it tell them of a consumer that has read nothing yet.
        b"XREADGROUP" if command.len() > 4 => {
            let is_streams = |word: &Vec<u8>| word.eq_ignore_ascii_case(b"STREAMS");
            let streams = command.iter().position(is_streams).map_or(0, |at| at + 1);
            let keys = &command[streams..streams + (command.len() - streams) / 2];
            let create = |key: &Vec<u8>| {
                let mut create: Command = words(&["XGROUP", "CREATECONSUMER"]);
                create.extend([key.clone(), command[2].clone(), command[3].clone()]);
                create
            };
            keys.iter().map(create).chain([command.clone()]).collect()
        }
        _ => vec![command],
    }
}

fn command(rng: &mut StdRng) -> Command {
    let template = GRAMMAR.choose(rng).expect("a template");
    let template: Vec<String> = template.split(' ').map(|word| fill(word, rng)).collect();
    let words = generate::from_template(&template.join(" "), rng);
    words.into_iter().map(String::into_bytes).collect()
}

/// Commands of both grammars, some of them in transactions and scripts.
pub fn commands(rng: &mut StdRng, count: usize) -> Vec<Command> {
    let split = |text: &str| text.split(' ').map(|word| word.as_bytes().to_vec()).collect();
    let mut commands: Vec<Command> = Vec::new();
    while commands.len() < count {
        match rng.random_range(0..20) {
            0 => {
                commands.push(split("MULTI"));
                commands.extend((0..rng.random_range(1..6)).map(|_| command(rng)));
                commands.push(split("EXEC"));
            }
            1 => {
                let mut script: Command = split("EVAL script 3 n l1 t");
                script[1] = SCRIPT.into();
                commands.push(script);
            }
            2 => commands.push(split(&format!("SELECT {}", one_of(&DATABASES, rng)))),
            3..12 => commands.push(command(rng)),
            _ => commands.extend(generate::session(rng, 3)),
        }
    }
    commands.into_iter().flat_map(replicated).collect()
}

/// Creates collections that are sent in several parts.
pub fn fill_up(client: &mut Client) {
    let numbers: Vec<String> = (0..LARGE).map(|number| number.to_string()).collect();
    let pairs: Vec<&str> =
        numbers.iter().flat_map(|number| [number.as_str(), number.as_str()]).collect();
    let single: Vec<&str> = numbers.iter().map(String::as_str).collect();
    for (name, key, words) in [
        ("SADD", "large:set", &single),
        ("RPUSH", "large:list", &single),
        ("HSET", "large:hash", &pairs),
        ("ZADD", "large:sorted", &pairs),
    ] {
        client.call(&[&[name, key][..], words].concat()).expect("a reply");
    }
}

/// Creates keys that no random command touches. So FLUSHDB never deletes most of the data, which
/// `headcount follow` would take for a loss if it gets all data again.
pub fn keep_most(client: &mut Client) {
    let names: Vec<String> = (0..1_000).map(|number| format!("kept:{number}")).collect();
    let mut fill = vec!["MSET"];
    fill.extend(names.iter().flat_map(|name| [name.as_str(), "1"]));
    for command in [&["SELECT", "9"][..], &fill, &["SELECT", "0"]] {
        client.call(command).expect("a reply");
    }
}
