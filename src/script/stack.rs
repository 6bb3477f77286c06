//! Passes arguments on Lua's stack, for the two calls that every script makes: the call of the
//! script itself, and `redis.call`.
//!
//! mlua's safe interface keeps each string and table in a second stack, and counts references to
//! it, which takes longer than a short script does. Lua raises an error by `longjmp`, which must
//! not skip Rust code. So this module uses only functions that cannot raise one, or allocates while
//! the memory limit is suspended.
#![allow(unsafe_code)]

use super::memory_limit::Unlimited;
use mlua::state::RawLua;
use mlua::{
    BString, Error, FromLuaMulti, Function, IntoLuaMulti, Lua, LuaString, MultiValue, Result,
    Table, Value, ffi,
};
use std::ffi::c_int;
use std::marker::PhantomData;
use std::ops::Range;

/// Approximate memory of a string in a table, without its bytes.
const STRING_BYTES: usize = 64;
/// The stack space for a call: the handler, the globals, the function, two tables and a string,
/// and two more for mlua.
const CALL_SLOTS: c_int = 8;

unsafe extern "C" {
    /// `interpreter/fixes.rs` adds this function to Lua.
    fn lua_isplainarray(state: *mut ffi::lua_State, len: c_int) -> c_int;
}

/// The keys and the other arguments of a request.
pub(crate) type Lists<'a> = [&'a [&'a [u8]]; 2];

/// How code receives its [`Lists`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Passing {
    /// A script finds them in KEYS and ARGV. It can keep nothing for later scripts, so these get
    /// the same tables, unless it has changed their form. That saves most of its garbage.
    Globals,
    /// A function has them as its parameters. They are new, because its library may keep them.
    Parameters,
}

/// Calls scripts and functions.
pub(crate) struct Caller {
    handler: Function,
    globals: Table,
    names: [LuaString; 2],
}

impl Caller {
    /// Creates a caller whose errors are described by `handler`. Nothing else may remove KEYS and
    /// ARGV from `globals`.
    pub(crate) fn new(lua: &Lua, handler: Function, globals: Table) -> Result<Caller> {
        let names = [lua.create_string("KEYS")?, lua.create_string("ARGV")?];
        names.iter().try_for_each(|name| globals.raw_set(name, false))?;
        Ok(Caller { handler, globals, names })
    }

    /// Calls `function` with tables of the `lists`. Returns whether it succeeded, and its first
    /// result or its error.
    pub(crate) fn call(
        &self,
        lua: &Lua,
        function: &Function,
        lists: Lists<'_>,
        passing: Passing,
    ) -> Result<(bool, Value)> {
        // SAFETY: the stack has room for all that is pushed, and gets its height back. `lua_pcall`
        // finds the function below its parameters and the handler where it was pushed, and leaves
        // one value.
        lua.exec_raw_lua(|raw| unsafe {
            let state = raw.state();
            if ffi::lua_checkstack(state, CALL_SLOTS) == 0 {
                return Err(Error::StackError);
            }
            let base = ffi::lua_gettop(state);
            let parameters = if passing == Passing::Parameters { 2 } else { 0 };
            let pushed = self.push_call(lua, raw, function, lists, passing);
            let outcome = pushed.and_then(|()| {
                let status = ffi::lua_pcall(state, parameters, 1, base + 1);
                Ok((status == ffi::LUA_OK, raw.pop()?))
            });
            ffi::lua_settop(state, base);
            outcome
        })
    }

    /// Pushes the handler first, and the function with its parameters last.
    ///
    /// # Safety
    /// `raw` belongs to `lua`, and its stack has room for [`CALL_SLOTS`] values.
    unsafe fn push_call(
        &self,
        lua: &Lua,
        raw: &RawLua,
        function: &Function,
        lists: Lists<'_>,
        passing: Passing,
    ) -> Result<()> {
        let bytes = lists.iter().copied().flatten().map(|string| string.len() + STRING_BYTES).sum();
        let unlimited = Unlimited::new(lua, bytes);
        // SAFETY: the caller has made room. Both `lua_rawget` and `lua_rawset` find the globals
        // third from the top, and the latter allocates nothing, because the field exists. A list
        // is filled only while the limit is suspended.
        unsafe {
            raw.push(&self.handler)?;
            if passing == Passing::Parameters {
                raw.push(function)?;
                return lists.iter().try_for_each(|it| push_list(lua, raw, it, unlimited.as_ref()));
            }
            raw.push(&self.globals)?;
            let state = raw.state();
            for (name, list) in self.names.iter().zip(lists) {
                raw.push(name)?;
                ffi::lua_pushvalue(state, -1);
                ffi::lua_rawget_(state, -3);
                if unlimited.is_some() && lua_isplainarray(state, list.len() as c_int) != 0 {
                    fill_list(state, list);
                    ffi::lua_pop(state, 2);
                } else {
                    ffi::lua_pop(state, 1);
                    push_list(lua, raw, list, unlimited.as_ref())?;
                    ffi::lua_rawset(state, -3);
                }
            }
            raw.push(function)
        }
    }
}

