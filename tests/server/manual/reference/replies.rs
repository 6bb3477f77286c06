//! Compares replies with those that a page shows.
//!
//! A line of a reply may have one placeholder, such as `<payload>`, for what differs in each run.
//! In a later command it stands for the text that it has matched.

use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Default)]
pub struct Placeholders {
    values: BTreeMap<String, String>,
}

impl Placeholders {
    /// Whether a reply is as shown. Its positive integers may be lower by up to `countdown`.
    pub fn matches(&mut self, shown: &str, printed: &str, countdown: u128) -> bool {
        shown.lines().count() == printed.lines().count()
            && shown.lines().zip(printed.lines()).all(|(shown, printed)| {
                shown == printed
                    || self.bind(shown, printed).is_some()
                    || shortfall(shown, printed).is_some_and(|it| it <= countdown)
            })
    }

    /// Records the value of the line's placeholder, if it has one and the rest of the line agrees.
    fn bind(&mut self, shown: &str, printed: &str) -> Option<()> {
        let (before, rest) = shown.split_once('<')?;
        let (name, after) = rest.split_once('>')?;
        let value = printed.strip_prefix(before)?.strip_suffix(after)?;
        self.values.insert(format!("<{name}>"), value.to_owned());
        Some(())
    }

    pub fn fill(&self, command: &str) -> String {
        self.values.iter().fold(command.to_owned(), |text, (name, value)| text.replace(name, value))
    }
}

/// Returns by how much the reply to a command can have fallen in this time: 0 unless it is a TTL.
pub fn countdown(command: &str, elapsed: Duration) -> u128 {
    match command.split(' ').next().unwrap_or_default() {
        name if name.ends_with("PTTL") => elapsed.as_millis() + 1,
        name if name.ends_with("TTL") => u128::from(elapsed.as_secs()) + 1,
        _ => 0,
    }
}

/// Returns by how much the printed integer is lower, if the lines are the same otherwise.
fn shortfall(shown: &str, printed: &str) -> Option<u128> {
    let before = shown.trim_end_matches(|it: char| it.is_ascii_digit());
    let integer = |line: &str| line.strip_prefix(before)?.parse::<u128>().ok();
    integer(shown)?.checked_sub(integer(printed)?).filter(|_| before.ends_with("(integer) "))
}

#[test]
fn only_placeholders_and_times_to_live_may_differ() {
    let mut placeholders = Placeholders::default();
    assert!(placeholders.matches("1) \"<id>\"\n2) (integer) 9", "1) \"ab\"\n2) (integer) 8", 1));
    assert_eq!(placeholders.fill("GET <id>"), "GET ab");
    for (shown, printed) in [
        ("\"<id>\"", "(nil)"),
        ("(integer) 9", "(integer) 7"),
        ("(integer) 9", "(integer) 10"),
        ("(integer) -2", "(integer) -1"),
        ("1) \"a\"", "1) \"a\"\n2) \"b\""),
    ] {
        assert!(!placeholders.matches(shown, printed, 1), "{shown} and {printed}");
    }
}
