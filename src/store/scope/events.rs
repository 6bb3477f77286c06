//! Keyspace events that commands cause, including `keymiss`.

use super::keys::Keys;
use crate::key::KeyRef;
use headcount_base::Name;
use headcount_config::EventClasses;

impl Keys<'_> {
    /// Publishes an event of a key that the scope holds, if `notify-keyspace-events` includes its
    /// class.
    #[inline]
    pub fn notify(&self, class: EventClasses, event: &'static str, key: KeyRef<'_>) {
        self.keyspace.observed.event(class, event, key);
    }

    /// Reports that many keys have changed or been removed at once (FLUSHALL, SWAPDB).
    pub fn notify_all_changed(&self) {
        self.has_changed.set(true);
        self.keyspace.observed.all_changed();
    }

    /// Whether any events are reported. Callers check this before they compute what an event needs.
    #[inline]
    pub fn reports_events(&self) -> bool {
        self.keyspace.observed.reports_events()
    }

    /// Publishes the event `del` if the key existed (`was_there`), even if the command has written
    /// it again since.
    pub fn notify_deleted(&self, was_there: bool, key: KeyRef<'_>) {
        if was_there {
            self.notify(EventClasses::GENERIC, "del", key);
        }
    }

    /// Records a lookup of a missing key. It is published once the command is known to be a read.
    pub(crate) fn note_miss(&self, key: KeyRef<'_>) {
        if self.keyspace.observed.wants(EventClasses::KEY_MISS.0).is_some() {
            self.missed.borrow_mut().push((key.db, Name::from_slice(key.name)));
        }
    }

    /// Publishes `keymiss` for the missing keys looked up since the last call, or drops them if the
    /// command was not a read.
    #[inline]
    pub fn notify_missed(&self, was_read: bool) {
        if !self.missed.borrow().is_empty() {
            self.empty_missed(was_read);
        }
    }

    #[cold]
    fn empty_missed(&self, was_read: bool) {
        let missed = self.missed.take();
        for (db, name) in missed.iter().filter(|_| was_read) {
            self.notify(EventClasses::KEY_MISS, "keymiss", KeyRef::new(*db, name));
        }
    }
}
