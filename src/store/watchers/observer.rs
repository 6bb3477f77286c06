//! The observer of changes, which publishes keyspace events and invalidates client-side caches.
//!
//! The observer is called with the key's shard held. So it sees the changes of a key in their
//! order, and a client that reads the key because of a notification sees the change. The observer
//! must not lock keys or wait.

use crate::key::{KeyRef, is_hidden};
use headcount_config::EventClasses;
use std::sync::OnceLock;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

/// Receives the events and changes that were subscribed to.
pub trait Observer: Send + Sync {
    /// A command, expiry or eviction has acted on a key.
    fn event(&self, class: EventClasses, event: &'static str, db: u16, key: &[u8]);

    /// Whether the events of this key's expiry are reported. Every replica of the key has them.
    fn wants_expiry(&self, key: &[u8]) -> bool;

    /// The visible value of a key has changed, for whatever reason. `by` is the client that changed
    /// it, or 0.
    fn changed(&self, key: &[u8], by: u64);

    /// Many keys have changed at once.
    fn all_changed(&self);
}

/// A bit beside those of [`EventClasses`], which says that [`Observer::changed`] has to be called.
const CHANGES: u32 = 1 << 31;

/// The observer, and what it wants to receive.
#[derive(Default)]
pub struct Observed {
    wanted: AtomicU32,
    observer: OnceLock<Box<dyn Observer>>,
}

impl Observed {
    /// Registers the observer. Later calls have no effect.
    pub fn set_observer(&self, observer: impl Observer + 'static) {
        self.observer.get_or_init(|| Box::new(observer));
    }

    /// Selects the classes of events to report.
    pub fn select_events(&self, classes: EventClasses) {
        // Another thread may switch the reporting of changes meanwhile.
        self.wanted.fetch_and(classes.0 | CHANGES, Relaxed);
        self.wanted.fetch_or(classes.0 & !CHANGES, Relaxed);
    }

    /// Switches the reporting of changes on or off.
    pub fn report_changes(&self, on: bool) {
        if on {
            self.wanted.fetch_or(CHANGES, Relaxed);
        } else {
            self.wanted.fetch_and(!CHANGES, Relaxed);
        }
    }

    #[inline]
    pub(crate) fn wants(&self, bits: u32) -> Option<&dyn Observer> {
        if self.wanted.load(Relaxed) & bits == 0 {
            return None;
        }
        self.observer.get().map(Box::as_ref)
    }

    /// Whether any events are reported.
    pub fn reports_events(&self) -> bool {
        self.wants(!CHANGES).is_some()
    }

    pub(crate) fn reports_expiry(&self, key: KeyRef<'_>) -> bool {
        self.wants(!CHANGES).is_some_and(|observer| observer.wants_expiry(key.name))
    }

    /// Reports an event. Costs one load if the observer does not want it.
    #[inline]
    pub(crate) fn event(&self, class: EventClasses, event: &'static str, key: KeyRef<'_>) {
        if let Some(observer) = self.wants(class.0).filter(|_| !is_hidden(key.db)) {
            observer.event(class, event, key.db, key.name);
        }
    }

    #[inline]
    pub(crate) fn changed(&self, key: KeyRef<'_>, by: u64) {
        if let Some(observer) = self.wants(CHANGES).filter(|_| !is_hidden(key.db)) {
            observer.changed(key.name, by);
        }
    }

    pub(crate) fn all_changed(&self) {
        if let Some(observer) = self.wants(CHANGES) {
            observer.all_changed();
        }
    }
}
