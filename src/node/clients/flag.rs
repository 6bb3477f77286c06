//! The flags of a client, as bits.

/// The client is in MONITOR mode.
pub const MONITOR: u32 = 1;
pub const UNIX_SOCKET: u32 = 1 << 1;
/// CLIENT NO-EVICT: the client is not closed to free memory.
pub const NO_EVICT: u32 = 1 << 2;
/// CLIENT NO-TOUCH: the client's accesses do not reset the idle times of keys.
pub const NO_TOUCH: u32 = 1 << 3;
/// The client's command waits, for example for keys, peers, or the end of a pause.
pub const BLOCKED: u32 = 1 << 4;
/// The client's connection closes at once.
pub const KILLED: u32 = 1 << 5;
/// The client's connection closes after its pending replies are sent.
pub const CLOSING: u32 = 1 << 6;
/// The client has sent MULTI. Computed by [`super::ClientHandle::flags_shown`], never stored.
pub const MULTI: u32 = 1 << 7;
/// A watched key has changed. Computed by [`super::ClientHandle::flags_shown`], never stored.
pub const DIRTY: u32 = 1 << 8;
/// The client has subscribed to channels.
pub const PUBSUB: u32 = 1 << 9;
/// CLIENT TRACKING: the client receives invalidations.
pub const TRACKING: u32 = 1 << 10;
/// The client to which invalidations are redirected is gone.
pub const TRACKING_BROKEN: u32 = 1 << 11;
/// CLIENT TRACKING BCAST: the client receives invalidations of all keys with its prefixes.
pub const TRACKING_BROADCAST: u32 = 1 << 12;
/// The client waits for the server, for example for its disk, and is not idle. Unlike
/// [`BLOCKED`], this is not shown to users.
pub const AWAITS_REPLY: u32 = 1 << 13;
/// The client represents a client of another node, which forwards its commands. It does not count
/// for `maxclients`, and is never idle.
pub const FORWARDED: u32 = 1 << 15;
/// The client has connected to `tls-port`.
pub const TLS: u32 = 1 << 14;
/// The client runs the commands of the dashboard or of a metrics scrape. They stay out of the slow
/// log, where they would displace those of applications.
pub const MONITORING: u32 = 1 << 16;
