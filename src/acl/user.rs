//! A user: whether it can log in, with which passwords, and what it may do.

use super::password::Password;
use super::patterns::AccessMode;
use super::rules::{RuleContext, RuleError, merge_selectors};
use super::selector::Selector;
use headcount_config::split_words;

/// The properties of a user except for its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    pub(super) enabled: bool,
    /// Whether every password is accepted.
    pub(super) nopass: bool,
    /// The flag `sanitize-payload`, kept only to be shown: payloads of RESTORE are always
    /// validated.
    pub(super) sanitize: Option<bool>,
    pub(super) passwords: Vec<Password>,
    /// The permissions that are not in parentheses.
    pub(super) root: Selector,
    /// The additional selectors, which rules write in parentheses.
    pub(super) selectors: Vec<Selector>,
}

impl User {
    /// Creates a disabled user without any permissions. If `all_channels` is set, the user may
    /// nevertheless use every channel (`acl-pubsub-default`).
    pub fn new(all_channels: bool) -> User {
        User {
            enabled: false,
            nopass: false,
            sanitize: None,
            passwords: Vec::new(),
            root: Selector::new(all_channels),
            selectors: Vec::new(),
        }
    }

    /// Creates the default user of a configuration without rules for it: it may do everything, and
    /// its password is `requirepass`.
    pub fn default_user(password: Option<&[u8]>) -> User {
        let mut user = User { enabled: true, root: Selector::everything(), ..User::new(true) };
        user.set_only_password(password);
        user
    }

    /// Makes `password` the only valid one, as `requirepass` does. With `None`, every password is
    /// accepted.
    pub fn set_only_password(&mut self, password: Option<&[u8]>) {
        self.nopass = password.is_none();
        self.passwords = password.map(Password::of).into_iter().collect();
    }

    /// Makes no password valid, as `resetpass` does.
    pub fn remove_passwords(&mut self) {
        self.nopass = false;
        self.passwords.clear();
    }

    pub fn is_enabled(&self) -> bool {
        self.enabled
    }

    /// Whether somebody who could log in as the `old` user cannot log in as this one.
    pub fn has_lost_logins_of(&self, old: &User) -> bool {
        let has_passwords =
            !old.nopass && old.passwords.iter().all(|it| self.passwords.contains(it));
        old.enabled && !(self.enabled && (self.nopass || has_passwords))
    }

    pub fn needs_no_password(&self) -> bool {
        self.nopass
    }

    /// Whether the user can log in with this password.
    pub fn admits(&self, password: &[u8]) -> bool {
        let given = || Password::of(password);
        self.enabled
            && (self.nopass || {
                let given = given();
                // All hashes are compared, so that timing does not reveal which one matches.
                self.passwords.iter().fold(false, |fits, known| fits | known.is(&given))
            })
    }

    /// Whether the user may do everything, so that requests need no checks.
    #[inline]
    pub fn is_unrestricted(&self) -> bool {
        self.all_selectors().any(Selector::is_everything)
    }

    /// Whether there is no key that the user may not write.
    pub fn writes_all_keys(&self) -> bool {
        let write = AccessMode { read: false, write: true };
        self.all_selectors().any(|selector| selector.keys.allow_any(write))
    }

    /// Returns the root selector, then the additional ones.
    pub(crate) fn all_selectors(&self) -> impl Iterator<Item = &Selector> {
        std::iter::once(&self.root).chain(&self.selectors)
    }

    /// Applies all rules, or none if one is invalid.
    ///
    /// # Errors
    /// Returns the error message of ACL SETUSER.
    pub fn with_rules(mut self, words: &[&[u8]], context: RuleContext<'_>) -> Result<User, String> {
        let merged = merge_selectors(words).map_err(|word| {
            let word = String::from_utf8_lossy(word);
            format!("Unmatched parenthesis in acl selector starting at '{word}'.")
        })?;
        for rule in &merged {
            self.set(rule, context).map_err(|error| {
                let rule = String::from_utf8_lossy(rule);
                format!("Error in ACL SETUSER modifier '{rule}': {error}")
            })?;
        }
        Ok(self)
    }

    /// Applies one rule.
    ///
    /// # Errors
    /// The rule is invalid; the user is unchanged.
    pub fn set(&mut self, rule: &[u8], context: RuleContext<'_>) -> Result<(), RuleError> {
        match rule.to_ascii_lowercase().as_slice() {
            b"" => {}
            b"on" => self.enabled = true,
            b"off" => self.enabled = false,
            b"skip-sanitize-payload" => self.sanitize = Some(false),
            b"sanitize-payload" => self.sanitize = Some(true),
            b"nopass" => self.set_only_password(None),
            b"resetpass" => self.remove_passwords(),
            b"clearselectors" => self.selectors.clear(),
            b"reset" => *self = User { sanitize: Some(true), ..User::new(context.all_channels) },
            _ => return self.set_by_sign(rule, context),
        }
        Ok(())
    }

