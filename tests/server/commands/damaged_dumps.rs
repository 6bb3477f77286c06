//! DUMP payloads of every type in which one byte is wrong although the checksum is right. RESTORE
//! refuses them, or else every command on the key gives one well-formed reply.

mod samples;

use crate::seeds::effort;
use crate::support::{Server, free_port, print};
use headcount_client::{Client, Reply};
use headcount_needs::needs;
use headcount_rdb::value_and_state;
use samples::{GENERIC, SAMPLES, Sample};
use std::collections::BTreeSet;

/// What replaces a byte. Each byte gets as many of these as the effort says, in turn.
const DAMAGES: [fn(u8) -> Vec<u8>; 10] = [
    |_| vec![0xff],
    |byte| vec![byte.wrapping_add(1)],
    |_| vec![0x7f],
    |byte| vec![byte.wrapping_sub(1)],
    |_| vec![0],
    |byte| vec![byte ^ 0x80],
    |byte| vec![byte ^ 0x40],
    // The highest numbers as a varint, with and without a sign, and as a length of Redis.
    |_| [&[0xff; 9][..], &[1]].concat(),
    |_| [&[0xfe][..], &[0xff; 8], &[1]].concat(),
    |_| [&[0x81][..], &[0xff; 8]].concat(),
];

#[derive(Clone, Copy, Debug)]
enum Format {
    /// The state with the contribution of each node.
    Headcount,
    Redis,
}

impl Format {
    /// The part of a DUMP that has this format, without its checksum.
    fn body(self, dump: &[u8]) -> Option<Vec<u8>> {
        let is_state = dump.starts_with(b"HCKY");
        let without_checksum = |state: &[u8]| state[..state.len() - 4].to_vec();
        match (self, value_and_state(dump)) {
            (Format::Headcount, Some((_, state))) => Some(without_checksum(&state)),
            (Format::Headcount, None) => is_state.then(|| without_checksum(dump)),
            (Format::Redis, Some((value, _))) => {
                let version = &dump[dump.len() - 10..dump.len() - 8];
                Some([value, version].concat())
            }
            (Format::Redis, None) => (!is_state).then(|| dump[..dump.len() - 8].to_vec()),
        }
    }

    fn with_checksum(self, body: &[u8]) -> Vec<u8> {
        const CRC: crc::Crc<u64> = crc::Crc::<u64>::new(&crc::CRC_64_REDIS);
        match self {
            Format::Headcount => [body, &crc32c::crc32c(body).to_le_bytes()].concat(),
            Format::Redis => [body, &CRC.checksum(body).to_le_bytes()].concat(),
        }
    }
}

/// Runs commands, which are separated by semicolons, and returns their replies. K stands for the
/// key, and L for a second one.
fn run(client: &mut Client, commands: &str, key: &str, what: &str) -> Vec<Reply> {
    let other = format!("{key}:other");
    let word = |word| match word {
        "K" => key,
        "L" => &other,
        word => word,
    };
    let commands = commands.split(';').chain(["ECHO end"]);
    let commands: Vec<Vec<&str>> =
        commands.map(|command| command.split_whitespace().map(word).collect()).collect();
    client.send(&commands.iter().map(Vec::as_slice).collect::<Vec<_>>()).expect("a connection");
    let receive = |command: &Vec<&str>| {
        client.receive().unwrap_or_else(|error| panic!("{what}: {}: {error}", command.join(" ")))
    };
    let mut replies: Vec<Reply> = commands.iter().map(receive).collect();
    assert_eq!(replies.pop(), Some(Reply::Bulk(b"end".to_vec())), "{what}: {replies:?}");
    replies
}

fn restore(client: &mut Client, key: &str, payload: &[u8], option: &str, what: &str) -> Reply {
    let command = [b"RESTORE", key.as_bytes(), b"0", payload, option.as_bytes()];
    client.call(&command).unwrap_or_else(|error| panic!("{what}: RESTORE: {error}"))
}

/// Restores damaged copies of the DUMPs of `source` on `target`.
fn damage_all(source: &Server, format: Format, target: &Server, option: &str) {
    let (mut source, mut target) = (source.connect(), target.connect());
    for sample in SAMPLES {
        // A Redis refuses the commands that it does not know.
        run(&mut source, sample.creation, sample.name, sample.name);
        let Ok(Reply::Bulk(dump)) = source.call(&["DUMP", sample.name]) else { continue };
        let Some(body) = format.body(&dump) else { continue };
        let intact = format.with_checksum(&body);
        let reply = restore(&mut target, sample.name, &intact, option, sample.name);
        assert_eq!(print::redis_cli(&reply), "OK", "{} without damage", sample.name);
        let turns = 0..DAMAGES.len().min(effort() as usize);
        for (at, turn) in (0..body.len()).flat_map(|at| turns.clone().map(move |it| (at, it))) {
            let damage = DAMAGES[(at + turn) % DAMAGES.len()](body[at]);
            let damaged = [&body[..at], &damage, &body[at + 1..]].concat();
            let key = format!("{}:{at}:{turn}", sample.name);
            check(&mut target, sample, &key, &format.with_checksum(&damaged), option);
        }
    }
}

fn check(client: &mut Client, sample: &Sample, key: &str, payload: &[u8], option: &str) {
    let what = format!("{key} with {option} of \"{}\"", payload.escape_ascii());
    if matches!(restore(client, key, payload, option, &what), Reply::Error(_)) {
        return;
    }
    // A node with a log would wait for its disk at every DUMP.
    if option == "REPLACE"
        && let [Reply::Bulk(dump)] = &run(client, "DUMP K", key, &what)[..]
    {
        let reply = restore(client, "copy", dump, option, &what);
        assert_eq!(print::redis_cli(&reply), "OK", "{what}: its own DUMP");
    }
    run(client, &format!("{GENERIC}; {}; {GENERIC}; DEL K L", sample.commands), key, &what);
}

