//! Pins the bytes of every kind of packet. Released nodes send and read them, so they never change.

use crate::groups::SlotMap;
use crate::wire::message::{ControlMessage, KIND_CONTROL, TrailingField};
use crate::wire::*;
use headcount_base::{Replica, Stamp};

const WRITER: Replica = Replica { node: 7, epoch: 2 };

/// A notice as 7d72417 sends it.
const SHORT_NOTICE: &str = "ffffffffff 01ac02 0168 eb31";
/// A health report as 4b6f60f8 sends it.
const SHORT_REPORT: &str = "fffffffffe 01 02 03 04 01 01 0174 05";

/// Decodes hexadecimal digits, between which spaces separate the fields.
fn bytes(hex: &str) -> Vec<u8> {
    let digits = hex.replace(' ', "");
    let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).expect("two digits");
    (0..digits.len()).step_by(2).map(byte).collect()
}

/// Checks that a frame has exactly this packet, and returns the packet.
#[track_caller]
fn sent(frame: &EncodedFrame, hex: &str) -> Vec<u8> {
    let packet = bytes(hex);
    assert_eq!(frame.kind(), 1);
    assert_eq!(frame.payload()[..], [&[3, packet.len() as u8], &packet[..]].concat(), "{hex}");
    packet
}

fn vector(seq: u64) -> VersionVector {
    VersionVector::from([(WRITER, seq)])
}

fn notice(service: Service, tls_port: u16) -> Notice {
    Notice { service, clients: ClientAddress { host: "h".into(), port: 6379, tls_port } }
}

