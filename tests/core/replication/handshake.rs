//! The handshake between peers: a peer that knows the secret is admitted, and any other learns
//! nothing.

use headcount_base::NodeId;
use headcount_replication::handshake::{
    Challenged, Greeted, HANDSHAKE_LIMIT_BYTES, HandshakeClient, HandshakeError, HandshakeServer,
    Nonce, Proven, Rejected,
};
use headcount_replication::{EncodedFrame, FrameReader, Greeting, PeerFrame, PeerRefusal, Resume};
use proptest::{collection::vec, prelude::*, sample::Index};

const DIALLER: Nonce = [1; 32];
const ACCEPTOR: Nonce = [2; 32];

const HELLO: u8 = 0xF0;
const CHALLENGE: u8 = 0xF1;
const WELCOME: u8 = 0xF3;

fn greeting(node: u32) -> Greeting {
    let address = format!("node-{node}.example:7000");
    Greeting {
        node: NodeId::new(node),
        epoch: 5,
        incarnation: 1 << 40,
        address,
        clients: headcount_replication::ClientAddress::default(),
        connection_number: 3,
        databases: 16,
        met: Vec::new(),
        boot_id: headcount_replication::BootId::default(),
        kept: 0,
        epochs: Vec::new(),
        is_outdated: false,
        lineage: Some(Default::default()),
    }
}

/// Returns the frame as it arrives.
fn sent(frame: &EncodedFrame) -> PeerFrame {
    let mut reader = FrameReader::new(HANDSHAKE_LIMIT_BYTES);
    reader.push(&frame.encode(0));
    reader.next_frame().expect("a good frame").expect("a whole one")
}

fn dialler(secret: &str) -> HandshakeClient {
    HandshakeClient::new(secret.as_bytes(), DIALLER, greeting(1))
}

fn acceptor(secret: &str) -> HandshakeServer {
    HandshakeServer::new(secret.as_bytes(), ACCEPTOR)
}

/// Runs the handshake up to the point at which the acceptor has the dialler's proof.
fn proof(dialler_secret: &str, acceptor_secret: &str) -> (Challenged, Greeted, PeerFrame) {
    let dialler = dialler(dialler_secret);
    let hello = sent(&dialler.hello());
    let (greeted, challenge) = acceptor(acceptor_secret).greeted(&hello).expect("a good hello");
    let (challenged, proof) = dialler.challenged(&sent(&challenge)).expect("a good challenge");
    (challenged, greeted, sent(&proof))
}

fn proven() -> (Challenged, Proven) {
    let (challenged, greeted, proof) = proof("secret", "secret");
    (challenged, greeted.proven(&proof).expect("a good proof"))
}

fn welcome(proven: &Proven) -> PeerFrame {
    sent(&proven.welcome(greeting(2), Resume { delivered: 77 }))
}

/// Returns a received frame with an altered payload.
fn altered(frame: &PeerFrame, alter: impl FnOnce(&mut Vec<u8>)) -> PeerFrame {
    let mut payload = frame.payload.to_vec();
    alter(&mut payload);
    PeerFrame::new(frame.kind, payload)
}

fn error_of<T>(result: Result<T, Rejected>) -> (HandshakeError, Option<PeerFrame>) {
    let Rejected { error, reply } = result.err().expect("must be rejected");
    (error, reply.map(|reply| sent(&reply)))
}

#[test]
fn peers_with_one_secret_learn_who_the_other_is() {
    for secret in ["", "secret", &"a long one ".repeat(100)] {
        let (challenged, greeted, proof) = proof(secret, secret);
        let proven = greeted.proven(&proof).expect("a good proof");
        assert_eq!(proven.peer(), &greeting(1));
        let answer = challenged.answered(&welcome(&proven)).expect("a good welcome");
        assert_eq!(answer, (greeting(2), Resume { delivered: 77 }));
    }
}

