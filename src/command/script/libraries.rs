//! The function libraries. Their source codes are keys of a hidden database ([`FUNCTIONS`]), so
//! they are replicated and persisted like other keys.
//!
//! The version of that database changes with every write. Before functions are used, it is compared
//! with the version of the loaded libraries, and new or changed ones are loaded.

use crate::shared::lua::{log, with_engine, with_state};
use crate::{Call, CommandError};
use headcount_node::Node;
use headcount_node::scripts::LoadedLibraries;
use headcount_script::{Failure, Libraries, Library, LoadedLibrary};
use headcount_store::{Deadline, FUNCTIONS, KeyRef, Keys, Mode, Scope};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Returns the current libraries, loading those that have changed. `keys` must be the scope of a
/// script.
pub(crate) fn libraries(node: &Node, keys: &mut Keys<'_>) -> Result<Arc<Libraries>, CommandError> {
    let version = Some(node.keyspace.functions_version());
    let known = node.scripts.libraries();
    if known.version == version {
        return Ok(known.libraries);
    }
    let mut libraries = Libraries::default();
    for name in names(node, keys) {
        let Some(text) = keys.string(KeyRef::new(FUNCTIONS, &name))?.map(|text| text.to_vec())
        else {
            continue;
        };
        let as_before = std::str::from_utf8(&name).ok().and_then(|name| known.libraries.get(name));
        match as_before.filter(|loaded| *loaded.library.text == *text) {
            Some(loaded) => libraries.add_untaken(loaded.clone()),
            // The library was loaded successfully before, but on another node or by another version
            // of the server.
            None => match read(node, &text) {
                Ok(loaded) => libraries.add_untaken(loaded),
                Err(why) => {
                    let name = String::from_utf8_lossy(&name);
                    tracing::warn!("The library '{name}' cannot be loaded: {why}");
                }
            },
        }
    }
    // These lookups are internal and must not count in the keyspace statistics.
    let _ = keys.take_lookups();
    let libraries = Arc::new(libraries);
    node.scripts.set_libraries(LoadedLibraries { version, libraries: libraries.clone() });
    if !known.libraries.is_empty() {
        // An error means that there is no Lua state, and so nothing to remove.
        let _ = with_state(node, |state| state.unload_old_libraries(node));
    }
    Ok(libraries)
}

/// Locks the whole database of libraries and returns their names in order.
pub(crate) fn names(node: &Node, keys: &mut Keys<'_>) -> Vec<Vec<u8>> {
    if !node.keyspace.is_in_use(FUNCTIONS) {
        return Vec::new();
    }
    keys.lock(Scope::Database(FUNCTIONS));
    let mut names = Vec::new();
    keys.listing().for_each_name(FUNCTIONS, &mut |name| names.push(name.to_vec()));
    names.sort_unstable();
    names
}

/// Parses a library and loads it into this thread's Lua state.
pub(crate) fn read(node: &Node, text: &[u8]) -> Result<Arc<LoadedLibrary>, String> {
    load(node, Library::new(text)?)
}

/// Loads a parsed library into this thread's Lua state.
pub(crate) fn load(node: &Node, library: Library) -> Result<Arc<LoadedLibrary>, String> {
    let run = node.scripts.running.begin_load();
    let loaded = with_engine(node, |engine| Ok(engine.load(&library, &mut log)));
    drop(run);
    let why = |failure: Failure| String::from_utf8_lossy(&failure.text).into_owned();
    let functions = loaded.map_err(why)??;
    Ok(Arc::new(LoadedLibrary { library, functions }))
}

/// Replaces the libraries `before` by `after`, writing only the keys that differ.
pub(crate) fn replace(call: &mut Call<'_, '_>, before: &Libraries, after: Libraries) {
    let gone = before.iter().filter(|loaded| after.get(&loaded.library.name).is_none());
    for loaded in gone {
        delete(call, loaded.library.name.as_bytes());
    }
    let is_new = |loaded: &&Arc<LoadedLibrary>| {
        let known = before.get(&loaded.library.name);
        known.is_none_or(|known| !Arc::ptr_eq(known, loaded))
    };
    for Library { name, text, .. } in after.iter().filter(is_new).map(|loaded| &loaded.library) {
        let key = KeyRef::new(FUNCTIONS, name.as_bytes());
        call.keys.lock(key);
        call.keys.set_string(key, text, Deadline::Clear);
        note_change(call);
    }
    let version = Some(call.node.keyspace.functions_version());
    call.node.scripts.set_libraries(LoadedLibraries { version, libraries: Arc::new(after) });
}

/// Deletes a library and returns whether it existed.
pub(crate) fn delete(call: &mut Call<'_, '_>, name: &[u8]) -> bool {
    let key = KeyRef::new(FUNCTIONS, name);
    call.keys.lock(key);
    let existed = call.keys.delete(key);
    note_change(call);
    existed
}

/// Records that a library has just changed, so that no forwarded FCALL overtakes the change.
fn note_change(call: &mut Call<'_, '_>) {
    call.session.forwarding.has_changed_libraries =
        call.session.forwarding.origin.is_some() || call.node.single_server.is_on();
    if let Some(cluster) = &call.node.cluster {
        cluster.functions_drain.fetch_max(cluster.progress.ticket(), Ordering::SeqCst);
    }
}

/// Returns the libraries for statistics, without waiting. Changed ones are loaded first unless a
/// script is running.
pub fn look_at_functions(node: &Node, now_ms: u64) -> Arc<Libraries> {
    let known = node.scripts.libraries();
    if known.version == Some(node.keyspace.functions_version()) || node.is_loading() {
        return known.libraries;
    }
    let looked = node
        .keyspace
        .open_nowait(Scope::Script, Mode::Exclusive, now_ms)
        .map(|mut keys| libraries(node, &mut keys));
    match looked {
        Some(Ok(libraries)) => libraries,
        _ => known.libraries,
    }
}
