//! Results and errors of library functions, and conversion of their arguments.

use mlua::{FromLuaMulti, Lua, MultiValue, Result, Value};
use std::cell::RefCell;

/// Maximum number of results of one call. Lua's stack has room for slightly more
/// (`LUAI_MAXCSTACK`).
pub(crate) const RESULTS_MAX: usize = 7990;

/// The results of a function, or the text of an error.
pub(crate) type Outcome = std::result::Result<MultiValue, String>;

/// The value that was raised last. Lua sees an error from Rust as an opaque object, so the prelude
/// asks for its value here.
#[derive(Default)]
pub(crate) struct Raised(RefCell<Option<Value>>);

impl Raised {
    pub(crate) fn take(lua: &Lua) -> Option<Value> {
        lua.app_data_ref::<Raised>().and_then(|raised| raised.0.take())
    }
}

/// Creates an error with this value.
pub(crate) fn raise(lua: &Lua, value: Value) -> mlua::Error {
    if let Some(raised) = lua.app_data_ref::<Raised>() {
        raised.0.replace(Some(value));
    }
    mlua::Error::runtime("raised")
}

/// Creates an error with this text, preceded by the position from which the running function was
/// called.
pub(crate) fn raise_text(lua: &Lua, text: &str) -> mlua::Error {
    let position = lua.inspect_stack(1, |frame| {
        let line = frame.current_line()?;
        Some(format!("{}:{line}: ", frame.source().short_src.unwrap_or_default()))
    });
    let position = position.flatten().unwrap_or_default();
    match lua.create_string(format!("{position}{text}")) {
        Ok(text) => raise(lua, Value::String(text)),
        Err(error) => error,
    }
}

/// Returns a single result.
pub(crate) fn one(value: Value) -> MultiValue {
    std::iter::once(value).collect()
}

/// Creates a Lua function that raises the error texts of `f` as Lua errors.
pub(crate) fn function<A: FromLuaMulti>(
    lua: &Lua,
    f: impl Fn(&Lua, A) -> Result<Outcome> + 'static,
) -> Result<mlua::Function> {
    lua.create_function(move |lua, args: A| f(lua, args)?.map_err(|text| raise_text(lua, &text)))
}

/// Converts a number, or a string that contains one, like `luaL_checknumber`.
pub(crate) fn number(lua: &Lua, value: &Value) -> Option<f64> {
    match value {
        Value::Integer(value) => Some(*value as f64),
        Value::Number(value) => Some(*value),
        Value::String(_) => lua.coerce_number(value.clone()).ok().flatten(),
        _ => None,
    }
}

/// Converts a string or number to a string, like `luaL_checklstring`.
pub(crate) fn text(lua: &Lua, value: &Value) -> Option<mlua::LuaString> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Integer(_) | Value::Number(_) => lua.coerce_string(value.clone()).ok().flatten(),
        _ => None,
    }
}

/// Formats an error such as `bad argument #1 to 'band' (number expected, got nil)`.
pub(crate) fn bad_argument(at: usize, name: &str, wanted: &str, got: Option<&Value>) -> String {
    let got = got.map_or("no value", type_name);
    format!("bad argument #{at} to '{name}' ({wanted} expected, got {got})")
}

pub(crate) fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Nil => "nil",
        Value::Boolean(_) => "boolean",
        Value::LightUserData(_) | Value::UserData(_) | Value::Error(_) => "userdata",
        Value::Integer(_) | Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Table(_) => "table",
        Value::Function(_) => "function",
        Value::Thread(_) => "thread",
        _ => "userdata",
    }
}
