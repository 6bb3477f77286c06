//! The options of CLIENT TRACKING for one client.

/// Which reads of a client are recorded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Remember {
    #[default]
    Always,
    /// OPTIN: only reads that follow CLIENT CACHING YES.
    IfAsked,
    /// OPTOUT: all reads but those that follow CLIENT CACHING NO.
    UnlessAsked,
}

/// The options of CLIENT TRACKING ON.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrackingOptions {
    /// REDIRECT: id of the client that receives the invalidations; 0 is the client itself.
    pub redirect: u64,
    /// BCAST: the client receives invalidations for all keys with its prefixes, not only for those
    /// that it has read.
    pub is_broadcast: bool,
    /// Memory of the client's prefixes, in bytes.
    pub prefix_bytes: usize,
    /// Which reads are recorded.
    pub remember: Remember,
    /// NOLOOP: the client receives no invalidations for its own changes.
    pub no_loop: bool,
}

impl TrackingOptions {
    /// Memory of the options and prefixes, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        size_of::<TrackingOptions>() + self.prefix_bytes
    }
}
