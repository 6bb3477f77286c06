//! HSETEX, HGETEX and HGETDEL, which access fields together with their deadlines.

use super::{ADDS, GROW, READ, fields, notify, notify_removed, reply_count};
use crate::shared::member_deadline::deadline_of;
use crate::shared::time_unit::TimeOption;
use crate::table::class::{ClassRule, decision_if_any, of_read_with_deadline, options_before};
use crate::table::{Command, Flags, KeySpec};
use crate::{Args, Call, CommandError};
use headcount_store::{HashEdit, KeyRef, MemberDeadline, Missing};

pub(crate) const HSETEX: Command = Command {
    name: "hsetex",
    class: ClassRule::OVERWRITE
        .unless(|it, _| decision_if_any(options_before(it, "fields"), &["nx", "xx", "fnx", "fxx"])),
    arity: -6,
    keys: ADDS,
    since: "8.0.0",
    summary: "Writes hash fields together with their expiry time.",
    complexity: "O(N) for N given fields",
    syntax: "key [NX | XX] [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT \
        unix-time-milliseconds | KEEPTTL] FIELDS numfields field value [field value ...]",
    run: hsetex,
    ..GROW
};

pub(crate) const HGETEX: Command = Command {
    name: "hgetex",
    class: ClassRule::HEARTBEAT.unless(of_read_with_deadline),
    arity: -5,
    flags: Flags::WRITE.or(Flags::FAST),
    keys: &[KeySpec::first(&["RW", "access", "update"])],
    since: "8.0.0",
    summary: "Reads hash fields, and can change or cancel their expiry.",
    complexity: "O(N) for N given fields",
    syntax: "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT \
        unix-time-milliseconds | PERSIST] FIELDS numfields field [field ...]",
    run: hgetex,
    ..READ
};

pub(crate) const HGETDEL: Command = Command {
    name: "hgetdel",
    arity: -5,
    flags: Flags::WRITE.or(Flags::FAST),
    keys: &[KeySpec::first(&["RW", "access", "delete"])],
    since: "8.0.0",
    summary: "Reads hash fields and removes them.",
    complexity: "O(N) for N given fields",
    syntax: "key FIELDS numfields field [field ...]",
    run: hgetdel,
    ..READ
};

const MANY_TIMES: CommandError =
    CommandError::fixed("ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified");
const MANY_CHANGES: CommandError =
    CommandError::fixed("ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified");
const MANY_CONDITIONS: CommandError =
    CommandError::fixed("ERR Only one of FXX or FNX arguments can be specified");
const NO_KEYWORD: CommandError = CommandError::fixed("ERR missing FIELDS argument");
const NO_TIME: CommandError = CommandError::fixed("ERR missing expire time");
const NO_FIELDS: CommandError = CommandError::fixed("ERR invalid number of fields");

struct SetOptions<'a> {
    /// Whether the hash must exist (XX) or must not (NX), as in Valkey.
    must_exist: Option<bool>,
    /// Whether all fields must exist (FXX) or none may (FNX).
    must_be_in: Option<bool>,
    deadline: MemberDeadline,
    /// The fields and their values.
    pairs: Args<'a>,
}

impl<'a> SetOptions<'a> {
    fn parse(args: Args<'a>, now_ms: u64) -> Result<SetOptions<'a>, CommandError> {
        let (mut must_exist, mut must_be_in, mut deadline) = (None, None, None);
        let (mut pairs, mut at) = (None, 2);
        while let Some(word) = args.get(at) {
            at += 1;
            if word.eq_ignore_ascii_case(b"fields") {
                at += take_fields(&mut pairs, args.from(at), 2, HSETEX.name)?;
            } else if let Some(time) = TimeOption::parse(word) {
                if deadline.is_some() {
                    return Err(MANY_TIMES);
                }
                let number = args.get(at).ok_or(NO_TIME)?;
                at += 1;
                let at_ms = deadline_of(time, number, HSETEX.name, now_ms)?;
                deadline = Some(MemberDeadline::Set(Some(at_ms)));
            } else if word.eq_ignore_ascii_case(b"keepttl") {
                if deadline.replace(MemberDeadline::Keep).is_some() {
                    return Err(MANY_TIMES);
                }
            } else if word.eq_ignore_ascii_case(b"fnx") || word.eq_ignore_ascii_case(b"fxx") {
                if must_be_in.replace(word.eq_ignore_ascii_case(b"fxx")).is_some() {
                    return Err(MANY_CONDITIONS);
                }
            } else if word.eq_ignore_ascii_case(b"nx") || word.eq_ignore_ascii_case(b"xx") {
                if must_exist.replace(word.eq_ignore_ascii_case(b"xx")).is_some() {
                    return Err(CommandError::SYNTAX);
                }
            } else {
                return Err(fields::unknown(word));
            }
        }
        let pairs = pairs.ok_or(NO_KEYWORD)?;
        let deadline = deadline.unwrap_or(MemberDeadline::Set(None));
        Ok(SetOptions { must_exist, must_be_in, deadline, pairs })
    }
}

/// Parses what follows the word FIELDS into `taken`, and returns the number of words. Each field
/// takes `width` words.
fn take_fields<'a>(
    taken: &mut Option<Args<'a>>,
    args: Args<'a>,
    width: usize,
    command: &'static str,
) -> Result<usize, CommandError> {
    if taken.is_some() {
        return Err(fields::REPEATED);
    }
    if args.is_empty() {
        return Err(CommandError::arity(command));
    }
    Ok(1 + taken.insert(fields::leading(args, width, NO_FIELDS)?).len())
}

