//! The Redis serialization protocol (RESP). Requests are parsed in place, replies are written
//! directly to the connection's output buffer, and encoded replies are read as tokens.
//!
//! The crate has no knowledge of sockets and commands.
#![warn(unreachable_pub)]

mod error;
mod error_code;
pub mod info_text;
mod inline;
mod limits;
mod reply_scanner;
mod reply_token;
mod request;
mod whole;
mod words;
mod writer;

pub use error::ProtocolError;
pub use error_code::{ErrorCode, KnownError};
pub use limits::Limits;
pub use reply_scanner::{ReplyScanner, items};
pub use reply_token::{MissingPart, ReplyToken};
pub use request::{RequestParser, Span};
pub use words::Words;
pub use writer::{Protocol, ReplyWriter};
