//! The users in the configuration or the ACL file, which are loaded at startup and written by
//! CONFIG REWRITE.

use crate::request::permission::catalog;
use headcount_acl::{
    DEFAULT_USER, RuleContext, UnknownNames, User, Users, is_valid_name, merge_selectors,
    parse_file,
};
use headcount_config::{
    Config, PubsubDefault, Secret, TlsAuthClients, TlsCluster, UserLine, plain_text,
};
use headcount_node::{Account, ClientHandle, FileDigests, Node, Space};
use headcount_system as system;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

const TWO_PLACES: &str = "Configuring Redis with users defined in redis.conf and at the same setting an \
    ACL file path is invalid. This setup is very likely to lead to configuration errors and security \
    holes, please define either an ACL file or declare users directly in your redis.conf, but not both.";

const NO_SECRET: &str = "this node restricts its clients, so it needs a cluster-secret: without one, \
    any node can join, and then read and change all keys. Give all nodes the same one, such as \
    `openssl rand -hex 16` prints";

const OTHER_PASSWORDS: &str = "requirepass is not among the passwords that the user 'default' is \
    given. Remove the one that is outdated";

/// Checks that joining the cluster gives nobody more than a client gets without a login. `default`
/// is the default user.
///
/// `tls-cluster` does not replace a password's protection, because the authority that signs the
/// certificates of peers also signs those of clients.
pub(crate) fn check_peers(config: &Config, default: &User) -> Result<(), &'static str> {
    let Config { tls, .. } = config;
    let needs_certificate =
        config.port == 0 && tls.port != 0 && tls.auth_clients == TlsAuthClients::Yes;
    let is_open = default.is_enabled()
        && default.needs_no_password()
        && default.is_unrestricted()
        && (!needs_certificate || tls.cluster == TlsCluster::Yes);
    let admits_any_peer = config.cluster_port != 0 && config.cluster_secret.is_empty();
    if admits_any_peer && !is_open { Err(NO_SECRET) } else { Ok(()) }
}

/// Returns the default user as a file describes it, if it does, with `requirepass` in force.
///
/// # Errors
/// The file gives the user only other passwords. One of the two is outdated, and must not be valid.
fn default_user(config: &Config, described: Option<User>) -> Result<User, &'static str> {
    let mut user = described.unwrap_or_else(|| User::default_user(None));
    if let Some(password) = &config.requirepass {
        if user.password_hashes().next().is_none() {
            user.set_only_password(Some(password));
        } else if user.is_enabled() && !user.admits(password) {
            return Err(OTHER_PASSWORDS);
        }
    }
    Ok(user)
}

pub(crate) fn rules(node: &Node) -> RuleContext<'static> {
    let all_channels = node.config().users.channels == PubsubDefault::AllChannels;
    RuleContext { catalog: catalog(), all_channels, unknown: UnknownNames::Refused }
}

/// Returns the context for parsing rules in files, which another server may have saved.
pub(crate) fn saved_rules(node: &Node) -> RuleContext<'static> {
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

/// The digest of each user's line in a file. It depends only on the line's words, so that it is the
/// same in every release.
pub(crate) type LineDigests = BTreeMap<Vec<u8>, u64>;

pub(crate) fn digests_of_file(text: &[u8]) -> LineDigests {
    let digest = |line: &[u8]| {
        let words = Vec::from_iter(line.split(u8::is_ascii_whitespace).filter(|it| !it.is_empty()));
        let [b"user", name, rules @ ..] = &words[..] else { return None };
        Some((name.to_vec(), xxh3_64(&rules.join(&b' '))))
    };
    text.split(|byte| *byte == b'\n').filter_map(digest).collect()
}

pub(crate) fn digests_of_config(config: &Config) -> FileDigests {
    let digest = |line: &UserLine| (line.name.clone(), xxh3_64(&line.rules.join(&b' ')));
    let password = xxh3_64(config.requirepass.as_deref().unwrap_or_default());
    FileDigests { lines: config.users.lines.iter().map(digest).collect(), password }
}

