//! The handshake of a peer connection, as state machines without I/O for both sides.
//!
//! | sender | frame | content |
//! |---|---|---|
//! | dialler | Hello | version, nonce |
//! | acceptor | Challenge | version, nonce |
//! | dialler | Proof | the dialler's greeting, authenticated |
//! | acceptor | Welcome | the acceptor's greeting and the batch to resume after, authenticated |
//! | or acceptor | Refusal | the reason, authenticated unless the secrets differ |
//!
//! An acceptor that takes no handshake on a connection sends [`turn_away`] instead of a Challenge.
//!
//! A node that forwards the commands of its clients opens a forwarding *link* instead. A node that
//! is too busy for heartbeats opens a connection for keepalives. One that cannot reach a member
//! asks a third one for a *tunnel*.
//!
//! | sender | frame | content |
//! |---|---|---|
//! | dialler | Link or Busy | the dialler's node id, authenticated |
//! | or dialler | Tunnel | the ids of the dialler, its boot and the target, authenticated |
//! | acceptor | Admitted | nothing, authenticated. What the dialler has asked for follows |
//!
//! A node that reads lineages ends its nonce with the bytes `READS_LINEAGE`. A node sends its
//! lineage, after its greeting, only if the other side's nonce ends that way. 0.5.0 would refuse a
//! lineage, and any additional bytes in a Hello or Challenge.
//!
//! An authenticated message carries an HMAC-SHA-256, keyed by `cluster-secret`, over the frame's
//! kind, both nonces and the message. So a proof cannot be replayed on another connection or by the
//! other side.
//!
//! A proof lets its reader test guesses of the secret offline. One side has to send the first
//! proof, and that is the dialler, because it has chosen the address. The acceptor, which anybody
//! can reach, sends nothing that depends on the secret, and nothing about its node, until the
//! dialler has proven that it knows the secret. An eavesdropper can test guesses too, so the secret
//! has to be long (see [`is_short`]). The handshake does not encrypt the connection, and does not
//! protect it from an attacker who can change the traffic.

mod authenticator;

use super::frame::{EncodedFrame, PeerFrame};
use super::greeting::{Greeting, PeerRefusal, Resume};
use super::lineage::Lineage;
use authenticator::{Authenticator, read_lineage, unproven, with_lineage_suffix};
use headcount_base::NodeId;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// Maximum length of a handshake message, which may name all nodes of the cluster.
pub const HANDSHAKE_LIMIT_BYTES: usize = 64 << 10;

/// Random bytes that each side draws for each connection.
pub type Nonce = [u8; 32];

/// Version of the handshake, which all releases share. The notice has the protocol version.
const VERSION: u32 = 2;
/// Minimum length at which a secret of random letters and digits withstands a brute-force search.
const SECRET_BYTES_MIN: usize = 16;

/// Frame kinds of the handshake, which no later message uses.
mod kind {
    pub(crate) const HELLO: u8 = 0xF0;
    pub(crate) const CHALLENGE: u8 = 0xF1;
    pub(crate) const PROOF: u8 = 0xF2;
    pub(crate) const WELCOME: u8 = 0xF3;
    pub(crate) const REFUSAL: u8 = 0xF4;
    pub(crate) const ADMITTED: u8 = 0xF6;
    pub(crate) const LINK: u8 = 0xF7;
    pub(crate) const BUSY: u8 = 0xF8;
    pub(crate) const TUNNEL: u8 = 0xF9;
}

/// Why a handshake has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandshakeError {
    #[error("an invalid or unexpected handshake message")]
    Malformed,
    #[error("it uses version {version} of the protocol, and this node version {VERSION}")]
    Version { version: u32 },
    #[error("the nodes have different values of cluster-secret")]
    Secret,
    #[error("it refuses this node: {0}")]
    Refused(PeerRefusal),
}

#[derive(Serialize, Deserialize)]
struct Welcome {
    greeting: Greeting,
    resume: Resume,
}

