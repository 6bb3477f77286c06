//! The column of the command table that says which class a command has, and so where it runs on a
//! key without a prefix (docs/design/primary.md).

use super::{Command, Flags};
use crate::Args;
use crate::shared::time_unit::TimeOption;
use headcount_base::number::parse_i64;
use headcount_replication::Urgency;
pub(crate) use headcount_replication::forwarding::Class;

/// Returns the class of a request at a Unix time in milliseconds, if its options change the class.
/// A request with invalid options may get any class, because it fails wherever it runs.
type ByOptions = fn(Args<'_>, u64) -> Option<Class>;

/// How the class of a request follows from its command.
#[derive(Clone, Copy)]
pub(crate) struct ClassRule {
    /// If this is `None`, a command that only reads is a read, and any other is a decision.
    usual: Option<Class>,
    /// Whether a request of the usual class may run again if its reply was lost (D6).
    is_repeatable: bool,
    by_options: Option<ByOptions>,
    urgency: Urgency,
}

impl ClassRule {
    pub(crate) const BY_FLAGS: ClassRule =
        ClassRule { usual: None, is_repeatable: false, by_options: None, urgency: Urgency::Update };
    /// A count that must not run twice, like INCR. A second SADD could bring a popped job back.
    pub(crate) const COUNT: ClassRule = ClassRule::of(Class::Count, false);
    /// A count that may be refused because of earlier ones, like LIMIT.
    pub(crate) const LIMIT: ClassRule = ClassRule { urgency: Urgency::Limit, ..ClassRule::COUNT };
    /// A count that may run twice, like SADDEX.
    pub(crate) const HEARTBEAT: ClassRule = ClassRule::of(Class::Count, true);
    /// An update that may run twice, like SET.
    pub(crate) const OVERWRITE: ClassRule = ClassRule::of(Class::Update, true);
    /// An update that must not run twice. A second DEL could delete the next holder's lock, and a
    /// second ZADD could bring a popped job back.
    pub(crate) const UPDATE: ClassRule = ClassRule::of(Class::Update, false);
    /// A read of what only the primary knows, like OBJECT ENCODING. It is placed as SET is.
    pub(crate) const ASKS_PRIMARY: ClassRule = ClassRule::OVERWRITE;
    pub(crate) const DECISION: ClassRule = ClassRule::of(Class::Decision, false);

    const fn of(usual: Class, is_repeatable: bool) -> ClassRule {
        let urgency = if matches!(usual, Class::Count) { Urgency::Count } else { Urgency::Update };
        ClassRule { usual: Some(usual), is_repeatable, by_options: None, urgency }
    }

    /// Lets the options of a request change its class.
    pub(crate) const fn unless(self, by_options: ByOptions) -> ClassRule {
        ClassRule { by_options: Some(by_options), ..self }
    }
}

impl Command {
    /// The class of the command's plainest form.
    #[inline]
    pub(crate) fn usual_class(&self) -> Class {
        let by_flags = if self.flags.has(Flags::READONLY) { Class::Read } else { Class::Decision };
        self.class.usual.unwrap_or(by_flags)
    }

    /// How soon peers have to get what the command writes, if it may write.
    #[inline]
    pub(crate) fn urgency(&self) -> Option<Urgency> {
        let may_write = self.flags.has(Flags::WRITE) || self.flags.has(Flags::MAY_WRITE);
        may_write.then_some(self.class.urgency)
    }

    /// Whether the class of a request depends on its options.
    pub(crate) fn has_several_classes(&self) -> bool {
        self.class.by_options.is_some()
    }

    /// The class of a request at a Unix time in milliseconds.
    #[inline]
    pub(crate) fn class_of(&self, request: Args<'_>, now_ms: u64) -> Class {
        let by_options = self.class.by_options.and_then(|class_of| class_of(request, now_ms));
        by_options.unwrap_or_else(|| self.usual_class())
    }

    /// Whether a request of this class may run again if its reply was lost.
    #[inline]
    pub(crate) fn is_repeatable(&self, class: Class) -> bool {
        class == Class::Read || self.class.is_repeatable && self.class.usual == Some(class)
    }
}

/// Returns the class of a decision if any of the `words` is one of the `conditions`.
pub(crate) fn decision_if_any(words: Args<'_>, conditions: &[&str]) -> Option<Class> {
    let is_condition =
        |word: &[u8]| conditions.iter().any(|it| word.eq_ignore_ascii_case(it.as_bytes()));
    words.iter().any(is_condition).then_some(Class::Decision)
}

/// Returns the class of a read unless one of the `words` is an option that `writes`.
pub(crate) fn read_unless_any(words: Args<'_>, writes: &[&str]) -> Option<Class> {
    decision_if_any(words, writes).or(Some(Class::Read))
}

/// Returns the class of an update if a `number` names a time that has passed. Such a deadline
/// removes its key or member, as DEL does.
#[inline]
pub(crate) fn update_if_past(
    time: TimeOption,
    number: Option<&[u8]>,
    now_ms: u64,
) -> Option<Class> {
    let at_ms = time.unit.deadline_ms(parse_i64(number?)?, time.base_ms(now_ms))?;
    (!u64::try_from(at_ms).is_ok_and(|at_ms| at_ms > now_ms)).then_some(Class::Update)
}

/// Returns the class of GETEX or HGETEX, unless its first option sets a deadline in the future.
pub(crate) fn of_read_with_deadline(request: Args<'_>, now_ms: u64) -> Option<Class> {
    let Some(option) = request.get(2) else { return Some(Class::Read) };
    match TimeOption::parse(option) {
        Some(time) => update_if_past(time, request.get(3), now_ms),
        None => Some(Class::Update),
    }
}

/// The arguments between a request's key and a `keyword`, such as FIELDS.
pub(crate) fn options_before<'a>(request: Args<'a>, keyword: &str) -> Args<'a> {
    let options = request.from(2);
    options
        .first(options.iter().take_while(|it| !it.eq_ignore_ascii_case(keyword.as_bytes())).count())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry;

    #[test]
    fn only_counts_that_no_limit_bounds_wait_longer_for_their_batch() {
        let urgency = |name: &str| registry::find(name.as_bytes()).expect(name).command.urgency();
        for (names, expected) in [
            ("limit mlimit cl.throttle increx", Some(Urgency::Limit)),
            ("set del rpush xadd zadd evalsha", Some(Urgency::Update)),
            ("incr hincrby saddex pfadd expire", Some(Urgency::Count)),
            ("get ping", None),
        ] {
            names.split(' ').for_each(|name| assert_eq!(urgency(name), expected, "{name}"));
        }
    }
}
