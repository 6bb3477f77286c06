//! The function libraries of a node, with an index of their functions.

use super::library::{Library, Registered};
use super::text::Digest;
use hashbrown::HashMap;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A library that has been loaded, and the functions that it registered.
#[derive(Debug)]
pub struct LoadedLibrary {
    pub library: Library,
    pub functions: Vec<Registered>,
}

impl LoadedLibrary {
    /// Returns the approximate memory use in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        let of_function = |function: &Registered| {
            let described = function.description.as_ref().map_or(0, |text| text.len());
            size_of::<Registered>() + function.name.len() + described
        };
        let functions: usize = self.functions.iter().map(of_function).sum();
        size_of::<LoadedLibrary>() + self.library.text.len() + functions
    }
}

/// Libraries by name. Functions are looked up without regard to letter case.
#[derive(Clone, Debug, Default)]
pub struct Libraries {
    by_name: BTreeMap<Box<str>, Arc<LoadedLibrary>>,
    functions: HashMap<String, (Arc<LoadedLibrary>, usize), foldhash::fast::FixedState>,
}

impl Libraries {
    /// Returns the libraries ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<LoadedLibrary>> {
        self.by_name.values()
    }

    pub fn get(&self, name: &str) -> Option<&Arc<LoadedLibrary>> {
        self.by_name.get(name)
    }

    pub fn len(&self) -> usize {
        self.by_name.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    pub fn functions_len(&self) -> usize {
        self.functions.len()
    }

    /// Returns the approximate memory use in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.iter().map(|loaded| loaded.memory_bytes()).sum()
    }

    /// Returns a function and the library that contains it.
    pub fn find(&self, function: &[u8]) -> Option<(&Arc<LoadedLibrary>, &Registered)> {
        let name = std::str::from_utf8(function).ok()?;
        let in_lower_case = || self.functions.get(&name.to_ascii_lowercase());
        let (loaded, at) = self.functions.get(name).or_else(in_lower_case)?;
        Some((loaded, loaded.functions.get(*at)?))
    }

    /// Whether the library exists with exactly the source that has this digest.
    pub fn has(&self, name: &str, digest: &Digest) -> bool {
        self.get(name).is_some_and(|loaded| loaded.library.digest == *digest)
    }

    /// Adds a library.
    ///
    /// # Errors
    /// Another library has a function with the same name. Nothing is changed then.
    pub fn add(&mut self, loaded: Arc<LoadedLibrary>) -> Result<(), String> {
        let is_taken = |function: &&Registered| self.find(function.name.as_bytes()).is_some();
        if let Some(taken) = loaded.functions.iter().find(is_taken) {
            return Err(format!("Function {} already exists", taken.name));
        }
        self.add_untaken(loaded);
        Ok(())
    }

    /// Adds a library that peers or the log have already accepted, so it cannot be refused. A
    /// function name that is taken stays with the other library.
    pub fn add_untaken(&mut self, loaded: Arc<LoadedLibrary>) {
        for (at, function) in loaded.functions.iter().enumerate() {
            let name = function.name.to_ascii_lowercase();
            self.functions.entry(name).or_insert_with(|| (loaded.clone(), at));
        }
        self.by_name.insert(loaded.library.name.clone(), loaded);
    }

    pub fn remove(&mut self, name: &str) -> Option<Arc<LoadedLibrary>> {
        let removed = self.by_name.remove(name)?;
        self.functions.retain(|_, (loaded, _)| !Arc::ptr_eq(loaded, &removed));
        Some(removed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::library::FunctionFlags;

    fn loaded(name: &str, functions: &[&str]) -> Arc<LoadedLibrary> {
        let library = Library::new(format!("#!lua name={name}\n").as_bytes()).expect("a library");
        let function = |name: &&str| Registered {
            name: (*name).into(),
            description: None,
            flags: FunctionFlags::default(),
            brevity: Default::default(),
        };
        Arc::new(LoadedLibrary { library, functions: functions.iter().map(function).collect() })
    }

    #[test]
    fn a_function_belongs_to_one_library() {
        let mut libraries = Libraries::default();
        assert_eq!(libraries.add(loaded("b", &["one", "Two"])), Ok(()));
        let taken = Err("Function TWO already exists".to_owned());
        assert_eq!(libraries.add(loaded("a", &["three", "TWO"])), taken);
        assert!(libraries.find(b"three").is_none());
        libraries.add_untaken(loaded("a", &["three", "TWO"]));
        let owner = |name: &[u8]| libraries.find(name).map(|(loaded, _)| &*loaded.library.name);
        assert_eq!((owner(b"tWO"), owner(b"Three")), (Some("b"), Some("a")));
        assert_eq!((libraries.len(), libraries.functions_len()), (2, 3));
        libraries.remove("b");
        assert!(libraries.find(b"one").is_none() && libraries.find(b"three").is_some());
    }
}
