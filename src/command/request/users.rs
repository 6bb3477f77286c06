//! The users in the configuration or the ACL file, which are loaded at startup and written by
//! CONFIG REWRITE.

use crate::request::permission::catalog;
use headcount_acl::{
    DEFAULT_USER, RuleContext, UnknownNames, User, Users, is_valid_name, merge_selectors,
    parse_file,
};
use headcount_config::{PubsubDefault, UserLine, plain_text};
use headcount_node::Node;
use headcount_system as system;
use std::fs;
use std::path::Path;

const TWO_PLACES: &str = "Configuring Redis with users defined in redis.conf and at the same setting an \
    ACL file path is invalid. This setup is very likely to lead to configuration errors and security \
    holes, please define either an ACL file or declare users directly in your redis.conf, but not both.";

pub(crate) fn rules(node: &Node) -> RuleContext<'static> {
    let all_channels = node.config().users.channels == PubsubDefault::AllChannels;
    RuleContext { catalog: catalog(), all_channels, unknown: UnknownNames::Refused }
}

/// Returns the context for parsing rules in files, which another server may have saved.
fn saved_rules(node: &Node) -> RuleContext<'static> {
    RuleContext { unknown: UnknownNames::KeptIfForeign, ..rules(node) }
}

fn warn_of_unknown_rules(name: &[u8], user: &User) {
    let unknown = user.unknown_rules();
    if !unknown.is_empty() {
        tracing::warn!(
            "The user '{}' has rules on commands or categories that do not exist here: {}",
            String::from_utf8_lossy(name),
            unknown.join(" ")
        );
    }
}

/// Reads the users of an ACL file. Fails with all errors of the file, worded as in Redis.
pub(crate) fn read_file(node: &Node, path: &Path) -> Result<Users, String> {
    let shown = path.display().to_string();
    let text = fs::read(path).map_err(|error| {
        format!("Error loading ACLs, opening file '{shown}': {}", system::error_text(&error))
    })?;
    let users = parse_file(&plain_text(text), &shown, saved_rules(node))?;
    if users.is_empty() {
        tracing::warn!(
            "The ACL file '{shown}' has no users, so the default user may do everything without a \
             password"
        );
    }
    users.iter().for_each(|(name, user)| warn_of_unknown_rules(name, user));
    Ok(users)
}

/// Loads the users of the configuration, or of the ACL file that it names.
///
/// # Errors
/// A user is invalid, so the server must not start.
pub fn load_at_start(node: &Node) -> Result<(), String> {
    let config = node.config();
    if let Some(path) = &config.users.file {
        if !config.users.lines.is_empty() {
            return Err(TWO_PLACES.to_owned());
        }
        let because = |error| format!("Aborting Redis startup because of ACL errors: {error}");
        node.access.replace_all(read_file(node, path).map_err(because)?);
        return Ok(());
    }
    for line in &config.users.lines {
        node.access.change(&line.name, |_| user_of(node, line))?;
    }
    Ok(())
}

fn user_of(node: &Node, line: &UserLine) -> Result<User, String> {
    if !is_valid_name(&line.name) {
        return Err("Spaces not allowed in ACL usernames".to_owned());
    }
    let name = String::from_utf8_lossy(&line.name);
    let words: Vec<&[u8]> = line.rules.iter().map(Vec::as_slice).collect();
    let merged = merge_selectors(&words).map_err(|word| {
        let word = String::from_utf8_lossy(word);
        format!("Error in user declaration '{word}': Unmatched parenthesis in acl selector")
    })?;
    let mut user = User::new(rules(node).all_channels);
    if line.name == DEFAULT_USER {
        // Redis resets the default user before it applies the rules.
        user.set(b"reset", rules(node)).map_err(|error| error.to_string())?;
    }
    for rule in &merged {
        user.set(rule, saved_rules(node)).map_err(|error| {
            let rule = String::from_utf8_lossy(rule);
            format!("Error loading ACL rule '{rule}' for the user named '{name}': {error}")
        })?;
    }
    warn_of_unknown_rules(&line.name, &user);
    if !user.is_enabled() {
        tracing::info!(
            "The user '{name}' is disabled (there is no 'on' modifier in the user description). Make \
             sure this is not a configuration error."
        );
    }
    Ok(user)
}

/// Returns the current users as lines for the configuration file. The result is empty if there is
/// only the default user, and only `requirepass` affects it.
pub(crate) fn user_lines(node: &Node) -> Vec<UserLine> {
    let accounts = node.access.all();
    let default = User::default_user(node.config().requirepass.as_deref());
    if accounts.len() == 1 && *node.access.default_account().user() == default {
        return Vec::new();
    }
    let line = |name: &[u8], user: &User| {
        let rules = user.describe(catalog());
        let rules = rules.split(|byte| *byte == b' ').map(<[u8]>::to_vec).collect();
        UserLine { name: name.to_vec(), rules }
    };
    accounts.iter().map(|account| line(&account.name, &account.user())).collect()
}