/// Sets all fields, or none if the condition FXX or FNX is not met.
fn hsetex(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, now_ms) = (call.key(1), call.now_ms());
    let options = SetOptions::parse(call.args, now_ms)?;
    let exists = call.keys.hash(key)?.is_some();
    if options.must_exist.is_some_and(|must_exist| must_exist != exists) {
        reply_count(call, 0);
        return Ok(());
    }
    let missing = if options.must_be_in == Some(true) { Missing::Skip } else { Missing::Create };
    let done = call.keys.edit_hash(key, missing, |hash| set_all(hash, &options, now_ms))?;
    if done == Some(true) {
        notify_set(call, key, options.deadline, now_ms)?;
    }
    reply_count(call, usize::from(done == Some(true)));
    Ok(())
}

/// Publishes the events of HSETEX. Fields whose deadline had already passed were removed again.
fn notify_set(
    call: &Call<'_, '_>,
    key: KeyRef<'_>,
    deadline: MemberDeadline,
    now_ms: u64,
) -> Result<(), CommandError> {
    notify(call, "hset", key);
    match deadline {
        MemberDeadline::Set(Some(at_ms)) if at_ms <= now_ms => notify_removed(call, key)?,
        MemberDeadline::Set(Some(_)) => notify(call, "hexpire", key),
        _ => {}
    }
    Ok(())
}

fn set_all(hash: &mut HashEdit<'_>, options: &SetOptions<'_>, now_ms: u64) -> bool {
    if let Some(must_be_in) = options.must_be_in {
        let view = hash.view();
        let mut names = options.pairs.iter().step_by(2);
        if names.any(|name| view.contains(name) != must_be_in) {
            return false;
        }
    }
    let is_past = matches!(options.deadline, MemberDeadline::Set(Some(at_ms)) if at_ms <= now_ms);
    let mut words = options.pairs.iter();
    while let (Some(name), Some(text)) = (words.next(), words.next()) {
        if is_past {
            hash.remove(name);
        } else {
            hash.set(name, text, options.deadline);
        }
    }
    true
}

/// How HGETEX changes deadlines: `None` leaves them, `Some(None)` removes them, and
/// `Some(Some(at_ms))` sets them.
type Change = Option<Option<u64>>;

/// Parses the fields of HGETEX and its option, which may precede or follow them.
fn parse_change(args: Args<'_>, now_ms: u64) -> Result<(Args<'_>, Change), CommandError> {
    let (mut names, mut change, mut at) = (None, None, 2);
    while let Some(word) = args.get(at) {
        at += 1;
        let time = TimeOption::parse(word);
        if word.eq_ignore_ascii_case(b"fields") {
            at += take_fields(&mut names, args.from(at), 1, HGETEX.name)?;
        } else if time.is_none() && !word.eq_ignore_ascii_case(b"persist") {
            return Err(fields::unknown(word));
        } else if change.is_some() {
            return Err(MANY_CHANGES);
        } else if let Some(time) = time {
            let number = args.get(at).ok_or(NO_TIME)?;
            at += 1;
            change = Some(Some(deadline_of(time, number, HGETEX.name, now_ms)?));
        } else {
            change = Some(None);
        }
    }
    Ok((names.ok_or(NO_KEYWORD)?, change))
}

fn hgetex(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    // The key's type is checked before the arguments, as in Redis.
    call.keys.hash(key)?;
    let now_ms = call.now_ms();
    let (names, change) = parse_change(call.args, now_ms)?;
    let changed = take(call, names, |hash, name| match change {
        Some(None) if matches!(hash.view().deadline(name), Some(None)) => false,
        Some(at_ms) => hash.set_deadline(name, at_ms),
        None => false,
    })?;
    match change {
        Some(_) if !changed => {}
        Some(Some(at_ms)) if at_ms <= now_ms => notify_removed(call, key)?,
        Some(Some(_)) => notify(call, "hexpire", key),
        Some(None) => notify(call, "hpersist", key),
        None => {}
    }
    Ok(())
}

fn hgetdel(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.keys.hash(call.key(1))?;
    let names = fields::named(call.args)?;
    let key = call.key(1);
    call.keys.tokens().note_taken_fields(key, names.iter());
    if take(call, names, |hash, name| hash.remove(name))? {
        notify_removed(call, call.key(1))?;
    }
    Ok(())
}

/// Replies with the values of the fields, applies `change` to each one that exists, and returns
/// whether any was changed.
fn take(
    call: &mut Call<'_, '_>,
    names: Args<'_>,
    change: impl Fn(&mut HashEdit<'_>, &[u8]) -> bool,
) -> Result<bool, CommandError> {
    let key = call.key(1);
    let mut changed = false;
    let values = call.keys.edit_hash(key, Missing::Skip, |hash| {
        let take = |name: &[u8]| {
            let text = hash.view().get(name).map(|text| text.to_vec());
            text.inspect(|_| changed |= change(hash, name))
        };
        names.iter().map(take).collect::<Vec<_>>()
    })?;
    let values = values.unwrap_or_else(|| vec![None; names.len()]);
    call.reply.array(values.len());
    for text in values {
        match text {
            Some(text) => call.reply.bulk(&text),
            None => call.reply.null(),
        }
    }
    Ok(changed)
}