/// Pushes a new table of strings. Under the memory limit, mlua creates it in protected calls.
///
/// # Safety
/// `raw` and `unlimited` belong to `lua`, and the stack has room for two values.
unsafe fn push_list(
    lua: &Lua,
    raw: &RawLua,
    strings: &[&[u8]],
    unlimited: Option<&Unlimited<'_>>,
) -> Result<()> {
    // SAFETY: the caller has made room. Without the limit no allocation fails, and `Unlimited` is
    // granted for so few strings that their number fits.
    unsafe {
        if unlimited.is_none() {
            return raw.push(lua.create_sequence_from(strings.iter().copied().map(BString::from))?);
        }
        ffi::lua_createtable(raw.state(), strings.len() as c_int, 0);
        fill_list(raw.state(), strings);
    }
    Ok(())
}

/// Stores strings in the table on top of the stack.
///
/// # Safety
/// The memory limit is suspended, and the stack has room for one value.
unsafe fn fill_list(state: *mut ffi::lua_State, strings: &[&[u8]]) {
    for (string, index) in strings.iter().zip(1..) {
        // SAFETY: the caller's conditions hold. Lua copies the bytes.
        unsafe {
            ffi::lua_pushlstring_(state, string.as_ptr().cast(), string.len());
            ffi::lua_rawseti_(state, -2, index);
        }
    }
}

/// An argument of a function that Lua has called.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Word<'a> {
    String(&'a [u8]),
    Number(f64),
    Other,
}

/// The arguments of a function that Lua has called, which stay on its stack until it returns.
pub(crate) struct Words<'a> {
    frame: Frame,
    call: PhantomData<&'a Lua>,
}

/// The positions of a running function's arguments. Only [`function_of_words`] receives one.
struct Frame {
    state: *mut ffi::lua_State,
    indexes: Range<c_int>,
}

impl FromLuaMulti for Frame {
    fn from_lua_multi(_: MultiValue, _: &Lua) -> Result<Frame> {
        Err(Error::runtime("the arguments are not on the stack"))
    }

    unsafe fn from_stack_multi(len: c_int, raw: &RawLua) -> Result<Frame> {
        let state = raw.state();
        // SAFETY: mlua passes the state of the running function, whose arguments are on top.
        let end = unsafe { ffi::lua_gettop(state) } + 1;
        Ok(Frame { state, indexes: end - len..end })
    }
}

/// Creates a Lua function that reads its arguments in place. `body` must not call Lua code before
/// it has read them, because their positions count from the running function.
pub(crate) fn function_of_words<R: IntoLuaMulti>(
    lua: &Lua,
    body: impl Fn(&Lua, Words<'_>) -> Result<R> + 'static,
) -> Result<Function> {
    lua.create_function(move |lua, frame| body(lua, Words { frame, call: PhantomData }))
}

impl Words<'_> {
    pub(crate) fn is_empty(&self) -> bool {
        self.frame.indexes.is_empty()
    }
}

impl<'a> Iterator for Words<'a> {
    type Item = Word<'a>;

