//! Rules on unknown commands and categories, from peers and from files that Redis or Valkey has
//! saved. They are kept so that saving the file again loses nothing, and they never allow anything.

use super::command_set::CommandSet;
use super::foreign;
use super::rules::{RuleContext, RuleError, UnknownNames};
use super::selector::Selector;
use super::user::User;

impl Selector {
    /// Keeps a rule such as `+migrate`, `-module|load` or `+@json`. Fails if the rule would forbid
    /// a single first argument of a command, which Redis does not support either.
    pub(super) fn keep_unknown(
        &mut self,
        rule: &[u8],
        context: RuleContext<'_>,
    ) -> Result<(), RuleError> {
        let RuleContext { catalog, unknown, .. } = context;
        let rule = rule.to_ascii_lowercase();
        let (is_removal, name) = (rule.starts_with(b"-"), rule.get(1..).unwrap_or_default());
        if name.is_empty() || unknown != UnknownNames::Kept && !foreign::accepts(&rule) {
            return Err(RuleError::Unknown);
        }
        let container = name.split(|byte| *byte == b'|').next().unwrap_or_default();
        let has_no_subcommands = |command| catalog.subcommands(command).is_empty();
        if is_removal && catalog.find(container).is_some_and(has_no_subcommands) {
            return Err(RuleError::Unknown);
        }
        if denies_all(&rule) {
            self.set_commands(CommandSet::NONE);
        } else if rule.starts_with(b"-@") {
            self.forget_unknown_additions();
        }
        self.unknown.retain(|known| known.get(1..) != Some(name));
        self.unknown.push(rule);
        Ok(())
    }

    /// Drops all unknown additions after a category was removed, because the added commands may
    /// have belonged to that category.
    pub(super) fn forget_unknown_additions(&mut self) {
        self.unknown.retain(|known| known.starts_with(b"-"));
    }

    /// Returns the unknown rules that a saved file needs, so that a later version does not allow
    /// more than was intended.
    pub(super) fn unknown_to_save(&self) -> impl Iterator<Item = &Vec<u8>> {
        self.unknown.iter().filter(|rule| !denies_all(rule))
    }
}

impl User {
    /// Returns the rules on unknown commands and categories, for a warning.
    pub fn unknown_rules(&self) -> Vec<String> {
        let rules = self.all_selectors().flat_map(|selector| &selector.unknown);
        rules.map(|rule| String::from_utf8_lossy(rule).into_owned()).collect()
    }
}

/// Whether a rule removes an unknown category. Any command may belong to it, so all are forbidden.
fn denies_all(rule: &[u8]) -> bool {
    rule.starts_with(b"-@") && !foreign::accepts(rule)
}

#[cfg(test)]
mod tests {
    use super::super::catalog::tests::catalog;
    use super::*;

    fn commands(rules: &str) -> String {
        let catalog = catalog();
        let words: Vec<&[u8]> = rules.split(' ').map(str::as_bytes).collect();
        let rules =
            RuleContext { catalog: &catalog, all_channels: false, unknown: UnknownNames::Kept };
        let user = User::new(false).with_rules(&words, rules).expect("they are rules");
        let (root, _) = user.selectors();
        String::from_utf8(root.describe_commands(&catalog)).expect("it is text")
    }

    #[test]
    fn unknown_rules_are_kept_and_allow_nothing() {
        for (rules, kept) in [
            ("+@all -GeoAdd -xinfo|help", "+@all -geoadd -xinfo|help"),
            ("-@all +geoadd +get -geoadd", "-@all +get -geoadd"),
            ("+@all -geoadd +@all", "+@all"),
            ("+@all -config|nosuch", "+@all -config|nosuch"),
            ("+@json -@json +json.get", "-@all -@json +json.get"),
            // If the addition were saved after the category, it would take effect again.
            ("+geoadd +get -@write", "-@all +get"),
            ("+geoadd +get -@json", "-@all +get -@json"),
        ] {
            assert_eq!(commands(rules), kept, "{rules}");
        }
    }

    #[test]
    fn taking_away_an_unknown_category_takes_away_everything() {
        assert_eq!(commands("+@all -@mystery"), "-@all");
        assert_eq!(commands("+@all -@mystery +get"), "-@all +get");
        assert_eq!(commands("+@all -@json"), "+@all -@json");
    }

    #[test]
    fn what_redis_refuses_in_a_file_is_refused() {
        let catalog = catalog();
        let rules =
            RuleContext { catalog: &catalog, all_channels: false, unknown: UnknownNames::Kept };
        for rule in ["-get|a", "+", "-", "+get|", "x", "db=1", "+config|get|a"] {
            assert!(User::new(false).with_rules(&[rule.as_bytes()], rules).is_err(), "{rule}");
        }
    }
}
