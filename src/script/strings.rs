//! The functions of the Lua library `string` that use patterns.

use super::interrupt::Interrupt;
use super::outcome::{Outcome, bad_argument, function, number, one, raise, text, type_name};
use super::pattern::{Capture, Matcher, Stop};
use mlua::{Function, Lua, LuaString, MultiValue, Result, Table, Value};
use std::cell::Cell;

/// A pattern without any of these characters matches only itself.
const SPECIALS: &[u8] = b"^$*+?.([%-";

pub(crate) fn library(lua: &Lua) -> Result<Table> {
    let library = lua.create_table()?;
    library.raw_set("find", function(lua, |lua, args| search(lua, &args, "find"))?)?;
    library.raw_set("match", function(lua, |lua, args| search(lua, &args, "match"))?)?;
    library.raw_set("gmatch", function(lua, |lua, args| gmatch(lua, &args))?)?;
    let pcall: Function = lua.globals().get("pcall")?;
    library.raw_set("gsub", function(lua, move |lua, args| gsub(lua, &args, &pcall))?)?;
    Ok(library)
}

/// Unwraps the result of a matching step, or returns its error from the current function.
macro_rules! attempt {
    ($step:expr) => {
        match $step {
            Ok(done) => done,
            Err(Stop::Malformed(why)) => return Ok(Err(why.to_owned())),
            Err(Stop::Ended(error)) => return Err(error),
        }
    };
}

/// Unwraps an argument, or returns the error for an invalid one from the current function.
macro_rules! argument {
    ($argument:expr) => {
        match $argument {
            Ok(argument) => argument,
            Err(why) => return Ok(Err(why)),
        }
    };
}

type Argument<T> = std::result::Result<T, String>;

/// Returns the number of an argument in error messages. If the function was called as a method, the
/// first argument does not count.
fn number_of(lua: &Lua, at: usize) -> usize {
    let is_method = lua.inspect_stack(0, |frame| frame.names().name_what == Some("method"));
    at + usize::from(is_method != Some(true))
}

fn wrong(lua: &Lua, args: &MultiValue, at: usize, name: &str, wanted: &str) -> String {
    bad_argument(number_of(lua, at), name, wanted, args.get(at))
}

fn string_at(lua: &Lua, args: &MultiValue, at: usize, name: &str) -> Argument<LuaString> {
    let found = args.get(at).and_then(|value| text(lua, value));
    found.ok_or_else(|| wrong(lua, args, at, name, "string"))
}

fn number_at(lua: &Lua, args: &MultiValue, at: usize, name: &str, default: i64) -> Argument<i64> {
    match args.get(at) {
        None | Some(Value::Nil) => Ok(default),
        Some(value) => {
            let found = number(lua, value).map(|number| number as i64);
            found.ok_or_else(|| wrong(lua, args, at, name, "number"))
        }
    }
}

/// Implements `find(s, pattern [, first [, is_plain]])` and `match(s, pattern [, first])`.
fn search(lua: &Lua, args: &MultiValue, name: &str) -> Result<Outcome> {
    let subject = argument!(string_at(lua, args, 0, name));
    let pattern = argument!(string_at(lua, args, 1, name));
    let first = argument!(number_at(lua, args, 2, name, 1));
    let (subject, pattern) = (subject.as_bytes(), pattern.as_bytes());
    let len = subject.len() as i64;
    let first = if first < 0 { first + len + 1 } else { first };
    let first = (first - 1).clamp(0, len) as usize;
    let finds = name == "find";
    let is_plain = || !matches!(args.get(3), None | Some(Value::Nil | Value::Boolean(false)));
    let signs = pattern.split(|byte| *byte == 0).next().unwrap_or_default();
    if finds && (is_plain() || !signs.iter().any(|sign| SPECIALS.contains(sign))) {
        Interrupt::read(lua, subject.len())?;
        let found = memchr::memmem::find(&subject[first..], &pattern).map(|at| first + at);
        return Ok(Ok(match found {
            Some(at) => places(at, at + pattern.len()).into_iter().collect(),
            None => one(Value::Nil),
        }));
    }
    let mut matcher = Matcher::new(&subject, &pattern, Interrupt::of(lua)?);
    let last = if matcher.take_anchor() { first } else { subject.len() };
    for at in first..=last {
        let Some(end) = attempt!(matcher.match_at(at)) else { continue };
        if !finds {
            return captures(lua, &matcher, &subject, Some((at, end)));
        }
        let found = argument!(captures(lua, &matcher, &subject, None)?);
        return Ok(Ok(places(at, end).into_iter().chain(found).collect()));
    }
    Ok(Ok(one(Value::Nil)))
}

