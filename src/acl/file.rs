//! The ACL file, which has one line for each user. As in Redis 8.8, lines that begin with `#` are
//! comments.

use super::catalog::Catalog;
use super::rules::{RuleContext, RuleError, is_valid_name, merge_selectors};
use super::user::User;
use headcount_config::invisible_character;
use std::collections::BTreeMap;
use std::fmt::Write;

/// Users by name.
pub type Users = BTreeMap<Vec<u8>, User>;

/// Parses the users of an ACL file. Error messages refer to the file as `path`.
///
/// # Errors
/// Returns all errors of the file in one text, worded as in Redis.
pub fn parse_file(text: &[u8], path: &str, context: RuleContext<'_>) -> Result<Users, String> {
    let (mut users, mut errors) = (Users::new(), String::new());
    for (number, line) in (1..).zip(text.split(|byte| *byte == b'\n')) {
        let line = line.trim_ascii();
        if line.is_empty() || line.starts_with(b"#") {
            continue;
        }
        match parse_line(line, &users, path, number, context) {
            Ok((name, user)) => drop(users.insert(name, user)),
            Err(error) => {
                errors.push_str(&error);
                let note = |it| format!("{path}:{number}: {it}. ");
                errors.extend(invisible_character(line).map(note));
            }
        }
    }
    if errors.is_empty() {
        return Ok(users);
    }
    let unchanged =
        "WARNING: ACL errors detected, no change to the previously active ACL rules was performed";
    Err(errors + unchanged)
}

fn parse_line(
    line: &[u8],
    known: &Users,
    path: &str,
    number: usize,
    context: RuleContext<'_>,
) -> Result<(Vec<u8>, User), String> {
    // Redis ignores what follows a NUL, which may be the rules that forbid something.
    if line.contains(&0) {
        return Err(format!("{path}:{number}: {}. ", RuleError::Syntax));
    }
    let words: Vec<&[u8]> =
        line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect();
    let [b"user", name, words @ ..] = words.as_slice() else {
        let should = "should start with user keyword followed by the username. ";
        return Err(format!("{path}:{number} {should}"));
    };
    let shown = String::from_utf8_lossy(name);
    if !is_valid_name(name) {
        return Err(format!("'{path}:{number}: username '{shown}' contains invalid characters. "));
    }
    if known.contains_key(*name) {
        return Err(format!("WARNING: Duplicate user '{shown}' found on line {number}. "));
    }
    let merged = merge_selectors(words)
        .map_err(|_| format!("{path}:{number}: Unmatched parenthesis in selector definition."))?;
    let mut user = User::new(context.all_channels);
    let (mut errors, mut is_told) = (String::new(), false);
    for (position, rule) in (1..).zip(&merged) {
        let rule = rule.trim_ascii();
        // Writing to a `String` cannot fail.
        match user.set(rule, context) {
            Ok(()) => {}
            Err(error @ RuleError::Unknown) => {
                let rule = String::from_utf8_lossy(rule);
                let _ = write!(
                    errors,
                    "{path}:{number}: Error in applying operation '{rule}': {error}. "
                );
            }
            // Only the first such error is reported: later ones may follow from it, and could
            // reveal a password.
            Err(_) if is_told => {}
            Err(error) => {
                is_told = true;
                let _ = write!(errors, "{path}:{number}: {error}. ");
                if error == RuleError::Syntax {
                    let _ = write!(errors, "Rule {position} of the user '{shown}' is invalid. ");
                }
            }
        }
    }
    if errors.is_empty() { Ok((name.to_vec(), user)) } else { Err(errors) }
}

/// Returns the text of an ACL file with these users.
pub fn write_file<'u>(
    users: impl Iterator<Item = (&'u [u8], &'u User)>,
    catalog: &Catalog,
) -> Vec<u8> {
    let line = |(name, user): (&[u8], &User)| {
        [b"user ", name, b" ", &user.describe(catalog), b"\n"].concat()
    };
    users.flat_map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::super::catalog::tests::catalog;
    use super::*;
    use crate::UnknownNames;

    fn parse(text: &str) -> Result<Users, String> {
        let catalog = catalog();
        parse_file(
            text.as_bytes(),
            "u.acl",
            RuleContext { catalog: &catalog, all_channels: false, unknown: UnknownNames::Refused },
        )
    }

    #[test]
    fn what_is_written_is_read() {
        let text = "user ann on nopass ~* resetchannels +@all\nuser bob off resetchannels -@all (~a resetchannels -@all +get)\n";
        let users = parse(&format!("\n {text}\r\n")).expect("it is right");
        let users = users.iter().map(|(name, user)| (name.as_slice(), user));
        assert_eq!(write_file(users, &catalog()), text.as_bytes());
    }

    #[test]
    fn comments_and_any_blanks_separate_users_and_rules() {
        let written = |text| {
            let users = parse(text).expect("it is right");
            write_file(users.iter().map(|(name, user)| (name.as_slice(), user)), &catalog())
        };
        assert_eq!(written("# a\n\t# b\nuser  ann\ton  >p\t~*"), written("user ann on >p ~*"));
    }

    // The expected texts are those of redis-server 7.0.15.
    #[test]
    fn all_errors_are_told() {
        let error = |text| parse(text).expect_err("it is wrong");
        let end = "WARNING: ACL errors detected, no change to the previously active ACL rules was performed";
        assert_eq!(
            error("user ann on\nuser ann on\nno user\nuser bob +nosuch >a <b <c"),
            format!(
                "WARNING: Duplicate user 'ann' found on line 2. u.acl:3 should start with user keyword \
                 followed by the username. u.acl:4: Error in applying operation '+nosuch': Unknown command \
                 or category name in ACL. u.acl:4: The password you are trying to remove from the user does \
                 not exist. {end}"
            )
        );
        let unmatched = "u.acl:1: Unmatched parenthesis in selector definition.";
        assert_eq!(error("user ann (+get"), format!("{unmatched}{end}"));
    }
}
