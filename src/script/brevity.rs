//! Decides whether a script or function is *brief*: it ends soon after its commands, and keeps
//! nothing for later calls. Any thread may run such code in its own Lua state. All other code runs
//! on the script thread, so that clients are still answered, and can kill it.
//!
//! The decision reads the compiled code. Brief code defines no functions, uses no variables of its
//! library, and names no library function that may be slow. Its loops are not nested, and their
//! few turns follow from literal numbers or from the number of keys and arguments:
//!
//! ```lua
//! for i = 1, 10 do end
//! for i = 1, #ARGV, 2 do end
//! for _, key in ipairs(KEYS) do end
//! ```
//!
//! A loop multiplies the time of slow commands, between which a script could be killed. So code
//! with a loop has to name each of its commands by a literal, and all of them have to be fast.
//!
//! The rules catch mistakes. They do not stop a user who sets out to stall a thread.

use super::bytecode::{Bytecode, Constant, Instruction, op};
use mlua::Function;

/// Maximum number of turns of all loops. Beside more, the way to the script thread costs little.
const TURNS_MAX: usize = 64;
const INSTRUCTIONS_MAX: usize = 4096;
/// Maximum number of table constructors. Nested tables that share their parts multiply the output.
const TABLES_MAX: usize = 8;
/// Functions that run other code or are slow on long strings, and the ways to reach them by a
/// computed name. Any string of the code counts, which is the safe side.
const SLOW_NAMES: &[&str] = &[
    "loadstring",
    "load",
    "sort",
    "rep",
    "find",
    "match",
    "gmatch",
    "gfind",
    "gsub",
    "foreach",
    "foreachi",
    "collectgarbage",
    "_G",
    "getmetatable",
    "setmetatable",
];

/// Tells whether a name is that of a command with the flag FAST.
pub(crate) type IsFast = fn(&[u8]) -> bool;

/// For which requests a script or function is brief. The default is for none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Brevity {
    /// The number of keys and arguments from which the code may take long.
    words_end: usize,
}

impl Brevity {
    pub(crate) fn of(function: &Function, is_fast: IsFast) -> Brevity {
        let dump = function.dump(true);
        let turns = Bytecode::read(&dump).and_then(|function| function.turns(is_fast));
        let words_end = turns.and_then(|Turns { fixed, per_word }| {
            let spare = TURNS_MAX.checked_sub(fixed)?;
            Some(spare.checked_div(per_word).map_or(usize::MAX, |words| words + 1))
        });
        Brevity { words_end: words_end.unwrap_or(0) }
    }

    /// Whether the code is brief when it gets so many keys and arguments together.
    pub fn holds_for(self, words: usize) -> bool {
        words < self.words_end
    }
}

/// An upper bound on the turns of loops.
#[derive(Default)]
struct Turns {
    fixed: usize,
    /// Further turns for each key or argument.
    per_word: usize,
}

/// The keys or the arguments.
#[derive(Clone, Copy, PartialEq)]
enum List<'d> {
    Global(&'d [u8]),
    Parameter(u32),
}

