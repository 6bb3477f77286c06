//! The Redis serialization protocol (RESP). Requests are parsed in place, replies are written
//! directly to the connection's output buffer, and encoded replies are read as tokens.
//!
//! The crate has no knowledge of sockets and commands.

mod error;
mod error_code;
pub mod info_text;
mod inline;
mod limits;
mod reply_scanner;
mod reply_token;
pub mod request;
mod whole;
mod words;
pub mod writer;

pub use error::ProtocolError;
pub use error_code::{ErrorCode, KnownError};
pub use limits::Limits;
pub use reply_scanner::{ReplyScanner, items};
pub use reply_token::{MissingPart, ReplyToken};
pub use request::{Request, RequestParser, Span};
pub use words::Words;
pub use writer::{Deferred, Protocol, ReplyWriter};
