//! OBJECT: the properties that Redis's object for a value would have.

use super::SECOND;
use crate::shared::encoding;
use crate::table::class::ClassRule;
use crate::table::help;
use crate::table::{Command, CommandGroup, Flags, KeySpec, Route};
use crate::{Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_config::{Config, MaxmemoryPolicy};
use headcount_store::{AccessError, KeyRef, Keys, Kind};

pub(crate) const OBJECT: Command = Command {
    name: "object",
    arity: -2,
    since: "2.2.3",
    summary: "Commands that report on how a key is stored and used.",
    complexity: "See each subcommand",
    subcommands: &[ENCODING, FREQ, HELP, IDLETIME, REFCOUNT],
    ..Command::routed(Route::ByKey)
};

const ENCODING: Command = Command {
    name: "encoding",
    summary: "Replies with Redis's name for the representation of a key's value.",
    tips: &["nondeterministic_output"],
    // The encoding of a string shows how the string was written, and that is not replicated.
    class: ClassRule::ASKS_PRIMARY,
    run: encoding_of_key,
    ..LOOKS_AT_KEY
};

const FREQ: Command = Command {
    name: "freq",
    since: "4.0.0",
    summary: "Replies with a key's LFU counter, which grows with the logarithm of its use.",
    tips: &["nondeterministic_output"],
    run: freq,
    ..LOOKS_AT_KEY
};

const IDLETIME: Command = Command {
    name: "idletime",
    summary: "Replies with the seconds for which a key has not been used.",
    tips: &["nondeterministic_output"],
    run: idletime,
    ..LOOKS_AT_KEY
};

const REFCOUNT: Command = Command {
    name: "refcount",
    summary: "Replies with how many references to a key's value exist.",
    tips: &["nondeterministic_output"],
    run: refcount,
    ..LOOKS_AT_KEY
};

const HELP: Command = Command { since: "6.2.0", group: CommandGroup::Generic, ..help::HELP };

/// Defaults for the rows of the subcommands.
const LOOKS_AT_KEY: Command = Command {
    arity: 3,
    flags: Flags::READONLY,
    keys: &[KeySpec { place: SECOND, access: &["RO"] }],
    since: "2.2.3",
    syntax: "key",
    ..Command::routed(Route::ByKey)
};

fn encoding_of_key(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let config = call.node.config();
    let key = call.key(2);
    match call.keys.without_touching(|keys| encoding::encoding(keys, key, &config))? {
        Some(name) => call.reply.bulk(name.as_bytes()),
        None => call.reply.null(),
    }
    Ok(())
}

fn freq(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    const NO_LFU: CommandError = CommandError::fixed(
        "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note \
         that when switching between policies at runtime LRU and LFU data will take some time to \
         adjust.",
    );
    match call.keys.usage().frequency(call.key(2))? {
        Some(_) if !call.node.config().maxmemory_policy.is_lfu() => return Err(NO_LFU),
        Some(frequency) => call.reply.integer(frequency.into()),
        None => call.reply.null(),
    }
    Ok(())
}

fn idletime(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    const LFU: CommandError = CommandError::fixed(
        "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when switching between \
         policies at runtime LRU and LFU data will take some time to adjust.",
    );
    match call.keys.usage().idle_ms(call.key(2))? {
        Some(_) if call.node.config().maxmemory_policy.is_lfu() => return Err(LFU),
        Some(idle_ms) => call.reply.integer((idle_ms / 1000) as i64),
        None => call.reply.null(),
    }
    Ok(())
}

fn refcount(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    /// Redis's reference count of shared objects, such as small integers.
    const SHARED: i64 = i32::MAX as i64;
    let sharing = shares_small_integers(&call.node.config());
    let key = call.key(2);
    match call.keys.without_touching(|keys| holds_small_integer(keys, key))? {
        Some(small) => call.reply.integer(if small && sharing { SHARED } else { 1 }),
        None => call.reply.null(),
    }
    Ok(())
}

/// Whether the value is one of the small integers that Redis shares. Returns `None` if there is no
/// such key.
fn holds_small_integer(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Option<bool>, AccessError> {
    const SMALL: std::ops::Range<i64> = 0..10_000;
    Ok(match keys.kind(key)? {
        None => None,
        Some(Kind::String) => keys
            .string(key)?
            .map(|text| parse_i64(&text).is_some_and(|integer| SMALL.contains(&integer))),
        Some(_) => Some(false),
    })
}

/// Whether Redis would share small integers. With the LRU and LFU policies it does not, because a
/// shared object cannot have an idle time or frequency of its own.
fn shares_small_integers(config: &Config) -> bool {
    let policy = config.maxmemory_policy;
    let lru = matches!(policy, MaxmemoryPolicy::VolatileLru | MaxmemoryPolicy::AllkeysLru);
    config.maxmemory_bytes == 0 || !(lru || policy.is_lfu())
}
