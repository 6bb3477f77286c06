//! Sockets: where the server listens, and what it reads from and writes to, with TLS or without.
#![warn(unreachable_pub)]

mod authorities;
mod certificates;
mod ciphers;
mod client_tls;
mod failure;
mod identity;
mod old_encryption;
mod pem;
mod private_keys;
mod stream;
pub mod tcp;
mod tickets;
mod tls;
mod verifier;

pub use certificates::Expiry;
pub use client_tls::ClientTls;
pub use failure::failure_text;
pub use stream::{Socket, Stream};
pub use tls::{Contexts, HTTP2, PeerContexts, Tls, TlsError};
