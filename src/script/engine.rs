//! A Lua state that runs scripts and functions, one at a time.

use super::brevity::IsFast;
use super::host_calls::HostCalls;
use super::interrupt::{Interrupt, KILLED};
use super::json::{self, JsonSettings};
use super::library::{FunctionFlags, read_name};
use super::loading::Loaded;
use super::outcome::{Raised, function, raise, text};
use super::random::Random;
use super::stack::{Caller, Lists, Passing};
use super::to_reply::{Fields, ToReply};
use super::{Brevity, Digest, Failure, Host, Library, Script, bits, msgpack, packing, strings};
use hashbrown::HashMap;
use headcount_resp::Protocol;
use mlua::chunk::ChunkMode;
use mlua::debug::HookTriggers;
use mlua::{Function, Lua, LuaOptions, MultiValue, Result, StdLib, Table, Value, VmState};
use rustix::time::{ClockId, clock_gettime};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

const PRELUDE: &str = include_str!("prelude.lua");
/// Number of Lua instructions between two checks whether a script must end.
const HOOK_INSTRUCTIONS: u32 = 100_000;
/// Maximum number of compiled scripts in the cache of a state. A full cache is cleared.
const COMPILED_MAX: usize = 1024;
const NO_STATE: &str = "ERR no memory for Lua";
/// What Lua says when an allocation fails.
const OUT_OF_MEMORY: &str = "not enough memory";
/// What Lua says when an error occurs while another one is handled.
const UNREPORTED: &str = "error in error handling";

#[derive(Clone, Copy)]
pub enum Code<'a> {
    Script(&'a Script),
    /// A function of a library, by name.
    Function(&'a Library, &'a str),
}

impl Code<'_> {
    /// Returns the name of the code in error messages.
    fn label(&self) -> &str {
        match self {
            Code::Script(script) => std::str::from_utf8(&script.digest).unwrap_or_default(),
            Code::Function(_, name) => name,
        }
    }
}

/// The parameters of a new Lua state.
#[derive(Clone)]
pub struct Settings {
    /// The value of `redis.REDIS_VERSION`.
    pub version: &'static str,
    /// The initial seed of `math.random`.
    pub seed: u64,
    /// Memory limit of the state. A script that exceeds it fails, without harm to the server.
    pub memory_max_bytes: usize,
    /// Called repeatedly while a script runs. Returns whether the script must end.
    pub must_end: Arc<dyn Fn() -> bool + Send + Sync>,
    /// Tells whether a command has the flag FAST, on which the [`Brevity`] of loops depends.
    pub is_fast: IsFast,
}

/// A Lua state. Compiled functions belong to one state, so each thread that runs scripts has its
/// own.
pub struct Engine {
    pub(super) lua: Lua,
    caller: Caller,
    fields: Fields,
    /// The functions of `prelude.lua` that run the code of a library, and clean up after it.
    pub(super) load: Function,
    pub(super) end_loading: Function,
    compiled: HashMap<Digest, Function, foldhash::fast::FixedState>,
    pub(super) libraries: Loaded,
    calls: Rc<HostCalls>,
    json: Rc<JsonSettings>,
    interrupt: Interrupt,
    memory_max_bytes: usize,
    pub(super) is_fast: IsFast,
}

impl Engine {
    /// Creates a Lua state.
    pub fn new(settings: Settings) -> std::result::Result<Engine, Failure> {
        Engine::make(settings).map_err(|error| Failure::new(format!("{NO_STATE}: {error}")))
    }

