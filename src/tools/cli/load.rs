//! Loads configuration files and the files that they include.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use glob::{GlobError, MatchOptions, glob_with};

use super::error::{CliError, ConfigSource, LocatedLine};
use headcount_command::registry;
use headcount_command::request::secrets;
use headcount_config::{Config, Line, LineSource, Secret, lines, plain_text, quote, table};

/// Maximum nesting depth of `include`, which also stops files that include themselves.
const MAX_INCLUDE_DEPTH: usize = 16;

/// Loads configuration from several sources. The last value of a directive wins.
#[derive(Default)]
pub(crate) struct Loader {
    config: Config,
    /// Location of each directive, for errors that are detected only after everything has been
    /// read.
    locations: Vec<(&'static str, LocatedLine)>,
}

impl Loader {
    /// Loads the file named on the command line.
    pub(crate) fn load_file(&mut self, path: &Path) -> Result<(), CliError> {
        let open = |error| CliError::Open { path: path.to_owned(), error };
        let text = plain_text(fs::read(path).map_err(open)?);
        self.load_text(&text, &ConfigSource::File)
    }

    /// Applies all lines of a text.
    pub(crate) fn load_text(&mut self, text: &[u8], source: &ConfigSource) -> Result<(), CliError> {
        self.load_at_depth(text, source, 0)
    }

    /// Returns the configuration once everything has been read. Fails if the server cannot start
    /// with this combination of directives.
    pub(crate) fn finish(mut self) -> Result<Config, CliError> {
        for secret in Secret::ALL {
            if let Err(reason) = secrets::read_file(secret, &mut self.config) {
                let location = self.locations_of(secret.file_directive()).last().cloned();
                return Err(refused(location, reason));
            }
        }
        if let Err((number, reason)) = registry::check_names(&self.config.renamed_commands) {
            let location = self.locations_of("rename-command").nth(number).cloned();
            return Err(refused(location, reason.to_owned()));
        }
        if let Err(refusal) = self.config.check() {
            let location = self.locations_of(refusal.directive).last().cloned();
            return Err(refused(location, refusal.reason));
        }
        for (directive, path) in
            [("dir", &self.config.dir), ("backup-dir", &self.config.backups.dir)]
        {
            // Joining an absolute path replaces the one before it.
            let base = if directive == "dir" { Path::new("") } else { &self.config.dir };
            if looks_mistyped(path) && !base.join(path).is_dir() {
                let reason = format!(
                    "the directory {} does not exist, and its name looks like a mistake. If it is none, create the directory",
                    quote(path.as_os_str().as_bytes())
                );
                return Err(refused(self.locations_of(directive).last().cloned(), reason));
            }
        }
        Ok(self.config)
    }

    fn locations_of(&self, directive: &str) -> impl Iterator<Item = &LocatedLine> {
        self.locations
            .iter()
            .filter(move |(name, _)| *name == directive)
            .map(|(_, location)| location)
    }

