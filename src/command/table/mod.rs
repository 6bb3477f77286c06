//! The command table, with one row for each command. Everything else about commands is derived from
//! it: dispatch, locking, COMMAND, COMMAND DOCS, ACL categories and docs/reference/commands.md.

pub mod categories;
pub(crate) mod class;
pub(crate) mod common;
pub(crate) mod help;
pub mod key_range;
pub mod reference;
mod reference_links;
pub mod registry;
mod route;

pub use route::{Browse, Needs, Route};
pub(crate) use route::{Split, check_routes};

use super::call::CommandFn;
use super::shared::direct::RunDirectly;
use super::shared::linearizable_command::Translate;
use super::{Args, CommandError};
use class::ClassRule;
use headcount_store::Mode;

/// A command or subcommand.
pub struct Command {
    /// The name in lower case, as COMMAND lists it.
    pub name: &'static str,
    /// The number of arguments including the name. A negative number is a minimum.
    pub arity: i16,
    pub flags: Flags,
    /// The positions of the keys. They also determine what is locked before `run` is called.
    pub keys: &'static [KeySpec],
    /// How a request accesses its key, if that depends on the request (`variable_flags`).
    pub(crate) access: Option<fn(Args<'_>) -> KeyAccess>,
    /// The arguments that are channels, for ACL rules. Commands that need no permission have none.
    pub(crate) channels: Option<ChannelSpec>,
    /// The parts of the keyspace that `run` accesses beyond these keys.
    pub reach: Reach,
    /// Where requests are executed if several groups divide the keys.
    pub route: Route,
    /// Where requests run within a group.
    pub(crate) class: ClassRule,
    /// How requests name the script that they run, if the command runs scripts.
    pub script: Option<ScriptName>,
    /// Translates requests on linearizable keys. `None` if the command does not work on them.
    pub(crate) linearizable: Option<Translate>,
    pub group: CommandGroup,
    /// The first version of Redis with this command, or of Valkey (`valkey 9.0`) or Headcount
    /// (`headcount 0.1`) if Redis has none.
    pub since: &'static str,
    pub summary: &'static str,
    pub complexity: &'static str,
    /// The synopsis of the arguments, such as `key [NX | XX] [GET]`.
    pub(crate) syntax: &'static str,
    /// The ACL categories that do not follow from the other fields. Subcommands inherit them.
    pub(crate) categories: &'static [&'static str],
    /// Tells cluster clients how to route requests and how replies vary, in the terms of COMMAND
    /// INFO.
    pub tips: &'static [&'static str],
    /// Hides the passwords in a request that MONITOR or SLOWLOG show; see `request/redaction.rs`.
    pub(crate) redact: Option<fn(&mut [&[u8]])>,
    /// The rows of the subcommands. If there are any, the first argument selects one.
    pub subcommands: &'static [Command],
    pub(crate) run: CommandFn,
    /// The function that runs the frequent cases of a frequent command; see `shared/direct.rs`.
    pub(crate) direct: Option<RunDirectly>,
    /// How the direct function needs its key locked.
    pub(crate) direct_mode: Mode,
    /// The position of the member that the direct function usually changes.
    pub(crate) direct_member: Option<u8>,
    /// The direct function of a command whose arguments are keys, and whose reply is an array with
    /// an element for each. The function is called once for each key.
    pub(crate) direct_each: Option<RunDirectly>,
}

impl Command {
    /// The defaults of a row's fields, of which the route has none. A family that changes some of
    /// them has a `BASE` of its own.
    pub(crate) const fn routed(route: Route) -> Command {
        Command {
            name: "",
            arity: 1,
            flags: Flags::NONE,
            keys: &[],
            access: None,
            channels: None,
            reach: Reach::Keys,
            route,
            class: ClassRule::BY_FLAGS,
            script: None,
            linearizable: None,
            group: CommandGroup::Generic,
            since: "",
            summary: "",
            complexity: "O(1)",
            syntax: "",
            categories: &[],
            tips: &[],
            redact: None,
            subcommands: &[],
            run: |_| Err(CommandError::SYNTAX),
            direct: None,
            direct_mode: Mode::Shared,
            direct_member: None,
            direct_each: None,
        }
    }

    /// Returns how a request accesses the keys of `spec`.
    pub(crate) fn access(&self, spec: &KeySpec, request: Args<'_>) -> KeyAccess {
        self.access.map_or(spec.access, |access| access(request))
    }
}

/// A set of the flags of [`Command::flags`]. Most have the name that COMMAND INFO reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flags(pub u32);

