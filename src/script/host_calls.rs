//! The functions by which a script calls the server, such as `redis.call`.
//!
//! They are created once for each Lua state, and find the server of the running script in a
//! variable of their thread.

use super::from_reply::ReplyReader;
use super::interrupt::Interrupt;
use super::memory_limit::Unlimited;
use super::outcome::raise;
use super::stack::{Word, Words, function_of_words};
use super::{Failure, Host};
use headcount_base::double::format_f64;
use headcount_resp::{Protocol, Span};
use mlua::{Lua, Result, Table, Value};
use scoped_tls_hkt::scoped_thread_local;
use std::cell::{Cell, RefCell};
use std::rc::Rc;

const NO_COMMAND: &str = "ERR Please specify at least one argument for this redis lib call";
const BAD_ARGUMENT_TYPE: &str = "ERR Lua redis lib command arguments must be strings or integers";
const UNKNOWN: &str = "ERR Invalid command passed to redis.acl_check_cmd()";

const NOT_RUNNING: &str = "redis.call needs a running script";

scoped_thread_local! {
    /// The server, while a script runs on this thread.
    static mut HOST: for<'a> &'a mut dyn Host
}

/// The calls that the scripts of a Lua state make.
#[derive(Default)]
pub(crate) struct HostCalls {
    /// The protocol that the running script selected by `redis.setresp`.
    protocol: Cell<Protocol>,
    /// Reused by all calls, to avoid allocations.
    buffers: RefCell<Buffers>,
}

#[derive(Default)]
struct Buffers {
    arguments: Arguments,
    reply: Vec<u8>,
}

/// The arguments of a command, stored one after the other.
#[derive(Default)]
struct Arguments {
    bytes: Vec<u8>,
    spans: Vec<Span>,
}

impl Arguments {
    /// Stores the arguments. Returns false if a value is neither a string nor a number.
    fn store(&mut self, words: Words<'_>) -> bool {
        self.bytes.clear();
        self.spans.clear();
        for word in words {
            let start = self.bytes.len();
            match word {
                Word::String(text) => self.bytes.extend_from_slice(text),
                Word::Number(number) => write_number(number, &mut self.bytes),
                Word::Other => return false,
            }
            let (Ok(start), Ok(len)) =
                (u32::try_from(start), u32::try_from(self.bytes.len() - start))
            else {
                return false;
            };
            self.spans.push(Span { start, len });
        }
        true
    }
}

/// Appends a number as Redis 8 and Valkey 9 pass it to a command. Unlike in a reply, zero has no
/// sign, and NaN has one.
fn write_number(number: f64, out: &mut Vec<u8>) {
    let integer = number as i64;
    if integer as f64 == number && integer.unsigned_abs() < 1 << 53 {
        return out.extend_from_slice(itoa::Buffer::new().format(integer).as_bytes());
    }
    if number.is_nan() && number.is_sign_negative() {
        out.push(b'-');
    }
    out.extend_from_slice(&format_f64(number));
}

impl Buffers {
    /// Maximum capacity that is kept for later calls.
    const KEPT_BYTES: usize = 64 * 1024;

    fn shrink(&mut self) {
        if self.arguments.bytes.capacity() > Buffers::KEPT_BYTES {
            self.arguments = Arguments::default();
        }
        if self.reply.capacity() > Buffers::KEPT_BYTES {
            self.reply = Vec::new();
        }
    }
}

impl HostCalls {
    /// Creates the functions, and adds them to the table `server`.
    pub(crate) fn new(lua: &Lua, server: &Table) -> Result<Rc<HostCalls>> {
        let made = Rc::new(HostCalls::default());
        let calls = made.clone();
        let call = function_of_words(lua, move |lua, args| {
            calls.call(lua, args)?.map_err(|error| raise(lua, error))
        });
        server.raw_set("call", call?)?;
        let calls = made.clone();
        let try_call = function_of_words(lua, move |lua, args| {
            Ok(calls.call(lua, args)?.unwrap_or_else(|error| error))
        });
        server.raw_set("try_call", try_call?)?;
        let calls = made.clone();
        let may_call = function_of_words(lua, move |lua, args| {
            calls.may_call(lua, args)?.map_err(|error| raise(lua, error))
        });
        server.raw_set("may_call", may_call?)?;
        let calls = made.clone();
        server.raw_set("tell", lua.create_function(move |_, what| calls.tell(what))?)?;
        Ok(made)
    }