    fn make(settings: Settings) -> Result<Engine> {
        let libraries = StdLib::TABLE | StdLib::STRING | StdLib::MATH;
        let lua = Lua::new_with(libraries, LuaOptions::default())?;
        let json = Rc::new(JsonSettings::default());
        let interrupt = Interrupt::new(settings.must_end);
        lua.set_app_data(interrupt.clone());
        let (server, about) = (lua.create_table()?, lua.create_table()?);
        server.raw_set("bit", bits::library(&lua)?)?;
        server.raw_set("strings", strings::library(&lua)?)?;
        server.raw_set("struct", packing::library(&lua)?)?;
        server.raw_set("cmsgpack", msgpack::library(&lua)?)?;
        server.raw_set("cjson", json::library(&lua, &json)?)?;
        add_functions(&lua, &server, settings.seed)?;
        let calls = HostCalls::new(&lua, &server)?;
        about.raw_set("version", settings.version)?;
        about.raw_set("version_number", version_number(settings.version))?;
        let prelude = lua.load(PRELUDE).set_name("=headcount");
        let (environment, globals, explain, load, end_loading) = prelude.call((server, about))?;
        lua.set_globals(environment)?;
        let (caller, fields) = (Caller::new(&lua, explain, globals)?, Fields::new(&lua)?);
        let memory_max_bytes = settings.memory_max_bytes;
        lua.set_memory_limit(memory_max_bytes)?;
        let (compiled, libraries) = (HashMap::default(), Loaded::default());
        let engine = Engine {
            lua,
            caller,
            fields,
            load,
            end_loading,
            compiled,
            libraries,
            calls,
            json,
            interrupt,
            memory_max_bytes,
            is_fast: settings.is_fast,
        };
        engine.install_hook()?;
        Ok(engine)
    }

