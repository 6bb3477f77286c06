//! SADDEX: adds members with a deadline, or renews the deadline of existing ones. Both Dragonfly
//! and Redis 8.12 have a command with this name, and Headcount accepts both forms: Dragonfly's with
//! a number of seconds, and Redis's with options.

use super::{ADDS, BASE, GROW_FAST, members, reply_count};
use crate::shared::direct::{DirectCall, DirectEffect, valid};
use crate::shared::member_deadline::deadline_of;
use crate::shared::time_unit::{TimeOption, TimeUnit};
use crate::table::Command;
use crate::table::class::{Class, ClassRule};
use crate::{Args, Call, CommandError, shared::member_deadline};
use headcount_base::number::parse_i64;
use headcount_store::{AccessError, EventClasses, MemberDeadline, Missing, Mode, SetEdit};
use smallvec::SmallVec;

pub(crate) const SADDEX: Command = Command {
    name: "saddex",
    class: ClassRule::HEARTBEAT.unless(class_by_options),
    arity: -4,
    flags: GROW_FAST,
    keys: ADDS,
    since: "headcount 0.1",
    summary: "Adds members with an expiration time to a set, or renews that of existing members.",
    complexity: "O(N) for N given members",
    syntax: "key <[KEEPTTL] seconds member [member ...] | [MNX | MXX] [EX seconds | PX milliseconds | \
        EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] MEMBERS nummembers member \
        [member ...]>",
    run: saddex,
    direct: Some(renew_directly),
    direct_mode: Mode::Exclusive,
    direct_member: Some(3),
    ..BASE
};

const NO_NUMBER: CommandError = CommandError::fixed("ERR invalid number of members");
const MANY_CONDITIONS: CommandError =
    CommandError::fixed("ERR Only one of MXX or MNX arguments can be specified");
const MANY_TIMES: CommandError =
    CommandError::fixed("ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified");
const NO_TIME: CommandError = CommandError::fixed("ERR missing expire time");

fn saddex(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if has_options(call.args) { add_as_redis(call) } else { add_as_dragonfly(call) }
}

/// Returns the class of a request in Redis's form, if it has a condition or a past deadline.
fn class_by_options(args: Args<'_>, now_ms: u64) -> Option<Class> {
    // Dragonfly's form has neither, and most heartbeats have that form.
    if args.get(2).and_then(parse_i64).is_some() || !has_options(args) {
        return None;
    }
    match SaddexOptions::parse(args, now_ms).ok()? {
        SaddexOptions { must_exist: Some(_), .. } => Some(Class::Decision),
        SaddexOptions { deadline: MemberDeadline::Set(Some(at_ms)), .. } if at_ms <= now_ms => {
            Some(Class::Update)
        }
        _ => None,
    }
}

/// Runs a heartbeat on a set that exists: a request of either form that only sets a deadline in the
/// future.
fn renew_directly(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    let (args, now_ms) = (call.args, call.key.now_ms());
    let seconds = args.get(2).and_then(parse_i64);
    let (at_ms, names) = match seconds {
        Some(seconds) => {
            (valid(TimeUnit::Seconds.deadline_from_now(seconds, now_ms))?, args.from(3))
        }
        None => match valid(SaddexOptions::parse(args, now_ms))? {
            SaddexOptions {
                must_exist: None,
                deadline: MemberDeadline::Set(Some(at_ms)),
                names,
            } => (at_ms, names),
            _ => return Err(AccessError::NeedsExclusive),
        },
    };
    if at_ms <= now_ms {
        return Err(AccessError::NeedsExclusive);
    }
    let names: SmallVec<&[u8], 4> = names.iter().collect();
    let added = call.key.add_members(&names, MemberDeadline::Set(Some(at_ms)))?;
    if added > 0 || seconds.is_none() {
        call.key.notify(EventClasses::SET, "sadd");
    }
    call.key.notify(EventClasses::SET, "sexpire");
    call.reply.integer(if seconds.is_some() { added as i64 } else { 1 });
    Ok(DirectEffect::Changed)
}

/// Whether a request has Redis's form: it has an option at the position at which Dragonfly's form
/// has the number of seconds.
fn has_options(args: Args<'_>) -> bool {
    let is = |at: usize, word: &str| {
        args.get(at).is_some_and(|given| given.eq_ignore_ascii_case(word.as_bytes()))
    };
    let at = if is(2, "keepttl") { 3 } else { 2 };
    let is_number = args.get(at).is_some_and(|word| parse_i64(word).is_some());
    let is_option =
        ["mnx", "mxx", "ex", "px", "exat", "pxat", "members"].iter().any(|word| is(at, word));
    is_option || (!is_number && (at..args.len()).any(|at| is(at, "members")))
}

