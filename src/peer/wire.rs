//! A peer's socket as a sequence of frames, and the handshake on it.

use super::outbox::WriteBuffer;
use super::tunnels::ProvenRequest;
use headcount_net::{Stream, failure_text};
use headcount_replication::handshake::{
    self, BusyNode, Challenged, DialPurpose, Forwarder, Greeted, HANDSHAKE_LIMIT_BYTES,
    HandshakeClient, HandshakeError, HandshakeServer, Proven, Rejected,
};
use headcount_replication::{
    EncodedFrame, FrameError, FrameReader, Greeting, InputFault, PeerFrame, PeerRefusal, Resume,
};
use std::io::{self, Read, Write};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Number of bytes for which there is room in each read.
const READ_BYTES: usize = 64 << 10;
/// More bytes than the largest packet has, even a jumbo frame.
const PADDING_BYTES: usize = 10 << 10;

/// Why a connection has ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectionError {
    #[error("{}", failure_text(.0))]
    Io(#[from] io::Error),
    #[error("the TLS handshake failed: {}", failure_text(.0))]
    Tls(io::Error),
    #[error("it does not use TLS, which `tls-cluster yes` asks for")]
    Plain,
    #[error("no answer in time")]
    Slow,
    /// The peer has not answered a handshake. A port for clients behaves like this, because it
    /// waits for the end of a request.
    #[error(
        "it accepts connections, but does not answer (is this its port for clients, or is it still \
         loading its data?)"
    )]
    Silent,
    #[error("it had not authenticated when too many others connected")]
    Crowded,
    #[error("another node has this IP address now")]
    OtherNode,
    #[error("the peer has closed it")]
    ClosedByPeer,
    #[error("{0}")]
    Frame(#[from] FrameError),
    #[error("{0}")]
    Handshake(#[from] HandshakeError),
    #[error("{0}")]
    RefusedPeer(#[from] PeerRefusal),
    #[error("{0}")]
    Fault(#[from] InputFault),
    #[error("unexpected data on a connection that this node has dialled")]
    OutOfTurn,
    /// This node closed the connection, for this reason.
    #[error("{0}")]
    ClosedHere(String),
}

impl ConnectionError {
    /// Whether the error is harmless: an operator may list this node itself, or another node by two
    /// addresses.
    pub(crate) fn is_harmless(&self) -> bool {
        matches!(self.refusal(), Some(PeerRefusal::Myself | PeerRefusal::Superseded))
    }

    /// Whether a dial has found that nothing listens. A proxy shows that by closing the connection.
    pub(crate) fn is_vacant(&self) -> bool {
        use io::ErrorKind::{BrokenPipe, ConnectionRefused, ConnectionReset, UnexpectedEof};
        match self {
            ConnectionError::Io(error) | ConnectionError::Tls(error) => {
                matches!(
                    error.kind(),
                    BrokenPipe | ConnectionRefused | ConnectionReset | UnexpectedEof
                )
            }
            other => matches!(other, ConnectionError::ClosedByPeer),
        }
    }

    /// Whether two running nodes have the same id.
    pub(crate) fn is_duplicate_id(&self) -> bool {
        matches!(self.refusal(), Some(PeerRefusal::SameId))
    }

    /// Whether something has to be changed before the next attempt can succeed.
    pub(crate) fn needs_change(&self) -> bool {
        !self.is_harmless()
            && !matches!(
                self,
                ConnectionError::Io(_) | ConnectionError::Slow | ConnectionError::ClosedByPeer
            )
            && !matches!(self, ConnectionError::OtherNode)
            && !matches!(self.refusal(), Some(PeerRefusal::NotReady))
    }

    /// Whether a node has answered, and will not connect with this one as things are.
    pub(crate) fn is_refusal(&self) -> bool {
        match self {
            // TLS 1.3 reports a certificate that was not accepted only after its handshake.
            ConnectionError::Io(error) => error.kind() == io::ErrorKind::InvalidData,
            ConnectionError::Silent => false,
            _ => self.needs_change() && !self.is_vacant(),
        }
    }

    /// Why one of the two nodes refuses the connection.
    pub(crate) fn refusal(&self) -> Option<&PeerRefusal> {
        match self {
            ConnectionError::RefusedPeer(refusal) => Some(refusal),
            ConnectionError::Handshake(HandshakeError::Refused(refusal)) => Some(refusal),
            _ => None,
        }
    }
}

/// Closes a connection before its handshake, and tells the dialler why. This never waits.
pub(crate) fn turn_away(stream: TcpStream, refusal: &PeerRefusal) {
    let Ok(mut stream) = stream.into_std() else { return };
    // A socket that is closed with unread data resets its connection, which may lose the answer.
    let _ = stream.read(&mut [0; 4096]);
    let _ = stream.write_all(&handshake::turn_away(refusal).encode(0));
}

/// Who has dialled a connection.
pub(crate) enum DialledBy {
    /// A peer that wants to send its batches.
    Peer(Box<Proven>),
    /// A node that forwards the commands of its clients.
    Forwarder(Forwarder),
    BusyNode(BusyNode),
    /// A member that wants to reach another one through this node.
    Origin(ProvenRequest),
}

/// A peer's socket, as a sequence of frames.
pub(crate) struct FramedSocket {
    stream: Stream,
    reader: FrameReader,
    outbox: WriteBuffer,
}

impl FramedSocket {
    /// Creates a wire for the handshake, in which frames have to be short.
    pub(crate) fn new(stream: Stream) -> FramedSocket {
        let reader = FrameReader::new(HANDSHAKE_LIMIT_BYTES);
        FramedSocket { stream, reader, outbox: WriteBuffer::default() }
    }

    /// Sets the maximum size of the payloads that are read from now on.
    pub(crate) fn set_limit(&mut self, limit_bytes: usize) {
        self.reader.set_limit(limit_bytes);
    }

    /// Returns the socket, and the outbox that numbers the frames, for a caller that only writes
    /// from now on.
    pub(crate) fn into_parts(self) -> (Stream, WriteBuffer) {
        (self.stream, self.outbox)
    }

    pub(crate) async fn send(&mut self, frame: &EncodedFrame) -> Result<(), ConnectionError> {
        self.outbox.push(frame);
        self.stream.write_all_buf(&mut self.outbox).await?;
        Ok(self.stream.flush().await?)
    }

    pub(crate) async fn receive(&mut self) -> Result<PeerFrame, ConnectionError> {
        loop {
            if let Some(frame) = self.read_frame()? {
                return Ok(frame);
            }
            self.fill().await?;
        }
    }

    /// The next frame, if it has arrived completely.
    pub(crate) fn read_frame(&mut self) -> Result<Option<PeerFrame>, FrameError> {
        self.reader.next_frame()
    }

    /// Waits for more data, and returns the number of bytes that have arrived.
    pub(crate) async fn fill(&mut self) -> Result<usize, ConnectionError> {
        let buffer = self.reader.buffer();
        buffer.reserve(READ_BYTES);
        match self.stream.read_buf(buffer).await? {
            0 => Err(ConnectionError::ClosedByPeer),
            count => Ok(count),
        }
    }

    /// Runs the dialler's side of the handshake. Returns the greeting of the peer that has admitted
    /// this node, and the position from which this node's batch log continues. A handshake that
    /// `is_padded` fails on a link that drops large packets.
    pub(crate) async fn handshake(
        &mut self,
        dialler: HandshakeClient,
        is_padded: bool,
    ) -> Result<(Greeting, Resume), ConnectionError> {
        let hello = dialler.hello();
        self.send(&hello).await?;
        if is_padded {
            // The peer skips the duplicates of a frame.
            let duplicate = hello.encode(0);
            self.stream.write_all(&duplicate.repeat(PADDING_BYTES / duplicate.len())).await?;
            self.stream.flush().await?;
        }
        let challenged = self.prove(dialler).await?;
        Ok(challenged.answered(&self.receive().await?)?)
    }

    /// Runs the dialler's side of the handshake of a connection that is not for batches.
    pub(crate) async fn await_admission(
        &mut self,
        dialler: HandshakeClient<impl DialPurpose>,
    ) -> Result<(), ConnectionError> {
        self.send(&dialler.hello()).await?;
        let challenged = self.prove(dialler).await?;
        Ok(challenged.admitted(&self.receive().await?)?)
    }

    async fn prove<P: DialPurpose>(
        &mut self,
        dialler: HandshakeClient<P>,
    ) -> Result<Challenged, ConnectionError> {
        let (challenged, proof) = dialler.challenged(&self.receive().await?)?;
        self.send(&proof).await?;
        Ok(challenged)
    }

    /// Runs the acceptor's side of the handshake, up to the point where the caller has proven the
    /// secret.
    pub(crate) async fn examine(
        &mut self,
        acceptor: HandshakeServer,
    ) -> Result<DialledBy, ConnectionError> {
        let greeted = acceptor.greeted(&self.receive().await?);
        let (greeted, challenge) = self.unless_rejected(greeted).await?;
        self.send(&challenge).await?;
        let proof = self.receive().await?;
        if Greeted::is_forwarder(&proof) {
            let (forwarder, reply) = self.unless_rejected(greeted.forwarder(&proof)).await?;
            self.send(&reply).await?;
            return Ok(DialledBy::Forwarder(forwarder));
        }
        if Greeted::is_busy_node(&proof) {
            let (node, reply) = self.unless_rejected(greeted.busy_node(&proof)).await?;
            self.send(&reply).await?;
            return Ok(DialledBy::BusyNode(node));
        }
        if Greeted::is_tunnel(&proof) {
            let (request, reply) = self.unless_rejected(greeted.tunnel(&proof)).await?;
            return Ok(DialledBy::Origin(ProvenRequest { request, reply }));
        }
        let proven = greeted.proven(&proof);
        self.unless_rejected(proven).await.map(|proven| DialledBy::Peer(Box::new(proven)))
    }

    async fn unless_rejected<T>(
        &mut self,
        step: Result<T, Rejected>,
    ) -> Result<T, ConnectionError> {
        match step {
            Ok(next) => Ok(next),
            Err(Rejected { error, reply }) => {
                if let Some(reply) = reply {
                    self.send(&reply).await?;
                }
                Err(error.into())
            }
        }
    }
}
