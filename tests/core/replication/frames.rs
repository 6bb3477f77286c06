//! Frames of a peer connection either arrive as they were sent, or end the connection.

use headcount_replication::message::KIND_BUNDLE;
use headcount_replication::{EncodedFrame, FrameError, FrameReader, FrameWriter, HEADER_BYTES};
use proptest::{collection::vec, prelude::*, sample::Index};

use headcount_testkit::engines::encode;
use headcount_testkit::properties::peer_frame::{
    LIMIT_BYTES, forged, payloads_are_read_or_refused, pieces_make_no_difference, read_in_pieces,
};

/// The first bytes of a header: the present version, kind 9, not compressed.
const FRONT: [u8; 4] = [0xC1, 9, 0, 0];
const LZ4: [u8; 4] = [0xC1, 9, 1, 0];

type Message = (u8, Vec<u8>);

/// Generates short messages, and long ones with few different bytes, which are compressed.
fn message() -> impl Strategy<Value = Message> {
    let kind = any::<u8>().prop_filter("the reader takes bundles apart", |it| *it != KIND_BUNDLE);
    (kind, prop_oneof![vec(any::<u8>(), 0..60), vec(0u8..3, 4_000..LIMIT_BYTES)])
}

fn encoded(messages: &[Message]) -> Vec<u8> {
    let frames = (0..).zip(messages);
    frames
        .flat_map(|(number, (kind, payload))| {
            EncodedFrame::new(*kind, payload.clone()).encode(number)
        })
        .collect()
}

/// Returns the messages and the error that reading these bytes gives.
fn read(bytes: &[u8]) -> (Vec<Message>, Option<FrameError>) {
    let read = read_in_pieces(bytes, &[]);
    let messages = read.frames.into_iter().map(|frame| (frame.kind, frame.payload.to_vec()));
    (messages.collect(), read.error)
}

fn error(bytes: &[u8]) -> Option<FrameError> {
    read(bytes).1
}

proptest! {
    #[test]
    fn what_is_sent_arrives(
        messages in vec(message(), 0..5),
        piece_lens in vec(any::<u8>(), 0..5),
    ) {
        let bytes = encoded(&messages);
        prop_assert_eq!(read(&bytes), (messages, None));
        pieces_make_no_difference(&bytes, &piece_lens);
    }

    #[test]
    fn any_bytes_are_read_or_refused(
        bytes in vec(any::<u8>(), 0..100),
        piece_lens in vec(any::<u8>(), 0..5),
    ) {
        pieces_make_no_difference(&bytes, &piece_lens);
    }

    #[test]
    fn any_contents_behind_a_right_checksum_are_read_or_refused(
        (version, kind, flags) in (0u8..4, any::<u8>(), 0u8..4),
        number in prop_oneof![Just(0), any::<u32>()],
        payload in vec(any::<u8>(), 0..100),
    ) {
        let bytes = forged([0xC0 | version, kind, flags, 0], number, &payload);
        pieces_make_no_difference(&bytes, &[7]);
    }

    #[test]
    fn any_payload_is_read_or_refused(
        first in 0u8..8,
        rest in vec(prop_oneof![0u8..8, any::<u8>()], 0..80),
    ) {
        payloads_are_read_or_refused(&[&[first][..], &rest].concat());
    }

    #[test]
    fn no_damage_goes_unnoticed(
        messages in vec(message(), 1..4),
        at in any::<Index>(),
        bit in 0u32..8,
    ) {
        let mut bytes = encoded(&messages);
        let at = at.index(bytes.len());
        bytes[at] ^= 1 << bit;
        // The frames before the damaged one arrive, and nothing from there on. A damaged length may
        // make the reader wait for more bytes, but these do not complete a valid frame.
        let (arrived, mut error) = read(&bytes);
        prop_assert!(arrived.len() < messages.len());
        prop_assert_eq!(&arrived[..], &messages[..arrived.len()]);
        if error.is_none() {
            bytes.resize(bytes.len() + LIMIT_BYTES, 0);
            error = read(&bytes).1;
        }
        prop_assert!(error.is_some());
    }
}