    fn set_by_sign(&mut self, rule: &[u8], context: RuleContext<'_>) -> Result<(), RuleError> {
        match rule {
            [b'>', password @ ..] => self.add_password(Password::of(password)),
            [b'#', hash @ ..] => {
                self.add_password(Password::from_hex(hash).ok_or(RuleError::BadHash)?);
            }
            [b'<', password @ ..] => self.remove_password(Password::of(password))?,
            [b'!', hash @ ..] => {
                self.remove_password(Password::from_hex(hash).ok_or(RuleError::BadHash)?)?;
            }
            [b'(', inner @ .., b')'] => self.selectors.push(selector(inner, context)?),
            rule => self.root.set(rule, context)?,
        }
        Ok(())
    }

    fn add_password(&mut self, password: Password) {
        if !self.passwords.contains(&password) {
            self.passwords.push(password);
        }
        self.nopass = false;
    }

    fn remove_password(&mut self, password: Password) -> Result<(), RuleError> {
        let at = self.passwords.iter().position(|known| *known == password);
        self.passwords.remove(at.ok_or(RuleError::NoSuchPassword)?);
        Ok(())
    }
}

/// Parses the rules between the parentheses of a selector.
fn selector(inner: &[u8], context: RuleContext<'_>) -> Result<Selector, RuleError> {
    let mut selector = Selector::new(context.all_channels);
    // As in Redis, a text with unbalanced quotes counts as no rules.
    for rule in split_words(inner).unwrap_or_default() {
        selector.set(&rule, context)?;
    }
    Ok(selector)
}

#[cfg(test)]
mod tests {
    use super::super::catalog::tests::catalog;
    use super::*;
    use crate::UnknownNames;

    fn user(rules: &str) -> Result<User, String> {
        let catalog = catalog();
        let words: Vec<&[u8]> = rules.split(' ').map(str::as_bytes).collect();
        User::new(false).with_rules(
            &words,
            RuleContext { catalog: &catalog, all_channels: false, unknown: UnknownNames::Refused },
        )
    }

    fn error(rules: &str) -> String {
        user(rules).expect_err("it is refused")
    }

    // The expected texts are those of redis-server 7.0.15.
    #[test]
    fn rules_are_refused_in_the_words_of_redis() {
        let in_modifier =
            |rule: &str, why: &str| format!("Error in ACL SETUSER modifier '{rule}': {why}");
        let unknown = "Unknown command or category name in ACL";
        for rule in ["+nosuch", "-nosuch", "+@nosuch", "+nosuch|get", "+config|nosuch", "-get|a"] {
            assert_eq!(error(rule), in_modifier(rule, unknown));
        }
        for rule in ["x", "+get|", "%X~a", "%~a", "%", "%RR~a", ")", "+"] {
            let why = if rule == "+" { unknown } else { "Syntax error" };
            assert_eq!(error(rule), in_modifier(rule, why), "{rule}");
        }
        assert!(
            error("~* ~a").ends_with("Try 'resetkeys' to start with an empty list of patterns")
        );
        assert!(
            error("&* &a").ends_with("Try 'resetchannels' to start with an empty list of channels")
        );
        assert!(error("<a").ends_with("trying to remove from the user does not exist"));
        assert!(error("#abc").ends_with("only lowercase hexadecimal characters"));
        assert!(error("+config|get|a").ends_with("first-arg of a subcommand is not supported"));
        assert_eq!(error("on (+get"), "Unmatched parenthesis in acl selector starting at '(+get'.");
        assert_eq!(error("(x)"), in_modifier("(x)", "Syntax error"));
    }

    #[test]
    fn passwords_let_in_only_while_the_user_is_on() {
        let user = |rules| user(rules).expect("they are rules");
        assert!(!user(">a").admits(b"a"));
        assert!(user("on >a >b").admits(b"b") && !user("on >a >b").admits(b"c"));
        assert!(!user("on").admits(b"") && user("on nopass").admits(b"any"));
        assert!(!user("on nopass >a").admits(b"any") && user("on nopass >a").admits(b"a"));
        assert!(!user("on >a <a").admits(b"a") && !user("on >a resetpass").admits(b"a"));
        assert!(!user("on nopass reset").admits(b"a"));
    }

    #[test]
    fn who_may_do_everything_is_known() {
        let unrestricted = |rules: &str| user(rules).expect("they are rules").is_unrestricted();
        assert!(unrestricted("+@all ~* &*") && unrestricted("(+@all ~* &*)"));
        for less in ["+@all ~*", "+@all &*", "~* &*", "+@all ~* &* -get", "+@all ~* (&*)"] {
            assert!(!unrestricted(less), "{less}");
        }
        assert!(User::default_user(None).is_unrestricted());
    }
}
