//! Properties that hold for any bytes that a peer may send. Tests and the fuzz target share them.

use headcount_replication::batch::{read_answer, read_batch};
use headcount_replication::message::ControlMessage;
use headcount_replication::{FrameError, FrameReader, PeerFrame};

/// Maximum size of a frame. It is small, so that short inputs reach it.
pub const LIMIT_BYTES: usize = 10_000;

/// The frames that were read from a peer's bytes, and the error that ended them.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Read {
    pub frames: Vec<PeerFrame>,
    pub error: Option<FrameError>,
}

/// Reads bytes that arrive in pieces of the given lengths, which are repeated. Without lengths they
/// arrive in one piece.
///
/// # Panics
///
/// Panics if the reader continues after an error or returns more than its limit.
pub fn read_in_pieces(input: &[u8], piece_lens: &[u8]) -> Read {
    let mut reader = FrameReader::new(LIMIT_BYTES);
    let mut read = Read::default();
    let mut lens = piece_lens.iter().map(|len| usize::from(*len).max(1)).cycle();
    let mut rest = input;
    while !rest.is_empty() && read.error.is_none() {
        let (piece, after) = rest.split_at(lens.next().unwrap_or(rest.len()).min(rest.len()));
        reader.push(piece);
        take(&mut reader, &mut read);
        rest = after;
    }
    read
}

fn take(reader: &mut FrameReader, read: &mut Read) {
    loop {
        match reader.next_frame() {
            Ok(None) => return,
            Ok(Some(frame)) => {
                assert!(frame.payload.len() <= LIMIT_BYTES);
                read.frames.push(frame);
            }
            Err(error) => {
                assert_eq!(reader.next_frame(), Err(error), "it stays so");
                read.error = Some(error);
                return;
            }
        }
    }
}

/// Checks that the result does not depend on the pieces in which the input arrives.
///
/// # Panics
///
/// Panics if it does.
pub fn pieces_make_no_difference(input: &[u8], piece_lens: &[u8]) {
    let whole = read_in_pieces(input, &[]);
    assert_eq!(read_in_pieces(input, piece_lens), whole, "in pieces of {piece_lens:?}");
    assert_eq!(read_in_pieces(input, &[1]), whole, "byte by byte");
}

/// Checks that any payload is either read or refused, whatever its kind.
///
/// # Panics
///
/// Panics if a payload that was read is inconsistent.
pub fn payloads_are_read_or_refused(payload: &[u8]) {
    if let Some(message) = ControlMessage::read(payload) {
        let sealed = message.to_frame().encode(0);
        let mut reader = FrameReader::new(LIMIT_BYTES.max(sealed.len()));
        reader.push(&sealed);
        let frame = reader.next_frame().expect("a good frame").expect("a whole one");
        assert_eq!(ControlMessage::read(&frame.payload), Some(message));
    }
    if let Ok((head, deltas)) = read_batch(payload) {
        assert_eq!(head.deltas as usize, deltas.len());
    }
    if let Ok((head, states)) = read_answer(payload) {
        assert_eq!(head.states as usize, states.len());
    }
}

/// Builds a frame with a valid checksum and arbitrary content.
pub fn forged(front: [u8; 4], number: u32, payload: &[u8]) -> Vec<u8> {
    let len = u32::try_from(payload.len()).expect("a short payload").to_le_bytes();
    let unnumbered = [&front[..], &[0; 4], &len, payload].concat();
    let of_number = crc32c::crc32c(&number.to_le_bytes()) ^ crc32c::crc32c(&[0; 4]);
    let checksum = crc32c::crc32c(&unnumbered) ^ of_number;
    [&front[..], &number.to_le_bytes(), &len, &checksum.to_le_bytes(), payload].concat()
}