/// Returns the clients of a user that are subscribed to a channel which the user may no longer
/// access. `old` is the user before its change.
pub(crate) fn lost_subscribers(
    node: &Node,
    account: &Arc<Account>,
    old: &User,
) -> Vec<Arc<ClientHandle>> {
    let user = account.user();
    if !user.has_lost_channels_of(old) {
        return Vec::new();
    }
    let has_forbidden_subscription = |client: &ClientHandle| {
        client.known_subscriptions().is_some_and(|subscriptions| {
            Space::ALL.iter().any(|space| {
                let is_pattern = matches!(space, Space::Patterns);
                let names = subscriptions.names(*space);
                names.iter().any(|name| !user.allows_channel(name, is_pattern))
            })
        })
    };
    let clients = node.clients.all().into_iter();
    clients.filter(|client| client.is_of(account) && has_forbidden_subscription(client)).collect()
}

/// Reads the users of an ACL file, and adds the default user if it is missing. Fails with all
/// errors of the file, worded as in Redis.
pub(crate) fn read_file(node: &Node, path: &Path) -> Result<(Users, LineDigests), String> {
    let shown = path.display().to_string();
    let text = fs::read(path).map_err(|error| {
        format!("Error loading ACLs, opening file '{shown}': {}", system::error_text(&error))
    })?;
    let text = plain_text(text);
    let mut users = parse_file(&text, &shown, saved_rules(node))?;
    let config = node.config();
    if users.is_empty() && config.requirepass.is_none() {
        return Err(format!(
            "The ACL file '{shown}' has no users, so anyone could do everything without a password. \
             Add a user or set requirepass. To admit everybody, write `user default on nopass ~* &* \
             +@all`"
        ));
    }
    let default = default_user(&config, users.remove(DEFAULT_USER))?;
    check_peers(&config, &default)?;
    users.insert(DEFAULT_USER.to_vec(), default);
    users.iter().for_each(|(name, user)| warn_of_unknown_rules(name, user));
    Ok((users, digests_of_file(&text)))
}

/// Loads the users of the configuration, or of the ACL file that it names.
///
/// # Errors
/// A user is invalid, or peers would get around the users, so the server must not start.
pub fn load_at_start(node: &Node) -> Result<(), String> {
    let config = node.config();
    node.access.followed.lock().files = digests_of_config(&config);
    if let Some(path) = &config.users.file {
        if !config.users.lines.is_empty() {
            return Err(TWO_PLACES.to_owned());
        }
        let because = |error| format!("Aborting Redis startup because of ACL errors: {error}");
        let (users, digests) = read_file(node, path).map_err(because)?;
        node.access.replace_all(users);
        node.access.followed.lock().files.lines = digests;
        return Ok(());
    }
    for line in &config.users.lines {
        let mut user = user_of(node, line)?;
        if line.name == DEFAULT_USER {
            user = default_user(&config, Some(user))?;
        }
        node.access.change(&line.name, |_| Ok::<_, String>(user))?;
    }
    check_peers(&config, &node.access.default_account().user())
        .map_err(|reason| format!("Cannot start: {reason}"))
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

/// Returns the current users as they are saved. The password of `requirepass-file` is left out, so
/// that it stays in that file alone.
pub(crate) fn saved_users(node: &Node) -> Users {
    let (accounts, config) = (node.access.all(), node.config());
    let mut users: Users =
        accounts.iter().map(|it| (it.name.clone(), User::clone(&it.user()))).collect();
    let of_file = User::default_user(config.requirepass.as_deref());
    if let Some(default) = users.get_mut(DEFAULT_USER)
        && Secret::Password.file(&config).is_some()
        && default.password_hashes().eq(of_file.password_hashes())
    {
        default.remove_passwords();
    }
    users
}

/// Returns the current users as lines for the configuration file. The result is empty if there is
/// only the default user, and only `requirepass` affects it.
pub(crate) fn user_lines(node: &Node) -> Vec<UserLine> {
    let users = saved_users(node);
    let default = User::default_user(node.config().requirepass.as_deref());
    if users.len() == 1 && *node.access.default_account().user() == default {
        return Vec::new();
    }
    let line = |(name, user): (Vec<u8>, User)| {
        let rules = user.describe(catalog());
        let rules = rules.split(|byte| *byte == b' ').map(<[u8]>::to_vec).collect();
        UserLine { name, rules }
    };
    users.into_iter().map(line).collect()
}
