//! Hides passwords in requests that MONITOR and SLOWLOG show.

use crate::Args;
use crate::registry::CommandEntry;

const REDACTED: &[u8] = b"(redacted)";

/// Returns the words of a request as they may be shown, with `(redacted)` in place of passwords.
pub(crate) fn shown<'a>(entry: &CommandEntry, args: Args<'a>) -> Vec<&'a [u8]> {
    let mut shown: Vec<&[u8]> = args.iter().collect();
    if let Some(redact) = entry.command.redact {
        redact(&mut shown);
    }
    shown
}

/// Hides up to `count` words from index `first` on.
pub(crate) fn hide(shown: &mut [&[u8]], first: usize, count: usize) {
    shown.iter_mut().skip(first).take(count).for_each(|word| *word = REDACTED);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry;

    fn shown_of(name: &[u8], line: &str) -> String {
        let request = crate::args::tests::Request::new(line.split(' ').collect::<Vec<_>>().iter());
        let entry = registry::find_full(name).expect("a known command");
        let words = shown(entry, request.args());
        String::from_utf8(words.join(&b' ')).expect("the words of the test")
    }

    // The expected texts are those of MONITOR in Redis 7.0.15.
    #[test]
    fn passwords_are_hidden() {
        assert_eq!(shown_of(b"auth", "AUTH foo"), "AUTH (redacted)");
        assert_eq!(shown_of(b"auth", "AUTH foo bar"), "AUTH (redacted) (redacted)");
        assert_eq!(
            shown_of(b"hello", "hello 3 auth default x setname y"),
            "hello 3 auth (redacted) (redacted) setname y"
        );
        assert_eq!(
            shown_of(b"hello", "hello 3 SETNAME auth AUTH default x"),
            "hello 3 SETNAME auth AUTH (redacted) (redacted)"
        );
        assert_eq!(
            shown_of(b"hello", "hello 3 auth a x setname setname auth b y"),
            "hello 3 auth (redacted) (redacted) setname setname auth (redacted) (redacted)"
        );
        assert_eq!(shown_of(b"get", "get auth"), "get auth");
        assert_eq!(
            shown_of(b"config|set", "config set port 1 RequirePass x"),
            "config set port 1 RequirePass (redacted)"
        );
        assert_eq!(
            shown_of(b"acl|setuser", "ACL SETUSER ann >x on"),
            "ACL SETUSER (redacted) (redacted) (redacted)"
        );
        assert_eq!(
            shown_of(b"config|set", "config set cluster-secret x hz 5"),
            "config set cluster-secret (redacted) hz 5"
        );
    }
}
