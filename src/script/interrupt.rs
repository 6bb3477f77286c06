//! Interrupts Rust code that works for a script, because Lua's own hook does not run meanwhile.

use mlua::{Error, Lua, Result};
use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

pub(crate) const KILLED: &str = "ERR Script killed by user with SCRIPT KILL...";
/// Number of values that are processed between two checks.
const STEPS: u32 = 4096;
/// Size of a string whose processing is worth a check of its own.
const LONG_BYTES: usize = 64 * 1024;
/// Maximum size of a script's reply, or of what it encodes. Nested tables that share their parts
/// can expand to far more than the memory that they use.
const OUTPUT_MAX_BYTES: usize = 512 << 20;
const TOO_LONG: &str =
    "the output is longer than 512 MB. Tables that contain each other repeatedly multiply it";

/// The interrupt of a Lua state, which every loop over values of a script must check.
#[derive(Clone)]
pub(crate) struct Interrupt {
    must_end: Arc<dyn Fn() -> bool + Send + Sync>,
    /// Whether a script was killed since [`Interrupt::take_killed`] was last called.
    is_killed: Rc<Cell<bool>>,
    steps: Rc<Cell<u32>>,
}

impl Interrupt {
    pub(crate) fn new(must_end: Arc<dyn Fn() -> bool + Send + Sync>) -> Interrupt {
        Interrupt { must_end, is_killed: Rc::default(), steps: Rc::default() }
    }

    pub(crate) fn of(lua: &Lua) -> Result<Interrupt> {
        let interrupt = lua.app_data_ref::<Interrupt>();
        interrupt.map(|it| it.clone()).ok_or_else(|| Error::runtime("no interrupt"))
    }

    /// Returns whether the script must end. If so, the script is recorded as killed.
    pub(crate) fn must_stop(&self) -> bool {
        let must_stop = (self.must_end)();
        if must_stop {
            self.is_killed.set(true);
        }
        must_stop
    }

    /// Returns whether a script was killed since the last call of this function.
    pub(crate) fn take_killed(&self) -> bool {
        self.is_killed.replace(false)
    }

    /// Must be called by a function that reads a whole string and returns little. (Lua counts the
    /// strings that it creates itself.) Fails if the script must end.
    pub(crate) fn read(lua: &Lua, input_bytes: usize) -> Result<()> {
        match input_bytes >= LONG_BYTES && Interrupt::of(lua)?.must_stop() {
            true => Err(Error::runtime(KILLED)),
            false => Ok(()),
        }
    }

    /// Must be called before each value of an output, which is `written_bytes` long so far. Fails
    /// if the script must end, or its output is too long.
    pub(crate) fn step(&self, written_bytes: usize) -> Result<()> {
        if written_bytes > OUTPUT_MAX_BYTES {
            return Err(Error::MemoryError(TOO_LONG.to_owned()));
        }
        self.steps.set(self.steps.get().wrapping_add(1));
        match self.steps.get().is_multiple_of(STEPS) && self.must_stop() {
            true => Err(Error::runtime(KILLED)),
            false => Ok(()),
        }
    }
}
