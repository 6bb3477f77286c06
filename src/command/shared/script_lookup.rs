//! The scripts that a thread ran last, which it finds without a lock and without the SHA-1 of their
//! text.

use crate::shared::lua::digest;
use headcount_base::hash::hash_name;
use headcount_node::Scripts;
use headcount_script::{Script, digest_of};
use std::cell::RefCell;
use std::sync::Arc;

/// Number of scripts that each thread remembers.
const PLACES: usize = 16;
/// Maximum size of a remembered script.
const MAX_BYTES: usize = 16 * 1024;

#[derive(Default)]
struct Recent {
    /// The [`Scripts::version`] to which the scripts belong.
    version: u64,
    /// The scripts, indexed by the hash of their digest or of their text.
    scripts: [Option<Arc<Script>>; PLACES],
}

thread_local! {
    static RECENT: RefCell<Recent> = RefCell::default();
}

/// Returns the cached script with this digest, in any letter case.
pub(crate) fn find_by_digest(scripts: &Scripts, word: &[u8]) -> Option<Arc<Script>> {
    find(scripts, word, |script| script.digest == *word, || scripts.find(&digest(word)?))
}

/// Returns the cached script with this text.
pub(crate) fn find_by_body(scripts: &Scripts, body: &[u8]) -> Option<Arc<Script>> {
    find(scripts, body, |script| *script.body == *body, || scripts.find(&digest_of(body)))
}

fn find(
    scripts: &Scripts,
    word: &[u8],
    is_it: impl Fn(&Script) -> bool,
    look_up: impl FnOnce() -> Option<Arc<Script>>,
) -> Option<Arc<Script>> {
    if word.len() > MAX_BYTES {
        return look_up();
    }
    RECENT.with_borrow_mut(|recent| {
        let version = scripts.version();
        if recent.version != version {
            *recent = Recent { version, ..Recent::default() };
        }
        let place = &mut recent.scripts[hash_name(word) as usize % PLACES];
        if let Some(script) = place.as_ref().filter(|script| is_it(script)) {
            return Some(script.clone());
        }
        let script = look_up()?;
        if script.body.len() <= MAX_BYTES {
            *place = Some(script.clone());
        }
        Some(script)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_store::Overrun;

    #[test]
    fn a_flushed_script_is_not_found() {
        let scripts = Scripts::new(Arc::<Overrun>::default());
        let script = Arc::new(Script::new(b"return 1").expect("a script"));
        let finds = |scripts: &Scripts| {
            let by_digest = find_by_digest(scripts, &script.digest).is_some();
            let by_capitals = find_by_digest(scripts, &script.digest.to_ascii_uppercase());
            let by_body = find_by_body(scripts, b"return 1").is_some();
            assert!(find_by_body(scripts, b"return 2").is_none());
            (by_digest, by_capitals.is_some(), by_body)
        };
        assert_eq!(finds(&scripts), (false, false, false));
        for _ in 0..3 {
            scripts.add(script.clone());
            assert_eq!(finds(&scripts), (true, true, true));
            assert_eq!(finds(&scripts), (true, true, true));
            let others = Scripts::new(Arc::<Overrun>::default());
            assert_eq!(finds(&others), (false, false, false));
            assert_eq!(finds(&scripts), (true, true, true));
            scripts.flush();
            assert_eq!(finds(&scripts), (false, false, false));
        }
    }
}
