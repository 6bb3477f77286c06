//! The cache of scripts and function libraries. Module `running` tracks the running script.

mod running;

pub use running::{NotKilled, Running, ScriptKind, Started};

use hashbrown::HashMap;
use headcount_script::{Digest, Libraries, Script};
use headcount_store::Overrun;
use parking_lot::RwLock;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};

/// The scripts and function libraries of a node. Without `single-server-view`, a client that is
/// redirected to another node loads its scripts there, as with Redis Cluster.
pub struct Scripts {
    known: RwLock<HashMap<Digest, Arc<Script>, foldhash::fast::FixedState>>,
    /// Identifies the contents of the cache since the last SCRIPT FLUSH. No other node of this
    /// process ever has the same number.
    version: AtomicU64,
    /// Memory of the cached scripts, in bytes.
    known_bytes: AtomicUsize,
    /// Memory of the Lua states of all threads, in bytes.
    pub lua_bytes: Arc<AtomicUsize>,
    /// The running script, if any.
    pub running: Arc<Running>,
    /// Whether scripts may also call commands with the flag `noscript` (DEBUG
    /// SET-DISABLE-DENY-SCRIPTS).
    pub allows_noscript: AtomicBool,
    libraries: RwLock<LoadedLibraries>,
}

/// The loaded function libraries, with the version of the stored data from which they were loaded.
#[derive(Clone, Default)]
pub struct LoadedLibraries {
    /// The value of [`Keyspace::functions_version`](headcount_store::Keyspace::functions_version)
    /// when they were loaded; `None` before the first load.
    pub version: Option<u64>,
    pub libraries: Arc<Libraries>,
}

impl Scripts {
    /// Creates an empty cache. `overrun` is notified when scripts begin and end.
    pub fn new(overrun: Arc<Overrun>) -> Scripts {
        Scripts {
            known: RwLock::default(),
            version: AtomicU64::new(new_version()),
            known_bytes: AtomicUsize::new(0),
            lua_bytes: Arc::default(),
            running: Arc::new(Running::new(overrun)),
            allows_noscript: AtomicBool::new(false),
            libraries: RwLock::default(),
        }
    }

    /// The cached script with this SHA-1 digest.
    pub fn find(&self, digest: &Digest) -> Option<Arc<Script>> {
        self.known.read().get(digest).cloned()
    }

    /// A number that changes when scripts are deleted. Until then, a script that was found stays
    /// valid.
    pub fn version(&self) -> u64 {
        self.version.load(Acquire)
    }

    pub(crate) fn all(&self) -> Vec<Arc<Script>> {
        self.known.read().values().cloned().collect()
    }

    pub fn add(&self, script: Arc<Script>) {
        let bytes = script.memory_bytes();
        if self.known.write().insert(script.digest, script).is_none() {
            self.known_bytes.fetch_add(bytes, Relaxed);
        }
    }

    /// Deletes all cached scripts (SCRIPT FLUSH).
    pub fn flush(&self) {
        let mut known = self.known.write();
        *known = HashMap::default();
        // Threads that see the new version must not find an old script any more.
        self.version.store(new_version(), Release);
        self.known_bytes.store(0, Relaxed);
    }

    /// The function libraries as of the last load. The caller checks whether they are current.
    pub fn libraries(&self) -> LoadedLibraries {
        self.libraries.read().clone()
    }

    /// Replaces the loaded function libraries.
    pub fn set_libraries(&self, known: LoadedLibraries) {
        *self.libraries.write() = known;
    }

    /// Number of cached scripts.
    pub fn len(&self) -> usize {
        self.known.read().len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Memory of the cached scripts, in bytes.
    pub fn known_bytes(&self) -> usize {
        self.known_bytes.load(Relaxed)
    }
}

fn new_version() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Relaxed)
}