#[test]
fn the_format_is_as_described() {
    let frame = EncodedFrame::new(9, b"payload".to_vec());
    for number in [0, 1, 0x0102_0304, u32::MAX] {
        assert_eq!(frame.encode(number), forged(FRONT, number, b"payload"));
        assert_eq!(frame.header(number)[..], frame.encode(number)[..HEADER_BYTES]);
    }
}

#[test]
fn large_payloads_are_compressed_where_that_helps() {
    let large = EncodedFrame::new(9, vec![b'a'; 9_000]);
    assert!(large.len() < 100, "{}", large.len());
    assert_eq!(read(&large.encode(0)), (vec![(9, vec![b'a'; 9_000])], None));
    assert_eq!(EncodedFrame::new(9, vec![b'a'; 4_096]).len(), 4_096);
    let noise: Vec<u8> =
        (0..9_000u64).map(|n| xxhash_rust::xxh3::xxh3_64(&n.to_le_bytes()) as u8).collect();
    let noisy = EncodedFrame::new(9, noise.clone());
    assert_eq!(noisy.len(), 9_000);
    assert_eq!(read(&noisy.encode(0)), (vec![(9, noise)], None));
}

#[test]
fn other_protocols_and_versions_are_told_apart() {
    for text in ["*1\r\n$4\r\nPING\r\n", "GET / HTTP/1.1\r\n", "\x16\x03\x01", "\0"] {
        assert_eq!(error(text.as_bytes()), Some(FrameError::Foreign), "{text}");
    }
    // The first byte decides, because a newer version may change everything after it.
    assert_eq!(error(&[0xC2]), Some(FrameError::NewerVersion { version: 2 }));
    assert_eq!(error(&[0xC0]), Some(FrameError::Damaged));
}

#[test]
fn unknown_flags_are_refused() {
    assert_eq!(error(&forged([0xC1, 9, 2, 0], 0, b"")), Some(FrameError::Damaged));
    assert_eq!(error(&forged([0xC1, 9, 0, 1], 0, b"")), Some(FrameError::Damaged));
}

#[test]
fn what_is_too_long_is_refused_by_its_header() {
    let too_long = |bytes| Some(FrameError::TooLong { bytes, limit_bytes: LIMIT_BYTES });
    let header = EncodedFrame::new(9, Vec::new()).header(0);
    let announcing = |len: u32| [&header[..8], &len.to_le_bytes(), &header[12..]].concat();
    assert_eq!(error(&announcing(LIMIT_BYTES as u32 + 1)), too_long(LIMIT_BYTES + 1));
    assert_eq!(error(&announcing(u32::MAX)), too_long(u32::MAX as usize));
    assert_eq!(error(&announcing(LIMIT_BYTES as u32)), None);
    // The payload exceeds the limit only when it is decompressed.
    let packed = EncodedFrame::new(9, vec![0; LIMIT_BYTES + 1]).encode(0);
    assert_eq!(error(&packed), too_long(LIMIT_BYTES + 1));
}

#[test]
fn an_announced_length_takes_no_memory() {
    let mut reader = FrameReader::new(1 << 30);
    let header = EncodedFrame::new(9, Vec::new()).header(0);
    reader.push(&[&header[..8], &(1u32 << 30).to_le_bytes(), &header[12..]].concat());
    assert_eq!(reader.next_frame(), Ok(None));
    assert!(reader.buffer().capacity() < 1_000);
}

#[test]
fn a_block_that_announces_more_than_it_can_hold_is_damaged() {
    let announcing = |len: u32| forged(LZ4, 0, &[&len.to_le_bytes()[..], &[0x10, b'a']].concat());
    assert_eq!(read(&announcing(1)), (vec![(9, b"a".to_vec())], None));
    for len in [0, 2, 9_999] {
        assert_eq!(error(&announcing(len)), Some(FrameError::Damaged), "{len}");
    }
    for payload in [&b""[..], b"abc", b"\x01\0\0\0"] {
        assert_eq!(error(&forged(LZ4, 0, payload)), Some(FrameError::Damaged), "{payload:?}");
    }
}

