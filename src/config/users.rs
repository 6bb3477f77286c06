//! Settings of ACL users. Their rules are opaque here.

use super::choice::PubsubDefault;
use super::kind::CustomSyntax;
use super::line::quote;
use super::settings::Config;
use std::path::PathBuf;

#[derive(Clone, Debug, PartialEq)]
pub struct UserSettings {
    /// `acl-pubsub-default`: the channels that a new user may access.
    pub channels: PubsubDefault,
    /// `acllog-max-len`: the maximum number of entries in ACL LOG.
    pub log_max_len: u64,
    /// `aclfile`: the file that defines the users, or `None` if `lines` does.
    pub file: Option<PathBuf>,
    /// `user`: the users that are defined in the configuration itself.
    pub lines: Vec<UserLine>,
    /// `requirepass-file`: the file from which the password of the default user has come.
    pub(crate) password_file: Option<PathBuf>,
}

impl Default for UserSettings {
    fn default() -> UserSettings {
        let channels = PubsubDefault::ResetChannels;
        UserSettings {
            channels,
            log_max_len: 128,
            file: None,
            lines: Vec::new(),
            password_file: None,
        }
    }
}

/// A user and its rules, as written in a line of redis.conf.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserLine {
    pub name: Vec<u8>,
    pub rules: Vec<Vec<u8>>,
}

pub(super) const USER: CustomSyntax = CustomSyntax {
    syntax: "name rule …",
    show: |config| lines(config).join(" "),
    lines,
    set,
    reset: |config| config.users.lines.clear(),
};

fn lines(config: &Config) -> Vec<String> {
    config.users.lines.iter().map(line).collect()
}

fn line(user: &UserLine) -> String {
    let words = std::iter::once(&user.name).chain(&user.rules);
    words.map(|word| written(word)).collect::<Vec<_>>().join(" ")
}

/// Formats a word, in quotes only if the parser would otherwise read it differently.
pub(super) fn written(word: &[u8]) -> String {
    let is_plain = |byte: &u8| byte.is_ascii_graphic() && !b"\"'\\".contains(byte);
    match std::str::from_utf8(word) {
        Ok(text) if !word.is_empty() && word.iter().all(is_plain) => text.to_owned(),
        _ => quote(word),
    }
}

fn set(config: &mut Config, arguments: &[&[u8]]) -> Result<(), &'static str> {
    let [name, rules @ ..] = arguments else { return Err("wrong number of arguments") };
    if config.users.lines.iter().any(|user| user.name == *name) {
        return Err("Duplicate user found. A user can only be defined once in config files");
    }
    let rules = rules.iter().map(|rule| rule.to_vec()).collect();
    config.users.lines.push(UserLine { name: name.to_vec(), rules });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::line::split_words;
    use super::*;

    #[test]
    fn users_are_written_as_they_are_read() {
        let mut config = Config::default();
        let words: [&[u8]; 4] = [b"ann", b"on", b"~a\"b", b"(+get ~\xff)"];
        set(&mut config, &words).expect("it is new");
        let line = lines(&config).join("\n");
        assert_eq!(line, r#"ann on "~a\"b" "(+get ~\xff)""#);
        assert_eq!(split_words(line.as_bytes()), Ok(words.map(<[u8]>::to_vec).to_vec()));
        assert!(
            set(&mut config, &[b"ann"]).is_err_and(|error| error.starts_with("Duplicate user"))
        );
    }
}
