//! What a node remembers for Sentinel clients: their names for the primary, and its last address.

use headcount_config::Config;
use parking_lot::Mutex;
use std::collections::{BTreeSet, VecDeque};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// The name in Sentinel's example configuration, which most installations keep.
const USUAL_NAME: &str = "mymaster";
/// Maximum number of names that are remembered.
const NAMES_MAX: usize = 64;
/// Maximum length of a name that is remembered.
const NAME_MAX_BYTES: usize = 256;

/// The events on which Sentinel clients change their server, or ask for the servers again.
const EVENTS: &[&[u8]] = &[
    b"+switch-master",
    b"+redirect-to-master",
    b"+reset-master",
    b"+slave",
    b"+sentinel",
    b"-dup-sentinel",
    b"+sdown",
    b"-sdown",
    b"+odown",
    b"-odown",
    b"+reboot",
    b"+role-change",
    b"-role-change",
    b"+convert-to-slave",
    b"+fix-slave-config",
    b"+slave-reconf-done",
    b"+elected-leader",
    b"+promoted-slave",
    b"+failover-end",
    b"+failover-end-for-timeout",
];

/// Whether a channel has the name of a Sentinel event. Sentinel clients trust its messages, so no
/// client may publish on it.
pub fn is_sentinel_event(channel: &[u8]) -> bool {
    matches!(channel.first(), Some(b'+' | b'-'))
        && EVENTS.iter().any(|event| event.eq_ignore_ascii_case(channel))
}

/// The state behind SENTINEL MASTERS and `+switch-master`.
#[derive(Default)]
pub struct SentinelState {
    is_in_use: AtomicBool,
    /// The names that clients have asked for, the most recent one last.
    asked: Mutex<VecDeque<String>>,
    /// The host and port of the primary that clients know of: without TLS, and with it.
    pub announced: Mutex<[Option<(String, u16)>; 2]>,
}

impl SentinelState {
    /// Whether the node has had Sentinel clients, so that it watches for changes of the primary.
    pub fn is_in_use(&self) -> bool {
        self.is_in_use.load(Relaxed)
    }

    /// Records that the node has Sentinel clients.
    pub fn begin_use(&self) {
        self.is_in_use.store(true, Relaxed);
    }

    /// Remembers a name that a client has asked for. A name with blanks is ignored, because
    /// subscribers would read its further words as the address of the primary.
    pub fn remember(&self, name: &[u8]) {
        if !(1..=NAME_MAX_BYTES).contains(&name.len()) || !name.iter().all(u8::is_ascii_graphic) {
            return;
        }
        let mut asked = self.asked.lock();
        asked.retain(|known| known.as_bytes() != name);
        if asked.len() == NAMES_MAX {
            asked.pop_front();
        }
        asked.push_back(String::from_utf8_lossy(name).into_owned());
    }

    /// Returns the names of the configuration, and those that clients have asked for.
    pub fn names(&self, config: &Config) -> BTreeSet<String> {
        let configured = &config.one_address.sentinel_master_names;
        let usual = configured.is_empty().then(|| USUAL_NAME.to_owned());
        self.asked.lock().iter().chain(configured).cloned().chain(usual).collect()
    }
}