/// Returns the first and last position of a match, counted from 1.
fn places(at: usize, end: usize) -> [Value; 2] {
    [Value::Integer(at as i64 + 1), Value::Integer(end as i64)]
}

/// Returns all captures. If there are none, the range `whole` of the subject is returned instead.
fn captures(
    lua: &Lua,
    matcher: &Matcher<'_>,
    subject: &[u8],
    whole: Option<(usize, usize)>,
) -> Result<Outcome> {
    let count = matcher.captures().len().max(usize::from(whole.is_some()));
    let found = (0..count).map(|at| capture(lua, matcher, subject, at, whole.unwrap_or_default()));
    found.collect::<Result<Argument<MultiValue>>>()
}

/// Returns one capture, counted from 0.
fn capture(
    lua: &Lua,
    matcher: &Matcher<'_>,
    subject: &[u8],
    at: usize,
    (from, end): (usize, usize),
) -> Result<Argument<Value>> {
    let range = match matcher.captures().get(at) {
        Some(Capture::Open { .. }) => return Ok(Err("unfinished capture".to_owned())),
        Some(Capture::Position { at }) => return Ok(Ok(Value::Integer(*at as i64 + 1))),
        Some(Capture::Text { from, len }) => *from..from + len,
        None if at == 0 => from..end,
        None => return Ok(Err("invalid capture index".to_owned())),
    };
    Ok(Ok(Value::String(lua.create_string(&subject[range])?)))
}

/// Implements `gmatch(s, pattern)`: returns a function that finds one match after the other.
fn gmatch(lua: &Lua, args: &MultiValue) -> Result<Outcome> {
    let subject = argument!(string_at(lua, args, 0, "gmatch"));
    let pattern = argument!(string_at(lua, args, 1, "gmatch"));
    let next = Cell::new(0);
    let step = move |lua: &Lua, _: MultiValue| {
        let (subject, pattern) = (subject.as_bytes(), pattern.as_bytes());
        let mut matcher = Matcher::new(&subject, &pattern, Interrupt::of(lua)?);
        for at in next.get()..=subject.len() {
            if let Some(end) = attempt!(matcher.match_at(at)) {
                next.set(end + usize::from(end == at));
                return captures(lua, &matcher, &subject, Some((at, end)));
            }
        }
        next.set(subject.len() + 1);
        Ok(Ok(MultiValue::new()))
    };
    Ok(Ok(one(Value::Function(function(lua, step)?))))
}

/// The replacement for a match.
enum Replacement<'a> {
    Text(LuaString),
    Table(&'a Table),
    /// `pcall` and the function to call by it, so that an error value is returned as it was raised.
    Function(&'a Function, &'a Function),
}