/// Implements `SADDEX key [KEEPTTL] seconds member …` and replies with the number of new members.
/// Without KEEPTTL, existing members get the new deadline too.
fn add_as_dragonfly(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let keep = call.args[2].eq_ignore_ascii_case(b"keepttl");
    let seconds_at = if keep { 3 } else { 2 };
    let (key, names) = (call.key(1), call.args.from(seconds_at + 1));
    if names.is_empty() {
        return Err(CommandError::arity(SADDEX.name));
    }
    let at_ms = TimeUnit::Seconds.deadline_from_now(call.integer(seconds_at)?, call.now_ms())?;
    let deadline =
        if keep { MemberDeadline::IfNew(at_ms) } else { MemberDeadline::Set(Some(at_ms)) };
    let added = call.keys.edit_set(key, Missing::Create, |set| {
        names.iter().filter(|name| set.insert(name, deadline)).count()
    })?;
    if added.is_some_and(|added| added > 0) {
        call.keys.notify(EventClasses::SET, "sadd", key);
    }
    if !keep || added.is_some_and(|added| added > 0) {
        call.keys.notify(EventClasses::SET, "sexpire", key);
    }
    reply_count(call, added.unwrap_or(0));
    Ok(())
}

/// The arguments of Redis's form.
struct SaddexOptions<'a> {
    /// Whether all members must already exist (MXX) or none may (MNX).
    must_exist: Option<bool>,
    deadline: MemberDeadline,
    names: Args<'a>,
}

impl<'a> SaddexOptions<'a> {
    /// Parses the options, which follow the key in any order.
    fn parse(args: Args<'a>, now_ms: u64) -> Result<SaddexOptions<'a>, CommandError> {
        let (mut must_exist, mut deadline, mut names) = (None, None, None);
        let mut at = 2;
        while let Some(word) = args.get(at) {
            at += 1;
            let is = |option: &str| word.eq_ignore_ascii_case(option.as_bytes());
            if is("members") {
                if names.is_some() {
                    return Err(members::TWICE);
                }
                if args.len() == at {
                    return Err(CommandError::arity(SADDEX.name));
                }
                let counted = members::counted(args, at, NO_NUMBER)?;
                at += 1 + counted.len();
                names = Some(counted);
            } else if let Some(time) = TimeOption::parse(word) {
                if deadline.is_some() {
                    return Err(MANY_TIMES);
                }
                let at_ms = deadline_of(time, args.get(at).ok_or(NO_TIME)?, SADDEX.name, now_ms)?;
                at += 1;
                deadline = Some(MemberDeadline::Set(Some(at_ms)));
            } else if is("keepttl") {
                if deadline.replace(MemberDeadline::Keep).is_some() {
                    return Err(MANY_TIMES);
                }
            } else if is("mnx") || is("mxx") {
                if must_exist.replace(is("mxx")).is_some() {
                    return Err(MANY_CONDITIONS);
                }
            } else {
                return Err(members::unknown(word));
            }
        }
        let deadline = deadline.unwrap_or(MemberDeadline::Set(None));
        Ok(SaddexOptions { must_exist, deadline, names: names.ok_or(members::MISSING)? })
    }
}

/// Implements `SADDEX key [MNX | MXX] [EX seconds | …] MEMBERS nummembers member …`. Replies 1, or
/// 0 if the condition was not met and nothing changed. A deadline that has passed removes the
/// members.
fn add_as_redis(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    // Redis's form needs one more argument than the table's arity demands.
    if call.args.len() < 5 {
        return Err(CommandError::arity(SADDEX.name));
    }
    let (key, now_ms) = (call.key(1), call.now_ms());
    let SaddexOptions { must_exist, deadline, names } = SaddexOptions::parse(call.args, now_ms)?;
    let is_past = matches!(deadline, MemberDeadline::Set(Some(at_ms)) if at_ms <= now_ms);
    let missing = if is_past || must_exist == Some(true) { Missing::Skip } else { Missing::Create };
    let allows = |set: &SetEdit<'_>| {
        let set = set.view();
        must_exist
            .is_none_or(|must_exist| names.iter().all(|name| set.contains(name) == must_exist))
    };
    let changed = call.keys.edit_set(key, missing, |set| {
        allows(set).then(|| match is_past {
            true => names.iter().filter(|name| set.remove(name)).count(),
            false => {
                for name in names.iter() {
                    set.insert(name, deadline);
                }
                names.len()
            }
        })
    })?;
    let done = match changed {
        Some(changed) => changed.is_some(),
        // The set does not exist, so there is nothing to remove, and only MXX fails.
        None => must_exist != Some(true),
    };
    match changed.flatten() {
        None | Some(0) => {}
        Some(_) if is_past => member_deadline::removed(call.keys, EventClasses::SET, "srem", key)?,
        Some(_) => {
            call.keys.notify(EventClasses::SET, "sadd", key);
            if matches!(deadline, MemberDeadline::Set(Some(_))) {
                call.keys.notify(EventClasses::SET, "sexpire", key);
            }
        }
    }
    reply_count(call, usize::from(done));
    Ok(())
}
