//! The settings that all nodes should have in common, as health reports carry them.

use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use std::collections::BTreeMap;

/// The settings of a node that its peers compare with their own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedSettings {
    pub primary_prefixes: Vec<Vec<u8>>,
    pub single_server_view: bool,
    /// `None` if the users are not known.
    pub users: Option<UserDigests>,
    /// The directives of events and history that do not have their defaults, by name.
    pub recording: BTreeMap<String, String>,
}

/// The users of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserDigests {
    pub named: BTreeMap<Vec<u8>, UserDigest>,
    /// The combined digests of the users for whose names the report has no room.
    pub others: UserDigest,
}

/// Truncated HMACs of a user's rules, keyed by `cluster-secret`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserDigest {
    pub permissions: u64,
    /// This digest is short on purpose: even without a secret it cannot confirm a password that was
    /// found by trying many, because one in 65,536 fits.
    pub passwords: u16,
}

impl UserDigest {
    /// Computes the digest of a user whose permissions and passwords are in a normal form.
    pub fn new(secret: &str, name: &[u8], permissions: &[u8], passwords: &[u8]) -> UserDigest {
        let digest = |label: &[u8], rules: &[u8]| {
            // HMAC accepts keys of any length.
            let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).ok()?;
            mac.update(&[label, name, rules].join(&0));
            mac.finalize().into_bytes().first_chunk().copied().map(u64::from_le_bytes)
        };
        UserDigest {
            permissions: digest(b"user permissions", permissions).unwrap_or(0),
            passwords: digest(b"user passwords", passwords).unwrap_or(0) as u16,
        }
    }
}