/// What a dialler wants, authenticated by its proof.
pub trait DialPurpose: Serialize {
    /// The kind of the frame with the proof.
    fn kind(&self) -> u8;

    /// What follows in the proof, if the acceptor reads it.
    fn lineage(&self) -> Option<&Lineage> {
        None
    }
}

/// The dialler sends its batch log, as a peer.
impl DialPurpose for Greeting {
    fn kind(&self) -> u8 {
        kind::PROOF
    }

    fn lineage(&self) -> Option<&Lineage> {
        self.lineage.as_ref()
    }
}

/// The dialler forwards the commands of its clients.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Forwarder {
    /// The dialler's node id.
    pub node: NodeId,
    /// Whether the connection has reached its acceptor through a tunnel.
    #[serde(skip)]
    pub is_tunnelled: bool,
}

impl DialPurpose for Forwarder {
    fn kind(&self) -> u8 {
        kind::LINK
    }
}

/// The dialler, which has this node id, sends keepalives.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct BusyNode(pub NodeId);

impl DialPurpose for BusyNode {
    fn kind(&self) -> u8 {
        kind::BUSY
    }
}

/// The dialler wants the acceptor to connect it with another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TunnelRequest {
    /// The dialler's node id, and the nonce of its boot.
    pub origin: NodeId,
    pub boot_nonce: u64,
    pub target: NodeId,
}

impl DialPurpose for TunnelRequest {
    fn kind(&self) -> u8 {
        kind::TUNNEL
    }
}

/// The dialling side before it has received anything.
pub struct HandshakeClient<P = Greeting> {
    secret: Vec<u8>,
    nonce: Nonce,
    purpose: P,
}

/// The dialling side after it has proven that it knows the secret.
pub struct Challenged(Authenticator);

/// The accepting side before it has received anything.
pub struct HandshakeServer {
    secret: Vec<u8>,
    nonce: Nonce,
}

/// The accepting side after it has sent its challenge.
pub struct Greeted(Authenticator);

/// The accepting side after the dialler has proven that it knows the secret, so it may be welcomed.
pub struct Proven {
    exchange: Authenticator,
    peer: Greeting,
}

impl<P: DialPurpose> HandshakeClient<P> {
    /// Starts a handshake as the dialler. `nonce` has to be random and used for nothing else.
    pub fn new(secret: &[u8], nonce: Nonce, purpose: P) -> HandshakeClient<P> {
        HandshakeClient { secret: secret.to_vec(), nonce: with_lineage_suffix(nonce), purpose }
    }

    /// Returns the first frame to send.
    pub fn hello(&self) -> EncodedFrame {
        opening(kind::HELLO, self.nonce)
    }

    /// Answers the acceptor's challenge with a proof.
    ///
    /// # Errors
    /// The challenge cannot be read or has another protocol version. The caller closes the
    /// connection and logs the error.
    pub fn challenged(
        self,
        frame: &PeerFrame,
    ) -> Result<(Challenged, EncodedFrame), HandshakeError> {
        // Anybody can send this frame, so it must not have a reason on which the engine acts.
        if frame.kind == kind::REFUSAL
            && let Ok(refusal @ (PeerRefusal::Tls | PeerRefusal::Protected)) =
                postcard::from_bytes(&frame.payload)
        {
            return Err(HandshakeError::Refused(refusal));
        }
        let acceptor = read_opening(kind::CHALLENGE, frame)?;
        let exchange = Authenticator { secret: self.secret, dialler: self.nonce, acceptor };
        let lineage = self.purpose.lineage();
        let proof = exchange.prove_with(self.purpose.kind(), &self.purpose, lineage);
        Ok((Challenged(exchange), proof))
    }
}

impl Challenged {
    /// Reads the acceptor's reply to the proof of a [`Forwarder`], [`BusyNode`] or
    /// [`TunnelRequest`].
    ///
    /// # Errors
    /// The acceptor has refused this node, or its reply is invalid. The caller closes the
    /// connection.
    pub fn admitted(self, frame: &PeerFrame) -> Result<(), HandshakeError> {
        match frame.kind {
            kind::REFUSAL => self.answered(frame).map(drop),
            _ => self.0.verify(kind::ADMITTED, frame),
        }
    }

