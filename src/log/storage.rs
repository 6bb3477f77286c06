//! Interface to the storage of log files: a directory, or a simulated disk in tests.

use std::io;

/// A flat directory of files. Creating, renaming and removing files is durable only after
/// [`Storage::sync_directory`], and appended data only after [`Append::sync`].
pub trait Storage {
    type Appender: Append;
    type Source: ReadAt;

    /// Creates an empty file, replacing any existing file of this name.
    fn create(&self, name: &str) -> io::Result<Self::Appender>;

    /// Opens a file for reading.
    ///
    /// # Errors
    /// Returns the error of the file system, such as `NotFound`.
    fn open(&self, name: &str) -> io::Result<Self::Source>;

    /// Returns the names of all files in no particular order.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Renames a file atomically, replacing `to` if it exists. After a crash, `to` is either the
    /// old or the new file.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Makes all earlier creations, renames and removals durable.
    ///
    /// # Errors
    /// Returns the error of the file system. The earlier changes may or may not survive a crash
    /// then.
    fn sync_directory(&self) -> io::Result<()>;
}

/// A file that is written by appending to it.
pub trait Append {
    /// Appends bytes.
    ///
    /// # Errors
    /// Returns the error of the file system. Some of the bytes may have been appended.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Makes all appended bytes durable.
    ///
    /// # Errors
    /// Returns the error of the file system. The state of all unsynced bytes is unknown from then
    /// on, and a later successful sync does not prove that they are durable.
    fn sync(&mut self) -> io::Result<()>;
}

/// A file whose existing bytes can be overwritten.
pub trait WriteAt: Append {
    /// Writes bytes at `offset`, which must not be beyond the end of the file.
    ///
    /// # Errors
    /// Returns the error of the file system. Some of the bytes may have been written.
    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()>;
}

/// A file that can be read at any position.
pub trait ReadAt {
    /// Returns the length of the file.
    fn bytes(&self) -> io::Result<u64>;

    /// Reads up to `into.len()` bytes and returns how many. Returns 0 only at the end of the file.
    fn read_at(&self, offset: u64, into: &mut [u8]) -> io::Result<usize>;
}
