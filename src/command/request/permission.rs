//! Checks requests against ACL rules, and reports denials to the client and ACL LOG.

use crate::registry;
use crate::request::key_positions::{KeyArgument, positions};
use crate::shared::client_line;
use crate::table::{Command, Flags};
use crate::{Args, ResolvedRequest, Session, table::categories};
use headcount_acl::{
    AccessMode, AclRequest, Catalog, ChannelUse, Denial, DenialContext, Denied, KeyUse, Reason,
    User,
};
use headcount_base::derived_key::{DISPLACED, Derived, FEED};
use headcount_node::stats::slowlog::shortened_text;
use headcount_node::{Account, ClientHandle, Node};
use smallvec::SmallVec;
use std::sync::LazyLock;

static CATALOG: LazyLock<Catalog> = LazyLock::new(|| {
    let commands = registry::all();
    let named =
        commands.iter().map(|entry| (entry.full_name.clone(), categories::categories(entry)));
    Catalog::new(categories::CATEGORIES, named)
});

/// Returns the commands and categories that rules can name. A command's number is its index in the
/// registry.
pub fn catalog() -> &'static Catalog {
    &CATALOG
}

/// The client that sends a request, and its user.
#[derive(Clone, Copy)]
pub struct Caller<'a> {
    pub(crate) client: &'a ClientHandle,
    pub(crate) account: &'a Account,
}

/// Checks whether the user may run the command. For an unrestricted user this takes a single
/// comparison.
pub(crate) fn check(
    node: &Node,
    account: &Account,
    request: &ResolvedRequest<'_>,
) -> Result<(), Denied> {
    if account.is_unrestricted() {
        return Ok(());
    }
    with_uses(request, |request| {
        let user = account.user();
        user.check(request)?;
        if node.keyspace.recording.rules().is_none() {
            return Ok(());
        }
        let denied = request.keys.iter().find(|used| !reads_sources(&user, used.key));
        denied.map_or(Ok(()), |used| Err(Denied::Key(used.at)))
    })
}

/// As [`check`], by the user's rules alone, for keys that cannot hold events or history.
pub(crate) fn check_rules(account: &Account, request: &ResolvedRequest<'_>) -> Result<(), Denied> {
    if account.is_unrestricted() {
        return Ok(());
    }
    with_uses(request, |request| account.user().check(request))
}

/// Whether the user may read all keys whose events or history a key holds.
fn reads_sources(user: &User, key: &[u8]) -> bool {
    let key = key.strip_prefix(DISPLACED).unwrap_or(key);
    match key.strip_prefix(FEED) {
        Some(prefix) => user.reads_all_below(prefix),
        None => Derived::parse(key).is_none_or(|(_, source)| user.reads_key(source)),
    }
}

/// Checks whether the client's user may run the command, and records a denial in ACL LOG. The error
/// is the text of the reply.
pub(crate) fn permit(
    node: &Node,
    caller: Caller<'_>,
    request: &ResolvedRequest<'_>,
    context: DenialContext,
    now_ms: u64,
) -> Result<(), String> {
    check(node, caller.account, request).map_err(|denied| {
        note(node, caller, denied, context, request, now_ms);
        format!("NOPERM {}", text(denied, &caller.account.name, request, false))
    })
}

/// Whether the user may run the command and also read every key, which SORT needs for its patterns.
pub(crate) fn may_read_any_key(account: &Account, request: &ResolvedRequest<'_>) -> bool {
    let check =
        |request: &AclRequest<'_>| account.user().check_with_any_key(request, AccessMode::READ);
    account.is_unrestricted() || with_uses(request, check)
}

/// Calls `then` with the command, keys and channels that the user needs permission for.
fn with_uses<T>(request: &ResolvedRequest<'_>, then: impl FnOnce(&AclRequest<'_>) -> T) -> T {
    let ResolvedRequest { entry, args, key_arguments, .. } = request;
    let row = entry.command;
    let key_use = |argument: &KeyArgument| {
        let access = row.access(argument.spec, *args);
        let has = |name: &str| access.contains(&name);
        let write = has("insert") || has("update") || has("delete");
        let needed = AccessMode { read: has("access"), write };
        Some(KeyUse { at: argument.at, key: args.get(argument.at)?, needed })
    };
    let keys: SmallVec<KeyUse<'_>, 4> = key_arguments.iter().filter_map(key_use).collect();
    let channels: SmallVec<ChannelUse<'_>, 4> = channels_of(row, *args).collect();
    then(&AclRequest {
        command: entry.index,
        is_for_all: row.flags.has(Flags::NO_AUTH),
        first_arg: args.get(1),
        keys: &keys,
        channels: &channels,
    })
}

