//! Scripts in Lua 5.1, compatible with Redis: the sandbox, its libraries, and the conversion of
//! values.
//!
//! This module knows nothing of keys, clients or threads. A script that calls a command asks its
//! [`Host`].
//!
//! - `text`: a script before it runs, with its digest and its shebang line.
//! - `library`, `libraries`, `loading`: function libraries, and how they register functions.
//! - `brevity`, `bytecode`: which scripts and functions any thread may run.
//! - `engine`: a Lua state. `prelude.lua` defines the sandbox, `host_calls` calls the server.
//! - `stack`: passes arguments to scripts and from them, on Lua's stack.
//! - `from_reply`, `to_reply`: conversion between RESP and Lua values.
//! - `memory_limit`: how much memory a script may use.
//! - `interrupt`: ends scripts that take too long or produce too much output.
//! - `json`, `msgpack`, `packing` (`struct`), `bits`, `strings`, `pattern`, `unpack`: libraries.
//! - `interpreter`: the build script, which compiles Lua itself.
//! - `format`: formats numbers like C.
#![warn(unreachable_pub)]

mod bits;
mod brevity;
mod bytecode;
mod engine;
mod format;
mod from_reply;
mod host_calls;
mod interrupt;
mod json;
mod libraries;
mod library;
mod loading;
mod memory_limit;
mod msgpack;
mod outcome;
mod packing;
mod pattern;
mod random;
mod stack;
mod strings;
mod text;
mod to_reply;
mod unpack;

pub use brevity::Brevity;
pub use engine::{Code, Engine, Settings};
pub use libraries::{Libraries, LoadedLibrary};
pub use library::{Library, Registered};
pub use text::{Digest, Script, ScriptFlags, digest_of};

use headcount_resp::{Protocol, Span};

/// The server as scripts see it.
pub trait Host {
    /// Runs the command whose arguments are the `spans` of `bytes`, and appends its reply to
    /// `reply`.
    ///
    /// # Errors
    /// The command was refused and did not run. The text begins with the error's code.
    fn call(&mut self, bytes: &[u8], spans: &[Span], reply: &mut Vec<u8>) -> Result<(), String>;

    /// Whether the user may run this command, or `None` if it does not exist.
    fn may_call(&mut self, bytes: &[u8], spans: &[Span]) -> Option<bool>;

    /// Selects the protocol in which later replies are encoded.
    fn set_protocol(&mut self, protocol: Protocol);

    /// Implements `redis.log`, with levels from 0 (debug) to 3 (warning).
    fn log(&mut self, level: i64, message: &str);
}

/// The error of a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The error's text, beginning with its code.
    pub text: Vec<u8>,
    /// Whether the error statistics already include this error, because a command in the script
    /// caused it.
    pub is_counted: bool,
}