impl<'d> Bytecode<'d> {
    /// Returns `None` if the function breaks a rule, or has a loop without a known bound.
    fn turns(&self, is_fast: IsFast) -> Option<Turns> {
        let count = |code: &[Instruction], op| code.iter().filter(|it| it.op == op).count();
        let is_slow = |constant: &Constant<'_>| {
            matches!(constant, Constant::String(name)
                if SLOW_NAMES.iter().any(|slow| slow.as_bytes() == *name)
                    // DEBUG SLEEP keeps the thread of a script.
                    || name.eq_ignore_ascii_case(b"debug"))
        };
        if self.upvalues > 0
            || self.code.len() > INSTRUCTIONS_MAX
            || count(&self.code, op::CLOSURE) > 0
            || count(&self.code, op::NEW_TABLE) > TABLES_MAX
            || self.constants.iter().any(is_slow)
        {
            return None;
        }
        let (mut turns, mut last_end) = (Turns::default(), 0);
        for (end, start) in self.jumps().filter(|(from, to)| to <= from) {
            let (before, body) = self.code.get(..=end)?.split_at(start);
            let head_start = match body {
                [.., last] if last.op == op::FOR_LOOP => self.count_range(before, &mut turns)?,
                [.., next, _] if next.op == op::ITERATOR_LOOP => {
                    self.count_iteration(before, &mut turns)?
                }
                _ => return None,
            };
            // In `x or 1`, a jump skips the number.
            let enters_head = self.jumps().any(|(_, to)| head_start < to && to < start);
            if start <= last_end || enters_head || count(body, op::NEW_TABLE) > 0 {
                return None;
            }
            last_end = end;
        }
        let has_loop = last_end > 0;
        (!has_loop || self.calls_only(is_fast)).then_some(turns)
    }

    /// Whether the code names each command that it calls by a literal, and all of these are fast.
    fn calls_only(&self, is_fast: IsFast) -> bool {
        self.code.iter().enumerate().all(|(at, load)| {
            if !matches!(self.global(*load), Some(b"redis" | b"server")) {
                return true;
            }
            let [index, rest @ ..] = &self.code[at + 1..] else { return false };
            match self.field(*index).filter(|_| (index.a, index.b) == (load.a, load.a)) {
                Some(b"call" | b"pcall") => self.first_argument(index.a, rest).is_some_and(is_fast),
                field => field.is_some(),
            }
        })
    }

    /// The first argument with which `code` calls the register `function`, if it is a literal.
    fn first_argument(&self, function: u32, code: &[Instruction]) -> Option<&'d [u8]> {
        let (load, code) = code.split_first()?;
        let Constant::String(literal) = self.constant(*load)? else { return None };
        // In `'get' .. name`, a later instruction replaces the literal.
        let call = code.iter().find(|it| {
            (it.a == function || it.a == load.a)
                && !matches!(it.op, op::JUMP | op::EQUAL | op::LESS | op::LESS_OR_EQUAL)
        })?;
        let is_passed = (load.op, load.a) == (op::LOAD_CONSTANT, function + 1)
            && matches!(call.op, op::CALL | op::TAIL_CALL)
            && call.a == function;
        is_passed.then_some(literal)
    }

    /// The position and the target of each jump.
    fn jumps(&self) -> impl Iterator<Item = (usize, usize)> {
        self.code.iter().enumerate().filter_map(|(at, it)| Some((at, it.target(at)?)))
    }

    /// Adds the turns of a numeric `for` whose head ends `code`. Returns where that head begins.
    fn count_range(&self, code: &[Instruction], turns: &mut Turns) -> Option<usize> {
        let [code @ .., step, enter] = code else { return None };
        self.number(*step, enter.a + 2).filter(|step| step.abs() >= 1.0)?;
        let code = self.count_bound(code, enter.a + 1, turns)?;
        self.count_bound(code, enter.a, turns).map(<[_]>::len)
    }

    /// Adds the size of the bound that the end of `code` puts in `register`. Returns the rest.
    fn count_bound<'c>(
        &self,
        code: &'c [Instruction],
        register: u32,
        turns: &mut Turns,
    ) -> Option<&'c [Instruction]> {
        let (last, code) = code.split_last().filter(|(last, _)| last.a == register)?;
        if last.op != op::LENGTH {
            let size = self.number(*last, register)?.abs().ceil() as usize;
            turns.fixed = turns.fixed.saturating_add(size);
            return Some(code);
        }
        turns.per_word += 1;
        if last.b != register {
            return self.parameter(last.b).map(|_| code);
        }
        let (load, code) = code.split_last().filter(|(load, _)| load.a == register)?;
        self.loaded_list(*load).map(|_| code)
    }

    /// As [`Bytecode::count_range`], for a loop over the elements of a list.
    fn count_iteration(&self, code: &[Instruction], turns: &mut Turns) -> Option<usize> {
        let [code @ .., iterator, load, call, _enter] = code else { return None };
        let list = self.loaded_list(*load)?;
        turns.per_word += 1;
        (self.iterates([*iterator, *load, *call]) && !self.may_grow(list)).then_some(code.len())
    }

    /// Whether the instructions pass a value to `ipairs` or `pairs`.
    fn iterates(&self, [iterator, load, call]: [Instruction; 3]) -> bool {
        matches!(self.global(iterator), Some(b"ipairs" | b"pairs"))
            && load.a == iterator.a + 1
            && (call.op, call.a) == (op::CALL, iterator.a)
    }

    /// Whether the code does more with a list than to index it, measure it and iterate over it.
    fn may_grow(&self, list: List<'_>) -> bool {
        let is_list = |register| list == List::Parameter(register);
        let escapes = |(at, it): (usize, &Instruction)| match it.op {
            op::SET_TABLE => is_list(it.a) || is_list(it.c),
            op::TEST_SET => is_list(it.b),
            op::MOVE | op::GET_GLOBAL if self.loaded_list(*it) == Some(list) => {
                let Some(next) = self.code.get(at + 1) else { return true };
                let is_read = matches!(next.op, op::GET_TABLE | op::LENGTH)
                    && (next.a, next.b) == (it.a, it.a);
                !is_read && (at == 0 || !self.iterates([self.code[at - 1], *it, *next]))
            }
            _ => false,
        };
        self.code.iter().enumerate().any(escapes)
    }

    /// The list that an instruction puts in a register, if it does.
    fn loaded_list(&self, load: Instruction) -> Option<List<'d>> {
        match self.global(load) {
            Some(name @ (b"KEYS" | b"ARGV")) => Some(List::Global(name)),
            _ if load.op == op::MOVE => self.parameter(load.b),
            _ => None,
        }
    }

    /// The list in a register, if that is a parameter of a function which is never assigned.
    fn parameter(&self, register: u32) -> Option<List<'d>> {
        use op::{EQUAL, JUMP, LESS, LESS_OR_EQUAL, RETURN, SET_TABLE, TEST};
        let assigns = |it: &Instruction| {
            it.a == register
                && !matches!(it.op, SET_TABLE | JUMP | EQUAL | LESS | LESS_OR_EQUAL | TEST | RETURN)
        };
        let is_list = register < self.parameters.into() && !self.code.iter().any(assigns);
        is_list.then_some(List::Parameter(register))
    }

    /// The name of the global variable that an instruction reads, if it does.
    fn global(&self, instruction: Instruction) -> Option<&'d [u8]> {
        match self.constant(instruction)? {
            Constant::String(name) if instruction.op == op::GET_GLOBAL => Some(name),
            _ => None,
        }
    }

    /// The literal number that an instruction puts in `register`, if it does.
    fn number(&self, load: Instruction, register: u32) -> Option<f64> {
        match self.constant(load)? {
            Constant::Number(it) if (load.op, load.a) == (op::LOAD_CONSTANT, register) => Some(it),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mlua::Lua;

    fn is_fast(name: &[u8]) -> bool {
        matches!(name, b"get" | b"hincrby")
    }

    /// Whether the code is brief with so many words, as a script and as the body of a function.
    fn is_brief(code: &str, words: usize) -> [bool; 2] {
        let lua = Lua::new();
        let script = lua.load(code).into_function().expect("a script");
        let function = lua.load(format!("return function(KEYS, ARGV) {code} end"));
        [script, function.eval().expect("a function")]
            .map(|it| Brevity::of(&it, is_fast).holds_for(words))
    }

    #[test]
    fn code_with_few_turns_is_brief() {
        for code in [
            "local n = redis.call('INCR', KEYS[1]) \
             if n == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end return n",
            "-- for a while, find the function\nreturn {1, {2}, redis.pcall('ping') == true}",
            "for i = 1, 10 do if i > 3 then break end end for i = 5, -5, -2 do end",
            "for i = 1, #ARGV, 2 do redis.call('hincrby', ARGV[i], ARGV[i + 1], 1) end",
            "for i = 1, 10 do redis.call('hincrby', KEYS[1], i, redis.pcall('get', 'k')) end",
            "for i = 1, 2 do redis.log(1, 'x') end return server.call('get', ARGV[1] or 'k')",
            "if ARGV[1] then for i = #KEYS, 1, -1 do end end",
            "local all = {} for i, key in ipairs(KEYS) do all[i] = key .. KEYS[1] .. #KEYS end",
            "for _, word in pairs(ARGV) do if word == 'x' then return word end end",
        ] {
            assert_eq!(is_brief(code, 10), [true; 2], "{code}");
        }
    }

    #[test]
    fn code_that_may_run_on_is_not_brief() {
        for code in [
            "while true do end",
            "repeat until ARGV[1]",
            "for i = 1, 2 do while ARGV[1] do end end",
            "while ARGV[1] do for _ in ipairs(KEYS) do end end",
            "for i = 1, 1e9 do end",
            "for i = 1, 1e999 do end",
            "for i = -1e9, 1 do end",
            "for i = 1, 40 do end for i = 1, 40 do end",
            "for i = 2, 1, 0 do end",
            "for i = 1, 2, 1e-9 do end",
            "for i = 1, 9 do for j = 1, 9 do end end",
            "for i = 1, ARGV[1] do end",
            "for i = 1, ARGV[1] or 2 do end",
            "for i = ARGV[1] or 1, 2 do end",
            "for i = 1, 2, ARGV[1] or 1 do end",
            "for i = 1, #ARGV[1] do end",
            "for i = 1, #(redis.call('keys', '*') or KEYS) do end",
            "local KEYS = redis.call('keys', '*') for i = 1, #KEYS do end",
            "for _ in ipairs(redis.call('keys', '*')) do end",
            "for _ in tostring, 1 do end",
            "for _ in ipairs(KEYS) do KEYS[#KEYS + 1] = 1 end",
            "for _ in ipairs(KEYS) do table.insert(KEYS, 1) end",
            "local same = KEYS for i in ipairs(KEYS) do same[i + 1] = 1 end",
            "local function f() return f() end f()",
            "return ('x'):rep(1e9)",
            "redis.call('DEBUG', 'sleep', 60)",
            "local t for i = 1, 60 do t = {t, t} end return t",
            &"t = {t, t}\n".repeat(40),
            "_G['load'..'string']('while true do end')()",
        ] {
            assert_eq!(is_brief(code, 0), [false; 2], "{code}");
        }
    }

    #[test]
    fn a_loop_is_not_brief_with_commands_that_may_be_slow() {
        for call in [
            "redis.call('smembers', key)",
            "server.pcall('smembers', key)",
            "redis.call('get', redis.call('smembers', key)[1])",
            "redis.call(ARGV[1], key)",
            "redis.call(ARGV[1] or 'get', key)",
            "redis.call('get' .. ARGV[1], key)",
            "redis.call(unpack(ARGV))",
            "redis[ARGV[1]]('get', key)",
            "pcall(redis.call, 'smembers', key)",
            "local call, name = redis.call, 'get' call('smembers', key)",
            "local api = redis api.call('get', key) api.call('smembers', key)",
        ] {
            assert_eq!(is_brief(&format!("local key = KEYS[1] {call}"), 1), [true; 2], "{call}");
            let code = format!("for _, key in ipairs(KEYS) do {call} end");
            assert_eq!(is_brief(&code, 1), [false; 2], "{call}");
        }
    }

    #[test]
    fn only_a_loop_depends_on_the_number_of_words() {
        assert_eq!(is_brief("return unpack(ARGV)", 100_000), [true; 2]);
        assert_eq!(is_brief("for _ in ipairs(ARGV) do end", TURNS_MAX), [true; 2]);
        assert_eq!(is_brief("for _ in ipairs(ARGV) do end", TURNS_MAX + 1), [false; 2]);
    }

    #[test]
    fn a_function_with_state_or_other_lists_is_not_brief() {
        let lua = Lua::new();
        for code in [
            "local calls = 0 return function() calls = calls + 1 end",
            "local seen = {} return function(keys) seen[keys[1]] = true end",
            "return function(keys) keys = redis.call('keys', '*') for i = 1, #keys do end end",
            "return print",
        ] {
            let function = lua.load(code).eval().expect("a function");
            assert!(!Brevity::of(&function, is_fast).holds_for(0), "{code}");
        }
    }
}
