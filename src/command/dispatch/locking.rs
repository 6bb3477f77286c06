//! Locks the keys of a command before it runs, as its table row specifies.

use crate::request::key_positions::nested_command;
use crate::table::{Command, Flags, Reach};
use crate::{Args, ResolvedRequest, shared::sort_options};
use headcount_base::number::parse_i64;
use headcount_store::{KeyRef, Keys, Keyspace, Mode, Scope, once_tokens};
use smallvec::SmallVec;

/// Returns the mode in which a command's keys are locked first. If the command returns
/// `NeedsExclusive`, it runs again with [`Mode::Exclusive`].
pub(crate) fn first_mode(command: &Command) -> Mode {
    let writes = command.flags.has(Flags::WRITE);
    if writes && !command.flags.has(Flags::SHARED_FIRST) { Mode::Exclusive } else { Mode::Shared }
}

/// Locks everything that a command may access, until the result is dropped. `db` is the
/// connection's database. If `is_once` is set, this tries like
/// [`Keyspace::try_open_once`], otherwise like [`Keyspace::try_open`].
pub(crate) fn open<'k>(
    keyspace: &'k Keyspace,
    request: &ResolvedRequest<'_>,
    db: u16,
    (mode, is_once): (Mode, bool),
    now_ms: u64,
) -> Option<Keys<'k>> {
    let open = |scope: Scope<'_>, mode| match is_once {
        true => keyspace.try_open_once(scope, mode, now_ms),
        false => keyspace.try_open(scope, mode, now_ms),
    };
    match request.entry.command.reach {
        Reach::Browse | Reach::Engine => open(Scope::Scan, Mode::Shared),
        Reach::Script => open(Scope::Script, Mode::Exclusive),
        _ if is_wide(request) => open(Scope::All(&databases_of(keyspace, db, request.args)), mode),
        Reach::Keys if request.key_arguments.is_empty() => open(Scope::Keys(&[]), mode),
        _ => open(Scope::Keys(&keys(keyspace, request, db)), mode),
    }
}

/// Locks what a command of a script may access, in addition to the script's scope `held`. These
/// locks are kept until the script ends.
pub(crate) fn lock(
    held: &mut Keys<'_>,
    keyspace: &Keyspace,
    request: &ResolvedRequest<'_>,
    db: u16,
) {
    match request.entry.command.reach {
        Reach::Script => return,
        _ if is_wide(request) => {
            held.lock(Scope::All(&databases_of(keyspace, db, request.args)));
        }
        _ => {}
    }
    held.lock(&*keys(keyspace, request, db));
}

/// Whether a request accesses more of the keyspace than the keys that its arguments name.
pub(crate) fn is_wide(request: &ResolvedRequest<'_>) -> bool {
    match request.entry.command.reach {
        Reach::Patterns => sort_options::has_patterns(request.args),
        // INFO and CLUSTER count keys.
        Reach::Engine => request.key_arguments.is_empty(),
        reach => reach.is_wide(),
    }
}

/// Returns the keys that a request names, in each database that the command may access.
pub(crate) fn keys<'a>(
    keyspace: &Keyspace,
    request: &ResolvedRequest<'a>,
    db: u16,
) -> SmallVec<KeyRef<'a>, 16> {
    let (reach, args) = (request.entry.command.reach, request.args);
    if !matches!(reach, Reach::Databases | Reach::Token) {
        return request.keys().map(|name| KeyRef::new(db, name)).collect();
    }
    let command = nested_command(request.entry.command, args).unwrap_or(request.entry).command;
    let databases = match command.reach {
        Reach::Databases => databases_of(keyspace, db, args),
        _ => SmallVec::from([db]),
    };
    let token = args.get(1).filter(|_| reach == Reach::Token).map(once_tokens::to_lock);
    let in_each = |name| databases.iter().map(move |db| KeyRef::new(*db, name));
    token.into_iter().flatten().chain(request.keys().flat_map(in_each)).collect()
}

/// Returns the databases that a request may access, each once: the connection's own, and every
/// number among its arguments. Locking too many is harmless, so the syntax of COPY, MOVE and SWAPDB
/// is not parsed here.
pub(crate) fn databases_of(keyspace: &Keyspace, db: u16, args: Args<'_>) -> SmallVec<u16, 4> {
    let named = args.iter().skip(1).filter_map(parse_i64);
    let known = named.filter_map(|number| u16::try_from(number).ok());
    let known = known.filter(|number| *number < keyspace.databases());
    let mut databases: SmallVec<u16, 4> = std::iter::once(db).chain(known).collect();
    databases.sort_unstable();
    databases.dedup();
    databases
}