    /// Returns the memory use of the state in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.lua.used_memory()
    }

    /// Compiles a script and caches the result.
    pub fn compile(&mut self, script: &Script) -> std::result::Result<(), Failure> {
        self.function(script).map(drop)
    }

    /// Compiles a script and finds out whether it is brief. An invalid one is not.
    pub fn brevity(&mut self, script: &Script) -> Brevity {
        let Ok(function) = self.function(script) else { return Brevity::default() };
        *script.brevity.get_or_init(|| Brevity::of(&function, self.is_fast))
    }

    fn function(&mut self, script: &Script) -> std::result::Result<Function, Failure> {
        if let Some(function) = self.compiled.get(&script.digest) {
            return Ok(function.clone());
        }
        if self.compiled.len() >= COMPILED_MAX {
            self.compiled.clear();
        }
        let chunk = self.lua.load(script.code()).set_name("@user_script").set_mode(ChunkMode::Text);
        let function = chunk.into_function().map_err(|error| {
            let why = match error {
                mlua::Error::SyntaxError { message, .. } => message,
                other => other.to_string(),
            };
            Failure::new(format!("ERR Error compiling script (new function): {why}"))
        })?;
        self.compiled.insert(script.digest, function.clone());
        Ok(function)
    }

    /// Runs a script or function and appends the reply to `out`, encoded in the client's
    /// `protocol`. If the reply is an error, it is also returned.
    ///
    /// # Errors
    /// The script failed, and nothing was appended.
    pub fn run(
        &mut self,
        code: Code<'_>,
        (keys, arguments): (&[&[u8]], &[&[u8]]),
        host: &mut dyn Host,
        protocol: Protocol,
        out: &mut Vec<u8>,
    ) -> std::result::Result<Option<Failure>, Failure> {
        let (function, passing) = match code {
            Code::Script(script) => (self.function(script)?, Passing::Globals),
            Code::Function(library, name) => {
                (self.function_of(library, name)?, Passing::Parameters)
            }
        };
        let start = out.len();
        let ran = self.call((&function, passing), [keys, arguments], host, protocol, out);
        // What a script sets in `cjson` applies to that script only.
        self.json.reset();
        let was_killed = self.was_killed();
        let failure = match ran {
            Ok(Ran::Replied(counted)) if !was_killed => return Ok(counted),
            _ if was_killed => Failure::new(killed(code.label())),
            Ok(Ran::Failed(failure)) => failure.explained(code.label()),
            // Never reached: the first two arms cover every reply.
            Ok(Ran::Replied(_)) => Failure::new(killed(code.label())),
            Err(error) => {
                let why = self.explained(plain(&error));
                Failure::new(format!("ERR Error running script: {why}"))
            }
        };
        out.truncate(start);
        if self.lua.used_memory() > self.memory_max_bytes / 2 {
            // Lua 5.1 does not collect garbage when an allocation fails, so the next script would
            // fail as well.
            let _ = self.lua.gc_collect();
        }
        Err(failure)
    }

    /// Extends one of Lua's own errors with what it means and what to do.
    pub(super) fn explained(&self, text: String) -> String {
        match &*text {
            OUT_OF_MEMORY => format!(
                "{OUT_OF_MEMORY}: scripts may use {} MB. What this one had written before stays \
                 written. Let it read or create less at a time",
                self.memory_max_bytes >> 20
            ),
            UNREPORTED => format!(
                "{UNREPORTED}: the original error is lost. The usual reason is that functions call \
                 each other too deeply, so check what ends the recursion"
            ),
            _ => text,
        }
    }

    /// Returns whether the last script was killed, and resets the state for the next one.
    pub(super) fn was_killed(&mut self) -> bool {
        let was_killed = self.interrupt.take_killed();
        if was_killed {
            self.lua.remove_hook();
            let _ = self.install_hook();
        }
        was_killed
    }

    fn call(
        &self,
        (function, passing): (&Function, Passing),
        lists: Lists<'_>,
        host: &mut dyn Host,
        protocol: Protocol,
        out: &mut Vec<u8>,
    ) -> Result<Ran> {
        let call = || self.caller.call(&self.lua, function, lists, passing);
        let (is_done, value) = self.calls.with_host(host, call)?;
        if !is_done {
            return self.raised_error(&value).map(Ran::Failed);
        }
        let (script, interrupt, fields) = (self.calls.protocol(), &self.interrupt, &self.fields);
        ToReply { protocol, script, out, interrupt, fields }.write(&value).map(Ran::Replied)
    }

    /// Reads an error. The error handler in the prelude returns a table; if it did not run, there
    /// is only Lua's own message.
    fn raised_error(&self, value: &Value) -> Result<RaisedError> {
        let Value::Table(table) = value else {
            let text = self.explained(value.to_string()?);
            return Ok(RaisedError {
                failure: Failure::new(format!("ERR {text}")),
                position: None,
            });
        };
        RaisedError::of(table, &self.fields)
    }

    /// Installs a hook that regularly checks whether the script must end. Once it must, every
    /// further instruction fails, because the script could catch a single error.
    pub(super) fn install_hook(&self) -> Result<()> {
        let interrupt = self.interrupt.clone();
        let every = HookTriggers::new().every_nth_instruction(HOOK_INSTRUCTIONS);
        self.lua.set_global_hook(every, move |lua, _| {
            if !interrupt.must_stop() {
                return Ok(VmState::Continue);
            }
            let each = HookTriggers::new().every_nth_instruction(1);
            lua.set_hook(each, |_, _| Err(mlua::Error::runtime(KILLED)))?;
            Err(mlua::Error::runtime(KILLED))
        })
    }
}

enum Ran {
    /// The script returned a reply, which has been written. If it is an error, it is also here.
    Replied(Option<Failure>),
    Failed(RaisedError),
}

/// An error as the error handler in the prelude describes it.
struct RaisedError {
    failure: Failure,
    /// The source and line where the error occurred.
    position: Option<(String, i64)>,
}

impl RaisedError {
    fn of(table: &Table, fields: &Fields) -> Result<RaisedError> {
        let failure =
            fields.failure_of(table)?.unwrap_or_else(|| Failure::new("ERR unknown error"));
        let source = match table.raw_get::<Value>(&fields.source)? {
            Value::String(source) => Some(source.to_string_lossy()),
            _ => None,
        };
        let line = table.raw_get::<Value>(&fields.line)?.as_i64();
        Ok(RaisedError { failure, position: source.zip(line) })
    }

