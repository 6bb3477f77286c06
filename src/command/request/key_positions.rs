//! Finds the arguments of a request that are keys, by the [`KeySpec`]s of the command's row.

use crate::registry::CommandEntry;
use crate::request::refusal::resolve;
use crate::request::synced::WRAPPER_WORDS;
use crate::table::{Command, KeyPositions, KeySpec, Reach};
use crate::{Args, shared::sort_options, shared::stream_keys};
use headcount_base::number::parse_i64;
use smallvec::SmallVec;
use std::ops::Deref;

/// The option of ONCE, which comes with one argument before the nested command.
pub(crate) const RETENTION: &[u8] = b"retention";

/// An argument that is a key.
#[derive(Clone, Copy)]
pub struct KeyArgument {
    /// The index of the argument.
    pub at: usize,
    /// The key spec that describes it.
    pub spec: &'static KeySpec,
}

/// The keys of a request, in the order of the key specs.
pub enum KeyArguments {
    /// The keys are at the same positions in all requests for the command.
    Fixed(&'static [KeyArgument]),
    Found(SmallVec<KeyArgument, 4>),
}

impl Deref for KeyArguments {
    type Target = [KeyArgument];

    fn deref(&self) -> &[KeyArgument] {
        match self {
            KeyArguments::Fixed(keys) => keys,
            KeyArguments::Found(keys) => keys,
        }
    }
}

/// Returns the arguments of a request that are keys. An invalid request (`SINTERCARD zero`) has
/// none, and its command reports the error.
#[inline]
pub fn find_keys(entry: &'static CommandEntry, args: Args<'_>) -> KeyArguments {
    match &entry.fixed_keys {
        Some(fixed) => KeyArguments::Fixed(fixed),
        None => search_keys(entry.command, args),
    }
}

#[inline(never)]
fn search_keys(command: &'static Command, args: Args<'_>) -> KeyArguments {
    let mut found = SmallVec::new();
    for spec in command.keys.iter().filter(|spec| spec.are_keys()) {
        let argument = |at| KeyArgument { at, spec };
        found.extend(row(spec.place, args).map(argument));
        if !matches!(spec.place, KeyPositions::Range { .. } | KeyPositions::Counted { .. }) {
            found.extend(scattered(spec.place, args).into_iter().map(argument));
        }
    }
    KeyArguments::Found(found)
}

/// Returns the key arguments of a command if they are at the same positions in all its requests.
pub(crate) fn fixed_keys(command: &'static Command) -> Option<Box<[KeyArgument]>> {
    let fixed = |spec: &'static KeySpec| match spec.place {
        KeyPositions::Range { first, last, .. } if first == last => {
            Some(KeyArgument { at: usize::try_from(first).ok()?, spec })
        }
        _ => None,
    };
    command.keys.iter().filter(|spec| spec.are_keys()).map(fixed).collect()
}

/// Returns the command that a request of ONCE runs, or `None` for any other command.
pub(crate) fn nested_command(row: &Command, args: Args<'_>) -> Option<&'static CommandEntry> {
    resolve(nested_request(row, args)?, None).ok()
}

/// Returns the request within a request of ONCE, or `None` for any other command.
pub(crate) fn nested_request<'a>(row: &Command, args: Args<'a>) -> Option<Args<'a>> {
    row.keys.iter().find_map(|spec| match spec.place {
        KeyPositions::Nested { at } => Some(args.from(nested_start(at, args))),
        _ => None,
    })
}

/// Returns the index of a nested command that begins at `at`, unless [`RETENTION`] does.
fn nested_start(at: i16, args: Args<'_>) -> usize {
    let at = usize::from(at.unsigned_abs());
    let has_option = args.len() > at + 2 && args[at].eq_ignore_ascii_case(RETENTION);
    if has_option { at + 2 } else { at }
}

/// Returns the indexes of the arguments at `place`.
pub(crate) fn positions(
    place: KeyPositions,
    args: Args<'_>,
) -> impl Iterator<Item = usize> + Clone + use<> {
    row(place, args).chain(scattered(place, args))
}

