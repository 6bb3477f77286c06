//! The source of a function library, and the functions that it registers.

use super::text::{Digest, digest_of};
use super::{Brevity, ScriptFlags};
use headcount_config::split_words;

const BAD_NAME: &str = "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";

/// A library that has been parsed but not loaded.
#[derive(Debug)]
pub struct Library {
    pub name: Box<str>,
    /// The whole source, including the first line.
    pub text: Box<[u8]>,
    /// The digest of the source.
    pub(crate) digest: Digest,
    /// Start of the Lua code. It includes the end of the first line, so that errors report the
    /// right line numbers.
    code_at: usize,
}

impl Library {
    /// Parses the first line of a library.
    ///
    /// # Errors
    /// The first line is invalid; the text is worded as in Redis.
    pub fn new(text: &[u8]) -> Result<Library, String> {
        let line = text.strip_prefix(b"#!").ok_or("Missing library metadata")?;
        let end = memchr::memchr(b'\n', line).ok_or("Invalid library metadata")?;
        let words = split_words(&text[..end + 2]).map_err(|_| "Invalid library metadata")?;
        let (engine, options) = words.split_first().ok_or("Invalid library metadata")?;
        let mut name = None;
        for option in options {
            match option.split_at_checked(5) {
                Some((key, value)) if key.eq_ignore_ascii_case(b"name=") => {
                    if name.replace(value).is_some() {
                        return Err(
                            "Invalid metadata value, name argument was given multiple times".into(),
                        );
                    }
                }
                _ => {
                    let option = String::from_utf8_lossy(option);
                    return Err(format!("Invalid metadata value given: {option}"));
                }
            }
        }
        let name = read_name(name.ok_or("Library name was not given")?)?;
        let engine = engine.get(2..).unwrap_or_default();
        if !engine.eq_ignore_ascii_case(b"lua") {
            let engine = String::from_utf8_lossy(engine);
            return Err(format!("Engine '{engine}' not found"));
        }
        Ok(Library { name, text: text.into(), digest: digest_of(text), code_at: end + 2 })
    }

    pub(crate) fn code(&self) -> &[u8] {
        self.text.get(self.code_at..).unwrap_or_default()
    }
}

/// Validates the name of a library or function. Fails if the name is empty or contains an invalid
/// character.
pub(crate) fn read_name(name: &[u8]) -> Result<Box<str>, String> {
    let is_of_name = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_';
    match std::str::from_utf8(name) {
        Ok(text) if !name.is_empty() && name.iter().all(is_of_name) => Ok(text.into()),
        _ => Err(BAD_NAME.to_owned()),
    }
}

/// A function that a library has registered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registered {
    pub name: Box<str>,
    pub description: Option<Box<[u8]>>,
    pub flags: FunctionFlags,
    pub brevity: Brevity,
}

/// The flags with which a function was registered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FunctionFlags(u8);

impl FunctionFlags {
    /// The names of the flags, in the order in which they are listed.
    const NAMES: [&str; 5] =
        ["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"];

    /// Adds a flag. Returns false if there is no flag with this name.
    pub(crate) fn add(&mut self, name: &[u8]) -> bool {
        let is_it = |known: &&str| name.eq_ignore_ascii_case(known.as_bytes());
        let bit = FunctionFlags::NAMES.iter().position(is_it);
        self.0 |= bit.map_or(0, |bit| 1 << bit);
        bit.is_some()
    }

    pub fn names(self) -> impl Iterator<Item = &'static str> {
        let has = move |bit: &usize| self.0 >> bit & 1 == 1;
        (0..FunctionFlags::NAMES.len()).filter(has).map(|bit| FunctionFlags::NAMES[bit])
    }

    /// Returns the flags that affect execution. The others concern stale replicas and cluster
    /// slots, which do not restrict scripts on this server.
    pub fn rules(self) -> ScriptFlags {
        ScriptFlags { is_plain: false, no_writes: self.0 & 1 != 0, allow_oom: self.0 & 2 != 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // The expected errors are those of Redis 7.0.15.
    #[test]
    fn the_first_line_is_read() {
        let library = Library::new(b"#!LUA  NAME=\"my_lib\"\nreturn 1").expect("a library");
        assert_eq!((&*library.name, library.code()), ("my_lib", &b"\nreturn 1"[..]));
        let wrong = |text: &str| Library::new(text.as_bytes()).expect_err("refused");
        assert_eq!(wrong("return 1"), "Missing library metadata");
        assert_eq!(wrong("#!lua name=a"), "Invalid library metadata");
        assert_eq!(wrong("#!lua name=\"a\n"), "Invalid library metadata");
        assert_eq!(wrong("#!\n"), "Library name was not given");
        assert_eq!(wrong("#! name=a\n"), "Engine '' not found");
        assert_eq!(wrong("#!js name=a\n"), "Engine 'js' not found");
        assert_eq!(wrong("#!lua name=a x=y\n"), "Invalid metadata value given: x=y");
        assert_eq!(
            wrong("#!lua name=a name=b\n"),
            "Invalid metadata value, name argument was given multiple times"
        );
        assert_eq!(wrong("#!lua name=\n"), BAD_NAME);
        assert_eq!(wrong("#!lua name=a-b\n"), BAD_NAME);
    }

    #[test]
    fn flags_are_listed_in_one_order() {
        let mut flags = FunctionFlags::default();
        assert!(flags.add(b"ALLOW-OOM") && flags.add(b"no-writes") && !flags.add(b"raw"));
        assert_eq!(flags.names().collect::<Vec<_>>(), ["no-writes", "allow-oom"]);
        assert!(flags.rules().no_writes && flags.rules().allow_oom);
    }
}