    /// Runs `work`, during which the calls of scripts go to `host`.
    pub(crate) fn with_host<R>(&self, host: &mut dyn Host, work: impl FnOnce() -> R) -> R {
        self.protocol.set(Protocol::Resp2);
        HOST.set(host, work)
    }

    /// The protocol that the last script selected.
    pub(crate) fn protocol(&self) -> Protocol {
        self.protocol.get()
    }

    /// Implements `redis.call` and `redis.pcall`: runs a command and returns its reply or an error.
    fn call(&self, lua: &Lua, args: Words<'_>) -> Result<Answer> {
        if args.is_empty() {
            return error_table(lua, NO_COMMAND, false);
        }
        let mut buffers = self.buffers.try_borrow_mut().map_err(mlua::Error::external)?;
        let Buffers { arguments, reply } = &mut *buffers;
        if !arguments.store(args) {
            return error_table(lua, BAD_ARGUMENT_TYPE, false);
        }
        Interrupt::read(lua, arguments.bytes.len())?;
        reply.clear();
        if let Err(text) = with_server(|host| host.call(&arguments.bytes, &arguments.spans, reply))?
        {
            return error_table(lua, &text, true);
        }
        // An integer takes no memory in Lua.
        let is_integer = reply.first() == Some(&b':');
        let _unlimited = (!is_integer).then(|| Unlimited::new(lua, reply.len()));
        let value = ReplyReader::new(lua, reply).next()?;
        let is_error = reply.first() == Some(&b'-');
        buffers.shrink();
        match &value {
            Value::Table(table) if is_error => {
                table.raw_set("ignore_error_stats_update", true)?;
                Ok(Err(value))
            }
            _ => Ok(Ok(value)),
        }
    }

    /// Implements `redis.acl_check_cmd`.
    fn may_call(&self, lua: &Lua, args: Words<'_>) -> Result<Answer> {
        if args.is_empty() {
            return error_table(lua, NO_COMMAND, false);
        }
        let arguments =
            &mut self.buffers.try_borrow_mut().map_err(mlua::Error::external)?.arguments;
        if !arguments.store(args) {
            return error_table(lua, BAD_ARGUMENT_TYPE, false);
        }
        match with_server(|host| host.may_call(&arguments.bytes, &arguments.spans))? {
            Some(may) => Ok(Ok(Value::Boolean(may))),
            None => error_table(lua, UNKNOWN, false),
        }
    }

    /// Handles a message of the prelude: 1 selects the protocol of replies, 2 writes a line to the
    /// log.
    fn tell(&self, (what, first, second): (i64, Value, Value)) -> Result<()> {
        match (what, second) {
            (1, _) => {
                let is_3 = first.as_i64() == Some(3);
                let protocol = if is_3 { Protocol::Resp3 } else { Protocol::Resp2 };
                self.protocol.set(protocol);
                with_server(|host| host.set_protocol(protocol))
            }
            (_, Value::String(text)) => {
                let text = String::from_utf8_lossy(&text.as_bytes()).into_owned();
                with_server(|host| host.log(first.as_i64().unwrap_or(0), &text))
            }
            _ => Ok(()),
        }
    }
}

/// Calls `request` with the server of the running script.
fn with_server<R>(request: impl FnOnce(&mut dyn Host) -> R) -> Result<R> {
    match HOST.is_set() {
        true => Ok(HOST.with(request)),
        false => Err(mlua::Error::runtime(NOT_RUNNING)),
    }
}

/// A Lua value, or the table of an error.
type Answer = std::result::Result<Value, Value>;

/// Creates the table of an error. `is_counted` means that the server's error statistics already
/// include it.
fn error_table(lua: &Lua, text: &str, is_counted: bool) -> Result<Answer> {
    let table = lua.create_table()?;
    table.raw_set("err", text)?;
    if is_counted {
        table.raw_set("ignore_error_stats_update", true)?;
    }
    Ok(Err(Value::Table(table)))
}

impl Failure {
    /// Creates a failure that the error statistics do not include yet.
    pub(super) fn new(text: impl Into<String>) -> Failure {
        Failure { text: text.into().into_bytes(), is_counted: false }
    }
}
