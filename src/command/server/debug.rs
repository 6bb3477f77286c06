//! DEBUG: commands for tests and inspection. As in Redis, DEBUG is a single command whose words are
//! not registered as subcommands.
//!
//! SET-ACTIVE-EXPIRE 0 stops only the expiry timer. A node with a `cluster-port` still removes
//! expired keys, because each GC cycle ends with a sweep.

use super::config::{is_local, rewrite};
use super::{ADMINISTRATION, BASE};
use crate::shared::encoding::encoding;
use crate::table::help::reply_help;
use crate::table::{Command, Flags, Reach};
use crate::{After, Call, CommandError, subcommand_refused};
use headcount_base::double::parse_f64;
use headcount_base::hash::hash_name;
use headcount_base::number::parse_i64;
use headcount_config::parse_memory;
use headcount_node::Node;
use headcount_store::{Deadline, KeyRef};
use std::fmt::Write;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

pub(crate) const DEBUG: Command = Command {
    name: "debug",
    flags: ADMINISTRATION.or(Flags::INTERNAL),
    // DIGEST and STALL need the whole keyspace. The others hold these locks only briefly, since the
    // connection performs SLEEP after the command.
    reach: Reach::Whole,
    since: "1.0.0",
    summary: "Commands for tests and troubleshooting.",
    complexity: "See each subcommand",
    syntax: "<CONFIG-REWRITE-FORCE-ALL | DIGEST | DIGEST-VALUE key [key ...] | ERROR text | LOADAOF | LOG text | \
             OBJECT key | PANIC | PAUSE-CRON <0 | 1> | POPULATE count [prefix [size]] | PROTOCOL type | \
             QUICKLIST-PACKED-THRESHOLD size | RELOAD [MERGE | NOFLUSH | NOSAVE] | REPLYBUFFER option value | \
             SET-ACTIVE-EXPIRE <0 | 1> | SET-DISABLE-DENY-SCRIPTS <0 | 1> | SLEEP seconds | \
             STALL seconds | HELP>",
    run: debug,
    ..BASE
};

/// The number that Redis replies with, which is not meant to be π.
#[expect(clippy::approx_constant)]
const PROTOCOL_DOUBLE: f64 = 3.141;

const NOT_ALLOWED: CommandError = CommandError::fixed(
    "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you \
     can run it from a local connection, otherwise you need to set this option in the \
     configuration file, and then restart the server.",
);

fn debug(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let local = is_local(&call.session.client);
    if !call.node.config().enable.debug_command.allows(local) {
        return Err(NOT_ALLOWED);
    }
    match (call.args[1].to_ascii_lowercase().as_slice(), call.args.len()) {
        (b"help", 2) => reply_help(call)?,
        (b"config-rewrite-force-all", 2) => rewrite::rewrite_all(call)?,
        (b"digest", 2) => digest(call)?,
        (b"digest-value", 2..) => digest_value(call)?,
        (b"error", 3) => return Err(error(&call.args[2])),
        (b"log", 3) => log(call),
        (b"object", 3..) => object(call)?,
        (b"pause-cron", 3) => switch(call, |node| &node.are_timers_paused),
        (b"panic", 2) => panic!("DEBUG PANIC was called"),
        (b"populate", 3..=5) => populate(call)?,
        (b"protocol", 3) => protocol(call)?,
        (b"quicklist-packed-threshold", 3) => quicklist_packed_threshold(call)?,
        // Connections share their buffers, so there is no reply buffer to resize.
        (b"replybuffer", 4) => call.reply.ok(),
        (b"set-active-expire", 3) => switch(call, |node| &node.active_expiry),
        (b"set-disable-deny-scripts", 3) => switch(call, |node| &node.scripts.allows_noscript),
        (b"reload", 2..) => reload(call)?,
        (b"loadaof", 2) => reload(call)?,
        (b"sleep", 3) => sleep(call),
        (b"stall", 3) => stall(call)?,
        _ => return Err(subcommand_refused("DEBUG", &call.args[1])),
    }
    Ok(())
}

