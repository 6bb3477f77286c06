//! Implements [`Storage`] on a directory of the file system.

use super::storage::{Append, ReadAt, Storage, WriteAt};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// A directory of the file system that holds log files.
#[derive(Clone, Debug)]
pub struct Directory {
    path: PathBuf,
}

impl Directory {
    /// Uses an existing directory.
    pub fn new(path: impl Into<PathBuf>) -> Directory {
        Directory { path: path.into() }
    }

    /// Creates the directory and its missing ancestors. Syncs the parent of each new directory, so
    /// that the directory survives a crash.
    pub fn create(path: impl Into<PathBuf>) -> io::Result<Directory> {
        let path = path.into();
        create_all(&path, |parent| File::open(parent)?.sync_all())?;
        Ok(Directory { path })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

/// Creates all missing directories of a path, and calls `sync` for the parent of each new one.
fn create_all(path: &Path, mut sync: impl FnMut(&Path) -> io::Result<()>) -> io::Result<()> {
    let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.is_dir();
    let missing: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    for directory in missing.into_iter().rev() {
        match fs::create_dir(directory) {
            // Another process may have created it meanwhile.
            Err(error) if !directory.is_dir() => return Err(error),
            _ => {}
        }
        let parent = directory.parent().filter(|parent| !parent.as_os_str().is_empty());
        sync(parent.unwrap_or(Path::new(".")))?;
    }
    Ok(())
}

impl Storage for Directory {
    type Appender = File;
    type Source = File;

    fn create(&self, name: &str) -> io::Result<File> {
        // Only a file that is open for reading can be mapped.
        File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(self.path.join(name))
    }

    fn open(&self, name: &str) -> io::Result<File> {
        File::open(self.path.join(name))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            // All log files have ASCII names, so a name that is not UTF-8 belongs to another
            // program.
            if let Ok(name) = entry.file_name().into_string()
                && !entry.file_type()?.is_dir()
            {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.path.join(from), self.path.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.path.join(name))
    }

    fn sync_directory(&self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()
    }
}

impl Append for File {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.sync_data()
    }
}

impl WriteAt for File {
    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }
}

impl ReadAt for File {
    fn bytes(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> io::Result<usize> {
        loop {
            match FileExt::read_at(self, into, offset) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => return read,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parent_of_each_new_directory_is_synced() {
        let folder = tempfile::tempdir().expect("a directory");
        let [a, b] = ["a", "a/b"].map(|name| folder.path().join(name));
        let mut synced = Vec::new();
        for _ in 0..2 {
            let note = |parent: &Path| {
                synced.push(parent.to_owned());
                Ok(())
            };
            create_all(&b, note).expect("two directories");
        }
        assert!(b.is_dir());
        assert_eq!(synced, [folder.path(), &a]);
    }
}
