//! Authenticates the messages of a handshake by the `cluster-secret`.

use super::{HandshakeError, Nonce, VERSION, from_bytes, to_bytes};
use crate::wire::{EncodedFrame, Lineage, PeerFrame};
use hmac::{Hmac, KeyInit, Mac};
use serde::{Serialize, de::DeserializeOwned};
use sha2::{Digest, Sha256};

/// The end of the nonce of a node that reads lineages. It leaves 24 random bytes.
const READS_LINEAGE: &[u8; 8] = b"lineages";
/// Length of an HMAC-SHA-256.
const PROOF_BYTES: usize = 32;

/// The secret and the nonces that authenticate the messages of one connection.
pub(super) struct Authenticator {
    pub(super) secret: Vec<u8>,
    pub(super) dialler: Nonce,
    pub(super) acceptor: Nonce,
}

impl Authenticator {
    /// Builds an authenticated frame: the HMAC, then the message.
    pub(super) fn prove(&self, kind: u8, message: &impl Serialize) -> EncodedFrame {
        self.prove_with(kind, message, None)
    }

    /// As [`Authenticator::prove`]. The lineage follows the message, if both sides read lineages.
    pub(super) fn prove_with(
        &self,
        kind: u8,
        message: &impl Serialize,
        lineage: Option<&Lineage>,
    ) -> EncodedFrame {
        let is_read = [self.dialler, self.acceptor].iter().all(|it| it.ends_with(READS_LINEAGE));
        let mut message = to_bytes(message);
        message.extend(lineage.filter(|_| is_read).map(to_bytes).unwrap_or_default());
        let proof = self.mac(kind, &message).finalize().into_bytes();
        EncodedFrame::new(kind, [&proof[..], &message].concat())
    }

    /// Reads a frame that the other side has built by [`Authenticator::prove`].
    pub(super) fn verify<T: DeserializeOwned>(
        &self,
        kind: u8,
        frame: &PeerFrame,
    ) -> Result<T, HandshakeError> {
        match self.verify_start(kind, frame)? {
            (message, []) => Ok(message),
            _ => Err(HandshakeError::Malformed),
        }
    }

    /// As [`Authenticator::verify`], and also returns the bytes that follow the message.
    pub(super) fn verify_start<'f, T: DeserializeOwned>(
        &self,
        kind: u8,
        frame: &'f PeerFrame,
    ) -> Result<(T, &'f [u8]), HandshakeError> {
        if frame.kind != kind {
            return Err(HandshakeError::Malformed);
        }
        let parts = frame.payload.split_at_checked(PROOF_BYTES);
        let (proof, message) = parts.ok_or(HandshakeError::Malformed)?;
        // `verify_slice` compares in constant time.
        let checked = self.mac(kind, message).verify_slice(proof);
        checked.map_err(|_| HandshakeError::Secret)?;
        postcard::take_from_bytes(message).map_err(|_| HandshakeError::Malformed)
    }

    /// Computes the HMAC of a message. It includes the frame's kind, which differs between the two
    /// sides.
    fn mac(&self, kind: u8, message: &[u8]) -> Hmac<Sha256> {
        // The key has the length of a SHA-256 block, whatever the length of the secret.
        let mut key = [0; 64];
        key[..32].copy_from_slice(&Sha256::digest(&self.secret));
        let mac = Hmac::new(&key.into());
        let mac = mac.chain_update(b"headcount peer").chain_update(VERSION.to_le_bytes());
        mac.chain_update([kind])
            .chain_update(self.dialler)
            .chain_update(self.acceptor)
            .chain_update(message)
    }
}

/// Ends a nonce with `READS_LINEAGE`, which tells the other side that this node reads lineages.
pub(super) fn with_lineage_suffix(mut nonce: Nonce) -> Nonce {
    nonce.last_chunk_mut().into_iter().for_each(|end| *end = *READS_LINEAGE);
    nonce
}

/// Reads the bytes that follow a greeting.
pub(super) fn read_lineage(rest: &[u8]) -> Result<Option<Lineage>, HandshakeError> {
    (!rest.is_empty()).then(|| from_bytes(rest)).transpose()
}

/// Builds a message with zeros in place of the HMAC. No dialler takes such a message for authentic,
/// and every dialler concludes from it that the secrets differ.
pub(super) fn unproven(kind: u8, message: &impl Serialize) -> EncodedFrame {
    EncodedFrame::new(kind, [&[0; PROOF_BYTES][..], &to_bytes(message)].concat())
}
