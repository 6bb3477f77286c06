//! Makes a change of users hold on all nodes of a cluster. `acl/history.rs` has the format, and
//! says when a node's own files win.
//!
//! A command first waits until its node has all that a majority of its group has, by the questions
//! of SYNCED. Unlike SYNCED it does not ask every member, so it also fetches what a peer has from
//! other writers. Otherwise `ACL SETUSER ann +get` on a lagging node would bring a deleted user
//! back with her password.
//!
//! A command changes its own node, and notes that in its session. Once the connection holds no key,
//! it calls [`share`], which writes the change to a replicated set. Every node calls [`follow`]
//! before it accepts a connection or runs a batch of requests.
//!
//! The connection then waits until all online nodes have the write. Backups leave the set out. It
//! has only hashes of passwords, so CONFIG SET sends `requirepass` itself to the online nodes. A
//! node that has missed that message refuses ACL LOAD.

use super::permission::catalog;
use super::queue::{Queue, Queued};
use super::users::{lost_subscribers, saved_rules};
use crate::table::Flags;
use crate::{Args, Call, CommandError, Session};
use headcount_acl::{DEFAULT_USER, NOT_IN_FILE, User, UserChange, UserHistory, parse_file};
use headcount_config::Secret;
use headcount_node::{FileDigests, Followed, Node, clock};
use headcount_resp::{KnownError, Words};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::{Acquire, Release};

const NO_QUORUM: &str = "NOQUORUM a change of users or passwords needs a majority of this node's \
    group; nothing was done. Try again on another node. If the others are lost for good, run \
    CLUSTER FAILOVER TAKEOVER";

/// What the commands of one batch have done to this node's users.
#[derive(Default)]
pub struct UserEdits {
    /// The users that were changed, created or deleted.
    pub changed: BTreeSet<Vec<u8>>,
    /// The new digests of the users' lines and of `requirepass`, if files were read or written.
    pub(crate) lines: Option<BTreeMap<Vec<u8>, u64>>,
    pub(crate) password: Option<u64>,
    /// Whether the next command waits to be repeated once this node has a majority's changes.
    pub wants_latest: bool,
    /// A CONFIG SET that the other nodes have to run, so that their `requirepass` is not outdated.
    pub directive: Option<Words>,
}

/// Checks that a change of users can reach the cluster, and starts from the users as they are now.
/// A change is shared as a whole, so one of an old copy would bring a revoked password back.
pub(crate) fn check(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let Some(cluster) = &call.node.cluster else { return Ok(()) };
    match call.session.forwarding.has_latest_users.take() {
        _ if call.node.lacks_data() => {
            Err(CommandError::fixed(KnownError::LoadingFromPeers.text()))
        }
        _ if cluster.primary.is_in_minority() || cluster.primary.lacks_quorum() => {
            Err(CommandError::fixed(NO_QUORUM))
        }
        Some(false) => Err(CommandError::fixed(NO_QUORUM)),
        None if call.session.can_repeat() => {
            note(call, |edits| edits.wants_latest = true);
            Err(CommandError::Contended)
        }
        _ => Ok(()),
    }
}

/// Does for a transaction that changes users what [`check`] does for one command. `Ok(false)` means
/// that EXEC has to be repeated, after the wait for a majority's changes.
pub(crate) fn check_queue(queue: &Queue, session: &mut Session) -> Result<bool, &'static str> {
    let changes_users = |queued: &Queued, args: Args<'_>| {
        queued.entry.command.flags.has(Flags::ADMIN)
            && match &*queued.entry.full_name {
                "config|set" => args.from(2).iter().step_by(2).any(is_password),
                name => ["acl|setuser", "acl|deluser", "acl|load"].contains(&name),
            }
    };
    if !queue.any(changes_users) {
        return Ok(true);
    }
    let has_latest = session.forwarding.has_latest_users.take();
    if has_latest.is_none() {
        session.forwarding.user_edits.get_or_insert_default().wants_latest = true;
    }
    if has_latest == Some(false) { Err(NO_QUORUM) } else { Ok(has_latest.is_some()) }
}

/// Whether a directive sets the password of the default user.
pub(crate) fn is_password(directive: &[u8]) -> bool {
    let names = [b"requirepass", Secret::Password.file_directive().as_bytes()];
    names.iter().any(|name| directive.eq_ignore_ascii_case(name))
}

/// Notes what a command has done, unless the node is in no cluster.
pub(crate) fn note(call: &mut Call<'_, '_>, edit: impl FnOnce(&mut UserEdits)) {
    if call.node.cluster.is_some() {
        edit(call.session.forwarding.user_edits.get_or_insert_default());
    }
}

/// The digests of all that the files say about a user.
fn digests_of(files: &FileDigests, name: &[u8]) -> Vec<u64> {
    let line = files.lines.get(name).copied().unwrap_or(NOT_IN_FILE);
    [line].into_iter().chain((name == DEFAULT_USER).then_some(files.password)).collect()
}