    fn next(&mut self) -> Option<Word<'a>> {
        let (state, index) = (self.frame.state, self.frame.indexes.next()?);
        // SAFETY: the function runs for all of `'a`, so its arguments are on the stack, which keeps
        // them from being collected. Strings never move. No value is converted, so nothing is
        // allocated.
        Some(unsafe {
            match ffi::lua_type(state, index) {
                ffi::LUA_TSTRING => {
                    let mut len = 0;
                    let start = ffi::lua_tolstring(state, index, &raw mut len);
                    Word::String(std::slice::from_raw_parts(start.cast(), len))
                }
                ffi::LUA_TNUMBER => Word::Number(ffi::lua_tonumber(state, index)),
                _ => Word::Other,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT_BYTES: usize = 1 << 20;

    fn caller(lua: &Lua) -> Caller {
        let handler = compile(lua, "return 'handled ' .. ...");
        let caller = Caller::new(lua, handler, lua.globals()).expect("a caller");
        lua.set_memory_limit(LIMIT_BYTES).expect("a limit");
        caller
    }

    fn compile(lua: &Lua, code: &str) -> Function {
        lua.load(code).into_function().expect("valid code")
    }

    fn text(outcome: Result<(bool, Value)>) -> (bool, String) {
        let (is_done, value) = outcome.expect("an outcome");
        (is_done, value.to_string().expect("a string"))
    }

    fn height(lua: &Lua) -> c_int {
        // SAFETY: the state is open.
        lua.exec_raw_lua(|raw| unsafe { ffi::lua_gettop(raw.state()) })
    }

    #[test]
    fn short_and_long_lists_arrive_as_globals_or_parameters() {
        let lua = &Lua::new();
        let (caller, before) = (caller(lua), height(lua));
        let show = "return #k .. ' ' .. #k[1] .. ' ' .. k[2]:byte(2) .. ' ' .. #a .. ' ' .. #a[1]";
        for (passing, source) in [(Passing::Globals, "KEYS, ARGV"), (Passing::Parameters, "...")] {
            let function = compile(lua, &format!("local k, a = {source} {show}"));
            for len in [3, 100_000] {
                let lists: Lists<'_> = [&[b"", b"\0\xff"], &[&vec![b'x'; len]]];
                let outcome = text(caller.call(lua, &function, lists, passing));
                assert_eq!(outcome, (true, format!("2 0 255 1 {len}")));
            }
        }
        assert_eq!(height(lua), before);
    }

    #[test]
    fn every_outcome_leaves_the_stack_and_the_limit_as_they_were() {
        let lua = &Lua::new();
        let (caller, before) = (caller(lua), height(lua));
        let call = |code, lists| caller.call(lua, &compile(lua, code), lists, Passing::Globals);
        assert_eq!(text(call("return", [&[], &[]])), (true, "nil".into()));
        assert_eq!(text(call("return 'a', 'b'", [&[], &[]])), (true, "a".into()));
        assert_eq!(text(call("error('it', 0)", [&[], &[]])), (false, "handled it".into()));
        let too_long = vec![0; LIMIT_BYTES];
        let arguments = [&too_long[..]];
        assert!(matches!(call("return", [&[], &arguments]), Err(Error::MemoryError(_))));
        let grows = call("return ('x'):rep(2e6)", [&[], &[]]);
        assert_eq!(text(grows), (false, "not enough memory".into()));
        assert_eq!(height(lua), before);
    }

    #[test]
    fn a_script_finds_nothing_of_the_last_one_in_its_lists() {
        let lua = &Lua::new();
        let caller = caller(lua);
        let call = |code, keys: &[&[u8]]| {
            text(caller.call(lua, &compile(lua, code), [keys, keys], Passing::Globals)).1
        };
        let show = "local all = '' for _, list in ipairs({KEYS, ARGV}) do \
                    for at, it in pairs(list) do all = all .. at .. it end \
                    all = all .. #list .. tostring(getmetatable(list)) end return all";
        let changes = [
            "",
            "KEYS[1], ARGV[2] = ARGV, nil",
            "KEYS.name, ARGV[0] = 'x', 'x'",
            "KEYS[3] = 'x' table.remove(ARGV)",
            "KEYS[1], KEYS[2] = nil, nil KEYS[100] = 'x'",
            "setmetatable(KEYS, {}) setmetatable(ARGV, KEYS)",
        ];
        let lists: [(&[&[u8]], _); 3] =
            [(&[b"c", b"d"], "1c2d2nil"), (&[b"c"], "1c1nil"), (&[], "0nil")];
        for change in changes {
            for (keys, shown) in lists {
                assert_eq!(call(change, &[b"a", b"b"]), "nil");
                assert_eq!(call(show, keys), shown.repeat(2), "{change}");
            }
        }
    }

    #[test]
    fn a_repeated_script_leaves_no_garbage_and_a_function_keeps_its_lists() {
        let lua = &Lua::new();
        let caller = caller(lua);
        let keeps = compile(lua, "first = first or ... return first and first[1]");
        let call = |key, passing| caller.call(lua, &keeps, [&[key], &[]], passing).expect("done");
        lua.gc_stop();
        let used_bytes = [(); 3].map(|()| (call(b"a", Passing::Globals), lua.used_memory()).1);
        assert_eq!(used_bytes[1], used_bytes[2]);
        call(b"a", Passing::Parameters);
        assert_eq!(text(Ok(call(b"b", Passing::Parameters))), (true, "a".into()));
    }

    #[test]
    fn short_lists_may_exceed_the_limit_until_it_is_reached() {
        let lua = &Lua::new();
        let (caller, function) = (caller(lua), compile(lua, "return KEYS[1]"));
        let call =
            |key: &str| caller.call(lua, &function, [&[key.as_bytes()], &[]], Passing::Globals);
        let [first, second] = ["a", "b"].map(|letter| letter.repeat(4096));
        lua.set_memory_limit(lua.used_memory() + 1024).expect("a limit");
        assert_eq!(text(call(&first)), (true, first.as_str().into()));
        lua.set_memory_limit(1).expect("a limit");
        assert!(call(&second).is_err());
    }

    #[test]
    fn words_are_read_in_any_coroutine_and_outlive_a_collection() {
        let lua = &Lua::new();
        let show = function_of_words(lua, |lua, words| {
            let words: Vec<Word<'_>> = words.collect();
            lua.gc_collect()?;
            Ok(format!("{words:?}"))
        });
        lua.globals().set("show", show.expect("a function")).expect("a global");
        let all = "[String([0, 49]), Number(1.5), Other, Other, String([])]";
        for show in ["show", "coroutine.wrap(function(...) return show(...) end)"] {
            let call = |words| compile(lua, &format!("return {show}({words})")).call::<String>(());
            assert_eq!(call(r"'\0' .. 1, 1.5, nil, {}, ''").expect("a string"), all);
            assert_eq!(call("").expect("a string"), "[]");
        }
    }
}
