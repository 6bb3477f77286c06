//! The Lua state of each thread, and the classification of scripts before they run.

use crate::registry::{self, CommandEntry};
use crate::shared::script_lookup::{find_by_body, find_by_digest};
use crate::table::{Flags, ScriptName};
use crate::{Args, CommandError};
use headcount_node::scripts::{LoadedLibraries, Running};
use headcount_node::{CachedConfig, Node, REDIS_VERSION, Scripts};
use headcount_script::{Brevity, Digest, Engine, Failure, Script, Settings};
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Maximum size of a script that a serving thread may run. It has to compile the script to find out
/// whether it is brief, and for EVAL it hashes the text twice.
const BRIEF_MAX_BYTES: usize = 16 * 1024;
/// Memory limit of a thread's Lua state. Lua counts long brackets in a C `int`, which a text below
/// this limit cannot overflow.
const MEMORY_MAX_BYTES: usize = 1 << 30;

/// The Lua state of a thread, and the scripts' state of the node that it was created for.
pub(crate) struct ThreadState {
    running: Arc<Running>,
    pub(crate) engine: Engine,
    /// The configuration for the commands of scripts.
    pub(crate) config: CachedConfig,
    /// The memory of this state that the node's statistics include.
    bytes: usize,
    /// The version of the libraries at the last [`ThreadState::unload_old_libraries`].
    libraries_version: Option<u64>,
}

impl ThreadState {
    /// Removes deleted and replaced libraries. The node has loaded its current ones.
    pub(crate) fn unload_old_libraries(&mut self, node: &Node) {
        if self.libraries_version != Some(node.keyspace.functions_version()) {
            let LoadedLibraries { version, libraries } = node.scripts.libraries();
            self.engine.keep_libraries(|name, digest| libraries.has(name, digest));
            self.libraries_version = version;
        }
    }
}

thread_local! {
    static THREAD_STATE: RefCell<Option<Box<ThreadState>>> = const { RefCell::new(None) };
}

/// Runs `work` with this thread's Lua state, which is discarded if `work` panics. Fails if there is
/// not enough memory for a Lua state, or `work` fails.
pub(crate) fn with_engine<R>(
    node: &Node,
    work: impl FnOnce(&mut Engine) -> Result<R, Failure>,
) -> Result<R, Failure> {
    with_state(node, |state| work(&mut state.engine))?
}

/// As [`with_engine`], with all that this thread keeps for scripts.
pub(crate) fn with_state<R>(
    node: &Node,
    work: impl FnOnce(&mut ThreadState) -> R,
) -> Result<R, Failure> {
    let state =
        THREAD_STATE.take().filter(|state| Arc::ptr_eq(&state.running, &node.scripts.running));
    let mut state = match state {
        Some(state) => state,
        None => new_state(node)?,
    };
    let result = work(&mut state);
    let bytes = state.engine.memory_bytes();
    node.scripts.lua_bytes.fetch_add(bytes.wrapping_sub(state.bytes), Relaxed);
    state.bytes = bytes;
    THREAD_STATE.set(Some(state));
    Ok(result)
}

fn new_state(node: &Node) -> Result<Box<ThreadState>, Failure> {
    let running = node.scripts.running.clone();
    let asked = running.clone();
    let engine = Engine::new(Settings {
        version: REDIS_VERSION,
        seed: rand::random(),
        memory_max_bytes: MEMORY_MAX_BYTES,
        must_end: Arc::new(move || asked.must_end()),
        is_fast: |name| registry::find(name).is_some_and(|it| it.command.flags.has(Flags::FAST)),
    })?;
    let config = CachedConfig::default();
    Ok(Box::new(ThreadState { running, engine, config, bytes: 0, libraries_version: None }))
}

