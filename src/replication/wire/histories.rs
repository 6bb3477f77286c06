//! Sends the histories of a report's version vectors once on a connection, not with every report.

use super::frame::EncodedFrame;
use super::message::{ControlMessage, VersionReport};
use super::vector::{self, VersionVector};
use serde::{Deserialize, Serialize};

/// The histories of `holds`, `ends`, `stable` and `collected`.
pub(crate) type Histories = [VersionVector; 4];

/// What the receiver of a version report has to join into its vectors.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum OmittedHistories {
    #[default]
    None,
    New(Box<Histories>),
    /// The last histories that were sent on this connection.
    Same,
}

/// A version report, and those of its encodings that peers have needed so far.
pub(crate) struct ReportFrames {
    report: VersionReport,
    digest: u128,
    frames: [Option<EncodedFrame>; 3],
}

impl ReportFrames {
    pub(crate) fn new(mut report: VersionReport) -> ReportFrames {
        let digest =
            report.vectors().iter().fold(0u128, |all, it| all.rotate_left(1) ^ it.history_digest());
        ReportFrames { report, digest, frames: Default::default() }
    }

    /// Returns the frame for a connection. `sent` identifies the histories that were last sent on
    /// it.
    pub(crate) fn next_for(&mut self, sent: &mut u128) -> EncodedFrame {
        let is_known =
            (self.digest != 0).then(|| std::mem::replace(sent, self.digest) == self.digest);
        let encode = || {
            let mut report = self.report.clone();
            if let Some(is_known) = is_known {
                let histories = report.vectors().map(VersionVector::take_history);
                report.omitted = match is_known {
                    true => OmittedHistories::Same,
                    false => OmittedHistories::New(Box::new(histories)),
                };
            }
            ControlMessage::VersionReport(Box::new(report)).to_frame()
        };
        self.frames[is_known.map_or(2, usize::from)].get_or_insert_with(encode).clone()
    }
}

impl VersionReport {
    fn vectors(&mut self) -> [&mut VersionVector; 4] {
        [&mut self.holds, &mut self.ends, &mut self.stable, &mut self.collected]
    }

    /// Completes a report that has arrived. `known` are the histories of its connection, which
    /// share their memory with an equal one in this node's `own` vector.
    pub(crate) fn complete(&mut self, known: &mut Histories, own: &VersionVector) {
        match std::mem::take(&mut self.omitted) {
            OmittedHistories::None => return,
            OmittedHistories::New(histories) => *known = *histories,
            OmittedHistories::Same => {}
        }
        for (vector, history) in self.vectors().into_iter().zip(known) {
            history.settle(&[]);
            history.share_history_of(own);
            vector::join(vector, history);
        }
    }
}
