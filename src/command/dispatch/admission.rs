//! Checks whether a request may run: its user, the connection's mode, and the state of the node.

use super::*;
use headcount_resp::KnownError;

const NO_AUTH: &str = "NOAUTH Authentication required.";
const NO_MULTI: &str = "ERR Command not allowed inside a transaction";
const LOADING: &str = KnownError::LoadingFromPeers.text();
const READING: &str = KnownError::LoadingFromDisk.text();
const MONITOR_TOUCHES_KEYS: &str = "ERR Replica can't interact with the keyspace";
const FOR_SUBSCRIBERS: &str = "only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this \
     context";

impl Batch<'_, '_> {
    /// Checks the conditions under which a command may run, in Redis's order.
    pub(super) fn admit(
        &mut self,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
    ) -> Result<(), (Option<&'static CommandEntry>, Refusal)> {
        let entry = request.entry;
        self.note_last(entry, session);
        let refused = |text: &str| Err((Some(entry), Refusal::Error(text.as_bytes().to_vec())));
        let flags = flags_of(entry, session);
        if !session.authenticated && !self.node.access.is_open() && !flags.has(Flags::NO_AUTH) {
            return refused(NO_AUTH);
        }
        if session.transaction.queue.is_some() && flags.has(Flags::NO_MULTI) {
            return refused(NO_MULTI);
        }
        if let Err(text) = self.permit(session, request) {
            return refused(&text);
        }
        if self.node.keyspace.locks.is_held_up() && !flags.has(Flags::ALLOW_BUSY) {
            return refused(busy(self.node));
        }
        // Redis checks no memory while it loads, so this check comes first.
        if !flags.has(Flags::LOADING) && self.node.is_loading() && !session.execution.is_own {
            return refused(&loading_error(self.node));
        }
        let config = self.config.get(&self.node.config);
        // Every command triggers eviction, but only commands that use memory are refused.
        let grows = flags.has(Flags::DENYOOM);
        let is_full = config.maxmemory_bytes != 0
            && self.node.make_room(config, self.now_ms, grows) == Room::Exhausted;
        let needs_disk = flags.has(Flags::WRITE) || flags.has(Flags::CHECKS_DISK);
        let disk_error = self.node.disk().filter(|_| needs_disk).and_then(|it| misconf(it, config));
        // The memory and the disk that count are those of the node that has the keys.
        if let Some(text) = (is_full && grows).then(|| out_of_memory(self.node)).or(disk_error)
            && !self.has_only_remote_keys(request, session)
        {
            return refused(&text);
        }
        // Redis treats a monitor as a kind of replica, which may not access keys.
        if session.modes.monitoring && (flags.has(Flags::WRITE) || flags.has(Flags::READONLY)) {
            return refused(MONITOR_TOUCHES_KEYS);
        }
        if session.modes.subscribed
            && session.protocol == Protocol::Resp2
            && !allowed_to_subscribers(entry)
        {
            return refused(&format!("ERR Can't execute '{}': {FOR_SUBSCRIBERS}", entry.full_name));
        }
        Ok(())
    }

    /// Checks the user's permissions, logging a denial, and whether the command supports
    /// linearizable keys.
    fn permit(&self, session: &Session, request: &ResolvedRequest<'_>) -> Result<(), String> {
        // The node that has forwarded a request has checked it.
        if !session.forwarding.is_forwarded && !session.account.is_unrestricted() {
            let context = permission::context(session);
            permission::permit(self.node, session.caller(), request, context, self.now_ms)?;
        }
        match self.node.consensus {
            None => Ok(()),
            Some(_) => linearizable::permit(self.node, session, request, self.now_ms),
        }
    }
}

/// Returns the error of a node that is loading, which says what the node waits for.
#[cold]
fn loading_error(node: &Node) -> String {
    match node.join_refusal().or_else(|| node.catch_up().map(|it| it.to_string())) {
        _ if node.is_reading() => READING.to_owned(),
        Some(detail) => format!("{LOADING}: {detail}"),
        None => LOADING.to_owned(),
    }
}

/// Returns the flags that apply to a command. EXEC has those of the commands in its transaction.
fn flags_of(entry: &CommandEntry, session: &Session) -> Flags {
    match &session.transaction.queue {
        None => entry.command.flags,
        // A forwarded transaction has waited on its origin, and takes no memory here before EXEC.
        Some(_) if session.forwarding.is_forwarded && !entry.is_exec() => entry.command.flags,
        Some(queue) => queue.flags_of(entry),
    }
}