/// Whether a request's script or function is known to be [brief](Brevity), so that the serving
/// thread may run it. For a function, that holds while the libraries have this version.
/// FUNCTION LIST and DUMP are brief if no library has to be loaded first.
pub(crate) fn is_brief(
    node: &Node,
    entry: &CommandEntry,
    args: Args<'_>,
    libraries_version: u64,
) -> bool {
    let brevity = match (entry.command.script, args.get(1)) {
        (Some(ScriptName::Function), Some(name)) => {
            let LoadedLibraries { version, libraries } = node.scripts.libraries();
            let function = libraries.find(name).filter(|_| version == Some(libraries_version));
            function.map(|(_, function)| function.brevity)
        }
        (Some(_), Some(word)) if word.len() <= BRIEF_MAX_BYTES => {
            script_of(&node.scripts, entry, args).and_then(|script| brevity_of(node, &script))
        }
        (None, _) if !entry.command.flags.has(Flags::WRITE) => {
            return node.scripts.libraries().version == Some(libraries_version);
        }
        _ => None,
    };
    brevity.is_some_and(|brevity| brevity.holds_for(args.len().saturating_sub(3)))
}

fn brevity_of(node: &Node, script: &Script) -> Option<Brevity> {
    if script.body.len() > BRIEF_MAX_BYTES {
        return None;
    }
    script.brevity().or_else(|| with_state(node, |state| state.engine.brevity(script)).ok())
}

/// Whether a request may write, so that CLIENT PAUSE WRITE blocks it.
pub(crate) fn may_write(scripts: &Scripts, entry: &CommandEntry, args: Args<'_>) -> bool {
    let flags = entry.command.flags;
    if entry.command.script.is_none() || !flags.has(Flags::MAY_WRITE) {
        return flags.has(Flags::WRITE) || flags.has(Flags::MAY_WRITE);
    }
    // For a script or function, its own flags decide.
    if entry.command.script == Some(ScriptName::Function) {
        let libraries = scripts.libraries().libraries;
        let function = args.get(1).and_then(|name| libraries.find(name));
        return !function.is_some_and(|(_, function)| function.flags.rules().no_writes);
    }
    !script_of(scripts, entry, args).is_some_and(|script| script.flags.no_writes)
}

/// Compiles a script and adds it to the cache.
pub(crate) fn load(node: &Node, body: &[u8]) -> Result<Arc<Script>, CommandError> {
    let script = Script::new(body).map_err(|why| CommandError::text(format!("ERR {why}")))?;
    let script = Arc::new(script);
    with_engine(node, |engine| engine.compile(&script)).map_err(CommandError::Script)?;
    node.cache_script(&script);
    Ok(script)
}

/// Returns the script that another node needs for a request whose first argument is `word`. The
/// script of EVAL is cached here too, as if this node ran it.
pub(crate) fn script_to_forward(node: &Node, name: ScriptName, word: &[u8]) -> Option<Arc<Script>> {
    if name == ScriptName::Text && find_by_body(&node.scripts, word).is_none() {
        // The other node reports an invalid script.
        let _ = load(node, word);
    }
    (name == ScriptName::Digest).then(|| find_by_digest(&node.scripts, word)).flatten()
}

/// Returns the script of a request, or `None` if it is unknown or invalid, or a function.
fn script_of(scripts: &Scripts, entry: &CommandEntry, args: Args<'_>) -> Option<Arc<Script>> {
    let word = args.get(1)?;
    match entry.command.script? {
        ScriptName::Text => {
            find_by_body(scripts, word).or_else(|| Script::new(word).ok().map(Arc::new))
        }
        ScriptName::Digest => find_by_digest(scripts, word),
        ScriptName::Function => None,
    }
}

/// Implements `redis.log`.
pub(crate) fn log(level: i64, message: &str) {
    match level {
        0 | 1 => tracing::debug!("{message}"),
        2 => tracing::info!("{message}"),
        _ => tracing::warn!("{message}"),
    }
}

/// Parses the hexadecimal digest of a script, in any letter case.
pub(crate) fn digest(word: &[u8]) -> Option<Digest> {
    let mut digest = Digest::try_from(word).ok()?;
    digest.make_ascii_lowercase();
    Some(digest)
}