    fn load_at_depth(
        &mut self,
        text: &[u8],
        source: &ConfigSource,
        depth: usize,
    ) -> Result<(), CliError> {
        let form = if *source == ConfigSource::Flags { LineSource::Flag } else { LineSource::File };
        let mut origins = Vec::new();
        for line in lines(text) {
            let location = || LocatedLine::of(source, &line, shown(&line));
            let refuse = |reason: String| location().refuse(reason);
            let words = line.words.as_ref().map_err(|error| refuse(error.to_string()))?;
            match words.as_slice() {
                [] => {}
                [name, path] if name.eq_ignore_ascii_case(b"include") => {
                    for (path, text) in read_included(path, depth).map_err(refuse)? {
                        self.load_at_depth(&text, &ConfigSource::Included(path), depth + 1)?;
                    }
                }
                [name, ..] => {
                    let applied = self.config.apply_line(&line, form);
                    applied.map_err(|error| refuse(error.to_string()))?;
                    let directive = table::find(name).map(|directive| directive.name);
                    if directive == Some("http-allow-origin") {
                        let allowed = &self.config.http.allow_origin;
                        check_origins(&origins, allowed).map_err(refuse)?;
                        origins.clone_from(allowed);
                    }
                    self.locations.extend(directive.map(|name| (name, location())));
                }
            }
        }
        Ok(())
    }
}

/// Whether a path has what a shell or a template has left in it. A missing directory is created, so
/// the server would start there without its data.
fn looks_mistyped(path: &Path) -> bool {
    let path = path.as_os_str().as_bytes();
    let starts: [&[u8]; 7] = [b"~", b"#", b"--", b"$", b"=", b"\"", b"'"];
    path.trim_ascii() != path || starts.iter().any(|start| path.starts_with(start))
}

/// Refuses a line of `http-allow-origin` that drops the origins of an earlier one in the same
/// source. Its author may have meant to add to them, but adding could allow more than was meant.
fn check_origins(earlier: &[String], now: &[String]) -> Result<(), String> {
    match earlier.iter().find(|origin| !now.is_empty() && !now.contains(origin)) {
        None => Ok(()),
        Some(origin) => Err(format!(
            "http-allow-origin is repeated, which would drop {origin}: name all origins at once"
        )),
    }
}

fn refused(location: Option<LocatedLine>, reason: String) -> CliError {
    match location {
        Some(location) => location.refuse(reason),
        None => CliError::Usage(reason),
    }
}

/// Returns a line's text for an error message. Secrets are redacted, because error messages end up
/// in logs.
fn shown(line: &Line<'_>) -> String {
    let is_between = |byte: &u8| !byte.is_ascii_graphic() || b"\"'=:".contains(byte);
    let mut words = line.text.split(is_between).filter(|word| !word.is_empty());
    let first = words.next().unwrap_or_default();
    let secret = |word| table::find(word).filter(|it| it.sensitive).map(|it| it.name);
    // A line may have swallowed the next directive. There, `user` is more likely a prefix.
    match (secret(first), words.filter_map(secret).find(|name| *name != "user")) {
        (Some(name), _) => format!("{name} (redacted)"),
        (None, Some(name)) => format!("{} … {name} (redacted)", first.escape_ascii()),
        (None, None) => String::from_utf8_lossy(line.text).into_owned(),
    }
}

/// Reads the files that an `include` refers to. Returns an error message if one cannot be read.
fn read_included(pattern: &[u8], depth: usize) -> Result<Vec<(PathBuf, Vec<u8>)>, String> {
    if depth >= MAX_INCLUDE_DEPTH {
        return Err(format!("includes are nested more than {MAX_INCLUDE_DEPTH} deep"));
    }
    let path = Path::new(OsStr::from_bytes(pattern));
    let cannot = |path: &Path, error: io::Error| {
        format!("can't open config file '{}': {error}", path.display())
    };
    let paths = expand(path).map_err(|error| cannot(path, error))?;
    let read = |path: PathBuf| match fs::read(&path) {
        Ok(text) => Ok((path, plain_text(text))),
        Err(error) => Err(cannot(&path, error)),
    };
    paths.into_iter().map(read).collect()
}

/// Expands a path that contains `*`, `?` or `[…]` to the matching files in alphabetical order, of
/// which there may be none. Any other path is returned unchanged, and its file must exist.
fn expand(path: &Path) -> io::Result<Vec<PathBuf>> {
    let Some(pattern) = path.to_str().filter(|pattern| pattern.contains(['*', '?', '['])) else {
        return Ok(vec![path.to_owned()]);
    };
    let options = MatchOptions {
        case_sensitive: true,
        require_literal_separator: true,
        require_literal_leading_dot: true,
    };
    let paths = glob_with(pattern, options).map_err(io::Error::other)?;
    Ok(paths.collect::<Result<_, GlobError>>()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_secret_is_not_shown() {
        for text in [
            "hz x",
            "Requirepass a b",
            "cluster-secret \"a b",
            "'cluster-secret' a b",
            "requirepass=a b",
            "requirepass\u{a0}a b",
            "events-prefix online requirepass a b",
        ] {
            let error = Loader::default().load_text(text.as_bytes(), &ConfigSource::Flags);
            let error = error.expect_err(text).to_string();
            assert!(!error.contains("a b"), "{error}");
            assert_eq!(error.contains("(redacted)"), !text.starts_with("hz"), "{error}");
        }
    }
}