impl Flags {
    pub const NONE: Flags = Flags(0);
    pub(crate) const EVERY: Flags = Flags(u32::MAX);
    pub const WRITE: Flags = Flags(1);
    pub(crate) const READONLY: Flags = Flags(1 << 1);
    /// The command is refused if memory is exhausted and nothing can be evicted.
    pub(crate) const DENYOOM: Flags = Flags(1 << 2);
    pub(crate) const ADMIN: Flags = Flags(1 << 3);
    pub(crate) const PUBSUB: Flags = Flags(1 << 4);
    pub const NOSCRIPT: Flags = Flags(1 << 5);
    pub(crate) const LOADING: Flags = Flags(1 << 6);
    pub(crate) const STALE: Flags = Flags(1 << 7);
    pub(crate) const SKIP_MONITOR: Flags = Flags(1 << 8);
    pub(crate) const SKIP_SLOWLOG: Flags = Flags(1 << 9);
    pub(crate) const FAST: Flags = Flags(1 << 10);
    /// The command works before authentication.
    pub(crate) const NO_AUTH: Flags = Flags(1 << 11);
    pub(crate) const MOVABLEKEYS: Flags = Flags(1 << 12);
    pub(crate) const ALLOW_BUSY: Flags = Flags(1 << 13);
    pub const BLOCKING: Flags = Flags(1 << 14);
    /// A write that first runs with shared access to its keys. If it returns `NeedsExclusive`,
    /// which it must do before any change, it runs again with exclusive access.
    pub(crate) const SHARED_FIRST: Flags = Flags(1 << 15);
    /// The command belongs to the ACL category @dangerous.
    pub(crate) const DANGEROUS: Flags = Flags(1 << 16);
    /// The command is refused within a transaction.
    pub const NO_MULTI: Flags = Flags(1 << 17);
    pub(crate) const NO_ASYNC_LOADING: Flags = Flags(1 << 18);
    /// The command runs at once even after MULTI, instead of being queued for EXEC.
    pub(crate) const UNQUEUED: Flags = Flags(1 << 19);
    /// Other clients may see an effect of the command. So CLIENT PAUSE WRITE blocks it, and
    /// read-only scripts may not call it.
    pub const MAY_WRITE: Flags = Flags(1 << 22);
    /// The command accepts requests without a key.
    pub(crate) const NO_MANDATORY_KEYS: Flags = Flags(1 << 23);
    /// The command replies with push messages, which CLIENT REPLY does not suppress.
    pub(crate) const PUSHES: Flags = Flags(1 << 20);
    /// RESP2 clients may run the command while they are subscribed, as well as those that push.
    pub(crate) const FOR_SUBSCRIBERS: Flags = Flags(1 << 21);
    /// The command fails when writes do because of the disk, so that health checks notice.
    pub(crate) const CHECKS_DISK: Flags = Flags(1 << 24);
    /// The command ends a transaction, so that it must run even if memory is exhausted.
    pub(crate) const ENDS_TRANSACTION: Flags = Flags(1 << 27);
    /// The command selects the database of those that follow.
    pub(crate) const SELECTS: Flags = Flags(1 << 25);
    /// The command is meant for developers of the server. COMMAND DOCS reports it as `syscmd`.
    pub(crate) const INTERNAL: Flags = Flags(1 << 26);

    pub const fn or(self, other: Flags) -> Flags {
        Flags(self.0 | other.0)
    }

    pub const fn and(self, other: Flags) -> Flags {
        Flags(self.0 & other.0)
    }

    pub(crate) const fn not(self) -> Flags {
        Flags(!self.0)
    }

    pub const fn has(self, other: Flags) -> bool {
        self.0 & other.0 == other.0
    }
}

/// How a command accesses a key, in the terms of COMMAND INFO: `RO`, `RW`, `OW` or `RM`, and what
/// it does with the value.
pub type KeyAccess = &'static [&'static str];

/// Describes some of a command's key arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeySpec {
    pub place: KeyPositions,
    pub access: KeyAccess,
}

/// Describes the arguments of a command that are channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChannelSpec {
    pub(crate) place: KeyPositions,
    pub(crate) are_patterns: bool,
}

impl KeySpec {
    /// Describes the first argument as a key.
    pub(crate) const fn first(access: KeyAccess) -> KeySpec {
        KeySpec { place: KeyPositions::FIRST, access }
    }

    /// Whether the arguments are keys. Shard channels only look like keys to cluster clients.
    pub(crate) fn are_keys(&self) -> bool {
        !self.access.contains(&"not_key")
    }
}

/// The positions of keys among the arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyPositions {
    /// Every `step`th argument from `first` to `last`. Negative indexes count from the end, so -1
    /// is the last argument.
    Range { first: i16, last: i16, step: i16 },
    /// Every `step`th argument after `at`, whose value is their number (SINTERCARD, MSETEX).
    Counted { at: i16, step: i16 },
    /// What follows a word among the options, which begin at argument `first` (GEORADIUS).
    AfterWord { word: &'static str, first: i16 },
    /// The first half of what follows STREAMS, which is argument `first` or a later one (XREAD).
    Streams { first: i16 },
    /// The argument after the last STORE (SORT).
    StoreOption,
    /// The keys of the command that begins at argument `at` (ONCE).
    Nested { at: i16 },
    /// The keys of the command after the timeout, which may contain a further one (SYNCED).
    Wrapped,
    /// Keys that the arguments do not name.
    Unknown,
}