/// Returns the indexes of a place that consists of evenly spaced arguments.
fn row(place: KeyPositions, args: Args<'_>) -> impl Iterator<Item = usize> + Clone + use<> {
    let (first, last, step) = match place {
        KeyPositions::Range { first, last, step } => {
            (from_end(first, args), from_end(last, args), step)
        }
        KeyPositions::Counted { at, step } => {
            let at = from_end(at, args);
            (at + 1, at + counted(at, step, args), step)
        }
        KeyPositions::StoreOption => {
            let at = sort_options::destination(args).map_or(0, |at| at as isize);
            (at.max(1), at, 1)
        }
        KeyPositions::AfterWord { .. }
        | KeyPositions::Streams { .. }
        | KeyPositions::Nested { .. }
        | KeyPositions::Wrapped
        | KeyPositions::Unknown => (1, 0, 1),
    };
    let last = last.min(args.len() as isize - 1);
    (first.max(1)..=last).step_by(usize::from(step.unsigned_abs().max(1))).map(isize::unsigned_abs)
}

/// Returns the indexes of a place that depends on the other arguments.
fn scattered(place: KeyPositions, args: Args<'_>) -> SmallVec<usize, 4> {
    match place {
        KeyPositions::Wrapped => wrapped(args),
        KeyPositions::Nested { at } => nested(nested_start(at, args), args),
        KeyPositions::Streams { .. } => stream_keys::positions(args).collect(),
        KeyPositions::AfterWord { word, first } => {
            let is_word = |at: &usize| args[at - 1].eq_ignore_ascii_case(word.as_bytes());
            (usize::from(first.unsigned_abs()) + 1..args.len()).filter(is_word).collect()
        }
        _ => SmallVec::new(),
    }
}

/// Returns the indexes of the keys of a command that is nested in the arguments of another. A
/// nested command cannot contain a further one.
fn nested(at: usize, args: Args<'_>) -> SmallVec<usize, 4> {
    let request = args.from(at);
    let Ok(entry) = resolve(request, None) else { return SmallVec::new() };
    let plain = |spec: &&KeySpec| {
        !matches!(spec.place, KeyPositions::Nested { .. } | KeyPositions::Wrapped)
    };
    let specs = entry.command.keys.iter().filter(plain);
    specs.flat_map(|spec| positions(spec.place, request)).map(|position| at + position).collect()
}

/// Returns the indexes of the keys of the command that SYNCED runs, which cannot be SYNCED.
fn wrapped(args: Args<'_>) -> SmallVec<usize, 4> {
    let request = args.from(WRAPPER_WORDS);
    let entry = resolve(request, None).ok().filter(|it| it.command.reach != Reach::Wrapped);
    let Some(entry) = entry else { return SmallVec::new() };
    find_keys(entry, request).iter().map(|key| WRAPPER_WORDS + key.at).collect()
}

/// Converts an index of a key spec, where negative ones count from the end.
fn from_end(index: i16, args: Args<'_>) -> isize {
    if index < 0 { args.len() as isize + index as isize } else { index as isize }
}