#[test]
fn repeated_frames_are_skipped_and_gaps_are_refused() {
    let frame = |number: u32| forged(FRONT, number, &number.to_le_bytes());
    let message = |number: u32| (9, number.to_le_bytes().to_vec());
    let bytes = [frame(0), frame(0), frame(1), frame(0), frame(1), frame(2)].concat();
    assert_eq!(read(&bytes), (vec![message(0), message(1), message(2)], None));
    let gap = Some(FrameError::OutOfOrder { number: 2, expected: 1 });
    assert_eq!(read(&[frame(0), frame(2), frame(1)].concat()), (vec![message(0)], gap));
    assert_eq!(error(&frame(1)), Some(FrameError::OutOfOrder { number: 1, expected: 0 }));
}

#[test]
fn a_buffer_does_not_stay_as_large_as_its_largest_frame() {
    let mut reader = FrameReader::new(1 << 24);
    let noise: Vec<u8> = (0..1u64 << 20)
        .flat_map(|n| xxhash_rust::xxh3::xxh3_64(&n.to_le_bytes()).to_le_bytes())
        .collect();
    reader.push(&EncodedFrame::new(9, noise.clone()).encode(0));
    reader.push(&EncodedFrame::new(8, b"small".to_vec()).encode(1)[..10]);
    let frame = reader.next_frame().expect("a good frame").expect("a whole one");
    assert!(frame.payload == noise);
    drop(frame);
    reader.push(&EncodedFrame::new(8, b"small".to_vec()).encode(1)[10..]);
    let frame = reader.next_frame().expect("a good frame").expect("a whole one");
    assert_eq!((frame.kind, &frame.payload[..]), (8, &b"small"[..]));
    reader.buffer().reserve(1_000);
    assert!(reader.buffer().capacity() < 100_000, "{}", reader.buffer().capacity());
}

/// Encodes messages as on a connection whose reader has announced short frames by the second one.
fn shortened(messages: &[Message]) -> Vec<Vec<u8>> {
    let mut writer = FrameWriter::default();
    let write = |(kind, payload): &Message| {
        let frame = encode(&mut writer, [&EncodedFrame::new(*kind, payload.clone())]);
        writer.shortens = true;
        frame
    };
    messages.iter().map(write).collect()
}

proptest! {
    #[test]
    fn short_and_long_frames_are_read_as_they_were_written(
        messages in vec((1u8..4, prop_oneof![vec(0u8..2, 0..600), vec(any::<u8>(), 0..300), Just(vec![7; 5_000])]), 0..30),
        pieces in vec(any::<u8>(), 1..4),
    ) {
        let bytes = shortened(&messages).concat();
        prop_assert_eq!(read_in_pieces(&bytes, &pieces), read_in_pieces(&bytes, &[]));
        prop_assert_eq!(read(&bytes), (messages, None));
    }
}

#[test]
fn a_short_frame_that_is_damaged_or_out_of_order_gives_no_wrong_message() {
    let messages = [1, 2, 3].map(|first| (2, [first].into_iter().chain(0..80).collect()));
    let frames = shortened(&messages);
    assert!(frames[1].len() < 25, "{frames:?}");
    for order in [[0, 1, 1], [0, 2, 1]] {
        assert_eq!(read(&order.map(|at| &frames[at][..]).concat()).1, Some(FrameError::Damaged));
    }
    for bit in 8 * frames[0].len()..8 * frames.concat().len() {
        let mut bytes = frames.concat();
        bytes[bit / 8] ^= 1 << (bit % 8);
        assert!(messages.starts_with(&read(&bytes).0), "bit {bit}");
    }
}