/// Returns the channels that a request names.
fn channels_of<'a>(row: &Command, args: Args<'a>) -> impl Iterator<Item = ChannelUse<'a>> {
    row.channels.into_iter().flat_map(move |channels| {
        let is_pattern = channels.are_patterns;
        let words = positions(channels.place, args).filter_map(move |at| Some((at, args.get(at)?)));
        words.map(move |(at, channel)| ChannelUse { at, channel, is_pattern })
    })
}

/// Formats the reason for a denial, for error replies and ACL DRYRUN. The denied key or channel is
/// included only if `names_object` is set.
pub(crate) fn text(
    denied: Denied,
    user: &[u8],
    ResolvedRequest { entry, args, .. }: &ResolvedRequest<'_>,
    names_object: bool,
) -> String {
    let user = String::from_utf8_lossy(user);
    let word = |at| String::from_utf8_lossy(args.get(at).unwrap_or_default());
    match denied {
        Denied::Command => {
            format!("User {user} has no permissions to run the '{}' command", entry.full_name)
        }
        Denied::Key(at) if names_object => {
            format!("User {user} has no permissions to access the '{}' key", word(at))
        }
        Denied::Channel(at) if names_object => {
            format!("User {user} has no permissions to access the '{}' channel", word(at))
        }
        Denied::Key(_) => "No permissions to access a key".to_owned(),
        Denied::Channel(_) => "No permissions to access a channel".to_owned(),
    }
}

/// Returns the error for a command that was allowed when it was queued, but no longer is at EXEC.
pub(crate) fn text_in_exec(denied: Denied) -> String {
    let reason = match denied {
        Denied::Command => "no permission to execute the command or subcommand",
        Denied::Key(_) => "no permission to touch the specified keys",
        Denied::Channel(_) => "no permission to access one of the channels used as arguments",
    };
    format!(
        "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC \
         call. This command is no longer allowed for the following reason: {reason}"
    )
}

/// Returns the context in which the client's commands run, for ACL LOG.
pub(crate) fn context(session: &Session) -> DenialContext {
    if session.is_in_transaction() { DenialContext::Multi } else { DenialContext::TopLevel }
}

/// Records a refused request in ACL LOG.
pub(crate) fn note(
    node: &Node,
    caller: Caller<'_>,
    denied: Denied,
    context: DenialContext,
    ResolvedRequest { entry, args, .. }: &ResolvedRequest<'_>,
    now_ms: u64,
) {
    let (reason, object) = match denied {
        Denied::Command => (Reason::Command, entry.full_name.as_bytes()),
        Denied::Key(at) => (Reason::Key, args.get(at).unwrap_or_default()),
        Denied::Channel(at) => (Reason::Channel, args.get(at).unwrap_or_default()),
    };
    note_denial(node, caller.client, reason, context, object, &caller.account.name, now_ms);
}

/// Records a failed login as `user` in ACL LOG. `name` is the command that attempted it.
pub(crate) fn note_failed_auth(
    node: &Node,
    session: &Session,
    user: &[u8],
    name: &[u8],
    now_ms: u64,
) {
    note_denial(node, &session.client, Reason::Auth, context(session), name, user, now_ms);
}

/// Logs a new client in as the first of `names` that is an enabled user. If none is, ACL LOG gets
/// the last name, as in Valkey.
pub fn log_in_by_certificate(node: &Node, client: &ClientHandle, names: &[Vec<u8>], now_ms: u64) {
    let mut accounts = names.iter().filter_map(|name| node.access.get(name));
    if let Some(account) = accounts.find(|account| account.user().is_enabled()) {
        client.edit_names(|names| names.account = Some(account));
    } else if let Some(name) = names.last() {
        let (reason, context) = (Reason::TlsCertificate, DenialContext::TopLevel);
        note_denial(node, client, reason, context, b"", name, now_ms);
    }
}

