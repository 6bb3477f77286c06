//! The protocol of clients.

mod replies;
mod requests;
