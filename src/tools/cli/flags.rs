//! Converts command line arguments into lines of redis.conf.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use headcount_config::{quote, split_words};

/// Sources of configuration, in the order in which they are read: the file, standard input, the
/// lines.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct ServerArguments<'a> {
    pub(crate) file: Option<&'a Path>,
    pub(crate) reads_stdin: bool,
    /// The flags as lines of redis.conf.
    pub(crate) lines: String,
}

/// Interprets the arguments as redis-server does.
///
/// The first argument after a flag is its value even if it begins with `--` (`--requirepass --x`
/// sets a password). After that, the next `--name` is a new flag. `--save` without a value means
/// `--save ""`. `-` stands for standard input if it is the first or the last argument. Unlike
/// redis-server, this also reads `--name=value`.
pub(crate) fn interpret<'a>(arguments: &[&'a [u8]]) -> ServerArguments<'a> {
    let mut server = ServerArguments::default();
    let rest = match arguments {
        [first, rest @ ..] if !first.starts_with(b"-") => {
            server.file = Some(Path::new(OsStr::from_bytes(first)));
            rest
        }
        rest => rest,
    };
    let starts_at = arguments.len() - rest.len();
    let mut flag_has_value = true;
    for (index, &argument) in rest.iter().enumerate() {
        let next = rest.get(index + 1);
        let first_or_last = index + starts_at == 0 || next.is_none();
        if argument == b"-" && first_or_last {
            server.reads_stdin = true;
        } else if let Some(name) = argument.strip_prefix(b"--").filter(|_| flag_has_value) {
            flag_has_value = push_flag(&mut server.lines, name, next.copied());
        } else {
            server.lines.push_str(&quote(argument));
            server.lines.push(' ');
            flag_has_value = true;
        }
    }
    server
}

/// Begins a line for a flag. Returns whether the flag already has its value.
fn push_flag(lines: &mut String, name: &[u8], next: Option<&[u8]>) -> bool {
    if !lines.is_empty() {
        lines.push('\n');
    }
    let (before, value) = split_value(name);
    if let Some(value) = value.filter(|_| !before.iter().any(u8::is_ascii_whitespace)) {
        lines.push_str(&format!("{} {} ", written_name(before), quote(value)));
        return true;
    }
    lines.push_str(&written_name(name));
    lines.push(' ');
    // An argument such as `"--port 7001"` contains its own value.
    if split_words(name).is_ok_and(|words| words.len() != 1) {
        return true;
    }
    let value_follows = next.is_some_and(|next| !next.starts_with(b"--"));
    let empty_save = name.eq_ignore_ascii_case(b"save") && !value_follows;
    if empty_save {
        lines.push_str("\"\"");
    }
    empty_save
}

/// Formats the name of a flag so that its line is not a comment.
fn written_name(name: &[u8]) -> String {
    match name.trim_ascii_start() {
        [b'#', ..] => quote(name),
        _ => String::from_utf8_lossy(name).into_owned(),
    }
}

/// Splits `name=value` at the first `=`.
fn split_value(argument: &[u8]) -> (&[u8], Option<&[u8]>) {
    let mut parts = argument.splitn(2, |byte| *byte == b'=');
    (parts.next().unwrap_or_default(), parts.next())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(arguments: &[&str]) -> Vec<String> {
        let arguments: Vec<&[u8]> = arguments.iter().map(|argument| argument.as_bytes()).collect();
        interpret(&arguments).lines.lines().map(|line| line.trim_end().to_owned()).collect()
    }

    /// The expected lines are those that redis-server 7.0.15 quotes in its error messages.
    #[test]
    fn flags_become_redis_s_lines() {
        let cases: [(&[&str], &[&str]); 9] = [
            (&["--port", "abc"], &[r#"port "abc""#]),
            (&["--port"], &["port"]),
            (&["--port", "1", "2"], &[r#"port "1" "2""#]),
            (&["--bind", "a", "b", "--port", "1"], &[r#"bind "a" "b""#, r#"port "1""#]),
            (&["--port abc"], &["port abc"]),
            (&["--requirepass", "--port", "1"], &[r#"requirepass "--port" "1""#]),
            (&["--save", "--port", "1"], &[r#"save """#, r#"port "1""#]),
            (&["--port", "1", "--save"], &[r#"port "1""#, r#"save """#]),
            (&["-x"], &[r#""-x""#]),
        ];
        for (arguments, expected) in cases {
            assert_eq!(lines(arguments), expected, "{arguments:?}");
        }
    }

    #[test]
    fn the_first_argument_without_a_dash_is_the_file() {
        let server = interpret(&[b"a.conf", b"--port", b"1"]);
        assert_eq!(server.file, Some(Path::new("a.conf")));
        assert!(!server.reads_stdin);
    }

    #[test]
    fn a_dash_first_or_last_is_standard_input() {
        assert!(interpret(&[b"-"]).reads_stdin);
        assert!(interpret(&[b"a.conf", b"--port", b"1", b"-"]).reads_stdin);
        let between = interpret(&[b"--requirepass", b"-", b"--port", b"1"]);
        assert!(!between.reads_stdin);
        assert!(between.lines.starts_with(r#"requirepass "-""#));
    }
}
