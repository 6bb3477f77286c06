//! Pins the bytes of every kind of packet. Released nodes send and read them, so they only grow.

use super::{PREFIXES, split_prefix};
use crate::slot_map::SlotMap;
use crate::wire::Place;
use crate::wire::message::TrailingField;
use crate::wire::*;
use headcount_base::{NodeId, Replica, Stamp, UnixMs};
use proptest::prelude::*;

const WRITER: Replica = Replica { node: 7, epoch: 2 };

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
    Notice {
        service,
        clients: ClientAddress { host: "h".into(), port: 6379, tls_port },
        candidacy: Some(Candidacy::default()),
        ..Notice::default()
    }
}

fn notices() -> [(Notice, &'static str); 5] {
    let place = Place { region: "r".into(), zone: "z".into() };
    let without_quorum = crate::wire::WithoutQuorum { is_current: true, served: 3 };
    let candidacy = Some(Candidacy { without_quorum, ..Candidacy::default() });
    [
        (
            Notice { candidacy, ..notice(Service::Loading, 0) },
            "ffffffffff 00 0168 eb31 00 07 01010001010101010101010101010101 02 000000 00 00 00 00 00 00 00 01 03",
        ),
        (
            Notice { place, fetches_from_afar: true, ..notice(Service::Loading, 0) },
            "ffffffffff 00 0168 eb31 00 07 01010001010101010101010101010101 02 000000 00 00 00 00 0172 017a 01",
        ),
        (
            notice(Service::Loading, 0),
            "ffffffffff 00 0168 eb31 00 07 01010001010101010101010101010101 02 000000 00 00 00 00",
        ),
        (
            notice(Service::Since(300), 6390),
            "ffffffffff 01ac02 0168 eb31 f631 07 01010001010101010101010101010101 02 000000 00 00 00 00",
        ),
        (
            notice(Service::Ending, 0),
            "ffffffffff 02 0168 eb31 00 07 01010001010101010101010101010101 02 000000 00 00 00 00",
        ),
    ]
}

fn ties(hops: u8) -> Ties {
    let mut ties = Ties::default();
    ties.may = vector(9);
    ties.add(1, 0);
    ties.add(300, hops);
    ties
}

fn slot_map() -> (SlotMap, &'static str) {
    let mut map = SlotMap::default();
    map.join_group(NodeId::new(7), 1, "b");
    map.assign(&(5..=6).collect(), "b", (Stamp(9), WRITER)).expect("a move");
    let hex = "fdfdfdfdfd 01 07 01 0162 02 05 01 00 09 0702 046d61696e 0162 \
        07 00 02 00 0000 046d61696e 046d61696e";
    (map, hex)
}

fn recorder_messages() -> [(RecorderMessage, &'static str); 10] {
    let (holds, may) = (vector(8), vector(9));
    let answer = PollAnswer {
        poll: 4,
        is_yes: true,
        is_restoring: false,
        wall_ms: UnixMs::new(5),
        holds,
        may,
    };
    let feeds = vec![FeedEntries { db: 2, name: b"f".into(), bodies: vec![b"e".into()] }];
    let from = FeedCursor { db: 2, ms: 3, seq: 4 };
    let query = FeedQuery { audit: 6, feed: b"f".into(), from };
    let (bodies, next) = (vec![b"e".into()], Some(from));
    let page = FeedPage { query: query.clone(), bodies, trimmed_ms: UnixMs::new(5), next };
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
        (RecorderMessage::Restored(UnixMs::new(300)), "f9f9f9f9f9 05 ac02"),
        (RecorderMessage::FeedQuery(query), "f9f9f9f9f9 06 06 0166 020304"),
        (RecorderMessage::FeedPage(page), "f9f9f9f9f9 07 06 0166 020304 010165 05 01020304"),
    ]
}

fn short_report() -> HealthReport {
    HealthReport {
        commands_per_second: 1,
        memory_bytes: 2,
        memory_max_bytes: 3,
        clients: 4,
        problem: Some(WorstProblem {
            is_critical: true,
            title: "t".into(),
            since_ms: UnixMs::new(5),
        }),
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
        lags_ms: [(NodeId::new(11), 12)].into(),
        remedy: Some(Remedy { kind, effect, advice, command: Some(command), docs }),
    });
    let named = [(b"u".into(), UserDigest { permissions: 13, passwords: 14 })].into();
    let settings = Some(SharedSettings {
        primary_prefixes: vec![b"p".into()],
        single_server_view: true,
        users: Some(UserDigests { named, others: UserDigest { permissions: 15, passwords: 16 } }),
        recording: [("r".into(), "s".into())].into(),
    });
    let hex = "fffffffffe 01 02 03 04 01 01 0174 05 \
        01 0176 06 07 01 0161 0162 08 09 0a 010b0c 01 016b 0165 0161 010163 0164 \
        01 010170 01 01 01 0175 0d0e 0f10 01 0172 0173 01 0111 01 12 0113";
    let (data_age_ms, catch_up) =
        (Some(17), Some(crate::wire::CatchUp { percent: 18, left_s: Some(19) }));
    (
        HealthReport {
            details,
            settings,
            is_recorder: true,
            data_age_ms,
            catch_up,
            ..short_report()
        },
        hex,
    )
}

