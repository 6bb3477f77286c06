//! Parses the arguments of subcommands that need a file and a server.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use super::flags::split_value;
use super::login::{Login, LoginOptions};

/// Parsed arguments, except the options specific to the subcommand.
pub struct Walked<'a> {
    pub login: Login,
    /// The file's name, which may stand anywhere among the options.
    pub file: Option<PathBuf>,
    /// The subcommand's switches that are present.
    pub switches: Vec<&'a [u8]>,
}

/// Options whose value may be empty.
const MAY_BE_EMPTY: &[&[u8]] = &[b"--pass", b"--prefix"];

/// Parses the arguments. `known` are the subcommand's options without a value. `own` parses an
/// option specific to the subcommand and its value, and returns `false` if it does not know the
/// option. A value is the next argument, or follows `=`.
///
/// # Errors
/// Returns an error message if an option is unknown or invalid, lacks its value, or contradicts
/// another one, or if there is more than one file.
pub fn walk<'a>(
    arguments: &[&'a [u8]],
    known: &[&[u8]],
    mut own: impl FnMut(&[u8], &[u8]) -> Result<bool, String>,
) -> Result<Walked<'a>, String> {
    let mut login = LoginOptions::default();
    let (mut file, mut switches) = (None, Vec::new());
    let mut pattern = None;
    let is_switch =
        |word: &[u8]| known.contains(&word) || LoginOptions::default().take_switch(word);
    let mut arguments = arguments.iter().copied();
    while let Some(argument) = arguments.next() {
        if known.contains(&argument) {
            switches.push(argument);
            continue;
        }
        if login.take_switch(argument) {
            continue;
        }
        // A single `-` is a file name that stands for standard input.
        if !argument.starts_with(b"-") || argument == b"-" {
            if file.replace(PathBuf::from(OsStr::from_bytes(argument))).is_some() {
                return Err(format!("unexpected argument '{}'", argument.escape_ascii()));
            }
            continue;
        }
        let (option, attached) = split_value(argument);
        let (name, option) = (String::from_utf8_lossy(option), long_form(option));
        if is_switch(option) {
            return Err(format!("{name} takes no value"));
        }
        // An option whose value is missing must not take the next option for it. A password may
        // begin with dashes, though.
        let is_value = |next: &&[u8]| match option {
            b"--pass" => !is_switch(next),
            _ => !next.starts_with(b"--"),
        };
        let value = attached.or_else(|| arguments.next().filter(is_value));
        let value = value.filter(|value| !value.is_empty() || MAY_BE_EMPTY.contains(&option));
        let tried = value.unwrap_or_default();
        let taken = own(option, tried).and_then(|is_own| Ok(is_own || login.take(option, tried)?));
        if taken == Ok(false) {
            return Err(format!("unknown option '{name}'"));
        }
        let value = value.ok_or_else(|| format!("{name} needs a value"))?;
        taken?;
        // A later value overrides an earlier one, but two patterns would be meant as their union.
        if option == b"--pattern" && pattern.replace(value).is_some_and(|first| first != value) {
            return Err(format!("{name} is repeated with another value"));
        }
    }
    Ok(Walked { login: login.login()?, file, switches })
}

/// Returns the long form of one of redis-cli's short options, and any other option as it is.
fn long_form(option: &[u8]) -> &[u8] {
    match option {
        b"-a" => b"--pass",
        b"-h" => b"--host",
        b"-p" => b"--port",
        b"-s" => b"--socket",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::super::key_map::KeyMap;
    use super::*;

    /// Parses arguments that are separated by single spaces, so that one may be empty.
    fn parse(arguments: &str) -> Result<(Login, KeyMap), String> {
        let words: Vec<&[u8]> = arguments.split(' ').map(str::as_bytes).collect();
        let mut map = KeyMap::default();
        let walked = walk(&words, &[b"--new"], |option, value| map.take(option, value))?;
        Ok((walked.login, map))
    }

    #[test]
    fn options_have_several_spellings() {
        for (arguments, plain) in [
            ("--port=7001 --prefix=a=b", "--port 7001 --prefix a=b"),
            ("-p 7001 --port 7001 --new --new", "--port 7001"),
            ("-p 1 -h a --port 2 --host b", "--port 2 --host b"),
            ("--pass=--x --prefix=", "-a --x"),
        ] {
            assert_eq!(parse(arguments), Ok(parse(plain).expect(plain)), "{arguments}");
        }
        assert_eq!(parse("--prefix=--x").expect("a prefix").1.prefix, b"--x");
    }

    #[test]
    fn what_would_be_ignored_is_refused_by_name() {
        for (arguments, problem) in [
            ("--pattern a* --pattern b*", "--pattern is repeated with another value"),
            ("--db-map 0:1 --db-map 0:2", "--db-map names database 0 twice"),
            ("--prefix --new", "--prefix needs a value"),
            ("--pattern --port 1", "--pattern needs a value"),
            ("--pass --tls", "--pass needs a value"),
            ("--pattern ", "--pattern needs a value"),
            ("--host=", "--host needs a value"),
            ("--new=no", "--new takes no value"),
            ("--tls=no", "--tls takes no value"),
            ("--pas=secret", "unknown option '--pas'"),
            ("--tls --socket s", "--tls cannot be combined with --socket"),
            ("--tls --insecure --cacert a", "--insecure cannot be combined with --cacert"),
        ] {
            let error = parse(arguments).expect_err(arguments);
            assert!(error.starts_with(problem), "{arguments}: {error}");
        }
    }
}
