//! The slow log (SLOWLOG): the last requests that took longer than `slowlog-log-slower-than`.

use parking_lot::Mutex;
use std::collections::VecDeque;

/// Maximum number of arguments in an entry. If a request has more, the last one is replaced by the
/// number of omitted arguments.
const MAX_ARGUMENTS: usize = 32;
/// Maximum length of an argument in an entry. The rest is replaced by the number of omitted bytes.
const MAX_ARGUMENT_BYTES: usize = 128;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowEntry {
    pub id: u64,
    pub unix_seconds: u64,
    pub duration_us: u64,
    pub arguments: Vec<Vec<u8>>,
    pub client_addr: String,
    pub client_name: String,
}

/// The slow log of the node, with the newest request first.
#[derive(Default)]
pub struct SlowLog {
    state: Mutex<SlowEntries>,
}

#[derive(Default)]
struct SlowEntries {
    next_id: u64,
    entries: VecDeque<SlowEntry>,
}

impl SlowLog {
    /// Adds a request, and removes the oldest entries beyond `max_len` (`slowlog-max-len`). The
    /// caller must have compared the duration with `slowlog-log-slower-than`.
    pub fn record<'a>(
        &self,
        max_len: usize,
        unix_seconds: u64,
        duration_us: u64,
        arguments: impl ExactSizeIterator<Item = &'a [u8]>,
        client: &crate::ClientHandle,
    ) {
        if client.has(crate::client_flag::MONITORING) {
            return;
        }
        let arguments = shortened(arguments);
        let (client_addr, client_name) = (client.addr.clone(), client.names().name);
        let mut state = self.state.lock();
        let id = state.next_id;
        state.next_id += 1;
        state.entries.push_front(SlowEntry {
            id,
            unix_seconds,
            duration_us,
            arguments,
            client_addr,
            client_name,
        });
        state.entries.truncate(max_len);
    }

    /// The newest `count` entries.
    pub fn newest(&self, count: usize) -> Vec<SlowEntry> {
        self.state.lock().entries.iter().take(count).cloned().collect()
    }

    pub fn len(&self) -> usize {
        self.state.lock().entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Deletes all entries. Ids continue to rise.
    pub fn reset(&self) {
        self.state.lock().entries.clear();
    }
}

/// Shortens the arguments of a request to [`MAX_ARGUMENTS`] and [`MAX_ARGUMENT_BYTES`], in Redis's
/// format.
fn shortened<'a>(arguments: impl ExactSizeIterator<Item = &'a [u8]>) -> Vec<Vec<u8>> {
    let total = arguments.len();
    let kept = if total > MAX_ARGUMENTS { MAX_ARGUMENTS - 1 } else { total };
    let mut texts: Vec<Vec<u8>> = arguments.take(kept).map(shortened_text).collect();
    if total > kept {
        texts.push(format!("... ({} more arguments)", total - kept).into_bytes());
    }
    texts
}

/// Shortens a client's text for a log. A long text is cut, and ends with the number of omitted
/// bytes.
pub fn shortened_text(text: &[u8]) -> Vec<u8> {
    if text.len() <= MAX_ARGUMENT_BYTES {
        return text.to_vec();
    }
    let (head, rest) = text.split_at(MAX_ARGUMENT_BYTES);
    let mut short = head.to_vec();
    short.extend_from_slice(format!("... ({} more bytes)", rest.len()).as_bytes());
    short
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClientHandle, NewClient};

    fn record(log: &SlowLog, max_len: usize, words: &[&str]) {
        let (addr, laddr) = ("1.2.3.4:5".to_owned(), String::new());
        let new = NewClient { addr, laddr, unix_socket: false, created_ms: 0 };
        let client = ClientHandle::new(1, new);
        log.record(max_len, 9, 20_000, words.iter().map(|word| word.as_bytes()), &client);
    }

    fn arguments(log: &SlowLog) -> Vec<String> {
        let newest = log.newest(1).remove(0).arguments;
        newest
            .into_iter()
            .map(|word| String::from_utf8(word).expect("the words are text"))
            .collect()
    }

    #[test]
    fn only_the_newest_entries_are_kept() {
        let log = SlowLog::default();
        for word in ["a", "b", "c"] {
            record(&log, 2, &[word]);
        }
        let ids = |log: &SlowLog| log.newest(10).iter().map(|entry| entry.id).collect::<Vec<_>>();
        assert_eq!(ids(&log), [2, 1]);
        log.reset();
        record(&log, 2, &["d"]);
        assert_eq!(ids(&log), [3]);
        record(&log, 0, &["e"]);
        assert!(log.is_empty());
    }

    // The expected texts are those in Redis's own tests of SLOWLOG.
    #[test]
    fn long_requests_are_shortened() {
        let log = SlowLog::default();
        let words: Vec<String> = (1..=33).map(|number| number.to_string()).collect();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        record(&log, 10, &words[..32]);
        assert_eq!(arguments(&log)[31], "32");
        record(&log, 10, &words);
        assert_eq!(arguments(&log).len(), 32);
        assert_eq!(arguments(&log)[31], "... (2 more arguments)");
        record(&log, 10, &["set", &"a".repeat(129), &"b".repeat(128)]);
        assert_eq!(arguments(&log)[1], "a".repeat(128) + "... (1 more bytes)");
        assert_eq!(arguments(&log)[2], "b".repeat(128));
    }
}
