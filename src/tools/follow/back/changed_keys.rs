//! The keys that have changed in Headcount and are still to be written to Redis.
//!
//! CLIENT TRACKING in BCAST mode names every changed key, whatever has changed it: a client, a
//! peer, expiry or eviction. A thread receives the names all the time, because Headcount closes
//! connections that do not read.

use crate::cli::Login;
use crate::remote::{self, RemoteError, unexpected};
use headcount_client::{Client, Reply};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet, VecDeque};
use std::io::{self, BufRead, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Maximum memory of the names. If there are more, all keys are compared instead.
const NAMES_BYTES: usize = 256 << 20;
/// Memory that a name takes besides its bytes.
const NAME_COST: usize = 64;
/// Maximum time that a read may block.
const READ: Duration = Duration::from_secs(5);
/// Time without any message after which the connection counts as broken. A PING is sent meanwhile.
const SILENCE: Duration = Duration::from_secs(30);

pub(crate) type KeyName = Arc<[u8]>;

/// The changed keys, each once, in the order in which they have changed.
#[derive(Default)]
pub(crate) struct ChangedKeys {
    waiting: VecDeque<KeyName>,
    known: HashSet<KeyName>,
    bytes: usize,
    /// Large keys that were written a short time ago. If one changes all the time, it is written
    /// again only after its pause.
    cooling: HashMap<KeyName, Cooldown>,
    /// Whether any key may have changed.
    everything: bool,
}

struct Cooldown {
    until: Instant,
    has_changed: bool,
}

impl ChangedKeys {
    pub(crate) fn record(&mut self, name: &[u8]) {
        // The comparison of all keys begins later, so it will find this change.
        if self.everything || self.known.contains(name) {
            return;
        }
        if let Some(cooldown) = self.cooling.get_mut(name) {
            cooldown.has_changed = true;
            return;
        }
        self.bytes += name.len() + NAME_COST;
        if self.bytes > NAMES_BYTES {
            self.record_everything();
            return;
        }
        let name: KeyName = name.into();
        self.known.insert(name.clone());
        self.waiting.push_back(name);
    }

    pub(crate) fn record_everything(&mut self) {
        *self = ChangedKeys { everything: true, ..ChangedKeys::default() };
    }

    /// Returns whether any key may have changed since the last call.
    pub(crate) fn take_everything(&mut self) -> bool {
        std::mem::take(&mut self.everything)
    }

    /// Removes and returns the first names.
    pub(crate) fn take(&mut self, count: usize, now: Instant) -> Vec<KeyName> {
        let cooled: Vec<KeyName> = self
            .cooling
            .extract_if(|_, cooldown| cooldown.until <= now)
            .filter_map(|(name, cooldown)| cooldown.has_changed.then_some(name))
            .collect();
        cooled.iter().for_each(|name| self.record(name));
        let names: Vec<KeyName> = self.waiting.drain(..count.min(self.waiting.len())).collect();
        for name in &names {
            self.known.remove(name);
            self.bytes -= name.len() + NAME_COST;
        }
        names
    }

    /// Holds a key back until a time, however often it changes.
    pub(crate) fn cool_down(&mut self, name: &KeyName, until: Instant) {
        // A change since the key was read is written after the pause, too.
        let has_changed = self.known.remove(name);
        if has_changed {
            self.waiting.retain(|waiting| waiting != name);
            self.bytes -= name.len() + NAME_COST;
        }
        self.cooling.insert(name.clone(), Cooldown { until, has_changed });
    }

    /// Number of keys that are still to be written.
    pub(crate) fn len(&self) -> usize {
        self.waiting.len() + self.cooling.values().filter(|cooldown| cooldown.has_changed).count()
    }
}

/// The thread that receives the names.
pub(crate) struct ChangeTracker {
    pub(crate) queue: Arc<Mutex<ChangedKeys>>,
    must_end: Arc<AtomicBool>,
    thread: Option<JoinHandle<RemoteError>>,
}

impl ChangeTracker {
    /// Starts to track all changes to keys whose names have one of the prefixes.
    pub(crate) fn begin(login: &Login, prefixes: &[&[u8]]) -> Result<ChangeTracker, RemoteError> {
        let mut client = remote::connect(login)?;
        let mut tracking: Vec<&[u8]> = vec![b"CLIENT", b"TRACKING", b"ON", b"BCAST"];
        tracking.extend(prefixes.iter().flat_map(|prefix| [&b"PREFIX"[..], prefix]));
        for reply in [client.hello3(), client.call(&tracking)] {
            if let refused @ Reply::Error(_) = reply.map_err(RemoteError::Broken)? {
                return Err(unexpected(&refused));
            }
        }
        client.set_timeout(Some(READ)).map_err(RemoteError::Broken)?;
        let (queue, must_end) =
            (Arc::<Mutex<ChangedKeys>>::default(), Arc::<AtomicBool>::default());
        let (names, stop) = (queue.clone(), must_end.clone());
        let thread = thread::spawn(move || match receive(&mut client, &names, &stop) {
            Ok(()) => RemoteError::Broken(ErrorKind::ConnectionAborted.into()),
            Err(error) => RemoteError::Broken(error),
        });
        Ok(ChangeTracker { queue, must_end, thread: Some(thread) })
    }

    /// Returns an error once the connection has broken.
    pub(crate) fn check(&mut self) -> Result<(), RemoteError> {
        match self.thread.take_if(|thread| thread.is_finished()).map(JoinHandle::join) {
            None if self.thread.is_some() => Ok(()),
            Some(Ok(error)) => Err(error),
            _ => Err(RemoteError::Broken(ErrorKind::ConnectionAborted.into())),
        }
    }
}

impl Drop for ChangeTracker {
    /// Lets the thread end when its present read does.
    fn drop(&mut self) {
        self.must_end.store(true, Relaxed);
    }
}

fn receive(
    client: &mut Client,
    queue: &Mutex<ChangedKeys>,
    must_end: &AtomicBool,
) -> io::Result<()> {
    while let Some(push) = client.take_push() {
        record(&push, queue);
    }
    let (mut heard, mut has_asked) = (Instant::now(), false);
    while !must_end.load(Relaxed) {
        // Only a wait for the beginning of a message may be repeated: an interrupted one is lost.
        match client.input().fill_buf() {
            Ok([]) => return Err(ErrorKind::UnexpectedEof.into()),
            Ok(_) => {
                record(&client.receive()?, queue);
                (heard, has_asked) = (Instant::now(), false);
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                if heard.elapsed() >= SILENCE {
                    return Err(ErrorKind::TimedOut.into());
                }
                if !has_asked {
                    client.send(&[&["PING"][..]])?;
                    has_asked = true;
                }
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn record(message: &Reply, queue: &Mutex<ChangedKeys>) {
    let Reply::Push(parts) = message else { return };
    match parts.as_slice() {
        [Reply::Bulk(what), Reply::Array(names)] if what == b"invalidate" => {
            let mut queue = queue.lock();
            for name in names {
                if let Reply::Bulk(name) = name {
                    queue.record(name);
                }
            }
        }
        // FLUSHALL, FLUSHDB and SWAPDB name no keys.
        [Reply::Bulk(what), Reply::Null] if what == b"invalidate" => {
            queue.lock().record_everything()
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn taken(queue: &mut ChangedKeys, count: usize, now: Instant) -> Vec<String> {
        let names = queue.take(count, now);
        names.iter().map(|name| String::from_utf8_lossy(name).into_owned()).collect()
    }

    #[test]
    fn a_key_waits_once() {
        let (mut queue, now) = (ChangedKeys::default(), Instant::now());
        ["a", "b", "a", "c", "b"].iter().for_each(|name| queue.record(name.as_bytes()));
        assert_eq!(queue.len(), 3);
        assert_eq!(taken(&mut queue, 2, now), ["a", "b"]);
        queue.record(b"a");
        assert_eq!(taken(&mut queue, 9, now), ["c", "a"]);
        assert_eq!((queue.len(), queue.bytes), (0, 0));
    }

    #[test]
    fn a_large_key_cools_down() {
        let (mut queue, now) = (ChangedKeys::default(), Instant::now());
        let (large, later): (KeyName, _) = (b"large"[..].into(), now + Duration::from_secs(1));
        // It has changed again while it was written.
        queue.record(&large);
        queue.cool_down(&large, later);
        queue.record(b"small");
        queue.record(&large);
        assert_eq!(queue.len(), 2);
        assert_eq!(taken(&mut queue, 9, now), ["small"]);
        assert_eq!(taken(&mut queue, 9, later), ["large"]);
        queue.cool_down(&large, later);
        assert!(taken(&mut queue, 9, later).is_empty(), "it has not changed since");
        queue.record(&large);
        assert_eq!(taken(&mut queue, 9, later), ["large"]);
        assert_eq!((queue.len(), queue.bytes), (0, 0));
    }

    #[test]
    fn too_many_names_are_everything() {
        let (mut queue, now) = (ChangedKeys::default(), Instant::now());
        let long = vec![b'x'; NAMES_BYTES / 4];
        for number in 0..4 {
            queue.record(&[&long[..], &[number]].concat());
        }
        queue.record(b"later");
        assert!(taken(&mut queue, 9, now).is_empty());
        assert!(queue.take_everything() && !queue.take_everything());
        queue.record(b"later");
        assert_eq!(taken(&mut queue, 9, now), ["later"]);
    }
}