/// Implements `gsub(s, pattern, replacement [, max])`.
fn gsub(lua: &Lua, args: &MultiValue, pcall: &Function) -> Result<Outcome> {
    let subject = argument!(string_at(lua, args, 0, "gsub"));
    let pattern = argument!(string_at(lua, args, 1, "gsub"));
    let replacement = match args.get(2) {
        Some(Value::Table(table)) => Replacement::Table(table),
        Some(Value::Function(function)) => Replacement::Function(pcall, function),
        value => match value.and_then(|value| super::outcome::text(lua, value)) {
            Some(template) => Replacement::Text(template),
            None => {
                let (number, wanted) = (number_of(lua, 2), "string/function/table expected");
                return Ok(Err(format!("bad argument #{number} to 'gsub' ({wanted})")));
            }
        },
    };
    let (subject, pattern) = (subject.as_bytes(), pattern.as_bytes());
    let max = argument!(number_at(lua, args, 3, "gsub", subject.len() as i64 + 1));
    let interrupt = Interrupt::of(lua)?;
    let mut matcher = Matcher::new(&subject, &pattern, interrupt.clone());
    let is_anchored = matcher.take_anchor();
    let (mut out, mut at, mut count) = (Vec::new(), 0, 0);
    while count < max {
        interrupt.step(out.len())?;
        let end = attempt!(matcher.match_at(at));
        if let Some(end) = end {
            count += 1;
            argument!(replace(lua, &matcher, &subject, (at, end), &replacement, &mut out)?);
        }
        match (end, subject.get(at)) {
            (Some(end), _) if end > at => at = end,
            (_, Some(byte)) => {
                out.push(*byte);
                at += 1;
            }
            (_, None) => break,
        }
        if is_anchored {
            break;
        }
    }
    out.extend_from_slice(&subject[at..]);
    let replaced = Value::String(lua.create_string(out)?);
    Ok(Ok([replaced, Value::Integer(count)].into_iter().collect()))
}

/// Appends the replacement for a match.
fn replace(
    lua: &Lua,
    matcher: &Matcher<'_>,
    subject: &[u8],
    matched: (usize, usize),
    replacement: &Replacement<'_>,
    out: &mut Vec<u8>,
) -> Result<Argument<()>> {
    let value = match replacement {
        Replacement::Text(template) => {
            return fill(lua, matcher, subject, matched, &template.as_bytes(), out);
        }
        Replacement::Table(table) => {
            let key = argument!(capture(lua, matcher, subject, 0, matched)?);
            table.get(key)?
        }
        Replacement::Function(pcall, function) => {
            let mut words = argument!(captures(lua, matcher, subject, Some(matched))?);
            words.push_front(Value::Function((*function).clone()));
            match pcall.call::<(bool, Value)>(words)? {
                (true, value) => value,
                (false, Value::Error(error)) => return Err(*error),
                (false, value) => return Err(raise(lua, value)),
            }
        }
    };
    match &value {
        Value::Nil | Value::Boolean(false) => out.extend_from_slice(&subject[matched.0..matched.1]),
        value => match super::outcome::text(lua, value) {
            Some(string) => out.extend_from_slice(&string.as_bytes()),
            None => return Ok(Err(format!("invalid replacement value (a {})", type_name(value)))),
        },
    }
    Ok(Ok(()))
}

/// Appends a template in which `%1` means the first capture and `%0` for the whole match.
fn fill(
    lua: &Lua,
    matcher: &Matcher<'_>,
    subject: &[u8],
    matched: (usize, usize),
    template: &[u8],
    out: &mut Vec<u8>,
) -> Result<Argument<()>> {
    let mut signs = template.iter().copied();
    while let Some(sign) = signs.next() {
        if sign != b'%' {
            out.push(sign);
            continue;
        }
        // As in C, a zero byte follows the template's last byte.
        match signs.next().unwrap_or(0) {
            b'0' => out.extend_from_slice(&subject[matched.0..matched.1]),
            digit @ b'1'..=b'9' => {
                let at = usize::from(digit - b'1');
                let value = argument!(capture(lua, matcher, subject, at, matched)?);
                let value = super::outcome::text(lua, &value);
                value.into_iter().for_each(|value| out.extend_from_slice(&value.as_bytes()));
            }
            sign => out.push(sign),
        }
    }
    Ok(Ok(()))
}
