//! Determines which files to read: an RDB file, an append-only file, or the directory of files in
//! which Redis 7 keeps its append-only file.

use super::error::ImportError;
use headcount_config::split_words;
use headcount_rdb::{ByteSource, DataFile};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const MANIFEST: &str = "manifest";

/// The files of an import, in the order in which they have to be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ImportFiles {
    pub(crate) paths: Vec<PathBuf>,
    /// Whether the files are the parts of an append-only file.
    pub(crate) is_log: bool,
}

impl ImportFiles {
    /// Determines the files to read from `path`, which may be a data file, a manifest, or a
    /// directory that contains a manifest. Fails if the path cannot be read, if a directory has no
    /// manifest, or if the manifest is malformed.
    pub(crate) fn find(path: &Path) -> Result<ImportFiles, ImportError> {
        let open_error = |error| ImportError::Open { file: path.to_owned(), error };
        if fs::metadata(path).map_err(open_error)?.is_dir() {
            let entries = fs::read_dir(path).map_err(open_error)?;
            let paths = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>();
            let mut manifests = paths.map_err(open_error)?;
            manifests.retain(|path| is_manifest(path));
            return match manifests.as_slice() {
                [manifest] => read_manifest(manifest),
                _ => Err(ImportError::Folder { folder: path.to_owned() }),
            };
        }
        match is_manifest(path) {
            true => read_manifest(path),
            false => Ok(ImportFiles { paths: vec![path.to_owned()], is_log: false }),
        }
    }

    /// Returns the total length of all files.
    pub(crate) fn bytes(&self) -> u64 {
        let bytes = |path| fs::metadata(path).map_or(0, |metadata| metadata.len());
        self.paths.iter().map(bytes).sum()
    }
}

/// Opens a file and detects its format. Fails if the file cannot be read or has an unknown format.
pub(crate) fn open(path: &Path) -> Result<DataFile<FileSource>, ImportError> {
    let file = File::open(path);
    let file = file.map_err(|error| ImportError::Open { file: path.to_owned(), error })?;
    let is_named_log = path.extension().is_some_and(|extension| extension == "aof");
    DataFile::open(FileSource(file), is_named_log).map_err(|error| ImportError::file(path, error))
}

pub(crate) struct FileSource(File);

impl ByteSource for FileSource {
    type Error = io::Error;

    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.0.read(buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                result => return result,
            }
        }
    }
}

fn is_manifest(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == MANIFEST)
}

fn read_manifest(path: &Path) -> Result<ImportFiles, ImportError> {
    let open_error = |error| ImportError::Open { file: path.to_owned(), error };
    let text = fs::read(path).map_err(open_error)?;
    let folder = path.parent().unwrap_or(Path::new(""));
    let names = parse_manifest(&text);
    let names = names.map_err(|line| ImportError::Manifest { file: path.to_owned(), line })?;
    let paths = names.into_iter().map(|name| folder.join(name)).collect();
    Ok(ImportFiles { paths, is_log: true })
}

/// Returns the names of the base file and of the incremental files after it. History files are left
/// out. Fails with the number of the line that is malformed.
fn parse_manifest(text: &[u8]) -> Result<Vec<String>, usize> {
    let (mut base, mut increments) = (None, Vec::new());
    for (line, number) in text.split(|byte| *byte == b'\n').zip(1..) {
        let line = line.trim_ascii();
        if line.is_empty() || line.starts_with(b"#") {
            continue;
        }
        let words = split_words(line).map_err(|_| number)?;
        let value = |key: &[u8]| {
            let (pairs, _) = words.as_chunks();
            pairs.iter().find_map(|[word, value]| (word == key).then_some(value))
        };
        let name = value(b"file").and_then(|name| String::from_utf8(name.clone()).ok());
        let name = name.filter(|name| !name.is_empty() && !name.contains('/')).ok_or(number)?;
        match value(b"type").map(Vec::as_slice) {
            Some(b"b") if base.is_none() => base = Some(name),
            Some(b"i") => increments.push(name),
            Some(b"h") => {}
            _ => return Err(number),
        }
    }
    Ok(base.into_iter().chain(increments).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_names_the_base_and_the_increments() {
        let text = b"file appendonly.aof.2.base.rdb seq 2 type b\n\
            file appendonly.aof.1.incr.aof seq 1 type h\n# a comment\n\
            file \"with space.incr.aof\" seq 2 type i startoffset 7\n\
            file appendonly.aof.3.incr.aof seq 3 type i\n";
        let expected =
            ["appendonly.aof.2.base.rdb", "with space.incr.aof", "appendonly.aof.3.incr.aof"];
        assert_eq!(parse_manifest(text), Ok(expected.map(str::to_owned).to_vec()));
        for wrong in ["file a seq 1", "file ../a seq 1 type b", "seq 1 type b", "file \"a type b"] {
            assert_eq!(
                parse_manifest(format!("file a type i\n{wrong}").as_bytes()),
                Err(2),
                "{wrong}"
            );
        }
    }
}
