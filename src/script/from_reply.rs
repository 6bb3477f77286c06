//! Converts replies of commands to Lua values, by the rules of Redis.

use headcount_resp::ReplyToken;
use mlua::{IntoLua, Lua, Result, Table, Value};

/// Reads a sequence of encoded replies.
pub(crate) struct ReplyReader<'a> {
    lua: &'a Lua,
    rest: &'a [u8],
}

impl<'a> ReplyReader<'a> {
    /// Creates a reader. `bytes` must contain complete replies of this server's commands, which
    /// nest only a few levels deep.
    pub(crate) fn new(lua: &'a Lua, bytes: &'a [u8]) -> ReplyReader<'a> {
        ReplyReader { lua, rest: bytes }
    }

    /// Converts the next reply. Anything that cannot be converted becomes nil.
    pub(crate) fn next(&mut self) -> Result<Value> {
        let Ok((token, rest)) = ReplyToken::split(self.rest) else { return Ok(Value::Nil) };
        self.rest = rest;
        match token {
            ReplyToken::Integer(number) => Ok(Value::Number(number as f64)),
            ReplyToken::Bulk(bytes) => self.lua.create_string(bytes).map(Value::String),
            ReplyToken::Simple(text) => self.wrapped("ok", self.lua.create_string(text)?),
            ReplyToken::Error(text) => self.wrapped("err", self.lua.create_string(text)?),
            ReplyToken::NullBulk | ReplyToken::NullArray => Ok(Value::Boolean(false)),
            ReplyToken::Array(len) => self.array(len),
            ReplyToken::Map(pairs) => self.map(pairs),
            ReplyToken::Set(len) => self.set(len),
            ReplyToken::Boolean(value) => Ok(Value::Boolean(value)),
            ReplyToken::Double(text) => {
                let text = std::str::from_utf8(text).unwrap_or_default();
                self.wrapped("double", text.parse().unwrap_or(f64::NAN))
            }
            ReplyToken::BigNumber(digits) => {
                self.wrapped("big_number", self.lua.create_string(digits)?)
            }
            ReplyToken::Verbatim { format, text } => self.verbatim(format, text),
            // Scripts cannot see attributes.
            ReplyToken::Attributes(_) => {
                (0..token.element_count()).try_for_each(|_| self.next().map(drop))?;
                self.next()
            }
            ReplyToken::Null | ReplyToken::Push(_) | ReplyToken::Invalid => Ok(Value::Nil),
        }
    }

    fn array(&mut self, len: usize) -> Result<Value> {
        let table = self.lua.create_table_with_capacity(len, 0)?;
        for at in 1..=len {
            table.raw_set(at, self.next()?)?;
        }
        Ok(Value::Table(table))
    }

    fn map(&mut self, pairs: usize) -> Result<Value> {
        let map = self.lua.create_table()?;
        for _ in 0..pairs {
            let (name, value) = (self.next()?, self.next()?);
            put(&map, name, value)?;
        }
        self.wrapped("map", map)
    }

    fn set(&mut self, len: usize) -> Result<Value> {
        let set = self.lua.create_table()?;
        for _ in 0..len {
            let member = self.next()?;
            put(&set, member, Value::Boolean(true))?;
        }
        self.wrapped("set", set)
    }

    fn verbatim(&self, format: &[u8], text: &[u8]) -> Result<Value> {
        let verbatim = self.lua.create_table_with_capacity(0, 2)?;
        verbatim.raw_set("string", self.lua.create_string(text)?)?;
        verbatim.raw_set("format", self.lua.create_string(format)?)?;
        self.wrapped("verbatim_string", verbatim)
    }

    /// Returns a table whose only field has this name and value.
    fn wrapped(&self, name: &str, value: impl IntoLua) -> Result<Value> {
        let table = self.lua.create_table_with_capacity(0, 1)?;
        table.raw_set(name, value)?;
        Ok(Value::Table(table))
    }
}

/// Sets a field of a table, except for the key nil, which Lua does not allow.
fn put(table: &Table, key: Value, value: Value) -> Result<()> {
    if key.is_nil() { Ok(()) } else { table.raw_set(key, value) }
}