#[test]
fn a_refusal_arrives_with_its_reason() {
    let refusals = [PeerRefusal::Myself, PeerRefusal::SameId, PeerRefusal::Verdict(Box::default())];
    for refusal in refusals {
        let (challenged, proven) = proven();
        let error = challenged.answered(&sent(&proven.refusal(&refusal))).expect_err("refused");
        assert_eq!(error, HandshakeError::Refused(refusal));
    }
}

#[test]
fn a_wrong_secret_is_told_to_both_sides() {
    for (one, other) in [("secret", "Secret"), ("secret", ""), ("", "secret"), ("a", "a\0")] {
        let (challenged, greeted, proof) = proof(one, other);
        let (error, reply) = error_of(greeted.proven(&proof));
        assert_eq!(error, HandshakeError::Secret);
        let error = challenged.answered(&reply.expect("a refusal")).expect_err("refused");
        assert_eq!(error, HandshakeError::Secret);
    }
}

#[test]
fn an_acceptor_without_the_secret_is_not_believed() {
    // This acceptor admits everybody and claims to be node 2.
    let (challenged, _, _) = proof("secret", "none");
    let (_, greeted, proof) = proof("none", "none");
    let proven = greeted.proven(&proof).expect("its own secret");
    let error = challenged.answered(&welcome(&proven)).expect_err("not proven");
    assert_eq!(error, HandshakeError::Secret);
    // Its refusal is not believed either, unless the reason is one that needs no proof.
    let (challenged, _, _) = self::proof("secret", "none");
    let removed = PeerRefusal::Verdict(Box::default());
    let error = challenged.answered(&sent(&proven.refusal(&removed))).expect_err("refused");
    assert_eq!(error, HandshakeError::Secret);
}

#[test]
fn nothing_about_a_node_is_told_before_its_peer_has_proven_the_secret() {
    let dialler = dialler("secret");
    let (_, challenge) = acceptor("secret").greeted(&sent(&dialler.hello())).expect("a hello");
    for frame in [dialler.hello(), challenge] {
        assert_eq!(frame.len(), 1 + 32, "a version and a nonce");
    }
}

/// An HMAC in the refusal would let anybody who connects test guesses of the secret offline.
#[test]
fn a_refusal_does_not_depend_on_the_secret_that_was_not_proven() {
    let refusal = |secret| {
        let (_, greeted, proof) = proof("guess", secret);
        error_of(greeted.proven(&proof)).1.expect("a refusal").payload
    };
    assert_eq!(refusal("secret"), refusal("another one"));
    assert_eq!(refusal("secret").len(), 32 + 1, "as long as a proof and a word");
}

#[test]
fn a_recorded_proof_is_of_no_use_on_another_connection() {
    let (_, _, recorded) = proof("secret", "secret");
    let hello = sent(&dialler("secret").hello());
    let later = HandshakeServer::new(b"secret", [3; 32]);
    let (greeted, _) = later.greeted(&hello).expect("a good hello");
    assert_eq!(error_of(greeted.proven(&recorded)).0, HandshakeError::Secret);
}

#[test]
fn a_recorded_welcome_is_of_no_use_on_another_connection() {
    let (_, proven) = proven();
    let recorded = welcome(&proven);
    let later = HandshakeClient::new(b"secret", [3; 32], greeting(1));
    let (_, challenge) = acceptor("secret").greeted(&sent(&later.hello())).expect("a hello");
    let (challenged, _) = later.challenged(&sent(&challenge)).expect("a challenge");
    assert_eq!(challenged.answered(&recorded), Err(HandshakeError::Secret));
}

#[test]
fn a_proof_cannot_be_reflected() {
    // An attacker without the secret dials a node, lets the node dial back, and sends it its own
    // messages. The nonces are the same in both directions.
    let (_, _, proof) = proof("secret", "secret");
    for kind in [WELCOME, proof.kind] {
        let reflected = PeerFrame::new(kind, proof.payload.clone());
        let (again, _, _) = self::proof("secret", "secret");
        assert!(again.answered(&reflected).is_err(), "{kind:#x}");
    }
    let (_, proven) = proven();
    let welcome = welcome(&proven);
    let reflected = PeerFrame::new(proof.kind, welcome.payload.clone());
    let (_, greeted, _) = self::proof("secret", "secret");
    assert_eq!(error_of(greeted.proven(&reflected)).0, HandshakeError::Secret);
}

