//! CONFIG SET: applies all changes or none.

use super::is_local;
use crate::request::redaction::hide;
use crate::request::shared_users;
use crate::request::{secrets, users};
use crate::{Call, CommandError};
use headcount_acl::{DEFAULT_USER, User};
use headcount_config::{Config, Secret, SetError, table};
use headcount_node::Node;
use headcount_node::clock::unix_ms;
use headcount_resp::Words;
use headcount_system as system;
use std::env;

/// Error for a change of `dir` that would separate the log from a rewritten configuration file, so
/// that the next start would not find the log.
const DATA_IS_THERE: &str = "the log is in it, and stays there while the server runs";

/// Hides the values of sensitive directives for MONITOR and SLOWLOG.
pub(crate) fn hide_sensitive(words: &mut [&[u8]]) {
    for at in (2..words.len()).step_by(2) {
        if table::find(words[at]).is_some_and(|directive| directive.sensitive) {
            hide(words, at + 1, 1);
        }
    }
}

/// Applies CONFIG SET. Most directives take effect when the new configuration replaces the old one,
/// because their users read them from the node each time. The others are applied before that.
pub(crate) fn set(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let words: Vec<&[u8]> = call.args.from(2).iter().collect();
    let (pairs, rest) = words.as_chunks::<2>();
    if !rest.is_empty() {
        return Err(CommandError::SYNTAX);
    }
    let pairs: Vec<(&[u8], &[u8])> = pairs.iter().map(|[name, value]| (*name, *value)).collect();
    let (node, local) = (call.node, is_local(&call.session.client));
    // As in Redis, this request does not count against the `maxmemory-clients` that it sets.
    call.session.client.activity.end_request();
    let sets_password =
        node.cluster.is_some() && pairs.iter().any(|(name, _)| shared_users::is_password(name));
    if sets_password {
        shared_users::check(call)?;
    }
    let change = |old: &Config| {
        let mut new = old.set(&pairs, local)?;
        read_secrets(&mut new, &pairs)?;
        check_peers(node, old, &new)?;
        put_into_effect(node, old, &mut new, &pairs)?;
        Ok(((), new))
    };
    let changed: Result<(), SetError> = node.config.try_change(change);
    changed.map_err(|error| CommandError::text(error.to_string()))?;
    if sets_password {
        // Another node may have changed the password, so this sets it even if the directive has not
        // changed.
        node.access.set_default_password(node.config().requirepass.as_deref());
        let directive = pairs
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(b"requirepass"))
            .filter(|_| !call.session.forwarding.is_forwarded)
            .map(|(name, password)| {
                Words::new([&b"CONFIG"[..], b"SET", name, password].into_iter())
            });
        shared_users::note(call, |edits| {
            edits.changed.insert(DEFAULT_USER.to_vec());
            edits.directive = directive;
        });
    }
    node.configure_single_server();
    // The disk thread must react to changes of `appendonly` and `save`.
    node.disk().into_iter().for_each(|disk| disk.request_write());
    // The peers' thread applies its directives at a tick.
    node.cluster.iter().for_each(|cluster| cluster.wake.notify_one());
    call.reply.ok();
    Ok(())
}

/// Reads the file of a secret again if its directive is set, which can only be to the same path.
fn read_secrets(new: &mut Config, pairs: &[(&[u8], &[u8])]) -> Result<(), SetError> {
    for secret in Secret::ALL {
        let name = secret.file_directive().as_bytes();
        if pairs.iter().any(|(said, _)| said.eq_ignore_ascii_case(name)) {
            secrets::read_file(secret, new).map_err(|reason| SetError::failed(name, reason))?;
        }
    }
    Ok(())
}

fn check_peers(node: &Node, old: &Config, new: &Config) -> Result<(), SetError> {
    let mut default = User::clone(&node.access.default_account().user());
    if new.requirepass != old.requirepass {
        default.set_only_password(new.requirepass.as_deref());
    }
    users::check_peers(new, &default).map_err(|reason| SetError::failed(b"cluster-secret", reason))
}

