//! The log of refused requests and logins that ACL LOG shows.

use std::collections::VecDeque;

/// A denial that repeats within this time increments the count of the existing entry.
const SAME_MS: u64 = 60_000;
/// Number of latest entries that are searched for a repeated denial.
const LOOKED_AT: usize = 10;

/// The permission that was missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Command,
    Key,
    Channel,
    Auth,
    /// The certificate of a client names no user that can log in.
    TlsCertificate,
}

impl Reason {
    pub const ALL: [Reason; 5] =
        [Reason::Auth, Reason::Command, Reason::Key, Reason::Channel, Reason::TlsCertificate];

    pub fn name(self) -> &'static str {
        match self {
            Reason::Command => "command",
            Reason::Key => "key",
            Reason::Channel => "channel",
            Reason::Auth => "auth",
            Reason::TlsCertificate => "tls-cert",
        }
    }
}

/// Where the refused command was issued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DenialContext {
    TopLevel,
    Multi,
    Script,
}

impl DenialContext {
    pub fn name(self) -> &'static str {
        match self {
            DenialContext::TopLevel => "toplevel",
            DenialContext::Multi => "multi",
            DenialContext::Script => "lua",
        }
    }
}

/// A refused request or login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    pub reason: Reason,
    pub context: DenialContext,
    /// The name of the command, key or channel that was refused.
    pub object: Vec<u8>,
    pub user: Vec<u8>,
    /// The client, formatted as by CLIENT INFO.
    pub client: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry {
    pub id: u64,
    pub count: u64,
    pub denial: Denial,
    /// Time of the first denial in Unix milliseconds; `updated_ms` is that of the latest.
    pub created_ms: u64,
    pub updated_ms: u64,
}

/// The entries of the log, latest first.
#[derive(Default)]
pub struct AclLog {
    entries: VecDeque<LogEntry>,
    next_id: u64,
}

impl AclLog {
    /// Records a denial and keeps at most `max` entries.
    pub fn record(&mut self, denial: Denial, now_ms: u64, max: usize) {
        let is_same = |entry: &LogEntry| {
            let known = &entry.denial;
            known.reason == denial.reason
                && known.context == denial.context
                && known.object == denial.object
                && known.user == denial.user
                && entry.updated_ms.abs_diff(now_ms) <= SAME_MS
        };
        let same = self.entries.iter().take(LOOKED_AT).position(is_same);
        if let Some(mut entry) = same.and_then(|at| self.entries.remove(at)) {
            entry.count += 1;
            entry.updated_ms = now_ms;
            entry.denial.client = denial.client;
            return self.entries.push_front(entry);
        }
        let id = self.next_id;
        self.next_id += 1;
        let (created_ms, updated_ms) = (now_ms, now_ms);
        self.entries.push_front(LogEntry { id, count: 1, denial, created_ms, updated_ms });
        self.entries.truncate(max);
    }

    /// Returns at most `count` entries, latest first.
    pub fn latest(&self, count: usize) -> Vec<LogEntry> {
        self.entries.iter().take(count).cloned().collect()
    }

    pub fn clear(&mut self) {
        self.entries.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn denial(object: &str) -> Denial {
        Denial {
            reason: Reason::Key,
            context: DenialContext::TopLevel,
            object: object.into(),
            user: b"ann".to_vec(),
            client: String::new(),
        }
    }

    fn shown(log: &AclLog) -> Vec<(String, u64)> {
        let object = |entry: &LogEntry| String::from_utf8_lossy(&entry.denial.object).into_owned();
        log.latest(100).iter().map(|entry| (object(entry), entry.count)).collect()
    }

    #[test]
    fn the_same_again_is_counted_for_a_minute() {
        let mut log = AclLog::default();
        log.record(denial("a"), 0, 10);
        log.record(denial("b"), 1, 10);
        log.record(denial("a"), SAME_MS, 10);
        assert_eq!(shown(&log), [("a".to_owned(), 2), ("b".to_owned(), 1)]);
        log.record(denial("a"), 2 * SAME_MS + 1, 10);
        assert_eq!(shown(&log).len(), 3);
        let other = Denial { context: DenialContext::Multi, ..denial("a") };
        log.record(other, 2 * SAME_MS + 1, 10);
        assert_eq!(shown(&log).len(), 4);
        let ids: Vec<u64> = log.latest(2).iter().map(|entry| entry.id).collect();
        assert_eq!(ids, [3, 2]);
    }

    #[test]
    fn it_is_bounded() {
        let mut log = AclLog::default();
        (0..20).for_each(|number| log.record(denial(&number.to_string()), 0, 5));
        assert_eq!(shown(&log).len(), 5);
        log.clear();
        assert!(log.latest(1).is_empty());
        log.record(denial("a"), 0, 0);
        assert!(log.latest(1).is_empty(), "acllog-max-len 0");
    }
}
