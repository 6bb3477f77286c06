//! Links: the connections on which the clients of a serving thread reach other nodes.
//!
//! A link carries one *channel* for each client that has used it. The *origin* is the node to which
//! the client is connected, and the *target* executes the requests. The origin sends one round of
//! requests at a time on a channel, together with their context, and the target answers with their
//! replies, as far as the origin has given it credit. So a client that blocks, or reads slowly,
//! holds up no other. `replication/forwarding` has the rules for targets and failures.
//!
//! | file | |
//! |---|---|
//! | `frame`, `pipe` | the frames, and the transfer of their bytes |
//! | `links` | a thread's links: chooses the target for a group, and connects to it |
//! | `origin`, `target` | the two ends of a link and of its channels |
//! | `pops` | returns popped elements whose replies have not arrived |
//!
//! The channel is the handle of what the target holds for the client: its watches, and its last
//! write for WAIT. When a channel ends, EXEC returns nil and WAIT counts nothing. The origin gives
//! credit only for the reply that it waits for, so a client that does not read fills only its own
//! output buffer on the origin.
//!
//! Only *online* nodes get new rounds: those that are alive, serve clients and have both
//! connections. Both ends close a link when the other node has been offline for
//! `cluster-node-timeout`, or for a second if that node is lost.
//!
//! When two nodes change to or from a tunnel, new rounds take a new link. The origin keeps the old
//! link for as long as the target echoes an empty list of verdicts in time. A direct link has 250
//! ms more than its handshake took, and no link has more than a second. The target closes a direct
//! link a second after the origin has arrived through a tunnel.

mod frame;
mod links;
mod origin;
mod pipe;
mod pops;
mod silence;
mod target;

pub(crate) use frame::{ChannelTracking, ForwardingContext};
pub(crate) use links::{Links, TARGET_TIMEOUT};
pub(crate) use origin::{Channel, ChannelEvent, ForwardingLink};
pub(crate) use pops::{send_last_verdicts, settle_pops};
pub(crate) use target::{Executor, ServedChannel};
