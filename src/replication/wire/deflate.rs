//! One deflate stream (RFC 1951) for the bundles of a connection. Each piece can be read as soon as
//! it has arrived, and refers to the 32 kB before it. Small batches take a quarter less than with
//! LZ4, which looks at only one earlier place for each match.

use miniz_oxide::deflate::core::{
    CompressionStrategy, CompressorOxide, TDEFLFlush, compress_to_output,
    create_comp_flags_from_zip_params,
};
use miniz_oxide::inflate::stream::{InflateState, inflate};
use miniz_oxide::{DataFormat, MZFlush};
use std::fmt;

/// Higher levels take twice the time, and save 3 %.
const LEVEL: i32 = 5;
/// A negative number of window bits means a stream without a header.
const WINDOW_BITS: i32 = -15;
/// The bytes with which each piece ends. They are not sent.
const END: [u8; 4] = [0, 0, 0xFF, 0xFF];

/// The writer's end. It takes about 300 kB from its first use on.
#[derive(Default)]
pub(super) struct Compressor(Option<Box<CompressorOxide>>);

/// The reader's end. It takes about 40 kB from its first use on.
#[derive(Default)]
pub(super) struct Decompressor(Option<Box<InflateState>>);

impl Compressor {
    pub(super) fn compress(&mut self, bytes: &[u8]) -> Vec<u8> {
        // A table of codes would be longer than what it saves in so short a piece.
        let strategy = CompressionStrategy::Fixed as i32;
        let flags = create_comp_flags_from_zip_params(LEVEL, WINDOW_BITS, strategy);
        let state = self.0.get_or_insert_with(|| Box::new(CompressorOxide::new(flags)));
        let mut piece = Vec::new();
        // This fails only if the closure does.
        compress_to_output(state, bytes, TDEFLFlush::Sync, |output| {
            piece.extend_from_slice(output);
            true
        });
        piece.truncate(piece.len().saturating_sub(END.len()));
        piece
    }
}

impl Decompressor {
    /// Returns the `len` bytes of a piece; `None` if it is damaged or has another length.
    pub(super) fn decompress(&mut self, piece: &[u8], len: usize) -> Option<Vec<u8>> {
        let state = self.0.get_or_insert_with(|| InflateState::new_boxed(DataFormat::Raw));
        let (input, mut bytes) = ([piece, &END].concat(), vec![0; len + 1]);
        let result = inflate(state, &input, &mut bytes, MZFlush::None);
        bytes.truncate(len);
        let is_whole = (result.bytes_consumed, result.bytes_written) == (input.len(), len);
        (result.status.is_ok() && is_whole).then_some(bytes)
    }
}

impl fmt::Debug for Compressor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("Compressor").finish_non_exhaustive()
    }
}

impl fmt::Debug for Decompressor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("Decompressor").finish_non_exhaustive()
    }
}
