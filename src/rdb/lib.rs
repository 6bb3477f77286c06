//! Reads the data files of Redis and Valkey: RDB files, and append-only files, which may begin with
//! an RDB file. Writes values and DUMP payloads that both can read.
//!
//! The crate has no file or socket I/O; bytes come from a [`ByteSource`]. Memory does not depend on
//! the size of the file: only the current element or packed value is kept, and the field names that
//! hashes share. Lengths in the file allocate nothing in advance, so a damaged one cannot exhaust
//! memory.
//!
//! Values of types that Headcount does not support are skipped and reported. The heads of `types`,
//! `stream` and `reader` have the layouts that Redis does not document.
//!
//! An RDB file begins with `REDIS` and four digits, or with `VALKEY` and three. A DUMP payload does
//! not name the server: versions from 80 on are Valkey's. A file that begins with `VCS` was
//! compressed as a whole by Valkey 10, and is refused.
//!
//! | version | written by |
//! |---|---|
//! | 1 to 8 | Redis up to 4.0; without a checksum before version 5 |
//! | 9, 10, 11 | Redis 5 and 6, 7.0, 7.2; Valkey up to 8 writes 11 |
//! | 12, 13, 14 | Redis 7.4 to 8.4, 8.6, 8.8 |
//! | 15, 17 | Redis 8.10, 8.12 |
//! | 80, 81, 82 | Valkey 9.0, 9.2, 10.0 |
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
pub use writer::{write_key, write_length, write_limit, write_member_deadline, write_payload};
