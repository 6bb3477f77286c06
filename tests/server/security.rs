//! Passwords, permissions, TLS, and clients that misbehave.

mod access;
mod acl;
mod certificates;
mod hostile;
mod tls;
