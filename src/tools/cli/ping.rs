//! Options of `headcount ping`, the health check.

use super::error::CliError;
use super::login::Login;
use super::usage;
use super::walk::{Walked, walk};

/// Parses the options that select a server and the credentials for it.
///
/// # Errors
/// Fails if an option is unknown or invalid, lacks its value, or contradicts another one.
pub fn parse(arguments: &[&[u8]]) -> Result<Login, CliError> {
    let wrong = |problem: &str| usage::wrong(problem, usage::PING);
    match walk(arguments, &[], |_, _| Ok(false)) {
        Ok(Walked { login, file: None, .. }) => Ok(login),
        Ok(Walked { file: Some(word), .. }) => {
            Err(wrong(&format!("unexpected argument '{}'", word.display())))
        }
        Err(problem) => Err(wrong(&problem)),
    }
}

#[cfg(test)]
mod tests {
    use super::super::target::Target;
    use super::*;
    use std::path::PathBuf;

    fn parsed(options: &[&str]) -> Option<Login> {
        let options: Vec<&[u8]> = options.iter().map(|option| option.as_bytes()).collect();
        parse(&options).ok()
    }

    #[test]
    fn targets() {
        let tcp = |host: &str, port| Some(Target::Tcp { host: host.to_owned(), port });
        let target = |options: &[&str]| parsed(options).map(|login| login.target);
        assert_eq!(target(&[]), tcp("127.0.0.1", 6379));
        assert_eq!(target(&["--port", "7001", "--host", "db"]), tcp("db", 7001));
        assert_eq!(target(&["-p", "7001", "-h", "db"]), tcp("db", 7001));
        assert_eq!(target(&["--socket", "/run/s"]), Some(Target::Unix(PathBuf::from("/run/s"))));
        let refused: [&[&str]; 5] = [
            &["--port"],
            &["--port", "0"],
            &["--what", "1"],
            &["--socket", "s", "--port", "1"],
            &["7001"],
        ];
        for options in refused {
            assert_eq!(parsed(options), None, "{options:?}");
        }
    }

    #[test]
    fn passwords() {
        let login = |options: &[&str]| parsed(options).map(|login| (login.user, login.password));
        let password = Some(b"secret".to_vec());
        assert_eq!(login(&["-a", "secret"]), Some((None, password.clone())));
        let user = Some(b"ann".to_vec());
        assert_eq!(login(&["--user", "ann", "--pass", "secret"]), Some((user, password)));
    }
}