fn single_server_packet() -> (SingleServerPacket<'static>, &'static str) {
    let packet = SingleServerPacket {
        from: 1,
        to: 2,
        sequence: 3,
        acknowledged: 4,
        messages: b"m",
        posts: b"p",
    };
    (packet, "fafafafafa 01 02 03 04 016d 0170")
}

#[test]
fn the_messages_in_a_single_server_packet_keep_their_bytes() {
    let (client, recipient, names) = (5, 6, || vec![&b"n"[..]]);
    let tracker =
        SingleServerMessage::Tracker { client, redirect: 6, no_loop: true, prefixes: names() };
    for (message, hex) in [
        (
            SingleServerMessage::Identity {
                id_base: 2,
                group: "g",
                since_ms: Some(UnixMs::new(3)),
            },
            "06 00 02 0167 0103",
        ),
        (SingleServerMessage::Subscribers { space: 2, name: b"n", count: 3 }, "05 01 02 016e 03"),
        (SingleServerMessage::EventSetting { stamp_ms: UnixMs::new(3), classes: 4 }, "03 02 03 04"),
        (SingleServerMessage::Script(b"s"), "03 03 0173"),
        (SingleServerMessage::FlushScripts, "01 04"),
        (tracker, "07 05 05 06 01 01016e"),
        (SingleServerMessage::TrackerEnded { client }, "02 06 05"),
        (SingleServerMessage::ReadsFrom { prefixes: names() }, "04 07 01016e"),
        (
            SingleServerMessage::Invalidate { client, recipient, keys: Some(names()) },
            "07 08 0506 0101016e",
        ),
        (SingleServerMessage::RedirectBroken { client, recipient }, "03 09 05 06"),
        (
            SingleServerMessage::Missed { channels: names(), has_events: true, has_all: false },
            "06 0a 01016e 01 00",
        ),
    ] {
        let mut written = Vec::new();
        message.write(&mut written);
        assert_eq!(written, bytes(hex));
        assert_eq!(SingleServerMessage::read_all(&written).collect::<Vec<_>>(), [message]);
    }
}

fn candidacy() -> Option<Candidacy> {
    let merit = Merit { condition: Condition::Stale, appointment: 3, priority: 4 };
    let choice = Some(Choice {
        node: NodeId::new(7),
        claim: Claim::None,
        merit,
        seniority: 5,
        contact: Contact::Silent,
    });
    Some(Candidacy {
        merit,
        choice,
        tenure: Some(6),
        takeovers: Some(9),
        served_ms: 8,
        ..Default::default()
    })
}

