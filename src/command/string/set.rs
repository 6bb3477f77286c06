//! SET and its older variants SETNX, SETEX and PSETEX.

use super::condition::SetCondition;
use super::expiry_options::{ExpiryOptions, deadline_ms};
use super::value::reply_string;
use crate::shared::races::{has_several_writers, keeps_origin};
use crate::shared::time_unit::TimeOption;
use crate::table::KeyAccess;
use crate::table::class::{Class, decision_if_any};
use crate::{Args, Call, CommandError};
use headcount_paxos::comparison::Relation;
use headcount_store::{Deadline, EventClasses, KeyRef, Keys};

/// The options after the value.
#[derive(Debug)]
pub(super) struct SetOptions<'a> {
    pub(crate) condition: SetCondition<'a>,
    /// GET: the reply is the old value.
    pub(crate) get: bool,
    pub(crate) expiry: ExpiryOptions<'a>,
}

impl<'a> SetOptions<'a> {
    pub(super) fn parse(words: Args<'a>) -> Result<SetOptions<'a>, CommandError> {
        let mut options = SetOptions {
            condition: SetCondition::Always,
            get: false,
            expiry: ExpiryOptions::of_set(),
        };
        let mut words = words.iter();
        while let Some(word) = words.next() {
            if let Some(condition) = SetCondition::parse(word, &mut words)? {
                options.restrict(condition)?;
            } else if word.eq_ignore_ascii_case(b"GET") {
                options.get = true;
            } else {
                options.expiry.take(word, &mut words)?;
            }
        }
        Ok(options)
    }

    fn restrict(&mut self, to: SetCondition<'a>) -> Result<(), CommandError> {
        if self.condition != SetCondition::Always && !self.condition.has_option_of(&to) {
            return Err(CommandError::SYNTAX);
        }
        self.condition = to;
        Ok(())
    }
}

/// Returns how a SET request accesses its key. Only GET shows the old value to the client. IFEQ and
/// similar options compare it, for which, as in Redis and Valkey, the permission to write is
/// enough.
pub(crate) fn access(request: Args<'_>) -> KeyAccess {
    let (options, mut compares) = (request.from(3), false);
    let mut words = options.iter();
    while let Some(word) = words.next() {
        if word.eq_ignore_ascii_case(b"get") {
            return &["RW", "access", "update"];
        }
        if Relation::named(word).is_some() {
            compares = true;
            words.next();
        }
    }
    if compares { &["RW", "update"] } else { &["OW", "update"] }
}

/// Returns the class of a decision if the options of SET need to see the key. XX does not, because
/// nodes can merge it.
pub(super) fn class_by_options(options: Args<'_>) -> Option<Class> {
    decision_if_any(options, &["nx", "get", "ifeq", "ifne", "ifdeq", "ifdne"])
}

pub(super) fn set(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let options = SetOptions::parse(call.args.from(3))?;
    let deadline = options.expiry.deadline("set", call.now_ms())?;
    let key = call.key(1);
    if options.get {
        reply_string(call, key)?;
        call.keys.notify_missed(true);
    }
    let holds = options.condition.holds(call.keys, key)?;
    if options.get && holds {
        call.keys.claims().claim_count(key);
    }
    match options.condition {
        _ if !holds => {}
        SetCondition::IfMissing => write_missing(call.keys, key, &call.args[2], deadline),
        condition if condition.needs_key() => update(call, key, 2, deadline),
        _ => overwrite(call, key, 2, deadline),
    }
    match (options.get, holds) {
        (true, _) => {}
        (false, true) => call.reply.ok(),
        (false, false) => call.reply.null(),
    }
    Ok(())
}

/// Writes the value and publishes the events. A key whose deadline has already passed expires at
/// once.
pub(super) fn write(keys: &mut Keys<'_>, key: KeyRef, value: &[u8], deadline: Deadline) {
    let is_past = matches!(deadline, Deadline::At(at_ms) if at_ms <= keys.now_ms());
    if is_past && keys.reports_events() && keys.exists(key) == Ok(false) {
        keys.notify(EventClasses::NEW, "new", key);
    }
    keys.set_string(key, value, deadline);
    notify_set(keys, key, deadline);
}

/// As [`write()`], for a SET without a condition. The value is the argument at `index`.
pub(super) fn overwrite(call: &mut Call<'_, '_>, key: KeyRef, index: usize, deadline: Deadline) {
    match keeps_origin(call, key) {
        true => update(call, key, index, deadline),
        false => write(call.keys, key, &call.args[index], deadline),
    }
}

/// As [`write()`], for a key that has to exist. The value is the argument at `index`.
pub(super) fn update(call: &mut Call<'_, '_>, key: KeyRef, index: usize, deadline: Deadline) {
    if !has_several_writers(call.node, key.name) {
        return write(call.keys, key, &call.args[index], deadline);
    }
    call.keys.update_string(key, &call.args[index], deadline);
    notify_set(call.keys, key, deadline);
}

#[inline]
fn notify_set(keys: &Keys<'_>, key: KeyRef, deadline: Deadline) {
    keys.notify(EventClasses::STRING, "set", key);
    if let Deadline::At(at_ms) = deadline {
        keys.notify(EventClasses::GENERIC, "expire", key);
        if at_ms <= keys.now_ms() {
            keys.notify(EventClasses::EXPIRED, "expired", key);
        }
    }
}

/// Writes a key because it is missing, and claims it. The value 0 begins a counter, which several
/// nodes may do without harm.
fn write_missing(keys: &mut Keys<'_>, key: KeyRef, value: &[u8], deadline: Deadline) {
    match value {
        b"0" => write(keys, key, value, deadline),
        _ => {
            let claimant = keys.claims().claimant(key);
            claimant.claim_missing(keys, |keys| write(keys, key, value, deadline));
        }
    }
}

pub(super) fn setnx(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let holds = SetCondition::IfMissing.holds(call.keys, key)?;
    if holds {
        write_missing(call.keys, key, &call.args[2], Deadline::Clear);
    }
    call.reply.integer(holds.into());
    Ok(())
}

pub(super) fn set_expiring(
    call: &mut Call<'_, '_>,
    name: &str,
    time: TimeOption,
) -> Result<(), CommandError> {
    let at_ms = deadline_ms(time, &call.args[2], name, call.now_ms())?;
    let key = call.key(1);
    overwrite(call, key, 3, Deadline::At(at_ms));
    call.reply.ok();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::with_words;
    use headcount_paxos::comparison::Comparison;

    #[test]
    fn set_reads_only_what_it_shows() {
        let accesses = |request| with_words(request, access);
        assert_eq!(accesses("set get get ex 10"), ["OW", "update"]);
        assert_eq!(accesses("set a b ifeq get"), ["RW", "update"]);
        assert_eq!(accesses("set a b ifeq get GET"), ["RW", "access", "update"]);
    }

    /// Returns the condition, GET, and the deadline of a request made at 1000 ms.
    fn parse(words: &str) -> Result<(String, bool, Deadline), CommandError> {
        with_words(words, |words| {
            let options = SetOptions::parse(words)?;
            let condition = match options.condition {
                SetCondition::IfValue(Comparison { relation, expected }) => {
                    format!("{relation:?} {}", String::from_utf8_lossy(expected))
                }
                other => format!("{other:?}"),
            };
            Ok((condition, options.get, options.expiry.deadline("set", 1000)?))
        })
    }

    fn parsed(
        condition: &str,
        get: bool,
        deadline: Deadline,
    ) -> Result<(String, bool, Deadline), CommandError> {
        Ok((condition.to_owned(), get, deadline))
    }

    #[test]
    fn options_in_any_order_and_case() {
        assert_eq!(parse(""), parsed("Always", false, Deadline::Clear));
        assert_eq!(parse("get nx"), parsed("IfMissing", true, Deadline::Clear));
        assert_eq!(parse("KEEPTTL XX GET"), parsed("IfPresent", true, Deadline::Keep));
        assert_eq!(parse("px 5 Get Nx"), parsed("IfMissing", true, Deadline::At(1005)));
        assert_eq!(parse("XX XX GET GET"), parsed("IfPresent", true, Deadline::Clear));
        assert_eq!(parse("IfEq get"), parsed("Equal get", false, Deadline::Clear));
        assert_eq!(parse("ifdne a IFDNE b"), parsed("DigestUnequal b", false, Deadline::Clear));
    }

    #[test]
    fn contradictions_and_unknown_words() {
        for words in ["NX XX", "xx nx", "N", "NXX", "PERSIST", "EX 1 KEEPTTL", "GET EX", "-1"]
            .into_iter()
            .chain(["IFEQ", "IFEQ a NX", "XX IFNE a", "IFEQ a IFNE a", "IFDEQ a IFEQ a"])
        {
            assert_eq!(parse(words), Err(CommandError::SYNTAX), "SET k v {words}");
        }
    }
}