    /// Reads the acceptor's reply to the proof: its greeting, and the batch after which to resume.
    ///
    /// # Errors
    /// The acceptor has refused this node, or its reply is invalid. The caller closes the
    /// connection and logs the error. A refusal is authentic, except that anybody can claim that
    /// the secrets differ.
    pub fn answered(self, frame: &PeerFrame) -> Result<(Greeting, Resume), HandshakeError> {
        if frame.kind == kind::REFUSAL {
            return Err(match self.0.verify_start(kind::REFUSAL, frame) {
                Ok((refusal, _)) => HandshakeError::Refused(refusal),
                Err(error) => error,
            });
        }
        let (Welcome { greeting, resume }, rest) = self.0.verify_start(kind::WELCOME, frame)?;
        Ok((Greeting { lineage: read_lineage(rest)?, ..greeting }, resume))
    }
}

impl HandshakeServer {
    /// Starts a handshake as the acceptor. `nonce` has to be random and used for nothing else.
    pub fn new(secret: &[u8], nonce: Nonce) -> HandshakeServer {
        HandshakeServer { secret: secret.to_vec(), nonce: with_lineage_suffix(nonce) }
    }

    /// Answers the dialler's hello with a challenge.
    ///
    /// # Errors
    /// The hello is invalid. The caller sends the reply, if there is one, closes the connection and
    /// logs the error.
    pub fn greeted(self, frame: &PeerFrame) -> Result<(Greeted, EncodedFrame), Rejected> {
        let challenge = opening(kind::CHALLENGE, self.nonce);
        match read_opening(kind::HELLO, frame) {
            Ok(dialler) => {
                let exchange = Authenticator { secret: self.secret, dialler, acceptor: self.nonce };
                Ok((Greeted(exchange), challenge))
            }
            // The dialler learns from the challenge which version of the protocol this node uses.
            Err(error @ HandshakeError::Version { .. }) => {
                Err(Rejected { error, reply: Some(challenge) })
            }
            Err(error) => Err(error.into()),
        }
    }
}

impl Greeted {
    /// Whether the dialler wants to forward commands.
    pub fn is_forwarder(frame: &PeerFrame) -> bool {
        frame.kind == kind::LINK
    }

    /// Verifies the proof of a dialler that forwards commands, and returns it with the reply.
    ///
    /// # Errors
    /// The proof is invalid. The caller sends the reply, if there is one, closes the connection and
    /// logs the error.
    pub fn forwarder(self, frame: &PeerFrame) -> Result<(Forwarder, EncodedFrame), Rejected> {
        let node = self.verify(kind::LINK, frame)?;
        Ok((Forwarder { node, is_tunnelled: false }, self.0.prove(kind::ADMITTED, &())))
    }

    /// Whether the dialler wants to send keepalives.
    pub fn is_busy_node(frame: &PeerFrame) -> bool {
        frame.kind == kind::BUSY
    }

    /// Verifies the proof of a dialler that sends keepalives, and returns it with the reply.
    ///
    /// # Errors
    /// As for [`Greeted::forwarder`].
    pub fn busy_node(self, frame: &PeerFrame) -> Result<(BusyNode, EncodedFrame), Rejected> {
        Ok((self.verify(kind::BUSY, frame)?, self.0.prove(kind::ADMITTED, &())))
    }

    /// Whether the dialler wants a tunnel.
    pub fn is_tunnel(frame: &PeerFrame) -> bool {
        frame.kind == kind::TUNNEL
    }

    /// Verifies the proof of a dialler that wants a tunnel, and returns its request with the reply
    /// to send once the tunnel is open.
    ///
    /// # Errors
    /// As for [`Greeted::forwarder`].
    pub fn tunnel(self, frame: &PeerFrame) -> Result<(TunnelRequest, EncodedFrame), Rejected> {
        Ok((self.verify(kind::TUNNEL, frame)?, self.0.prove(kind::ADMITTED, &())))
    }

