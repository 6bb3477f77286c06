//! Reads the instructions and constants of a compiled function, from what `lua_dump` of Lua 5.1
//! writes on this machine.

const HEADER_BYTES: usize = 12;
/// The numbers of the first and the last line.
const LINES_BYTES: usize = 8;
/// What is added to the distance of a jump, so that it has no sign.
const JUMP_BIAS: usize = (1 << 17) - 1;
/// An operand below this number is a register. From here on, it is a constant.
const FIRST_CONSTANT: usize = 256;

/// The operations of Lua's virtual machine that matter here, with their numbers.
pub(crate) mod op {
    pub(crate) const MOVE: u32 = 0;
    pub(crate) const LOAD_CONSTANT: u32 = 1;
    pub(crate) const GET_GLOBAL: u32 = 5;
    pub(crate) const GET_TABLE: u32 = 6;
    pub(crate) const SET_TABLE: u32 = 9;
    pub(crate) const NEW_TABLE: u32 = 10;
    pub(crate) const LENGTH: u32 = 20;
    pub(crate) const JUMP: u32 = 22;
    pub(crate) const EQUAL: u32 = 23;
    pub(crate) const LESS: u32 = 24;
    pub(crate) const LESS_OR_EQUAL: u32 = 25;
    pub(crate) const TEST: u32 = 26;
    pub(crate) const TEST_SET: u32 = 27;
    pub(crate) const CALL: u32 = 28;
    pub(crate) const TAIL_CALL: u32 = 29;
    pub(crate) const RETURN: u32 = 30;
    pub(crate) const FOR_LOOP: u32 = 31;
    pub(crate) const ITERATOR_LOOP: u32 = 33;
    pub(crate) const CLOSURE: u32 = 36;
}

/// An operation and its operands. Most operations write their result to the register `a`.
#[derive(Clone, Copy)]
pub(crate) struct Instruction {
    pub(crate) op: u32,
    pub(crate) a: u32,
    pub(crate) b: u32,
    pub(crate) c: u32,
}

impl Instruction {
    fn decode(word: u32) -> Instruction {
        Instruction { op: word & 63, a: word >> 6 & 255, b: word >> 23, c: word >> 14 & 511 }
    }

    /// The operands `b` and `c` as one number.
    fn wide(self) -> usize {
        (self.b << 9 | self.c) as usize
    }

    /// Where the instruction at the position `at` may jump to, if it is a jump or ends a loop.
    pub(crate) fn target(self, at: usize) -> Option<usize> {
        let jumps = matches!(self.op, op::JUMP | op::FOR_LOOP);
        jumps.then(|| (at + 1 + self.wide()).saturating_sub(JUMP_BIAS))
    }
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Constant<'d> {
    Number(f64),
    String(&'d [u8]),
    Other,
}

/// A function without those that it defines.
pub(crate) struct Bytecode<'d> {
    /// The number of outer variables that the function uses.
    pub(crate) upvalues: u8,
    /// The number of named parameters, which are in the first registers.
    pub(crate) parameters: u8,
    pub(crate) code: Vec<Instruction>,
    pub(crate) constants: Vec<Constant<'d>>,
}

impl<'d> Bytecode<'d> {
    /// Returns `None` for a function that is not written in Lua, whose dump is empty.
    pub(crate) fn read(dump: &'d [u8]) -> Option<Bytecode<'d>> {
        let mut input = Input(dump.get(HEADER_BYTES..)?);
        let _source = input.string()?;
        input.take::<LINES_BYTES>()?;
        let [upvalues, parameters, _is_variadic, _registers] = input.take()?;
        let code = input.list(|input| input.word().map(Instruction::decode))?;
        let constants = input.list(Input::constant)?;
        Some(Bytecode { upvalues, parameters, code, constants })
    }

    /// The constant that an instruction loads, or whose name it looks up among the globals.
    pub(crate) fn constant(&self, instruction: Instruction) -> Option<Constant<'d>> {
        self.constants.get(instruction.wide()).copied()
    }

    /// The literal name that an instruction looks up in a table, if it does.
    pub(crate) fn field(&self, instruction: Instruction) -> Option<&'d [u8]> {
        match *self.constants.get((instruction.c as usize).checked_sub(FIRST_CONSTANT)?)? {
            Constant::String(name) if instruction.op == op::GET_TABLE => Some(name),
            _ => None,
        }
    }
}

/// The part of a dump that has not been read.
struct Input<'d>(&'d [u8]);

impl<'d> Input<'d> {
    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    fn word(&mut self) -> Option<u32> {
        self.take().map(u32::from_ne_bytes)
    }

    fn string(&mut self) -> Option<&'d [u8]> {
        let len = usize::from_ne_bytes(self.take()?);
        let terminated = self.0.split_off(..len)?;
        terminated.get(..len.saturating_sub(1))
    }

    fn list<T>(&mut self, read: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.word()?).map(|_| read(self)).collect()
    }

    fn constant(&mut self) -> Option<Constant<'d>> {
        match i32::from(u8::from_ne_bytes(self.take()?)) {
            mlua::ffi::LUA_TNUMBER => self.take().map(f64::from_ne_bytes).map(Constant::Number),
            mlua::ffi::LUA_TSTRING => self.string().map(Constant::String),
            mlua::ffi::LUA_TBOOLEAN => self.take::<1>().map(|_| Constant::Other),
            _ => Some(Constant::Other),
        }
    }
}