/// Returns the number of arguments that belong to the keys whose number is the argument at `at`:
/// `step` for each key, or 0 if there are not enough arguments.
fn counted(at: isize, step: i16, args: Args<'_>) -> isize {
    let number = usize::try_from(at).ok().and_then(|at| args.get(at)).and_then(parse_i64);
    let room = args.len() as isize - 1 - at;
    let wanted = number.and_then(|number| number.checked_mul(step.into()));
    match wanted.and_then(|wanted| isize::try_from(wanted).ok()) {
        Some(wanted) if (1..=room).contains(&wanted) => wanted,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use crate::args::with_words;
    use crate::registry;
    use crate::request::resolved::ResolvedRequest;

    /// Returns the keys of a request, according to its command's row.
    fn keys(request: &str) -> Vec<String> {
        with_words(request, |args| {
            let entry = registry::find(&args[0]).expect("a known command");
            let entry = args.get(1).and_then(|word| entry.subcommand(word)).unwrap_or(entry);
            let text = |name: &[u8]| String::from_utf8_lossy(name).into_owned();
            ResolvedRequest::new(entry, args).keys().map(text).collect()
        })
    }

    // The expected keys are those of COMMAND GETKEYS in Redis 7.0.15.
    #[test]
    fn keys_are_where_the_row_says() {
        assert_eq!(keys("get a"), ["a"]);
        assert_eq!(keys("mget a b a"), ["a", "b", "a"]);
        assert_eq!(keys("mset a 1 b 2"), ["a", "b"]);
        assert_eq!(keys("rename a b"), ["a", "b"]);
        assert_eq!(keys("sdiffstore d a b"), ["d", "a", "b"]);
        assert_eq!(keys("object encoding a"), ["a"]);
        assert!(keys("ping a").is_empty());
        assert!(keys("spublish a b").is_empty());
    }

    #[test]
    fn the_keys_of_a_command_within_a_command_are_its_keys() {
        assert_eq!(keys("once token incr a"), ["a"]);
        assert_eq!(keys("once token lmpop 2 a b left"), ["a", "b"]);
        assert_eq!(keys("once token sinterstore a b c"), ["a", "b", "c"]);
        assert_eq!(keys("once token xreadgroup group g c streams a b > >"), ["a", "b"]);
        assert_eq!(keys("once token georadius a 1 2 3 km store b"), ["a", "b"]);
        assert!(keys("once token once other incr a").is_empty());
        assert_eq!(keys("once retention retention 60 incr a"), ["a"]);
        assert!(keys("once token retention 60").is_empty());
        assert!(keys("once token nosuch a").is_empty());
        assert!(keys("once token incr").is_empty());
    }

    #[test]
    fn the_keys_of_synced_are_those_of_its_command() {
        assert_eq!(keys("synced 5 mget a b"), ["a", "b"]);
        assert_eq!(keys("synced 5 once token getdel a"), ["a"]);
        assert!(keys("synced 5 synced 5 get a").is_empty());
        assert!(keys("once token synced 5 get a").is_empty());
        assert!(keys("synced 5 spublish a b").is_empty());
    }

    #[test]
    fn what_sort_stores_to_is_a_key() {
        assert_eq!(keys("sort a by b* store c"), ["a", "c"]);
        assert_eq!(keys("sort a store b store c"), ["a", "c"]);
        assert_eq!(keys("sort a store"), ["a"]);
    }

    #[test]
    fn what_a_search_stores_to_is_a_key() {
        assert_eq!(keys("georadius a 1 2 3 km asc store b"), ["a", "b"]);
        assert_eq!(keys("georadiusbymember a store 3 km storedist b"), ["a", "b"]);
        assert_eq!(keys("georadius a 1 2 3 km store"), ["a"]);
    }

    #[test]
    fn streams_that_are_read_are_keys() {
        assert_eq!(keys("xread count 2 streams a b 0 $"), ["a", "b"]);
        assert_eq!(keys("xreadgroup group streams ann block 5 streams a >"), ["a"]);
        assert!(keys("xread streams a").is_empty() && keys("xread count 2 a").is_empty());
    }

    #[test]
    fn counted_keys_are_those_that_are_there() {
        assert_eq!(keys("sintercard 2 a b limit 1"), ["a", "b"]);
        assert_eq!(keys("sintercard 2 a b"), ["a", "b"]);
        assert!(keys("sintercard 3 a b").is_empty());
        assert!(keys("sintercard 0 a b").is_empty());
        assert!(keys("sintercard -1 a b").is_empty());
        assert!(keys("sintercard x a b").is_empty());
        assert!(keys("sintercard 9223372036854775807 a b").is_empty());
        assert_eq!(keys("msetex 2 a 1 b 2 ex 10"), ["a", "b"]);
        assert!(keys("msetex 2 a 1 b").is_empty());
        assert!(keys("msetex 9223372036854775807 a b").is_empty());
    }
}