    fn verify<T: DeserializeOwned>(&self, kind: u8, frame: &PeerFrame) -> Result<T, Rejected> {
        self.0.verify(kind, frame).map_err(Rejected::of_proof)
    }

    /// Verifies the dialler's proof.
    ///
    /// # Errors
    /// The proof is invalid. The caller sends the reply, if there is one, closes the connection and
    /// logs the error.
    pub fn proven(self, frame: &PeerFrame) -> Result<Proven, Rejected> {
        let (peer, rest) = self.0.verify_start(kind::PROOF, frame).map_err(Rejected::of_proof)?;
        Ok(Proven { exchange: self.0, peer: Greeting { lineage: read_lineage(rest)?, ..peer } })
    }
}

impl Proven {
    /// Returns the greeting of the dialler.
    pub fn peer(&self) -> &Greeting {
        &self.peer
    }

    /// Accepts the dialler, whose batch log then continues after the batch that `resume` names.
    pub fn welcome(&self, mut greeting: Greeting, resume: Resume) -> EncodedFrame {
        let lineage = greeting.lineage.take();
        self.exchange.prove_with(kind::WELCOME, &Welcome { greeting, resume }, lineage.as_ref())
    }

    /// Refuses the dialler.
    pub fn refusal(&self, refusal: &PeerRefusal) -> EncodedFrame {
        self.exchange.prove(kind::REFUSAL, refusal)
    }
}

/// Tells a dialler why its connection gets no handshake. Otherwise it would take the closed
/// connection for a proxy without a node behind it.
pub fn turn_away(refusal: &PeerRefusal) -> EncodedFrame {
    // Serialising plain structures into memory cannot fail.
    EncodedFrame::new(kind::REFUSAL, postcard::to_vec(refusal).unwrap_or_default())
}

/// Why an acceptor rejects a dialler, and the frame to send before it closes the connection.
#[derive(Debug)]
pub struct Rejected {
    pub error: HandshakeError,
    pub reply: Option<EncodedFrame>,
}

impl Rejected {
    /// Rejects a proof that could not be verified.
    fn of_proof(error: HandshakeError) -> Rejected {
        let is_secret = error == HandshakeError::Secret;
        Rejected { error, reply: is_secret.then(|| unproven(kind::REFUSAL, &PeerRefusal::Secret)) }
    }
}

impl From<HandshakeError> for Rejected {
    fn from(error: HandshakeError) -> Rejected {
        Rejected { error, reply: None }
    }
}

/// Whether a `cluster-secret` is short enough to be found by brute force from one intercepted
/// proof.
pub fn is_short(secret: &str) -> bool {
    secret.len() < SECRET_BYTES_MIN
}

/// Builds a Hello or Challenge frame.
fn opening(kind: u8, nonce: Nonce) -> EncodedFrame {
    EncodedFrame::new(kind, to_bytes(&(VERSION, nonce)))
}

fn read_opening(kind: u8, frame: &PeerFrame) -> Result<Nonce, HandshakeError> {
    if frame.kind != kind {
        return Err(HandshakeError::Malformed);
    }
    // Another version may append other fields, so the version is checked before the rest is read.
    let (version, nonce) =
        postcard::take_from_bytes(&frame.payload).map_err(|_| HandshakeError::Malformed)?;
    if version != VERSION {
        return Err(HandshakeError::Version { version });
    }
    from_bytes(nonce)
}

/// Serialises a message. Writing these types to memory cannot fail, so the result is never empty.
fn to_bytes(message: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(message).unwrap_or_default()
}

fn from_bytes<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, HandshakeError> {
    match postcard::take_from_bytes(bytes) {
        Ok((message, [])) => Ok(message),
        _ => Err(HandshakeError::Malformed),
    }
}
