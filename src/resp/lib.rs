//! Server side of the Redis serialization protocol (RESP). Requests are parsed in place, and
//! replies are written directly to the connection's output buffer.
//!
//! The module has no knowledge of sockets and commands, and depends only on `base`.

mod error;
pub mod info_text;
mod inline;
mod limits;
mod reply_scanner;
pub mod request;
mod whole;
mod words;
pub mod writer;

pub use error::ProtocolError;
pub use limits::Limits;
pub use reply_scanner::{ReplyScanner, items};
pub use request::{Request, RequestParser, Span};
pub use words::Words;
pub use writer::{Deferred, Protocol, ReplyWriter};