fn of_the_primary() -> [(Packet<'static>, &'static str); 9] {
    let voters = VoterRecord {
        promised: 3,
        ballot: 2,
        step: 1,
        sets: vec![vec![NodeId::new(7)]],
        ..VoterRecord::default()
    };
    let vote = Vote {
        tenure: 6,
        id: 5,
        may: vector(9),
        ceiling_ms: UnixMs::new(4),
        voters: voters.clone(),
    };
    let probe = Probe {
        vote: 5,
        drain: 1,
        seq: 2,
        ceiling_ms: UnixMs::new(3),
        needs: vector(9),
        voters: Some(voters),
        counts: true,
        lease_end_ms: TrailingField(8),
    };
    let request = TrailingField(LeaseRequest { sent_ms: 6, seq: 7 });
    [
        (
            Packet::Notice(Notice { candidacy: candidacy(), ..notice(Service::Loading, 0) }),
            "ffffffffff 00 0168 eb31 00 07 01010001010101010101010101010101 02 020304 0107020203040501 0106 0109 08",
        ),
        (
            Packet::Quorum(QuorumMessage::Vote(vote.into())),
            "f8f8f8f8f8 00 06 05 01070209 04 03020101010700",
        ),
        (
            Packet::Quorum(QuorumMessage::Probe(probe.into())),
            "f8f8f8f8f8 01 05 01 02 03 01070209 0103020101010700 01 08",
        ),
        (
            Packet::Quorum(QuorumMessage::Confirm { vote: 5, drain: 1, request }),
            "f8f8f8f8f8 02 05 01 0607",
        ),
        (
            Packet::Quorum(QuorumMessage::Release {
                slot_map: 5,
                ceiling_ms: UnixMs::new(1),
                batches: Some(ReleasedBatches { copied_in: 7, seq: 2 }),
            }),
            "f8f8f8f8f8 03 05 01 01 07 02",
        ),
        (Packet::Quorum(QuorumMessage::Stopping { vote: 5 }), "f8f8f8f8f8 04 05"),
        (Packet::Quorum(QuorumMessage::MayStop { vote: 5 }), "f8f8f8f8f8 05 05"),
        (Packet::Appointment(()), "f7f7f7f7f7"),
        (Packet::Unheard(()), "f5f5f5f5f5"),
    ]
}

/// Returns packets of all kinds, each with its bytes.
fn pinned() -> Vec<(Packet<'static>, &'static str)> {
    let mut needing = ties(3);
    needing.needs = vector(8);
    let mut all = vec![
        (Packet::Ties(needing), "fefefefefe 00 0201ac02 01070209 020003 01070208"),
        (Packet::Ties(ties(3)), "fefefefefe 00 0201ac02 01070209 020003"),
        (Packet::AckRequest(()), "fcfcfcfcfc"),
        (Packet::DiskRequest(()), "f4f4f4f4f4"),
        (Packet::Claims(vec![1, 0x302]), "ffffffffc1 0100000000000000 0203000000000000"),
    ];
    let answer = SyncedAnswer { call: 4, view: 5, are_moves_over: true, may: vector(9) };
    all.push((Packet::Synced(SyncedMessage::Question(4)), "f6f6f6f6f6 00 04"));
    all.push((Packet::Synced(SyncedMessage::Answer(answer)), "f6f6f6f6f6 01 04 05 01 01070209"));
    let id = NamesId { fence: 4, slots: 5 };
    let page = NamesPage { id, first: 6, lists: vec![vec![7, 300]] };
    all.push((Packet::OldNames(NamesMessage::Question(id, 6)), "f3f3f3f3f3 00 04 05 06"));
    all.push((Packet::OldNames(NamesMessage::Answer(page)), "f3f3f3f3f3 01 04 05 06 01 0207ac02"));
    all.extend(of_the_primary());
    all.extend(notices().map(|(it, hex)| (Packet::Notice(it), hex)));
    all.extend([slot_map()].map(|(it, hex)| (Packet::SlotMap(it), hex)));
    all.extend([single_server_packet()].map(|(it, hex)| (Packet::SingleServer(it), hex)));
    all.extend(recorder_messages().map(|(it, hex)| (Packet::Recorder(it), hex)));
    all.extend([health_report()].map(|(it, hex)| (Packet::HealthReport(it.into()), hex)));
    all
}

#[test]
fn every_packet_keeps_its_bytes() {
    for (packet, hex) in pinned() {
        let bytes = sent(&packet.to_frame(), hex);
        assert_eq!(Packet::read(&bytes), packet);
        assert_eq!(Packet::read(&[&bytes[..], b"more"].concat()), packet, "later fields");
    }
    for (frame, hex) in [
        (ties(0).into_frame(4), "fefefefefe 04 0201ac02 01070209"),
        (ties(3).into_frame(4), "fefefefefe 04 0201ac02 01070209 020003"),
    ] {
        let bytes = sent(&frame.expect("ties"), hex);
        assert!(matches!(Packet::read(&bytes), Packet::Ties(it) if it.are_of(4)));
    }
    sent(&ties(3).into_answer_frame().expect("ties"), "fefefefefe 00 0201ac02 01070209 020003");
}