/// Writes the edits to the replicated set. The caller holds no key.
pub fn share(node: &Node, edits: UserEdits) {
    let mut followed = node.access.followed.lock();
    let (before, now_ms) = (followed.files.clone(), clock::unix_ms());
    let has_new_files = edits.lines.is_some() || edits.password.is_some();
    followed.files.lines = edits.lines.unwrap_or_else(|| before.lines.clone());
    followed.files.password = edits.password.unwrap_or(before.password);
    rewrite(node, |histories| {
        for name in &edits.changed {
            let history = histories.entry(name.clone()).or_default();
            let rules = node.access.get(name).map(|it| it.user().describe(catalog()));
            let at_ms = history.change.as_ref().map_or(now_ms, |it| now_ms.max(it.at_ms + 1));
            if followed.applied.get(name).is_none_or(|it| it.rules.is_empty()) {
                history.savers.clear();
            }
            let change = UserChange { at_ms, rules: rules.unwrap_or_default() };
            history.files.extend(digests_of(&before, name));
            followed.applied.insert(name.clone(), history.change.insert(change).clone());
        }
        let is_in_files = |name: &Vec<u8>| has_new_files && followed.applied.contains_key(name);
        for (name, history) in histories.iter_mut().filter(|(name, _)| is_in_files(name)) {
            history.files.extend(digests_of(&followed.files, name));
            history.savers.extend(followed.files.lines.get(name).map(|_| node.keyspace.me().node));
        }
    });
}

/// Lets `edit` change the histories of all users, and writes the members that differ afterwards.
fn rewrite(node: &Node, edit: impl FnOnce(&mut BTreeMap<Vec<u8>, UserHistory>)) {
    let stored = node.keyspace.user_changes().members();
    let mut histories = UserHistory::of_members(&stored);
    edit(&mut histories);
    let old = BTreeSet::from_iter(stored.iter().cloned());
    let new = BTreeSet::from_iter(histories.iter().flat_map(|(name, it)| it.to_members(name)));
    let [removed, added] = [&old - &new, &new - &old].map(Vec::from_iter);
    if old != new {
        node.keyspace.user_changes().replace(&removed, &added, clock::unix_ms());
    }
}

/// Applies the changes that have arrived from other nodes or from the disk. The caller holds no
/// key.
#[inline]
pub fn follow(node: &Node) {
    if node.keyspace.user_changes().version() != node.access.followed_version.load(Acquire) {
        apply_all(node);
    }
}

#[cold]
fn apply_all(node: &Node) {
    let mut followed = node.access.followed.lock();
    let Followed { files, applied } = &mut *followed;
    let (changes, me) = (node.keyspace.user_changes(), node.keyspace.me().node);
    let (version, histories) = (changes.version(), UserHistory::of_members(&changes.members()));
    let mut overridden = Vec::new();
    for name in BTreeSet::from_iter(histories.keys().chain(applied.keys()).cloned()) {
        let (digests, history) = (digests_of(files, &name), histories.get(&name));
        let change = history.and_then(|it| it.in_force(&digests, me, node.started_ms.get()));
        match change {
            _ if change == applied.get(&name) => {}
            Some(change) => {
                apply(node, &name, change);
                applied.insert(name.clone(), change.clone());
                overridden.push((name, digests));
            }
            None => {
                applied.remove(&name);
                if digests == [NOT_IN_FILE] {
                    delete(node, &name);
                }
            }
        }
    }
    node.access.followed_version.store(version, Release);
    // If this node's files differ from those of the change's node, the change overrides them, too.
    let is_unknown = |(name, digests): &(Vec<u8>, Vec<u64>)| {
        histories.get(name).is_some_and(|it| !digests.iter().all(|one| it.files.contains(one)))
    };
    if overridden.iter().any(is_unknown) && !node.lacks_data() {
        rewrite(node, |histories| {
            for (name, digests) in overridden {
                histories.entry(name).or_default().files.extend(digests);
            }
        });
    }
}

fn delete(node: &Node, name: &[u8]) {
    let Some(account) = node.access.remove(name) else { return };
    node.clients.all().iter().filter(|it| it.is_of(&account)).for_each(|client| client.kill());
}

/// Gives a user the rules of a change, and closes the connections that it has outdated.
fn apply(node: &Node, name: &[u8], change: &UserChange) {
    if change.rules.is_empty() {
        return delete(node, name);
    }
    let line = [b"user ", name, b" ", &change.rules].concat();
    let parsed = parse_file(&line, "another node", saved_rules(node));
    let parsed = parsed.inspect_err(|why| {
        let name = name.escape_ascii();
        tracing::warn!("The user '{name}' is off here until it is set again: {why}");
    });
    let user = parsed.ok().and_then(|mut all| all.remove(name)).unwrap_or_else(|| User::new(false));
    let Ok((account, Some(old))) = node.access.change(name, |_| Ok::<_, ()>(user.clone())) else {
        return;
    };
    lost_subscribers(node, &account, &old).iter().for_each(|client| client.kill());
    // A client that has connected since the change may have logged in with a revoked password.
    if user.has_lost_logins_of(&old) {
        let clients = node.clients.all();
        let late = clients.iter().filter(|it| it.created_ms > change.at_ms && it.is_of(&account));
        late.for_each(|client| client.kill());
    }
}
