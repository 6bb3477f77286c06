//! Options of `headcount dump` and `headcount restore`.

use std::path::PathBuf;

use super::error::CliError;
use super::login::Login;
use super::usage;
use super::walk::{Walked, walk};

const TO_STDOUT: &str =
    "dump takes neither a file, --new, --lost nor --group: it writes all keys to standard output";

/// Options of `headcount restore`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreOptions {
    pub login: Login,
    /// The backup to read, or `None` for standard input.
    pub file: Option<PathBuf>,
    /// Whether keys are written as new values that replace existing ones, instead of being merged.
    pub new: bool,
    /// Whether the user says that the keys' groups have lost their data since the backup.
    pub lost: bool,
    /// If there are any groups, only their keys are restored.
    pub groups: Vec<String>,
}

/// Parses the options of `dump`.
///
/// # Errors
/// Fails if an option is unknown or invalid, lacks its value, or contradicts another one.
pub fn parse_dump(arguments: &[&[u8]]) -> Result<Login, CliError> {
    match read(arguments) {
        Ok(RestoreOptions { login, file: None, new: false, lost: false, groups })
            if groups.is_empty() =>
        {
            Ok(login)
        }
        Ok(_) => Err(usage::wrong(TO_STDOUT, usage::DUMP)),
        Err(problem) => Err(usage::wrong(&problem, usage::DUMP)),
    }
}

/// Parses the arguments of `restore`. The file's name may stand before or after the options.
///
/// # Errors
/// Fails in the same cases as [`parse_dump`], and if there is more than one file.
pub fn parse_restore(arguments: &[&[u8]]) -> Result<RestoreOptions, CliError> {
    read(arguments).map_err(|problem| usage::wrong(&problem, usage::RESTORE))
}

fn read(arguments: &[&[u8]]) -> Result<RestoreOptions, String> {
    let mut groups = Vec::new();
    let own = |option: &[u8], value: &[u8]| {
        let is_group = option == b"--group";
        groups.extend(is_group.then(|| String::from_utf8_lossy(value).into_owned()));
        Ok(is_group)
    };
    let Walked { login, file, switches } = walk(arguments, &[b"--new", b"--lost"], own)?;
    let [new, lost] = [&b"--new"[..], b"--lost"].map(|name| switches.contains(&name));
    if new && lost {
        return Err("--lost applies to a merge, so it does not go with --new".to_owned());
    }
    let file = file.filter(|file| file.as_os_str() != "-");
    Ok(RestoreOptions { login, file, new, lost, groups })
}

#[cfg(test)]
mod tests {
    use super::super::target::Target;
    use super::*;

    fn words(arguments: &str) -> Vec<&[u8]> {
        arguments.split_whitespace().map(str::as_bytes).collect()
    }

    #[test]
    fn options_may_precede_or_follow_the_file() {
        let parsed =
            parse_restore(&words("--new --group b --port 7001 f --pass p")).expect("options");
        let groups = vec!["b".to_owned()];
        let target = Target::Tcp { host: "127.0.0.1".to_owned(), port: 7001 };
        let login = Login { target, user: None, password: Some(b"p".to_vec()), tls: None };
        assert_eq!(
            parsed,
            RestoreOptions {
                login: login.clone(),
                file: Some("f".into()),
                new: true,
                lost: false,
                groups
            }
        );
        assert_eq!(parse_dump(&words("--port 7001 --pass p")).expect("options"), login);
        assert_eq!(parse_restore(&[]).expect("nothing").file, None);
        assert_eq!(parse_restore(&words("-")).expect("standard input").file, None);
    }

    #[test]
    fn errors_name_the_invalid_argument() {
        for (arguments, problem) in [
            ("a b", "unexpected argument 'b'"),
            ("--port", "--port needs a value"),
            ("--group", "--group needs a value"),
            ("--lost --new", "--lost applies to a merge"),
            ("--what", "unknown option '--what'"),
            ("--what x", "unknown option '--what'"),
            ("--user u", "--user needs"),
        ] {
            let error = parse_restore(&words(arguments)).expect_err(arguments).to_string();
            assert!(error.starts_with(problem) && error.contains("\nUsage: "), "{error}");
        }
        for arguments in ["f", "--new", "--lost", "--group b"] {
            let error = parse_dump(&words(arguments)).expect_err(arguments).to_string();
            assert!(error.starts_with("dump takes neither"), "{error}");
        }
    }
}