#[test]
fn a_peer_of_another_version_is_told_so() {
    let newer = |kind| PeerFrame::new(kind, vec![3, b'?']);
    let (error, reply) = error_of(acceptor("secret").greeted(&newer(HELLO)));
    assert_eq!(error, HandshakeError::Version { version: 3 });
    assert_eq!(reply.map(|reply| (reply.kind, reply.payload[0])), Some((CHALLENGE, 2)));
    let error = dialler("secret").challenged(&newer(CHALLENGE)).err();
    assert_eq!(error, Some(HandshakeError::Version { version: 3 }));
}

#[test]
fn a_message_out_of_place_is_refused() {
    let hello = sent(&dialler("secret").hello());
    let (_, _, proof) = proof("secret", "secret");
    assert_eq!(dialler("secret").challenged(&hello).err(), Some(HandshakeError::Malformed));
    assert_eq!(error_of(acceptor("secret").greeted(&proof)).0, HandshakeError::Malformed);
    let (challenged, greeted, proof) = self::proof("secret", "secret");
    assert_eq!(error_of(greeted.proven(&hello)), (HandshakeError::Malformed, None));
    assert_eq!(challenged.answered(&proof), Err(HandshakeError::Malformed));
}

#[test]
fn the_longest_address_fits() {
    let address = format!("{}:65535", "a".repeat(255));
    let longest = Greeting { address, ..greeting(u32::MAX) };
    let dialler = HandshakeClient::new(b"secret", DIALLER, longest.clone());
    let (greeted, challenge) = acceptor("secret").greeted(&sent(&dialler.hello())).expect("hello");
    let (challenged, proof) = dialler.challenged(&sent(&challenge)).expect("a challenge");
    let proven = greeted.proven(&sent(&proof)).expect("a proof");
    let welcome = sent(&proven.welcome(longest.clone(), Resume { delivered: u64::MAX }));
    assert_eq!(challenged.answered(&welcome), Ok((longest, Resume { delivered: u64::MAX })));
}

proptest! {
    #[test]
    fn cut_and_damaged_messages_are_refused(
        at in any::<Index>(),
        bit in 0u32..8,
        cut in any::<bool>(),
    ) {
        let alter = |payload: &mut Vec<u8>| {
            let at = at.index(payload.len());
            if cut { payload.truncate(at) } else { payload[at] ^= 1 << bit }
        };
        let (challenged, greeted, proof) = proof("secret", "secret");
        prop_assert!(greeted.proven(&altered(&proof, alter)).is_err());
        let (_, proven) = proven();
        prop_assert!(challenged.answered(&altered(&welcome(&proven), alter)).is_err());
        // A nonce may have any value, but a proof for another nonce must fail.
        let hello = altered(&sent(&dialler("secret").hello()), alter);
        if let Ok((greeted, _)) = acceptor("secret").greeted(&hello) {
            prop_assert!(greeted.proven(&proof).is_err());
        }
    }

    #[test]
    fn any_message_is_read_or_refused(kind in 0xF0u8..0xF6, payload in vec(any::<u8>(), 0..80)) {
        let frame = PeerFrame::new(kind, payload);
        prop_assert!(acceptor("secret").greeted(&frame).is_err() || kind == HELLO);
        prop_assert!(dialler("secret").challenged(&frame).is_err() || kind == CHALLENGE);
        let (challenged, greeted, _) = proof("secret", "secret");
        prop_assert!(greeted.proven(&frame).is_err());
        prop_assert!(challenged.answered(&frame).is_err());
    }
}
