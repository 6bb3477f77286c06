//! DEL, UNLINK, EXISTS, TOUCH and TYPE.

use super::{EVERY, FIRST, linearizable};
use crate::table::class::ClassRule;
use crate::table::{Command, Flags, KeySpec, Route, Split};
use crate::{Call, CommandError};
use headcount_store::Kind;

const REMOVES_EVERY: &[KeySpec] = &[KeySpec { place: EVERY, access: &["RM", "delete"] }];
const LOOKS_AT_EVERY: &[KeySpec] = &[KeySpec { place: EVERY, access: &["RO"] }];
const LOOKS_AT_FIRST: &[KeySpec] = &[KeySpec { place: FIRST, access: &["RO"] }];

pub(crate) const DEL: Command = Command {
    name: "del",
    class: ClassRule::UPDATE,
    arity: -2,
    flags: Flags::WRITE,
    keys: REMOVES_EVERY,
    linearizable: Some(linearizable::del),
    since: "1.0.0",
    summary: "Removes keys, and replies with how many existed.",
    complexity: "O(N) for N given keys, plus O(M) for a set of M members",
    syntax: "key [key ...]",
    tips: &["request_policy:multi_shard", "response_policy:agg_sum"],
    run: delete,
    ..Command::routed(Route::Split(Split::Sum))
};

pub(crate) const UNLINK: Command = Command {
    name: "unlink",
    class: ClassRule::UPDATE,
    arity: -2,
    flags: Flags::WRITE.or(Flags::FAST),
    keys: REMOVES_EVERY,
    since: "4.0.0",
    summary: "Removes keys, like DEL.",
    complexity: "As DEL.",
    syntax: "key [key ...]",
    tips: &["request_policy:multi_shard", "response_policy:agg_sum"],
    run: unlink,
    ..Command::routed(Route::Split(Split::Sum))
};

pub(crate) const EXISTS: Command = Command {
    name: "exists",
    arity: -2,
    flags: Flags::READONLY.or(Flags::FAST),
    keys: LOOKS_AT_EVERY,
    linearizable: Some(linearizable::exists),
    since: "1.0.0",
    summary: "Counts how many of the given keys are present.",
    complexity: "O(N) for N given keys",
    syntax: "key [key ...]",
    tips: &["request_policy:multi_shard", "response_policy:agg_sum"],
    run: exists,
    ..Command::routed(Route::Split(Split::Sum))
};

pub(crate) const TOUCH: Command = Command {
    name: "touch",
    arity: -2,
    flags: Flags::READONLY.or(Flags::FAST),
    keys: LOOKS_AT_EVERY,
    since: "3.2.1",
    summary: "Marks keys as just used, and replies with how many exist.",
    complexity: "O(N) for N given keys",
    syntax: "key [key ...]",
    tips: &["request_policy:multi_shard", "response_policy:agg_sum"],
    run: touch,
    ..Command::routed(Route::Split(Split::Sum))
};

pub(crate) const TYPE: Command = Command {
    name: "type",
    arity: 2,
    flags: Flags::READONLY.or(Flags::FAST),
    keys: LOOKS_AT_FIRST,
    linearizable: Some(linearizable::kind),
    since: "1.0.0",
    summary: "Replies with the name of a key's type, or with none.",
    syntax: "key",
    run: kind,
    ..Command::routed(Route::ByKey)
};

fn unlink(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.keys.free_later();
    delete_all(call)
}

fn delete(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    delete_all(call)?;
    // Small values are freed already, so the configuration matters only for large ones.
    if call.keys.has_garbage() && call.node.config().background.lazyfree_lazy.user_del {
        call.keys.free_later();
    }
    Ok(())
}

fn delete_all(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let mut deleted = 0;
    for index in 1..call.args.len() {
        let key = call.key(index);
        let was_there = call.keys.delete(key);
        call.keys.notify_deleted(was_there, key);
        deleted += i64::from(was_there);
    }
    call.reply.integer(deleted);
    Ok(())
}

/// Counts the keys that exist. A key that is named twice counts twice.
fn exists(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let mut found = 0;
    for index in 1..call.args.len() {
        found += i64::from(call.keys.exists(call.key(index))?);
    }
    call.reply.integer(found);
    Ok(())
}

fn touch(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let mut found = 0;
    for index in 1..call.args.len() {
        found += i64::from(call.keys.usage().touch(call.key(index))?);
    }
    call.reply.integer(found);
    Ok(())
}

fn kind(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let kind = call.keys.kind(call.key(1))?;
    call.reply.simple(kind.map_or("none", Kind::name));
    Ok(())
}
