//! Payloads of DUMP and FUNCTION DUMP of Redis and Valkey: entries as in an RDB file, the RDB
//! version, and a checksum.

use super::input::{CRC, RdbInput};
use super::kind::Kind;
use super::reader::{FIELD, Reader};
use super::types::Dialect;
use super::writer::STATE_FIELD;

/// Redis's error message for a payload that it does not accept.
pub(crate) const WRONG: &str = "DUMP payload version or checksum are wrong";
/// Length of the version and the checksum at the end of a payload.
const FOOTER_BYTES: usize = 2 + 8;

/// Verifies a payload and returns its entries. Returns `None` if the checksum is wrong or the
/// version is not supported.
pub(crate) fn body(payload: &[u8]) -> Option<(Dialect, &[u8])> {
    let (body, footer) = payload.split_last_chunk::<FOOTER_BYTES>()?;
    let [low, high, checksum @ ..] = *footer;
    let checked = payload.strip_suffix(&checksum[..])?;
    let dialect = Dialect::of_payload(u16::from_le_bytes([low, high]))?;
    (CRC.checksum(checked) == u64::from_le_bytes(checksum)).then_some((dialect, body))
}

/// Opens a DUMP payload of Redis or Valkey. [`Reader::next_element`] then returns the elements of
/// the value. Returns `None` if the payload is not valid.
pub fn read_payload(payload: &[u8]) -> Option<(Kind, Reader<&[u8]>)> {
    let (dialect, body) = body(payload)?;
    let mut reader = Reader::new(dialect, RdbInput::new(body));
    let kind = reader.nameless_value().ok()?;
    Some((kind, reader))
}

/// Returns the state that [`write_payload`](super::write_payload) has added to a value. Returns
/// `None` if there is none, or the payload is not valid.
pub fn state_in(payload: &[u8]) -> Option<Vec<u8>> {
    value_and_state(payload).map(|(_, state)| state)
}

/// Returns the encoded value in a payload of [`write_payload`](super::write_payload), which begins
/// with its type, and the state. Returns `None` in the same cases as [`state_in`].
pub fn value_and_state(payload: &[u8]) -> Option<(&[u8], Vec<u8>)> {
    let (_, mut reader) = read_payload(payload)?;
    while reader.next_element().ok()?.is_some() {}
    let encoded = payload.get(..usize::try_from(reader.offset()).ok()?)?;
    let mut input = reader.into_input();
    while input.peek().ok()? == Some(FIELD) {
        let (mut name, mut value) = (Vec::new(), Vec::new());
        input.skip(1).ok()?;
        input.text(&mut name).ok()?;
        input.text(&mut value).ok()?;
        if name == STATE_FIELD {
            return Some((encoded, value));
        }
    }
    None
}
