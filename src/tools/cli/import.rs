//! Options of `headcount import`.

use std::path::PathBuf;

use super::error::CliError;
use super::key_map::KeyMap;
use super::login::Login;
use super::usage;
use super::walk::{Walked, walk};

/// Options of `headcount import`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportOptions {
    pub file: PathBuf,
    pub login: Login,
    pub map: KeyMap,
    /// Whether keys that already exist on the server are left unchanged.
    pub keep_existing: bool,
}

/// Parses the arguments. The file's name may stand before or after the options.
///
/// # Errors
/// Fails unless there is exactly one file, and if an option is unknown or invalid, lacks its value,
/// or contradicts another one.
pub fn parse(arguments: &[&[u8]]) -> Result<ImportOptions, CliError> {
    read(arguments).map_err(|problem| usage::wrong(&problem, usage::IMPORT))
}

fn read(arguments: &[&[u8]]) -> Result<ImportOptions, String> {
    let mut map = KeyMap::default();
    let Walked { login, file, switches } =
        walk(arguments, &[b"--keep-existing"], |option, value| map.take(option, value))?;
    let file = file.ok_or("import needs the file to read, such as dump.rdb")?;
    Ok(ImportOptions { file, login, map, keep_existing: !switches.is_empty() })
}

#[cfg(test)]
mod tests {
    use super::super::target::Target;
    use super::*;
    use std::collections::BTreeMap;

    fn parsed(arguments: &str) -> Result<ImportOptions, CliError> {
        let arguments: Vec<&[u8]> = arguments.split_whitespace().map(str::as_bytes).collect();
        parse(&arguments)
    }

    #[test]
    fn options_stand_before_and_behind_the_file() {
        let all = "--port 7001 dump.rdb --user u --pass p --db-map 0:3 --db-map 1:4 --pattern a* --prefix old: --keep-existing";
        let expected = ImportOptions {
            file: "dump.rdb".into(),
            login: Login {
                target: Target::Tcp { host: "127.0.0.1".to_owned(), port: 7001 },
                user: Some(b"u".to_vec()),
                password: Some(b"p".to_vec()),
                tls: None,
            },
            map: KeyMap {
                databases: BTreeMap::from([(0, 3), (1, 4)]),
                pattern: Some(b"a*".to_vec()),
                prefix: b"old:".to_vec(),
            },
            keep_existing: true,
        };
        assert_eq!(parsed(all).expect("options"), expected);
        let least = parsed("d").expect("a file");
        assert!(
            !least.keep_existing
                && least.login.password.is_none()
                && least.map == KeyMap::default()
        );
    }

    #[test]
    fn what_is_wrong_is_named() {
        for (arguments, problem) in [
            ("", "import needs the file"),
            ("a b", "unexpected argument 'b'"),
            ("a --port", "--port needs a value"),
            ("a --port x", "--port takes"),
            ("a --what x", "unknown option '--what'"),
            ("a --db-map 1", "--db-map takes"),
            ("a --db-map 1:", "--db-map takes"),
            ("a --user u", "--user needs"),
            ("a --socket s --host h", "--socket cannot be combined"),
        ] {
            let error = parsed(arguments).expect_err(arguments).to_string();
            assert!(error.starts_with(problem) && error.contains("\nUsage: "), "{error}");
        }
    }
}
