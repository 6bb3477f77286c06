//! Numbers the frames of one connection, and chooses their form: long, short or bundled.

use super::bundles::BundleWriter;
use super::frame::EncodedFrame;
use super::short_frames::History;
use bytes::Bytes;

/// Numbers and encodes the frames of one connection.
#[derive(Debug, Default)]
pub struct FrameWriter {
    /// Whether to compress what clients have written against earlier frames.
    pub shortens: bool,
    /// Whether [`FrameWriter::push`] bundles small frames.
    pub bundles: bool,
    number: u32,
    history: History,
    bundle: BundleWriter,
}

impl FrameWriter {
    /// Passes the pieces of a frame to `out`, some of which may be empty, or keeps the frame for a
    /// bundle until [`FrameWriter::flush`].
    #[inline]
    pub fn push(&mut self, frame: &EncodedFrame, out: &mut impl FnMut(Bytes)) {
        if !(self.bundles && BundleWriter::takes(frame)) {
            self.flush(out);
            self.write(frame).into_iter().for_each(out);
        } else if self.bundle.add(frame) {
            self.flush(out);
        }
    }

    /// Passes the pieces of the frames that were kept to `out`.
    #[inline]
    pub fn flush(&mut self, out: &mut impl FnMut(Bytes)) {
        if let Some(frame) = self.bundle.finish(self.shortens) {
            self.write(&frame).into_iter().for_each(out);
        }
    }

    fn write(&mut self, frame: &EncodedFrame) -> [Bytes; 2] {
        let (header, mut short) = (frame.header(self.number), None);
        self.number = self.number.wrapping_add(1);
        if !frame.is_compressed() {
            short = self.shortens.then(|| self.history.shorten(frame, &header)).flatten();
            self.history.note(frame.kind(), frame.payload());
        }
        match short {
            Some(short) => [short, Bytes::new()],
            None => [Bytes::copy_from_slice(&header), frame.payload().clone()],
        }
    }
}
