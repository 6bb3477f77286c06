//! The Lua interpreter and the sandbox around it. The vulnerabilities were found in Redis
//! and Valkey, which have copies of Lua 5.1 too.

use headcount_resp::{Protocol, Span};
use headcount_script::{Code, Engine, Host, Library, Script, Settings};
use std::collections::BTreeSet;
use std::sync::Arc;

const MEMORY_MAX_BYTES: usize = 24 << 20;

struct NoServer;

impl Host for NoServer {
    fn call(&mut self, _: &[u8], _: &[Span], reply: &mut Vec<u8>) -> Result<(), String> {
        reply.extend_from_slice(b"+OK\r\n");
        Ok(())
    }

    fn may_call(&mut self, _: &[u8], _: &[Span]) -> Option<bool> {
        None
    }

    fn set_protocol(&mut self, _: Protocol) {}

    fn log(&mut self, _: i64, _: &str) {}
}

/// Creates a Lua state. If `is_killed`, a script ends when it is checked for the first time.
fn engine(is_killed: bool) -> Engine {
    let must_end = Arc::new(move || is_killed);
    let settings = Settings {
        version: "7.4.0",
        seed: 1,
        memory_max_bytes: MEMORY_MAX_BYTES,
        must_end,
        is_fast: |_| false,
    };
    Engine::new(settings).expect("a Lua state")
}

/// Runs a script and returns its reply or error as the client gets it.
fn run_on(engine: &mut Engine, code: &str) -> String {
    let script = Script::new(code.as_bytes()).expect("a script");
    let mut out = Vec::new();
    let code = Code::Script(&script);
    match engine.run(code, (&[], &[]), &mut NoServer, Protocol::Resp2, &mut out) {
        Ok(_) => String::from_utf8_lossy(&out).into_owned(),
        Err(failure) => String::from_utf8_lossy(&failure.text).into_owned(),
    }
}

fn run(code: &str) -> String {
    run_on(&mut engine(false), code)
}

/// Keys of a table whose hashes are equal always come in the order that depends on their insertion
/// alone. Unpatched, Lua 5.1 hashes only every 32nd byte of these.
#[test]
fn every_byte_of_a_long_string_counts_for_its_hash() {
    let order_of = |start: usize| {
        run(&format!(
            "local places, order = {{}}, {{}} \
             for i = 1, 16 do places[('x'):rep(1000) .. ('%04d'):format({start} + i) .. ('y'):rep(9)] = i end \
             for _, i in pairs(places) do order[#order + 1] = i end \
             return table.concat(order, ' ')"
        ))
    };
    let orders: BTreeSet<String> = (0..8).map(|set| order_of(100 * set)).collect();
    assert!(orders.len() > 4, "{orders:?}");
}

/// Each of these scripts takes long in few instructions of Lua, by which it would be noticed too
/// late that the script must end.
#[test]
fn work_on_large_values_counts_like_instructions() {
    let scripts = [
        "local s = ('x'):rep(1e6) for i = 1, 200 do local t = s .. i end",
        "local s = ('x'):rep(1e6) for i = 1, 200 do s:upper() end",
        "local a, b = ('x'):rep(1e6) .. 1, ('x'):rep(1e6) .. 2 for i = 1, 200 do local c = a < b end",
        "local s = ('1'):rep(1e6) for i = 1, 200 do tonumber(s) end",
        "local s = ('x'):rep(1e6) for i = 1, 200 do s:find('y', 1, true) end",
        "local s = ('x'):rep(1e6) for i = 1, 200 do redis.sha1hex(s) end",
        "local s = ('x'):rep(1e6) for i = 1, 200 do redis.call('ECHO', s) end",
        "local t = {} for i = 1, 1e4 do t[i] = i end for i = 1, 200 do table.insert(t, 1, 0) end",
        "local t = {} for i = 1, 1e4 do t[i] = i end for i = 1, 200 do table.remove(t, 1) end",
        "local t = {} for i = 1, 1e4 do t[i] = i end for i = 1, 200 do table.sort(t) end",
        "local t = {} for i = 1, 1e4 do t[i] = i end for i = 1, 200 do table.concat(t) end",
        "local t = {} for i = 1, 1e4 do t[i] = {} end for i = 1, 200 do collectgarbage() end",
    ];
    for script in scripts {
        let reply = run_on(&mut engine(true), &format!("{script} return 'not noticed'"));
        assert!(reply.starts_with("ERR Script killed by user"), "{script}: {reply}");
    }
}