fn cluster_node() -> Server {
    Server::headcount(&["--appendonly", "yes", "--cluster-port", &free_port().to_string()])
}

#[test]
fn a_damaged_state_is_refused_or_usable() {
    damage_all(&cluster_node(), Format::Headcount, &Server::headcount(&[]), "REPLACE");
}

#[test]
fn a_damaged_state_is_refused_or_merged_and_loaded_again() {
    let mut target = cluster_node();
    damage_all(&cluster_node(), Format::Headcount, &target, "MERGE");
    target.send_signal(rustix::process::Signal::TERM);
    target.start_again();
    assert_eq!(run(&mut target.connect(), "XLEN K", "stream", "XLEN"), [Reply::Integer(3)]);
}

#[test]
fn a_damaged_value_of_redis_is_refused_or_usable() {
    let target = Server::headcount(&[]);
    damage_all(&Server::headcount(&[]), Format::Redis, &target, "REPLACE");
}

/// Only Redis writes the packed encodings.
#[needs("redis-server")]
#[test]
fn a_damaged_packed_value_is_refused_or_usable() {
    damage_all(&Server::redis(&[]), Format::Redis, &Server::headcount(&[]), "REPLACE");
}

#[test]
fn the_samples_run_every_command_of_the_types() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let mut used = BTreeSet::new();
    for sample in SAMPLES {
        let commands = format!("{}; {GENERIC}; {}", sample.creation, sample.commands);
        let replies = run(&mut client, &commands, sample.name, sample.name);
        for (command, reply) in commands.to_lowercase().split(';').zip(replies) {
            assert!(!matches!(reply, Reply::Error(_)), "{command}: {}", print::redis_cli(&reply));
            let words: Vec<&str> = command.split_whitespace().collect();
            used.extend([words[0].to_owned(), words[..2].join("|")]);
        }
    }
    for category in "string bitmap hyperloglog hash set sortedset geo list stream".split(' ') {
        let reply = client.call(&["COMMAND", "LIST", "FILTERBY", "ACLCAT", category]);
        let Ok(Reply::Array(names)) = reply else { panic!("{reply:?}") };
        let takes_key = |name: &String| !name.ends_with("|help") && name != "pfselftest";
        let names = names.iter().map(print::text).filter(takes_key);
        assert_eq!(names.filter(|name| !used.contains(name)).collect::<Vec<_>>(), [""; 0]);
    }
}

#[test]
fn a_stream_with_a_damaged_pending_entry_is_refused() {
    let server = Server::headcount(&["--appendonly", "yes"]);
    let mut client = server.connect();
    let commands = "XADD K 1 f v; XGROUP CREATE K g 0; XCLAIM K g ann 0 1 FORCE TIME 7; DUMP K";
    let Some(Reply::Bulk(dump)) = run(&mut client, commands, "s", "DUMP").pop() else { panic!() };
    let mut body = Format::Headcount.body(&dump).expect("a state");
    // The consumer's name becomes longer than the part.
    let at = body.windows(5).position(|it| it == b"\x03ann\x07").expect("the pending entry");
    body[at] = 0x7f;
    for option in ["REPLACE", "MERGE"] {
        let reply = restore(&mut client, "s", &Format::Headcount.with_checksum(&body), option, "");
        assert_eq!(print::redis_cli(&reply), "(error) ERR Bad data format");
    }
}

/// Earlier releases accept such a state, so their logs and backups may contain it.
#[test]
fn a_sum_of_no_additions_is_kept_and_can_be_deleted() {
    let server = cluster_node();
    let mut client = server.connect();
    // The bytes are the number of additions, which is 1, and the beginning of their sum.
    for (command, cell) in [
        ("INCRBYFLOAT K 1.5", &b"\x01\x08\0\0O\x8c"[..]),
        ("ZINCRBY K 1.5 a", b"\x01\x01\0\0\0\0\0\0\xf8"),
    ] {
        let reply = run(&mut client, &format!("{command}; DUMP K"), command, "DUMP").pop();
        let Some(Reply::Bulk(dump)) = reply else { panic!("{reply:?}") };
        let mut body = Format::Headcount.body(&dump).expect("a state");
        let at = body.windows(cell.len()).position(|it| it == cell).expect("the cell");
        body[at] = 0;
        let target = cluster_node();
        let mut client = target.connect();
        let reply = restore(&mut client, "g", &Format::Headcount.with_checksum(&body), "MERGE", "");
        assert_eq!(print::redis_cli(&reply), "OK", "{command}");
        let commands = format!("{command}; DEL K; WAITAOF 1 0 0; {command}; DEL K");
        let replies = run(&mut client, &commands, "g", command);
        assert_eq!([&replies[0], &replies[3]].map(print::text), ["3", "1.5"], "{command}");
    }
}

#[test]
fn a_collection_without_members_or_with_one_twice_is_refused() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    run(&mut client, "SET K kept", "k", "SET");
    let [list, set, hash] =
        [&b"\x01\x00"[..], b"\x02\x02\x01a\x01a", b"\x04\x02\x01a\x01x\x01a\x01y"];
    for value in [list, b"\x02\x00", set, hash] {
        let payload = Format::Redis.with_checksum(&[value, b"\x09\x00"].concat());
        let reply = restore(&mut client, "k", &payload, "REPLACE", "");
        assert_eq!(print::redis_cli(&reply), "(error) ERR Bad data format");
    }
    assert_eq!(run(&mut client, "GET K", "k", "GET"), [Reply::Bulk(b"kept".to_vec())]);
}