    fn explained(self, label: &str) -> Failure {
        let RaisedError { mut failure, position } = self;
        if let Some((source, line)) = position {
            let position = format!(" script: {label}, on {source}:{line}.");
            failure.text.extend_from_slice(position.as_bytes());
        }
        failure
    }
}

fn killed(label: &str) -> String {
    format!("{KILLED} script: {label}")
}

/// Returns the text of an error without the traceback that mlua adds.
pub(super) fn plain(error: &mlua::Error) -> String {
    match error {
        mlua::Error::CallbackError { cause, .. } => plain(cause),
        mlua::Error::RuntimeError(text) | mlua::Error::MemoryError(text) => text.clone(),
        other => other.to_string(),
    }
}

fn version_number(version: &str) -> u32 {
    version.split('.').fold(0, |all, part| all << 8 | part.parse::<u32>().unwrap_or(0))
}

fn add_functions(lua: &Lua, server: &Table, seed: u64) -> Result<()> {
    let random = Rc::new(Random::new(seed));
    let again = random.clone();
    let between = move |lua: &Lua, args: MultiValue| Ok(random.between(lua, &args));
    server.raw_set("random", function(lua, between)?)?;
    let seeded = move |lua: &Lua, args: MultiValue| Ok(again.set_seed(lua, &args));
    server.raw_set("randomseed", function(lua, seeded)?)?;
    let sha1hex = |lua: &Lua, args: MultiValue| {
        let (Some(value), 1) = (args.front(), args.len()) else {
            let failure = lua.create_table()?;
            failure.raw_set("err", "ERR wrong number of arguments")?;
            return Err(raise(lua, Value::Table(failure)));
        };
        let bytes = text(lua, value).map(|text| text.as_bytes().to_vec());
        let bytes = bytes.unwrap_or_default();
        Interrupt::read(lua, bytes.len())?;
        lua.create_string(super::text::digest_of(&bytes))
    };
    let is_flag = |name: mlua::LuaString| FunctionFlags::default().add(&name.as_bytes());
    server.raw_set("is_flag", lua.create_function(move |_, name| Ok(is_flag(name)))?)?;
    let check = |_: &Lua, name: mlua::LuaString| Ok(read_name(&name.as_bytes()).err());
    server.raw_set("check_name", lua.create_function(check)?)?;
    server.raw_set("sha1hex", lua.create_function(sha1hex)?)?;
    server.raw_set("unpack", function(lua, super::unpack::unpack)?)?;
    let clock = |_: &Lua, _: MultiValue| {
        let used = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime));
        Ok(used.unwrap_or_default().as_secs_f64())
    };
    server.raw_set("clock", lua.create_function(clock)?)?;
    lua.set_app_data(Raised::default());
    server.raw_set("raised", lua.create_function(raised)?)?;
    server.raw_set("place", lua.create_function(|lua, ()| Ok(position(lua)))?)
}

/// Returns the Lua value of an error that Rust code has raised: the value that was passed to
/// `raise`, or else the text of the error.
fn raised(lua: &Lua, failure: Value) -> Result<Value> {
    match (Raised::take(lua), failure) {
        (Some(raised), _) => Ok(raised),
        (None, Value::Error(error)) => lua.create_string(plain(&error)).map(Value::String),
        (None, other) => Ok(other),
    }
}

/// Returns the position of the running script: the source, the line, and Lua's short name of the
/// source.
fn position(lua: &Lua) -> (Option<String>, Option<usize>, Option<String>) {
    const LEVELS: usize = 32;
    for level in 1..LEVELS {
        let found = lua.inspect_stack(level, |frame| {
            let source = frame.source();
            let is_script = source.what != "C"
                && source.what != "tail"
                && source.source.as_deref() != Some("=headcount");
            is_script.then(|| {
                let short = source.short_src.as_deref().map(str::to_owned);
                (source.source.as_deref().map(str::to_owned), frame.current_line(), short)
            })
        });
        match found {
            None => break,
            Some(None) => {}
            Some(Some(position)) => return position,
        }
    }
    (None, None, None)
}