#[test]
fn a_script_that_needs_too_much_memory_is_told_so() {
    let says = "not enough memory: scripts may use 24 MB";
    let engine = &mut engine(false);
    let doubles = "local s = 'x' while true do s = s .. s end";
    let grows = "local t = {} while true do t[#t + 1] = {} end";
    for script in [doubles, grows] {
        let reply = run_on(engine, script);
        assert!(reply.starts_with(&format!("ERR {says}")), "{reply}");
        // What it left behind does not take the memory of the next one.
        assert_eq!(run_on(engine, "return #('x'):rep(3e6)"), ":3000000\r\n");
    }
    let caught = run_on(engine, &format!("return {{pcall(function() {doubles} end)}}"));
    assert_eq!(caught, "*2\r\n$-1\r\n$17\r\nnot enough memory\r\n");
    let library = format!("#!lua name=big\n{doubles}");
    let library = Library::new(library.as_bytes()).expect("a library");
    let refused = engine.load(&library, &mut |_, _| {}).expect_err("too large");
    assert!(refused.contains(says), "{refused}");
}

#[test]
fn small_decoded_values_count_towards_the_memory_limit() {
    // Only `decode` allocates. All tables together would take about 64 MB.
    let chains = "local last for i = 1, 2e5 do \
        local link = cjson.decode('[0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0]') \
        link[1] = last last = link end";
    let reply = run(chains);
    assert!(reply.contains("not enough memory"), "{reply}");
}

#[test]
fn errors_keep_their_text_whatever_they_are() {
    let errors = [
        ("error({err = 'MINE x'})", "MINE x"),
        ("error({err = 5})", "5"),
        ("error({})", "ERR the script raised a table without a text in its field 'err'"),
        ("error({err = {}})", "ERR the script raised a table without a text in its field 'err'"),
        ("error(setmetatable({}, {__tostring = function() return 'shown' end}))", "ERR shown"),
        ("error(setmetatable({}, {__tostring = error}))", "ERR the script raised a table"),
        ("error(setmetatable({err = 'E x'}, {__newindex = error}))", "E x"),
        ("error(redis)", "ERR the script raised a table"),
        ("error(true)", "ERR true"),
        ("error()", "ERR nil"),
        ("error(redis.error_reply('MY thing'))", "MY thing"),
        ("local function f() return 1 + f() end f()", "ERR user_script:1: stack overflow"),
        ("coroutine.wrap(function() error({err = 'E in'}) end)()", "E in"),
        ("('a'):gsub('a', function() error({err = 'E deep'}) end)", "E deep"),
    ];
    for (script, text) in errors {
        let reply = run(script);
        assert!(reply.starts_with(text), "{script}: {reply}");
        assert!(reply.ends_with("on @user_script:1."), "{script}: {reply}");
    }
    let handled = "return {xpcall(function() error('a') end, function() error('b') end)}";
    assert_eq!(run(handled), "*2\r\n$-1\r\n$23\r\nerror in error handling\r\n");
}

/// CVE-2025-46817, and CVE-2024-31449 in the library `bit`.
#[test]
fn numbers_at_the_end_of_their_range_do_no_harm() {
    for range in ["-2147483648, 2147483647", "1, 2147483647", "0, 2147483647", "2147483647"] {
        let reply = run(&format!("return unpack({{}}, {range})"));
        let is_empty = range == "2147483647";
        assert_eq!(reply.contains("too many results to unpack"), !is_empty, "{range}: {reply}");
    }
    assert_eq!(run("return bit.tohex(255, -2147483648)"), "$8\r\n000000FF\r\n");
    assert_eq!(run("local t = {1} t[-2147483648] = 2 return t[-2147483648]"), ":2\r\n");
}

/// CVE-2025-46818: what a script changes there would run with the permissions of later callers.
#[test]
fn the_metatables_of_basic_types_cannot_be_changed() {
    let engine = &mut engine(false);
    let changes = [
        "getmetatable('').__index = function() return 'mine' end",
        "getmetatable('').__add = function() return 'mine' end",
        "rawset(getmetatable(''), '__add', 1)",
        "setmetatable('', {})",
        "getmetatable(getmetatable('')).__index = nil",
        "string.len = nil",
    ];
    for change in changes {
        let reply = run_on(engine, change);
        assert!(reply.starts_with("ERR "), "{change}: {reply}");
    }
    let types = "local thread = coroutine.create(function() end) \
                 for _, it in ipairs({1, true, tostring, thread}) do \
                 if getmetatable(it) then return 'has one' end end return ('ab'):len()";
    assert_eq!(run_on(engine, types), ":2\r\n");
}