fn note_denial(
    node: &Node,
    client: &ClientHandle,
    reason: Reason,
    context: DenialContext,
    object: &[u8],
    user: &[u8],
    now_ms: u64,
) {
    let client = client_line::line(client, now_ms);
    let (object, user) = (shortened_text(object), shortened_text(user));
    let max = usize::try_from(node.config().users.log_max_len).unwrap_or(usize::MAX);
    node.access.refused(Denial { reason, context, object, user, client }, now_ms, max);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::with_words;
    use headcount_acl::{RuleContext, UnknownNames};
    use headcount_node::Access as Users;

    fn denied(rules: &str, request: &str) -> Option<String> {
        let words: Vec<&[u8]> = rules.split(' ').map(str::as_bytes).collect();
        let rules =
            RuleContext { catalog: catalog(), all_channels: false, unknown: UnknownNames::Refused };
        let make = |_: Option<&User>| User::new(false).with_rules(&words, rules);
        let (account, _) = Users::new(None).change(b"ann", make).expect("they are rules");
        with_words(request, |args| {
            let entry = registry::find(&args[0]).expect("a known command");
            let entry = args.get(1).and_then(|word| entry.subcommand(word)).unwrap_or(entry);
            let request = ResolvedRequest::new(entry, args);
            let result = check_rules(&account, &request);
            result.err().map(|denied| text(denied, b"ann", &request, true))
        })
    }

    // The cases are those of Redis's tests/unit/acl-v2.tcl, with the texts of Redis 7.2.
    #[test]
    fn keys_are_checked_by_what_is_done_with_them() {
        let rules = "+@all %R~read* %W~write* %RW~rw*";
        let refused = |request: &str, key: &str| {
            let text = format!("User ann has no permissions to access the '{key}' key");
            assert_eq!(denied(rules, request), Some(text), "{request}");
        };
        let allowed = |request: &str| assert_eq!(denied(rules, request), None, "{request}");
        for request in ["get read", "exists write", "touch read", "strlen write", "type rw"] {
            allowed(request);
        }
        allowed("set write v");
        allowed("set rw v get");
        allowed("copy read write");
        allowed("sismember write a");
        allowed("sintercard 2 read read");
        allowed("object encoding write");
        allowed("ping");
        refused("set read v", "read");
        refused("set write v get", "write");
        refused("set write v ex get", "write");
        refused("get write", "write");
        refused("copy write read", "write");
        refused("copy read read", "read");
        refused("sintercard 2 write read", "write");
        refused("exists nothing", "nothing");
        refused("mget read nothing", "nothing");
        refused("incr read", "read");
    }

    #[test]
    fn channels_are_checked_as_words_or_patterns() {
        let channels = |request: &str| {
            with_words(request, |args| {
                let entry = registry::find(&args[0]).expect("a known command");
                let shown = |one: ChannelUse<'_>| (one.at, one.channel.to_vec(), one.is_pattern);
                channels_of(entry.command, args).map(shown).collect::<Vec<_>>()
            })
        };
        assert_eq!(channels("publish a b"), [(1, b"a".to_vec(), false)]);
        let both = [(1, b"a*".to_vec(), true), (2, b"b".to_vec(), true)];
        assert_eq!(channels("psubscribe a* b"), both);
        assert!(channels("unsubscribe a").is_empty());
        assert!(channels("get a").is_empty());
    }

    #[test]
    fn commands_are_checked_by_name_category_and_first_argument() {
        let refused = |rules: &str, request: &str, name: &str| {
            let text = format!("User ann has no permissions to run the '{name}' command");
            assert_eq!(denied(rules, request), Some(text), "{request}");
        };
        refused("-@all", "get a", "get");
        refused("-@all +client -client|kill", "client kill a", "client|kill");
        refused("+@all -@admin", "config get a", "config|get");
        refused("-@all +select|0", "select 1", "select");
        for (rules, request) in [
            ("-@all +client -client|kill", "client id"),
            ("-@all +select|0", "select 0"),
            ("+@set ~*", "sadd a b"),
            ("-@all", "auth a"),
            ("-@all", "hello 3"),
        ] {
            assert_eq!(denied(rules, request), None, "{rules}: {request}");
        }
    }

    #[test]
    fn every_category_is_known_and_said_again() {
        for category in catalog().categories() {
            for rules in
                [format!("+@all -@{}", category.name), format!("-@all +@{}", category.name)]
            {
                let words: Vec<&[u8]> = rules.split(' ').map(str::as_bytes).collect();
                let set = RuleContext {
                    catalog: catalog(),
                    all_channels: false,
                    unknown: UnknownNames::Refused,
                };
                let user = User::new(false).with_rules(&words, set).expect("they are rules");
                let described = user.selectors().0.describe_commands(catalog());
                assert_eq!(String::from_utf8_lossy(&described), rules);
            }
        }
    }
}