fn put_into_effect(
    node: &Node,
    old: &Config,
    new: &mut Config,
    pairs: &[(&[u8], &[u8])],
) -> Result<(), SetError> {
    // Finding the highest possible number reads files of the system, so only an increase does that.
    if new.maxclients > old.maxclients
        && let max_possible_clients = node.max_possible_clients(new)
        && new.maxclients > max_possible_clients
    {
        let reason = format!(
            "The operating system is not able to handle the specified number of clients, try with {max_possible_clients}"
        );
        return Err(SetError::failed(b"maxclients", reason));
    }
    if new.dir != old.dir {
        if node.disk().is_some() {
            return Err(SetError::failed(b"dir", DATA_IS_THERE));
        }
        change_folder(new).map_err(|error| SetError::failed(b"dir", system::error_text(&error)))?;
    }
    let old_tls = node.tls.contexts();
    let kept = start_persistence(node, old, new);
    let secured = kept.and_then(|()| load_tls(node, new, pairs));
    if let Err(error) = secured.and_then(|()| listen(node, old, new, pairs)) {
        node.tls.restore(old_tls);
        if new.dir != old.dir {
            // The old folder was the working directory until now, so returning to it is not
            // expected to fail.
            let _ = env::set_current_dir(&old.dir);
        }
        return Err(error);
    }
    if new.requirepass != old.requirepass {
        node.access.set_default_password(new.requirepass.as_deref());
    }
    node.keyspace.observed.select_events(new.notify_keyspace_events);
    if pairs.iter().any(|(name, _)| name.eq_ignore_ascii_case(b"notify-keyspace-events")) {
        node.announce_event_setting(new.notify_keyspace_events);
    }
    node.keyspace.recording.configure(new);
    node.keyspace.access_clock.configure(new);
    node.tracking.limit_keys(new.tracking_table_max_keys, None);
    node.stats.track_latencies(new.latency.tracking);
    node.clients.measure_all(new.maxmemory_clients.of(new.maxmemory_bytes));
    if new.log != old.log {
        node.change_log(&new.log);
    }
    Ok(())
}

/// Starts the disk thread if the new configuration needs one. A thread that already runs reads
/// `appendonly` and `save` from the configuration itself.
fn start_persistence(node: &Node, old: &Config, new: &Config) -> Result<(), SetError> {
    if old.appendonly && !new.appendonly && !new.linearizable.prefixes.is_empty() {
        return Err(SetError::failed(b"appendonly", "linearizable-prefix needs it"));
    }
    let name: &[u8] = if new.appendonly { b"appendonly" } else { b"save" };
    node.start_persistence(new).map_err(|why| SetError::failed(name, why))
}

/// Reads the certificates again if a directive of TLS is set, even to the same value: the files may
/// have changed.
fn load_tls(node: &Node, new: &Config, pairs: &[(&[u8], &[u8])]) -> Result<(), SetError> {
    let is_tls = |name: &[u8]| {
        let name = name.to_ascii_lowercase();
        name.starts_with(b"tls-") || name.starts_with(b"http-tls-")
    };
    let Some((name, _)) = pairs.iter().find(|(name, _)| is_tls(name)) else { return Ok(()) };
    node.tls.load(new).map_err(|error| {
        tracing::warn!("Failed to configure TLS: {error}; it stays as it was");
        SetError::failed(name, "Unable to update TLS configuration. Check server logs.")
    })?;
    node.tls.warn_of_expiry(unix_ms() / 1000);
    Ok(())
}

/// Changes the working directory and makes `dir` absolute, as Redis does.
fn change_folder(config: &mut Config) -> std::io::Result<()> {
    env::set_current_dir(&config.dir)?;
    config.dir = env::current_dir()?;
    Ok(())
}

fn listen(
    node: &Node,
    old: &Config,
    new: &Config,
    pairs: &[(&[u8], &[u8])],
) -> Result<(), SetError> {
    let changes = [
        ("port", new.port != old.port, "Unable to listen on this port. Check server logs."),
        (
            "tls-port",
            new.tls.port != old.tls.port,
            "Unable to listen on this port. Check server logs.",
        ),
        ("bind", new.bind != old.bind, "Failed to bind to specified addresses."),
    ];
    // Both directives take effect together, so the error names the one that the request lists
    // first.
    let blamed = pairs.iter().find_map(|(said, _)| {
        let is_said = |name: &str| said.eq_ignore_ascii_case(name.as_bytes());
        changes.iter().find(|(name, changed, _)| *changed && is_said(name))
    });
    let Some((name, _, reason)) = blamed else { return Ok(()) };
    node.listen(new).map_err(|_| SetError::failed(name.as_bytes(), *reason))
}