/// CVE-2025-46819: a long delimiter overflowed a count.
#[test]
fn the_delimiter_of_a_long_string_has_a_limit() {
    let quoted = |len: usize| {
        let signs = "=".repeat(len);
        run(&format!("return [{signs}[text]{signs}]"))
    };
    assert_eq!(quoted(1000), "$4\r\ntext\r\n");
    assert!(quoted(20_000).contains("long string delimiter is too long"));
}

/// CVE-2025-49844: the name of the source was collected while it was parsed.
#[test]
fn the_name_of_a_source_outlives_its_parsing() {
    let script = "for i = 1, 300 do \
         local source = ('local a = {%d, \"%d\"} '):rep(50):gsub('%%d', function() i = i + 1 return i end) \
         local name = '=name' .. i \
         local f, why = loadstring(source .. ' = ', name .. '\\0' .. ('n'):rep(1e4)) \
         if f or why:sub(1, #name + 2) ~= name:sub(2) .. ':1:' then return why end \
         end return 'kept'";
    assert_eq!(run(script), "$4\r\nkept\r\n");
}

/// CVE-2024-46981 needs an object whose finalizer runs while its state is closed. CVE-2014-5461
/// needs a function with many parameters, called where the stack is nearly full.
#[test]
fn finalizers_precompiled_code_and_full_stacks_are_out_of_reach() {
    assert!(run("return newproxy(true)").contains("nonexistent global variable 'newproxy'"));
    assert_eq!(run("return collectgarbage('stop')"), ":0\r\n");
    let code = "return (select(2, loadstring(string.dump(function() return 1 end))))";
    assert!(run(code).contains("precompiled code is not loaded"));
    let names: Vec<String> = (0..100).map(|at| format!("a{at}")).collect();
    let names = names.join(", ");
    let recursion = format!("local function f({names}, ...) return 1 + f({names}, ...) end f()");
    assert!(run(&recursion).contains("not enough memory"));
    assert_eq!(run("local function f() return pcall(f) end f() return 'lives'"), "$5\r\nlives\r\n");
}

/// CVE-2025-67733: a zero byte ended the check of an error for line ends.
#[test]
fn an_error_or_status_is_one_line() {
    for field in ["err", "ok"] {
        let reply = run(&format!("return {{{field} = 'a\\0b\\r\\n+OK\\r\\n'}}"));
        assert_eq!(reply.matches('\n').count(), 1, "{reply:?}");
    }
    let raised = run("error({err = 'a\\0b\\r\\n+OK'})");
    assert!(raised.starts_with("a\0b"), "{raised:?}");
}

/// `string.format` and a number after a blank always go through the C library.
#[test]
fn integers_are_converted_as_the_c_library_converts_them() {
    let script = "for power = 0, 19 do for _, step in ipairs({-1, -0.5, 0, 1, 7}) do \
         for _, sign in ipairs({1, -1}) do \
         local n = sign * (10 ^ power + step) \
         if n .. '' ~= ('%.14g'):format(n) then return n .. '' end \
         for _, form in ipairs({'%.0f', '00%.0f', '%.0f3', '%.0f.5', '%.0fe1', '%.0f ', '%.0fz'}) do \
         local text = form:format(n) \
         if tonumber(text) ~= tonumber(' ' .. text) then return text end \
         end end end end \
         return tostring(tonumber('')) .. ' ' .. '0x10' + 0";
    assert_eq!(run(script), "$6\r\nnil 16\r\n");
}

#[test]
fn a_library_that_is_killed_while_it_loads_does_not_affect_other_functions() {
    let engine = &mut engine(true);
    let library = |text: &str| Library::new(text.as_bytes()).expect("a library");
    let good = library("#!lua name=a\nredis.register_function('f', function() return type(1) end)");
    engine.load(&good, &mut |_, _| {}).expect("loaded");
    let endless = engine.load(&library("#!lua name=b\nwhile true do end"), &mut |_, _| {});
    assert!(endless.expect_err("killed").contains("FUNCTION LOAD timeout"));
    let (code, mut out) = (Code::Function(&good, "f"), Vec::new());
    assert_eq!(engine.run(code, (&[], &[]), &mut NoServer, Protocol::Resp2, &mut out), Ok(None));
    assert_eq!(out, b"$6\r\nnumber\r\n");
}
