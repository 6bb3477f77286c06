//! Frames that peers send while a script runs for long.
//!
//! Most of them concern keys, and wait in their order until the script ends. Heartbeats are handled
//! at once, or the peers would take this node for dead.

use super::shared::{Cause, PeerConnection};
use super::wire::ConnectionError;
use headcount_replication::PeerFrame;
use std::collections::VecDeque;
use std::time::Duration;

/// Size of the waiting frames at which nothing more is read from the peer until the script ends.
const BYTES_MAX: usize = 16 << 20;
/// Poll interval while waiting for a running script to end.
pub(crate) const LOOK: Duration = Duration::from_millis(10);

/// Frames that wait for the end of a script.
#[derive(Default)]
pub(crate) struct DeferredFrames {
    frames: VecDeque<PeerFrame>,
    bytes: usize,
}

impl DeferredFrames {
    pub(crate) fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= BYTES_MAX
    }

    /// Handles a frame now, or keeps it until no script runs.
    pub(crate) fn take_in(
        &mut self,
        connection: &PeerConnection,
        frame: PeerFrame,
    ) -> Result<(), ConnectionError> {
        if self.is_empty()
            && let Some(beside) = connection.shared.block_scripts()
        {
            return connection.receive(&beside, &frame);
        }
        let goes_ahead = connection.shared.engine(|engine, now| {
            engine.receive_beside_script(
                &connection.shared.node.keyspace,
                connection.id,
                &frame,
                now,
            )
        })?;
        if goes_ahead {
            connection.shared.follow_up(Cause::Frame);
        } else {
            self.bytes += frame.payload.len();
            self.frames.push_back(frame);
        }
        Ok(())
    }

    /// Handles the waiting frames, if no script runs any more.
    pub(crate) fn retry(&mut self, connection: &PeerConnection) -> Result<(), ConnectionError> {
        let Some(beside) = connection.shared.block_scripts() else {
            // This node is stalled, not the peer, so the peer does not count as silent.
            return Ok(connection
                .shared
                .engine(|engine, now| engine.peers.heard(connection.id, now))?);
        };
        self.bytes = 0;
        self.frames.drain(..).try_for_each(|frame| connection.receive(&beside, &frame))
    }
}