#[test]
fn every_prefix_is_unique_pinned_and_documented() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/design/messages.md");
    let page = std::fs::read_to_string(path).expect("the page on messages");
    for (kind, prefix) in PREFIXES {
        assert_eq!(split_prefix(prefix).map(|(kind, _)| kind), Some(*kind), "the prefix is taken");
        let node_id = postcard::from_bytes::<u32>(prefix);
        let bad_varint = postcard::DeserializerError::Decode(postcard::DecodeError::BadVarint);
        assert_eq!(node_id, Err(bad_varint), "{kind:?}");
        assert!(pinned().iter().any(|(_, hex)| bytes(hex).starts_with(prefix)), "pin {kind:?}");
        let row = format!("| `{kind:?}` | `{}` |", prefix.map(|it| format!("{it:02x}")).concat());
        assert!(page.contains(&row), "docs/design/messages.md lacks {row}");
    }
    let row = format!("\n| {} | 0.", ProtocolVersion::CURRENT.0);
    assert!(page.contains(&row), "docs/design/messages.md lacks the protocol version");
}

#[test]
fn only_the_notices_of_0_5_0_and_later_are_read() {
    let version =
        |rest: &str| match Packet::read(&bytes(&format!("ffffffffff 00 0168 eb31 {rest}"))) {
            Packet::Notice(notice) => Some(notice.version),
            _ => None,
        };
    let with_steps = |count| version(&format!("00 07 {} 02 000000 00000000", "01".repeat(count)));
    assert_eq!(with_steps(15), Some(ProtocolVersion::OLDEST));
    assert_eq!(with_steps(17), Some(ProtocolVersion(17)));
    assert_eq!([14, 300].map(with_steps), [None; 2]);
    // These are the notices of 7d72417, 4b6f60f8 and 795faf89.
    assert_eq!(["", "f631 07", "f631 07 01 01 01"].map(version), [None; 3]);
}

#[test]
fn regions_and_relays_follow_the_rest_of_a_health_report() {
    let (report, hex) = health_report();
    let link =
        crate::wire::RegionStatistics { round_trip_ms: Some(20), lag_ms: 21, bytes_per_second: 22 };
    let (regions, relays) =
        ([("r".into(), link)].into(), [(NodeId::new(23), NodeId::new(24))].into());
    let packet = Packet::HealthReport(HealthReport { regions, relays, ..report }.into());
    let pinned = bytes(&format!("{hex} 01 0172 0114 15 16 01 17 18"));
    assert_eq!(packet.to_bytes(), pinned);
    assert_eq!(Packet::read(&pinned), packet);
}

#[test]
fn unknown_and_damaged_packets_are_left_to_the_failure_detector() {
    for hex in ["", "ffffffff", "8080808080 01", "ffffffffff 01", "fdfdfdfdfd", "f9f9f9f9f9 7f"] {
        assert_eq!(Packet::read(&bytes(hex)), Packet::Detector(&bytes(hex)));
    }
}

#[test]
fn only_single_server_packets_bypass_the_engine() {
    for (packet, _) in pinned() {
        let frame = PeerFrame::new(1, packet.to_frame().payload().clone());
        let expected = matches!(packet, Packet::SingleServer(_)).then_some(packet);
        assert_eq!(Packet::single_server_in(&frame).map(Packet::SingleServer), expected);
        assert_eq!(Packet::single_server_in(&PeerFrame { kind: 2, ..frame.clone() }), None);
    }
}

proptest! {
    #[test]
    fn what_is_read_from_a_changed_packet_can_be_sent(at: usize, byte: u8, cut in 0..4_usize) {
        for (_, hex) in pinned() {
            let mut changed = bytes(hex);
            let len = changed.len();
            changed[at % len] = byte;
            let written = Packet::read(&changed[..len - cut]).to_bytes();
            prop_assert_eq!(&Packet::read(&written).to_bytes(), &written);
        }
    }
}
