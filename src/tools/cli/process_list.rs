//! Takes passwords and secrets out of the process list, which all users of a machine can read.

use headcount_config::table;
use std::ffi::OsString;
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;

/// Overwrites the secrets among this process's arguments with asterisks. `arguments` is a copy of
/// them, without the program's name.
pub fn hide_secrets(arguments: &[OsString]) {
    let given: Vec<&[u8]> = arguments.iter().map(|argument| argument.as_bytes()).collect();
    let shown = without_secrets(&given);
    if shown != given
        && let Err(error) = headcount_system::overwrite_arguments(&shown)
    {
        let _ = writeln!(
            io::stderr(),
            "Other users can see the passwords in the process list: {error}. Use requirepass-file, \
             cluster-secret-file or REDISCLI_AUTH instead of flags"
        );
    }
}

/// Which of the next arguments are secret.
#[derive(Clone, Copy, PartialEq)]
enum Following {
    None,
    One,
    /// All before the next flag, as the rules of a user are.
    UntilFlag,
    /// The next one even if it looks like a flag, and then all before the next flag.
    AtLeastOne,
}

/// The arguments are not parsed first, because a server may wait long for its standard input, and
/// `container` and `demo` take those of a server among their own.
fn without_secrets(arguments: &[&[u8]]) -> Vec<Vec<u8>> {
    let mut following = Following::None;
    let hide = |argument: &&[u8]| {
        let (is_flag, all) = (argument.starts_with(b"--"), 0..argument.len());
        let secret;
        (secret, following) = match (following, secret_flag(argument)) {
            (Following::One, _) => (all, Following::None),
            (Following::AtLeastOne, _) => (all, Following::UntilFlag),
            (_, Some((end, values))) if end == argument.len() => (0..0, values),
            (_, Some((end, Following::One))) => (end + 1..all.end, Following::None),
            (_, Some((end, _))) => (end + 1..all.end, Following::UntilFlag),
            (Following::UntilFlag, None) if !is_flag => (all, Following::UntilFlag),
            (_, None) => (login_in_url(argument).unwrap_or_default(), Following::None),
        };
        let shown = |(at, byte): (usize, &u8)| if secret.contains(&at) { b'*' } else { *byte };
        argument.iter().enumerate().map(shown).collect()
    };
    arguments.iter().map(hide).collect()
}

/// If an argument is a flag whose value is secret, returns where the flag's name ends, and which
/// arguments are its value unless it contains that.
fn secret_flag(argument: &[u8]) -> Option<(usize, Following)> {
    let first = argument.split(|byte| *byte == b'=').next()?;
    if matches!(first, b"-a" | b"--pass") {
        return Some((first.len(), Following::One));
    }
    // A flag may have quotes, and several lines.
    let is_between = |byte: &u8| !byte.is_ascii_graphic() || b"\"'=".contains(byte);
    let mut start = "--".len();
    for word in argument.strip_prefix(b"--")?.split(is_between) {
        let end = start + word.len();
        // The new name of a command is a secret of some operators.
        if table::find(word).is_some_and(|it| it.sensitive || it.name == "rename-command") {
            return Some((end, Following::AtLeastOne));
        }
        start = end + 1;
    }
    None
}

/// Finds `USER:PASSWORD` in `redis://USER:PASSWORD@HOST`.
fn login_in_url(argument: &[u8]) -> Option<Range<usize>> {
    let start = argument.windows(3).position(|it| it == b"://")? + 3;
    Some(start..argument.iter().rposition(|byte| *byte == b'@')?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_spelling_of_a_secret_is_hidden() {
        for (given, shown) in [
            (
                "a.conf|--port|1|--requirepass|abc|--hz|9",
                "a.conf|--port|1|--requirepass|***|--hz|9",
            ),
            ("--RequirePass=abc|--cluster-secret abc", "--RequirePass=***|--cluster-secret ***"),
            ("--requirepass|--x|--requirepass-file|f", "--requirepass|***|--requirepass-file|f"),
            ("--rename-command|CONFIG|abc", "--rename-command|******|***"),
            ("--user|ann|-@all|>abc|--hz|9", "--user|***|*****|****|--hz|9"),
            ("--user ann|>abc|--'masterauth' a", "--user ***|****|--'masterauth'**"),
            ("--hz 9\ntls-key-file-pass abc", "--hz 9\ntls-key-file-pass ***"),
            ("dump|-a|abc|-p|1|--pass=--x|-a=b|f", "dump|-a|***|-p|1|--pass=***|-a=*|f"),
            ("follow|redis://:a@b@host:1|redis://host", "follow|redis://****@host:1|redis://host"),
        ] {
            let arguments: Vec<&[u8]> = given.split('|').map(str::as_bytes).collect();
            assert_eq!(String::from_utf8_lossy(&without_secrets(&arguments).join(&b'|')), shown);
        }
    }
}