impl KeyPositions {
    /// The first argument only.
    pub(crate) const FIRST: KeyPositions = KeyPositions::Range { first: 1, last: 1, step: 1 };
}

/// What the first argument of a command that runs scripts is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptName {
    /// The text of the script (EVAL).
    Text,
    /// The digest of a script in the cache (EVALSHA).
    Digest,
    /// The name of a function (FCALL).
    Function,
}

/// The part of the keyspace that a command accesses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Only the keys that the arguments name, if any.
    Keys,
    /// The keys that the arguments name, in several databases (COPY, MOVE).
    Databases,
    /// The whole keyspace shard by shard, with each shard locked only briefly (SCAN, DBSIZE,
    /// RANDOMKEY).
    Browse,
    /// The replication engine, whose lock comes before those of keys. The command runs without any
    /// key, and opens keys itself if it needs them (CLUSTER, INFO, DUMP). In a transaction or
    /// script its keys are held, so it must not open any: see `Call::with_key`.
    Engine,
    /// Keys that a script accesses, which are locked as it reaches them (EVAL).
    Script,
    /// An idempotency token, and the keys of the command that is run (ONCE).
    Token,
    /// That of the command within the request, which the dispatcher unwraps (SYNCED).
    Wrapped,
    /// Like `Keys`, or like `Whole` if the arguments contain patterns for keys (SORT).
    Patterns,
    /// The keys of the queued commands (EXEC).
    Transaction,
    /// All shards at once, with shared access or, for a WRITE command, exclusive access (KEYS,
    /// FLUSHALL, SWAPDB).
    Whole,
}

impl Reach {
    /// Whether the command accesses more of the keyspace than named keys.
    pub(crate) const fn is_wide(self) -> bool {
        matches!(self, Reach::Browse | Reach::Whole)
    }
}

/// The group under which the documentation lists a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandGroup {
    String,
    Generic,
    Set,
    Hash,
    SortedSet,
    Geo,
    Stream,
    Limit,
    History,
    List,
    Connection,
    Server,
    Cluster,
    Transactions,
    Scripting,
    Bitmap,
    HyperLogLog,
    PubSub,
}

impl CommandGroup {
    /// Returns the name of the group in COMMAND DOCS and the documentation.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            CommandGroup::String => "string",
            CommandGroup::Generic => "generic",
            CommandGroup::Set => "set",
            CommandGroup::Hash => "hash",
            CommandGroup::SortedSet => "sorted-set",
            CommandGroup::Geo => "geo",
            CommandGroup::Stream => "stream",
            CommandGroup::Limit => "limit",
            CommandGroup::History => "timeseries",
            CommandGroup::List => "list",
            CommandGroup::Connection => "connection",
            CommandGroup::Server => "server",
            CommandGroup::Cluster => "cluster",
            CommandGroup::Transactions => "transactions",
            CommandGroup::Scripting => "scripting",
            CommandGroup::Bitmap => "bitmap",
            CommandGroup::HyperLogLog => "hyperloglog",
            CommandGroup::PubSub => "pubsub",
        }
    }
}

impl Flags {
    /// The flags that COMMAND INFO reports, in Redis's order.
    const NAMES: &'static [(Flags, &'static str)] = &[
        (Flags::WRITE, "write"),
        (Flags::READONLY, "readonly"),
        (Flags::DENYOOM, "denyoom"),
        (Flags::ADMIN, "admin"),
        (Flags::PUBSUB, "pubsub"),
        (Flags::NOSCRIPT, "noscript"),
        (Flags::BLOCKING, "blocking"),
        (Flags::LOADING, "loading"),
        (Flags::STALE, "stale"),
        (Flags::SKIP_MONITOR, "skip_monitor"),
        (Flags::SKIP_SLOWLOG, "skip_slowlog"),
        (Flags::FAST, "fast"),
        (Flags::NO_AUTH, "no_auth"),
        (Flags::MOVABLEKEYS, "movablekeys"),
        (Flags::NO_ASYNC_LOADING, "no_async_loading"),
        (Flags::NO_MANDATORY_KEYS, "no_mandatory_keys"),
        (Flags::NO_MULTI, "no_multi"),
        (Flags::ALLOW_BUSY, "allow_busy"),
    ];

    /// Returns the names of the flags that are set.
    pub fn names(self) -> Vec<&'static str> {
        Flags::NAMES.iter().filter(|(flag, _)| self.has(*flag)).map(|(_, name)| *name).collect()
    }
}