/// Demands exclusive access. A digest needs it, because it covers only visible data and expired
/// data must be removed first.
fn need_exclusive(call: &Call<'_, '_>) -> Result<(), CommandError> {
    if call.keys.are_exclusive() { Ok(()) } else { Err(CommandError::NeedsExclusive) }
}

fn digest(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    need_exclusive(call)?;
    let digest = hexadecimal(call.keys.digester().digest());
    call.reply.simple(&digest);
    Ok(())
}

/// Replies with the digest of each key. A missing key has a digest of zeros.
fn digest_value(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    need_exclusive(call)?;
    call.reply.array(call.args.len() - 2);
    for at in 2..call.args.len() {
        let digest = call.keys.digester().digest_value(call.key(at));
        call.reply.simple(&hexadecimal(digest));
    }
    Ok(())
}

fn hexadecimal(digest: [u8; 20]) -> String {
    digest.iter().fold(String::new(), |mut text, byte| {
        // Writing to a `String` cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// Creates an error from the given text, which includes the code. Line ends are replaced, because
/// an error is a single line.
fn error(text: &[u8]) -> CommandError {
    CommandError::text(String::from_utf8_lossy(text).replace(['\r', '\n'], " "))
}

fn log(call: &mut Call<'_, '_>) {
    tracing::warn!("DEBUG LOG: {}", String::from_utf8_lossy(&call.args[2]));
    call.reply.ok();
}

/// Creates keys, skipping those that exist. If a size is given, values are truncated to it or
/// padded with zero bytes.
fn populate(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    need_exclusive(call)?;
    let number = |at| parse_i64(&call.args[at]).filter(|number| *number >= 0);
    let count = number(2).ok_or(CommandError::OUT_OF_RANGE)?;
    let size_max = call.node.config().proto_max.bulk_len_bytes;
    let size = match call.args.len() {
        5 => number(4).filter(|size| *size as u64 <= size_max).ok_or(CommandError::OUT_OF_RANGE)?,
        _ => 0,
    };
    let (prefix, db) = (call.args.get(3).unwrap_or(b"key").to_vec(), call.session.db);
    for number in 0..count {
        let name = [&prefix[..], format!(":{number}").as_bytes()].concat();
        let key = KeyRef { db, name: &name, hash: hash_name(&name) };
        if call.keys.exists(key)? {
            continue;
        }
        let mut value = format!("value:{number}").into_bytes();
        if size != 0 {
            value.resize(size as usize, 0);
        }
        call.keys.set_string(key, &value, Deadline::Clear);
    }
    call.reply.ok();
    Ok(())
}

/// Describes a key in Redis's format. The address and the LRU clock do not exist here, so these
/// fields are constant.
fn object(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(2);
    let config = call.node.config();
    let (encoding, bytes) = call.keys.before_expiry(|keys| {
        let encoding = keys.without_touching(|keys| encoding(keys, key, &config))?;
        Ok::<_, CommandError>((encoding, keys.memory_bytes(key)?.unwrap_or_default()))
    })?;
    let encoding = encoding.ok_or(CommandError::NO_SUCH_KEY)?;
    // An expired key has no idle time.
    let idle_seconds = call.keys.usage().idle_ms(key).ok().flatten().unwrap_or_default() / 1000;
    call.reply.simple(&format!(
        "Value at:0x0 refcount:1 encoding:{encoding} serializedlength:{bytes} lru:0 \
         lru_seconds_idle:{idle_seconds}"
    ));
    Ok(())
}

/// Only validates its argument: lists have no nodes to which the threshold would apply.
fn quicklist_packed_threshold(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    const MAX_BYTES: u64 = (1 << 32) - (1 << 20);
    if parse_memory(&call.args[2]).is_none_or(|bytes| bytes > MAX_BYTES) {
        return Err(CommandError::fixed(
            "ERR argument must be a memory value bigger than 1 and smaller than 4gb",
        ));
    }
    call.reply.ok();
    Ok(())
}

fn switch(call: &mut Call<'_, '_>, which: fn(&Node) -> &AtomicBool) {
    // Like C's `atoi`, this treats anything that is not a number as 0.
    let on = parse_i64(&call.args[2]).is_some_and(|number| number != 0);
    which(call.node).store(on, Relaxed);
    call.reply.ok();
}

/// Checks that every key survives being serialized and read back, and reports a key that differs.
/// Redis saves and reloads the dataset instead, but here keys must stay in memory because peers may
/// be counting on them.
fn reload(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    need_exclusive(call)?;
    const OPTIONS: [&[u8]; 3] = [b"merge", b"noflush", b"nosave"];
    let is_option = |word: &[u8]| OPTIONS.iter().any(|option| word.eq_ignore_ascii_case(option));
    let words = call.args.from(2);
    if !words.iter().all(is_option) {
        return Err(CommandError::fixed(
            "ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.",
        ));
    }
    let says = |option: &[u8]| words.iter().any(|word| word.eq_ignore_ascii_case(option));
    // With these options Redis would load libraries that already exist, and fails.
    if says(b"noflush") && !says(b"merge") && !call.node.scripts.libraries().libraries.is_empty() {
        return Err(CommandError::fixed("ERR Error trying to load the RDB dump"));
    }
    call.keys.databases().reload().map_err(|name| {
        let name = String::from_utf8_lossy(&name).replace(['\r', '\n'], " ");
        CommandError::text(format!(
            "ERR Error trying to load the RDB dump: '{name}' came back as another"
        ))
    })?;
    call.reply.ok();
    Ok(())
}

/// Delays this connection only, while Redis blocks the whole server.
fn sleep(call: &mut Call<'_, '_>) {
    let seconds = parse_f64(&call.args[2]).unwrap_or(0.0);
    // The conversion saturates, so a negative number means no delay.
    call.session.after = After::SleepMs((seconds * 1000.0) as u64);
    call.reply.ok();
}

/// Holds all keys and this thread, like a command that takes very long.
fn stall(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let seconds = parse_f64(&call.args[2]).filter(|seconds| (0.0..=600.0).contains(seconds));
    let seconds = seconds.ok_or(CommandError::fixed("ERR the time must be 0 to 600 seconds"))?;
    need_exclusive(call)?;
    std::thread::sleep(std::time::Duration::from_secs_f64(seconds));
    call.reply.ok();
    Ok(())
}

/// Replies with an example of the requested type, by which client libraries test their parsers.
fn protocol(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let reply = &mut call.reply;
    match call.args[2].to_ascii_lowercase().as_slice() {
        b"string" => reply.bulk(b"Hello World"),
        b"integer" => reply.integer(12345),
        b"double" => reply.double(PROTOCOL_DOUBLE),
        b"null" => reply.null(),
        b"array" => {
            reply.array(3);
            (0..3).for_each(|number| reply.integer(number));
        }
        b"set" => {
            reply.set(3);
            (0..3).for_each(|number| reply.integer(number));
        }
        b"map" => {
            reply.map(3);
            for number in 0..3 {
                reply.integer(number);
                reply.boolean(number == 1);
            }
        }
        b"bignum" => reply.big_number("1234567999999999999999999999999999999"),
        b"true" => reply.boolean(true),
        b"false" => reply.boolean(false),
        b"verbatim" => reply.verbatim(b"txt", b"This is a verbatim\nstring"),
        b"attrib" => {
            if reply.protocol() == headcount_resp::Protocol::Resp3 {
                reply.attribute(1);
                reply.bulk(b"key-popularity");
                reply.array(2);
                reply.bulk(b"key:123");
                reply.integer(90);
            }
            reply.bulk(b"Some real reply following the attribute");
        }
        b"push" if reply.protocol() == headcount_resp::Protocol::Resp3 => {
            reply.push(2);
            reply.bulk(b"server-cpu-usage");
            reply.integer(42);
            reply.bulk(b"Some real reply following the push reply");
        }
        b"push" => return Err(CommandError::fixed("ERR RESP2 is not supported by this command")),
        _ => {
            return Err(CommandError::fixed(
                "ERR Wrong protocol type name. Please use one of the following: \
                 string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false",
            ));
        }
    }
    Ok(())
}
