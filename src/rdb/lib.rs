//! Reads the data files of Redis and Valkey: RDB files, and append-only files, which may begin with
//! an RDB file. Writes values and DUMP payloads that both can read.
//!
//! The crate has no file or socket I/O; bytes come from a [`ByteSource`]. Memory does not depend on
//! the size of the file: only the current element or packed value is kept, and the field names that
//! hashes share. Lengths in the file allocate nothing in advance, so a damaged one cannot exhaust
//! memory.
//!
//! Values of types that Headcount does not support are skipped and reported. See docs/design/rdb.md
//! for the layouts.
#![warn(unreachable_pub)]

mod error;
mod functions;
mod input;
mod kind;
mod log;
mod lzf;
mod packed;
mod payload;
mod reader;
mod skip;
mod stream;
mod stream_node;
mod stream_reader;
mod stream_writer;
mod template;
mod text;
mod types;
mod value;
mod writer;

pub use error::{Damage, Problem, ReadError};
pub use functions::{read_functions, write_functions};
pub use input::ByteSource;
pub use kind::Kind;
pub use log::{CommandReader, DataFile};
pub use lzf::decompress;
pub use payload::{read_payload, state_in, value_and_state};
pub use reader::{Entry, Key, Reader};
pub use stream::StreamElement;
pub use types::Dialect;
pub use value::Element;
pub use writer::{write_length, write_limit, write_member_deadline, write_payload, write_value};