#[test]
fn a_batch_of_any_small_size_costs_little_if_it_repeats_the_last() {
    let noise = |at: u32| (at.wrapping_mul(at).wrapping_mul(2_654_435_761) >> 24) as u8;
    for len in (240..270).chain([600, 2_000, 4_000]) {
        let batch: Message = (2, (0..len).map(noise).collect());
        let messages = vec![(2, vec![0]), batch.clone(), batch];
        let frames = shortened(&messages);
        assert!(frames[2].len() < 20 + len as usize / 10, "{} of {len} bytes", frames[2].len());
        assert_eq!(read_in_pieces(&frames.concat(), &[1]), read_in_pieces(&frames.concat(), &[]));
        assert_eq!(read(&frames.concat()), (messages, None));
    }
}

/// Encodes messages as on a connection to another region. Each group is written at once.
fn bundled(groups: &[Vec<Message>], has_tls: bool) -> Vec<Vec<u8>> {
    let mut writer = FrameWriter::default();
    (writer.bundles, writer.shortens) = (true, !has_tls);
    let write = |group: &Vec<Message>| {
        let frames = group.iter().map(|(kind, payload)| EncodedFrame::new(*kind, payload.clone()));
        encode(&mut writer, &Vec::from_iter(frames))
    };
    groups.iter().map(write).collect()
}

proptest! {
    #[test]
    fn bundles_are_read_as_their_frames(
        groups in vec(vec((1u8..7, prop_oneof![8 => vec(0u8..2, 0..600), 8 => vec(any::<u8>(), 0..300), 1 => Just(vec![7; 5_000])]), 0..12), 0..30),
        has_tls: bool,
        pieces in vec(any::<u8>(), 1..4),
    ) {
        let bytes = bundled(&groups, has_tls).concat();
        prop_assert_eq!(read_in_pieces(&bytes, &pieces), read_in_pieces(&bytes, &[]));
        prop_assert_eq!(read(&bytes), (groups.concat(), None));
    }

    #[test]
    fn a_forged_bundle_gives_no_more_than_a_bundle_can_hold(
        change in any::<(Index, u8)>(),
        len in any::<Index>(),
    ) {
        let group = Vec::from_iter((0..9).map(|at| (2, vec![at; 40])));
        let mut payload = bundled(&[group], true).concat().split_off(HEADER_BYTES);
        *change.0.get_mut(&mut payload) = change.1;
        payload.truncate(len.index(2 * payload.len()));
        let (messages, error) = read(&EncodedFrame::new(KIND_BUNDLE, payload).encode(0));
        prop_assert!(messages.len() <= 256);
        prop_assert_eq!(error, messages.is_empty().then_some(FrameError::Damaged));
    }
}

#[test]
fn many_frames_take_several_bundles() {
    let small = Vec::from_iter((0..1_000u32).map(|at| (4, at.to_le_bytes().to_vec())));
    let large = Vec::from_iter((0..40).map(|at| (4, vec![at; 4_096])));
    let groups = [small, large];
    assert_eq!(read(&bundled(&groups, false).concat()), (groups.concat(), None));
}

/// Someone who can write, and sees the lengths of encrypted bundles, must not learn other values.
#[test]
fn with_tls_the_length_of_a_bundle_does_not_depend_on_what_clients_write() {
    let message = |kind, text: &str| (kind, [&[3; 5], text.as_bytes()].concat());
    let len = |kind, guess, has_tls| {
        let secret = message(kind, "session:4f9c2a7e5b1d8c3f");
        let groups = [vec![secret.clone(), secret.clone()], vec![secret, message(kind, guess)]];
        bundled(&groups, has_tls)[1].len()
    };
    let (right, wrong) = ("session:4f9c2a7e5b1d8c3f", "session:0123456789abcdeg");
    for kind in 1..=5 {
        assert_eq!(len(kind, right, true), len(kind, wrong, true), "kind {kind}");
        assert!(len(kind, right, false) < len(kind, wrong, false), "kind {kind}");
    }
}
