//! Links: the connections on which the clients of a serving thread reach other nodes.
//!
//! A link carries one *channel* for each client that has used it. The *origin* is the node to which
//! the client is connected, and the *target* executes the requests. The origin sends one round of
//! requests at a time on a channel, together with their context, and the target answers with their
//! replies, as far as the origin has given it credit. So a client that blocks, or reads slowly,
//! holds up no other. docs/design/forwarding.md has the protocol.
//!
//! | file | |
//! |---|---|
//! | `frame`, `pipe` | the frames, and the transfer of their bytes |
//! | `links` | a thread's links: chooses the target for a group, and connects to it |
//! | `origin`, `target` | the two ends of a link and of its channels |
//! | `pops` | returns popped elements whose replies have not arrived |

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
