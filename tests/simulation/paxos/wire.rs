//! Tests of the wire format with valid, damaged and arbitrary bytes.

use crate::paxos::rig::{A, Rig, ballot, key, range};
use headcount_paxos::message::{AcceptEntry, Message, Part, RequestId};
use headcount_paxos::operation::Operation;
use headcount_paxos::register::{State, StateChange};
use headcount_paxos::wire::{decode_message, decode_record, encode_message, encode_record};
use proptest::prelude::*;
use std::sync::Arc;

/// The bytes of a message must not change, because other releases have to understand them.
#[test]
fn the_encoding_of_an_accept_is_stable() {
    let state = State { value: Some(b"7"[..].into()), stamp_ms: 300, ..State::default() };
    let entry = AcceptEntry { key: key(), seq: 5, change: StateChange::Whole(Arc::new(state)) };
    let part = Part::Accept { range: range(), ballot: ballot(9, A), entries: vec![entry] };
    let bytes = encode_message(&Message { configuration: 1, parts: vec![part] });
    let head = [1, 1, 1, 5, range().0, 9, 2, 1, 1, 7];
    let entry = [&b"exact:k"[..], &[5, 0, 1, 1, b'7', 0, 0xac, 2, 0, 0, 0, 0, 0, 0]].concat();
    assert_eq!(bytes, [&head[..], &entry].concat());
}

/// The messages and records of one operation, from the prepare to its reply.
fn messages() -> Vec<Vec<u8>> {
    let mut rig = Rig::new();
    rig.submit(1, Operation::Add { by: 1 });
    let request = RequestId { start: 1, count: 1 };
    let promised = Part::Promised {
        range: range(),
        ballot: ballot(1, crate::paxos::rig::ME),
        request,
        floor: Default::default(),
        held: vec![(key(), None)],
    };
    rig.handle(A, promised.clone());
    let message = |part| encode_message(&Message { configuration: 1, parts: vec![part] });
    let mut messages: Vec<_> = rig.said_to(A).into_iter().map(message).collect();
    messages.push(message(promised));
    messages.extend(rig.records.iter().map(encode_record));
    messages
}

proptest! {
    #[test]
    fn decoding_arbitrary_bytes_does_not_panic(bytes: Vec<u8>) {
        let _ = decode_message(&bytes);
        let _ = decode_record(&bytes);
        let versioned = [&[1], &bytes[..]].concat();
        let _ = decode_message(&versioned);
        let _ = decode_record(&versioned);
    }

    /// Values may be encoded in several ways, so this compares decoded messages and not bytes.
    #[test]
    fn damaged_messages_are_refused_or_decode_to_a_valid_message(pick: usize, at: usize, byte: u8, cut: bool) {
        let messages = messages();
        let mut bytes = messages[pick % messages.len()].clone();
        let at = at % bytes.len();
        bytes[at] = byte;
        if cut {
            bytes.truncate(at);
        }
        if let Ok(message) = decode_message(&bytes) {
            prop_assert_eq!(decode_message(&encode_message(&message)), Ok(message));
        }
        if let Ok(record) = decode_record(&bytes) {
            prop_assert_eq!(decode_record(&encode_record(&record)), Ok(record));
        }
    }
}