fn notices() -> [(Notice, &'static str); 3] {
    [
        (notice(Service::Loading, 0), "ffffffffff 00 0168 eb31 00 07 01 01 01"),
        (notice(Service::Since(300), 6390), "ffffffffff 01ac02 0168 eb31 f631 07 01 01 01"),
        (notice(Service::Ending, 0), "ffffffffff 02 0168 eb31 00 07 01 01 01"),
    ]
}

fn marks(hops: u8) -> Marks {
    let mut marks = Marks::default();
    marks.may = vector(9);
    marks.add(1, 0);
    marks.add(300, hops);
    marks
}

fn slot_map() -> (SlotMap, &'static str) {
    let mut map = SlotMap::default();
    map.join_group(7, 1, "b");
    map.assign(&(5..=6).collect(), "b", (Stamp(9), WRITER)).expect("a move");
    let hex = "fdfdfdfdfd 01 07 01 0162 02 05 01 00 09 0702 046d61696e 0162 \
        07 00 02 00 0000 046d61696e 046d61696e";
    (map, hex)
}

fn standings() -> [((Standing, VersionVector), &'static str); 2] {
    let consent = Some(Consent { bid: 5, connected: vec![6, 8] });
    let standing = Standing { bid: Some(4), last_served: 3, consent };
    [
        (Default::default(), "fbfbfbfbfb 00 00 00 00"),
        ((standing, vector(9)), "fbfbfbfbfb 0104 03 01 05 020608 01070209"),
    ]
}

fn recorder_messages() -> [(RecorderMessage, &'static str); 7] {
    let (holds, may) = (vector(8), vector(9));
    let answer =
        RoundAnswer { round: 4, is_yes: true, is_restoring: false, wall_ms: 5, holds, may };
    let feeds = vec![FeedEntries { db: 2, name: b"f".into(), bodies: vec![b"e".into()] }];
    [
        (RecorderMessage::Fitness(Fitness::Fit), "f9f9f9f9f9 00 00"),
        (RecorderMessage::Fitness(Fitness::WasAhead), "f9f9f9f9f9 00 01"),
        (RecorderMessage::Fitness(Fitness::Unfit), "f9f9f9f9f9 00 02"),
        (RecorderMessage::Question(300), "f9f9f9f9f9 01 ac02"),
        (RecorderMessage::Answer(answer), "f9f9f9f9f9 02 04 01 00 05 01070208 01070209"),
        (
            RecorderMessage::Parcel(Parcel { number: 6, feeds }),
            "f9f9f9f9f9 03 06 01 02 0166 010165",
        ),
        (RecorderMessage::Receipt(6), "f9f9f9f9f9 04 06"),
    ]
}

fn short_report() -> HealthReport {
    HealthReport {
        commands_per_second: 1,
        memory_bytes: 2,
        memory_max_bytes: 3,
        clients: 4,
        problem: Some(WorstProblem { is_critical: true, title: "t".into(), since_ms: 5 }),
        ..HealthReport::default()
    }
}

fn health_report() -> (HealthReport, &'static str) {
    let [kind, effect, advice, command, docs] = ["k", "e", "a", "c", "d"].map(String::from);
    let moving = vec![MovingKeys { from: "a".into(), to: "b".into(), keys: 8 }];
    let details = Some(NodeStatistics {
        version: "v".into(),
        keys: KeyCounts { held: 6, owned: 7, moving },
        keys_pulled: 9,
        last_backup_s: 10,
        lags_ms: [(11, 12)].into(),
        remedy: Some(Remedy { kind, effect, advice, command: Some(command), docs }),
    });
    let named = [(b"u".into(), UserDigest { permissions: 13, passwords: 14 })].into();
    let settings = Some(SharedSettings {
        primary_prefixes: vec![b"p".into()],
        single_server_view: true,
        users: Some(UserDigests { named, others: UserDigest { permissions: 15, passwords: 16 } }),
        recording: TrailingField([("r".into(), "s".into())].into()),
    });
    let hex = "fffffffffe 01 02 03 04 01 01 0174 05 \
        01 0176 06 07 01 0161 0162 08 09 0a 010b0c 01 016b 0165 0161 010163 0164 \
        01 010170 01 01 01 0175 0d0e 0f10 01 0172 0173 01";
    (HealthReport { details, settings, is_recorder: true, ..short_report() }, hex)
}

fn view_packet() -> (ViewPacket<'static>, &'static str) {
    let packet =
        ViewPacket { from: 1, to: 2, sequence: 3, acknowledged: 4, messages: b"m", posts: b"p" };
    (packet, "fafafafafa 01 02 03 04 016d 0170")
}

#[test]
fn the_messages_in_a_view_packet_keep_their_bytes() {
    let (client, recipient, names) = (5, 6, || vec![&b"n"[..]]);
    let tracker = ViewMessage::Tracker { client, redirect: 6, no_loop: true, prefixes: names() };
    for (message, hex) in [
        (ViewMessage::Identity { id_base: 2, group: "g", since_ms: Some(3) }, "06 00 02 0167 0103"),
        (ViewMessage::Subscribers { space: 2, name: b"n", count: 3 }, "05 01 02 016e 03"),
        (ViewMessage::EventSetting { stamp_ms: 3, classes: 4 }, "03 02 03 04"),
        (ViewMessage::Script(b"s"), "03 03 0173"),
        (ViewMessage::FlushScripts, "01 04"),
        (tracker, "07 05 05 06 01 01016e"),
        (ViewMessage::TrackerEnded { client }, "02 06 05"),
        (ViewMessage::ReadsFrom { prefixes: names() }, "04 07 01016e"),
        (ViewMessage::Invalidate { client, recipient, keys: Some(names()) }, "07 08 0506 0101016e"),
        (ViewMessage::RedirectBroken { client, recipient }, "03 09 05 06"),
    ] {
        let mut written = Vec::new();
        message.write(&mut written);
        assert_eq!(written, bytes(hex));
        assert_eq!(ViewMessage::read_all(&written).collect::<Vec<_>>(), [message]);
    }
}

#[test]
fn every_packet_keeps_its_bytes() {
    for (notice, hex) in notices() {
        assert_eq!(Notice::read(&sent(&notice.to_frame(), hex)), Some(notice));
    }
    for (frame, hex) in [
        (marks(0).into_frame(4), "fefefefefe 04 0201ac02 01070209"),
        (marks(3).into_frame(4), "fefefefefe 04 0201ac02 01070209 020003"),
    ] {
        assert!(Marks::read(&sent(&frame.expect("marks"), hex)).is_some_and(|it| it.are_of(4)));
    }
    let frame = marks(3).into_answer_frame().expect("marks");
    let packet = sent(&frame, "fefefefefe 00 0201ac02 01070209 020003");
    assert_eq!(Marks::read(&packet), Some(marks(3)));
    let (map, hex) = slot_map();
    assert_eq!(SlotMap::of_packet(&sent(&map.to_frame(), hex)), Some(map));
    assert!(ack_request::is_in(&sent(&ack_request::frame(), "fcfcfcfcfc")));
    for ((standing, may), hex) in standings() {
        assert_eq!(Standing::read(&sent(&standing.to_frame(&may), hex)), Some((standing, may)));
    }
    for (message, hex) in recorder_messages() {
        assert_eq!(RecorderMessage::read(&sent(&message.to_frame(), hex)), Some(message));
    }
    let (report, hex) = health_report();
    assert_eq!(HealthReport::read(&sent(&report.to_frame(), hex)), Some(report));
    let frame = claims::frame(&[1, 0x302]).expect("claims");
    let packet = sent(&frame, "ffffffffc1 0100000000000000 0203000000000000");
    assert_eq!(claims::read(&packet), Some(vec![1, 0x302]));
    let (view, hex) = view_packet();
    let payload = ControlMessage::Gossip(sent(&view.to_frame(), hex)).to_frame().payload().clone();
    assert_eq!(ViewPacket::read(&PeerFrame { kind: KIND_CONTROL, payload }), Some(view));
}

#[test]
fn the_shorter_packets_of_earlier_releases_are_read() {
    for (rest, tls_port, types, flag) in
        [("", 0, 5, false), ("f631 07", 6390, 7, false), ("f631 07 01 01 01", 6390, 7, true)]
    {
        let packet = bytes(&format!("{SHORT_NOTICE} {rest}"));
        assert_eq!(Notice::read(&packet), Some(notice(Service::Since(300), tls_port)));
        assert_eq!(Notice::types(&packet), types);
        let flags = [Notice::requests_acks, Notice::is_quiet, Notice::consents];
        assert_eq!(flags.map(|read| read(&packet)), [flag; 3]);
    }
    assert_eq!(HealthReport::read(&bytes(SHORT_REPORT)), Some(short_report()));
}
