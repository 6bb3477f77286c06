//! Scripting commands: EVAL and its variants, SCRIPT, FCALL and FUNCTION.

mod eval;
mod fcall;
mod function;
mod libraries;
mod manage;

use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Reach, Route, ScriptName};
use function::FUNCTION;
pub use libraries::look_at_functions;
use manage::SCRIPT;

pub(crate) const ROWS: &[Command] =
    &[EVAL, EVAL_RO, EVALSHA, EVALSHA_RO, FCALL, FCALL_RO, FUNCTION, SCRIPT];

const FLAGS: Flags = Flags::NOSCRIPT
    .or(Flags::STALE)
    .or(Flags::SKIP_MONITOR)
    .or(Flags::NO_MANDATORY_KEYS)
    .or(Flags::MOVABLEKEYS);

/// Defaults for the rows of EVAL and its variants.
const BASE: Command = Command {
    arity: -3,
    flags: FLAGS.or(Flags::MAY_WRITE),
    keys: &[KeySpec {
        place: KeyPositions::Counted { at: 2, step: 1 },
        access: &["RW", "access", "update"],
    }],
    reach: Reach::Script,
    group: CommandGroup::Scripting,
    since: "2.6.0",
    complexity: "That of the script",
    ..Command::routed(Route::ByKey)
};

const EVAL: Command = Command {
    name: "eval",
    summary: "Runs Lua code atomically, with the given keys and arguments.",
    syntax: "script numkeys [key [key ...]] [arg [arg ...]]",
    script: Some(ScriptName::Text),
    run: |call| eval::run(call, false, eval::by_body),
    ..BASE
};

const EVALSHA: Command = Command {
    name: "evalsha",
    summary: "Runs the cached script that has a SHA-1 digest.",
    syntax: "sha1 numkeys [key [key ...]] [arg [arg ...]]",
    script: Some(ScriptName::Digest),
    run: |call| eval::run(call, false, eval::by_digest),
    ..BASE
};

const READ_ONLY: Command = Command {
    flags: FLAGS.or(Flags::READONLY),
    keys: &[KeySpec { place: KeyPositions::Counted { at: 2, step: 1 }, access: &["RO", "access"] }],
    since: "7.0.0",
    ..BASE
};

const EVAL_RO: Command = Command {
    name: "eval_ro",
    summary: "EVAL for a script that may not write.",
    syntax: "script numkeys [key [key ...]] [arg [arg ...]]",
    script: Some(ScriptName::Text),
    run: |call| eval::run(call, true, eval::by_body),
    ..READ_ONLY
};

const FCALL: Command = Command {
    name: "fcall",
    since: "7.0.0",
    summary: "Runs a function of a loaded library.",
    complexity: "That of the function",
    syntax: "function numkeys [key [key ...]] [arg [arg ...]]",
    script: Some(ScriptName::Function),
    run: |call| fcall::run(call, false),
    ..BASE
};

const FCALL_RO: Command = Command {
    name: "fcall_ro",
    summary: "FCALL for a function that has the flag no-writes.",
    complexity: "That of the function",
    syntax: "function numkeys [key [key ...]] [arg [arg ...]]",
    script: Some(ScriptName::Function),
    run: |call| fcall::run(call, true),
    ..READ_ONLY
};

const EVALSHA_RO: Command = Command {
    name: "evalsha_ro",
    summary: "EVALSHA for a script that may not write.",
    syntax: "sha1 numkeys [key [key ...]] [arg [arg ...]]",
    script: Some(ScriptName::Digest),
    run: |call| eval::run(call, true, eval::by_digest),
    ..READ_ONLY
};
