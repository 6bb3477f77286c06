//! Loads libraries: runs their code once, which registers the functions.

use super::brevity::IsFast;
use super::library::{FunctionFlags, Registered, read_name};
use super::{Brevity, Digest, Engine, Failure, Library};
use crate::engine::plain;
use hashbrown::HashMap;
use mlua::chunk::ChunkMode;
use mlua::{Function, Result, Table, Value};

const TIMEOUT: &str = "ERR FUNCTION LOAD timeout";

/// The libraries that a Lua state has loaded, by name.
pub(crate) type Loaded = HashMap<Box<str>, Functions, foldhash::fast::FixedState>;

/// A library in a Lua state.
pub(crate) struct Functions {
    digest: Digest,
    /// The functions with the names under which they were registered.
    functions: Vec<(Box<str>, Function)>,
}

/// The outcome of a library's code: whether it succeeded, the registered functions or the error,
/// and the logged messages.
type Ran = (bool, Value, Vec<Table>);

impl Engine {
    /// Runs the code of a library and returns the functions that it has registered. Messages that
    /// it logs are passed to `log` with their level.
    ///
    /// # Errors
    /// The library is invalid; the text is worded as in Redis.
    pub fn load(
        &mut self,
        library: &Library,
        log: &mut dyn FnMut(i64, &str),
    ) -> std::result::Result<Vec<Registered>, String> {
        let chunk = self.lua.load(library.code()).set_name("@user_function");
        let chunk = chunk.set_mode(ChunkMode::Text).into_function().map_err(|error| {
            let why = match error {
                mlua::Error::SyntaxError { message, .. } => message,
                other => other.to_string(),
            };
            format!("Error compiling function: {why}")
        })?;
        let ran = self.load.call::<Ran>(chunk);
        let was_killed = self.was_killed();
        if ran.is_err() {
            // The prelude was interrupted and still shows the globals of loading. A new hook starts
            // its count again, so it cannot interrupt this call too.
            let _ = self.install_hook().and_then(|()| self.end_loading.call::<()>(()));
        }
        let why = match ran {
            _ if was_killed => TIMEOUT.to_owned(),
            Ok((is_done, value, logged)) => {
                for line in logged {
                    let text = line.raw_get::<String>(2).unwrap_or_default();
                    log(line.raw_get(1).unwrap_or_default(), &text);
                }
                match value {
                    Value::Table(functions) if is_done => return self.keep(library, &functions),
                    why => self.explained(why.to_string().unwrap_or_default()),
                }
            }
            Err(error) => self.explained(plain(&error)),
        };
        Err(format!("Error registering functions: {why}"))
    }

    /// Stores the functions that a library has registered, and returns their descriptions.
    fn keep(
        &mut self,
        library: &Library,
        functions: &Table,
    ) -> std::result::Result<Vec<Registered>, String> {
        let read =
            functions.sequence_values::<Table>().map(|function| read(&function?, self.is_fast));
        let read = read.collect::<Result<Vec<_>>>().map_err(|error| plain(&error))?;
        if read.is_empty() {
            return Err("No functions registered".to_owned());
        }
        let (registered, functions): (Vec<_>, Vec<_>) = read
            .into_iter()
            .map(|(function, callback)| (function.clone(), (function.name, callback)))
            .unzip();
        let kept = Functions { digest: library.digest, functions };
        self.libraries.insert(library.name.clone(), kept);
        Ok(registered)
    }

    /// Returns a function of a library. The library is loaded first if this state does not have it,
    /// or has another version.
    pub(super) fn function_of(
        &mut self,
        library: &Library,
        name: &str,
    ) -> std::result::Result<Function, Failure> {
        let known = |libraries: &Loaded| {
            let known = libraries.get(&library.name).filter(|it| it.digest == library.digest)?;
            let found = known.functions.iter().find(|(known, _)| **known == *name)?;
            Some(found.1.clone())
        };
        if let Some(function) = known(&self.libraries) {
            return Ok(function);
        }
        self.load(library, &mut |_, _| {}).map_err(|why| Failure::new(format!("ERR {why}")))?;
        known(&self.libraries).ok_or_else(|| Failure::new("ERR Function not found"))
    }

    /// Removes all libraries that are not `wanted`.
    pub fn keep_libraries(&mut self, wanted: impl Fn(&str, &Digest) -> bool) {
        self.libraries.retain(|name, kept| wanted(name, &kept.digest));
    }
}

/// Reads one registered function from the table in which `prelude.lua` has recorded it.
fn read(function: &Table, is_fast: IsFast) -> Result<(Registered, Function)> {
    let name: mlua::LuaString = function.raw_get("name")?;
    let name = read_name(&name.as_bytes()).map_err(mlua::Error::runtime)?;
    let description: Option<mlua::LuaString> = function.raw_get("description")?;
    let description = description.map(|text| text.as_bytes().as_ref().into());
    let mut flags = FunctionFlags::default();
    for flag in function.raw_get::<Table>("flags")?.sequence_values::<mlua::LuaString>() {
        flags.add(&flag?.as_bytes());
    }
    let callback = function.raw_get("callback")?;
    Ok((
        Registered { name, description, flags, brevity: Brevity::of(&callback, is_fast) },
        callback,
    ))
}
