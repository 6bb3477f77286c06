//! The current configuration. It is replaced as a whole. Threads keep a cached copy, which they
//! read without a lock.

use headcount_config::Config;
use parking_lot::{Mutex, RwLock};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

pub struct ConfigCell {
    current: RwLock<Arc<Config>>,
    /// Held during a change, so that changes do not overlap. Readers are not blocked by it.
    changing: Mutex<()>,
    /// Number of replacements, by which a thread notices that its copy is outdated.
    version: AtomicU64,
}

impl ConfigCell {
    pub(crate) fn new(config: Config) -> ConfigCell {
        ConfigCell {
            current: RwLock::new(Arc::new(config)),
            changing: Mutex::new(()),
            version: AtomicU64::new(1),
        }
    }

    pub(crate) fn get(&self) -> Arc<Config> {
        self.current.read().clone()
    }

    /// Replaces the configuration by the one that `change` derives from it, unless `change` fails.
    /// No other thread can change the configuration meanwhile.
    pub fn try_change<R, E>(
        &self,
        change: impl FnOnce(&Config) -> Result<(R, Config), E>,
    ) -> Result<R, E> {
        let _alone = self.changing.lock();
        let (result, config) = change(&self.get())?;
        *self.current.write() = Arc::new(config);
        self.version.fetch_add(1, Ordering::Release);
        Ok(result)
    }
}

/// One thread's copy of the configuration, which is refreshed only after a change.
#[derive(Default)]
pub struct CachedConfig {
    version: u64,
    config: Option<Arc<Config>>,
}

impl CachedConfig {
    /// The current configuration of `cell`. If it has not changed, this costs one atomic load.
    #[inline]
    pub fn get(&mut self, cell: &ConfigCell) -> &Arc<Config> {
        let version = cell.version.load(Ordering::Acquire);
        if self.version != version {
            self.version = version;
            self.config = None;
        }
        self.config.get_or_insert_with(|| cell.get())
    }

    /// What [`CachedConfig::get`] has last returned.
    #[inline]
    pub fn last(&self) -> Option<&Config> {
        self.config.as_deref()
    }
}
