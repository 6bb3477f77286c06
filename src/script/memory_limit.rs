//! Suspends the memory limit of a Lua state while Rust code creates small values.
//!
//! With a limit, each allocation can fail, so mlua creates each value in a protected call. That
//! takes several times as long as the value itself.

use mlua::Lua;

/// Maximum size of the values for which the limit is suspended.
const SMALL_BYTES: usize = 64 * 1024;

/// Suspends the memory limit until it is dropped. No Lua code may run meanwhile.
pub(crate) struct Unlimited<'l> {
    lua: &'l Lua,
    limit: usize,
}

impl Unlimited<'_> {
    /// Suspends the limit if all values that will be created have at most `bytes` together, and
    /// this is little. A limit that is reached stays, or a loop of such calls would have none.
    pub(crate) fn new(lua: &Lua, bytes: usize) -> Option<Unlimited<'_>> {
        let limit = (bytes <= SMALL_BYTES).then(|| lua.set_memory_limit(0).ok()).flatten()?;
        // Only setting a limit reveals the previous one, which the guard restores if it is dropped.
        let unlimited = Unlimited { lua, limit };
        (limit == 0 || lua.used_memory() < limit).then_some(unlimited)
    }
}

impl Drop for Unlimited<'_> {
    fn drop(&mut self) {
        // This fails only for a state with an allocator of its own, which has no limit.
        let _ = self.lua.set_memory_limit(self.limit);
    }
}
