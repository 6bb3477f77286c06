//! Who changes keys, and who is told.

/// Who reads and changes keys through a scope.
#[derive(Clone, Copy, Debug, Default)]
pub struct Author {
    /// The id of the client; 0 if there is none.
    pub client: u64,
    /// CLIENT NO-TOUCH: reads and writes do not count as accesses for LRU and LFU.
    pub no_touch: bool,
    /// The node id of the external writer for which the client sets bits and registers, if any.
    pub external: Option<u32>,
}

impl Author {
    /// The recorder of events and history, whose id no client has.
    pub(crate) const RECORDER: Author = Author { client: u64::MAX, no_touch: true, external: None };
}

/// Who is told of a write.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Notice {
    /// Whether clients that watch, cache or wait for the key are told.
    pub(crate) watchers: bool,
    /// Whether a key that becomes visible causes the event `new`.
    pub(crate) new_key: bool,
    /// Whether any members may have come or gone. If not, the write has none that do, or names
    /// them.
    pub(crate) members: bool,
}

impl Notice {
    pub(crate) const ALL: Notice = Notice { watchers: true, new_key: true, members: true };
    /// The notice of a key that takes the place of another one.
    pub(crate) const REPLACEMENT: Notice = Notice { new_key: false, ..Notice::ALL };

    /// The notice of a key that replaces another one if that `exists`.
    pub(crate) fn replacing(exists: bool) -> Notice {
        if exists { Notice::REPLACEMENT } else { Notice::ALL }
    }
}
