//! Options of `headcount follow`, `compare` and `export`.

use super::error::CliError;
use super::key_map::KeyMap;
use super::login::{Login, take_tls};
use super::redis_url::parse_url;
use super::usage;
use super::walk::{Walked, walk};
use headcount_base::number::parse_u64;
use headcount_config::parse_memory;
use headcount_net::ClientTls;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

/// Options of `headcount follow` and `compare`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MigrateOptions {
    /// The Redis or Valkey server.
    pub source: Login,
    /// The Headcount server.
    pub target: Login,
    pub map: KeyMap,
    /// `follow`: whether changes go from Headcount to the source, instead of from there.
    pub back: bool,
    /// `follow`: whether to copy everything again.
    pub again: bool,
    /// `follow`: the directory for the copy of the data by which a second full copy is compared.
    pub dir: Option<PathBuf>,
    /// `follow`: maximum memory for that copy.
    pub memory_max_bytes: Option<u64>,
    /// `compare`: number of keys to compare, or `None` for all.
    pub sample: Option<u64>,
}

/// Options of `headcount export`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportOptions {
    pub login: Login,
    /// Whether the file contains the deadlines of hash fields. Only Redis 7.4 and later read such a
    /// file.
    pub field_deadlines: bool,
}

/// Parses the arguments of `follow`.
///
/// # Errors
/// Fails unless there is exactly one address, and if an option is unknown or invalid.
pub fn parse_follow(arguments: &[&[u8]]) -> Result<MigrateOptions, CliError> {
    let switches: &[&[u8]] = &[b"--source-insecure", b"--again", b"--back"];
    read(arguments, switches).map_err(|problem| usage::wrong(&problem, usage::FOLLOW))
}

/// Parses the arguments of `compare`.
///
/// # Errors
/// Fails in the same cases as [`parse_follow`].
pub fn parse_compare(arguments: &[&[u8]]) -> Result<MigrateOptions, CliError> {
    read(arguments, &[b"--source-insecure"])
        .map_err(|problem| usage::wrong(&problem, usage::COMPARE))
}

/// Parses the arguments of `export`.
///
/// # Errors
/// Fails if an option is unknown or invalid.
pub fn parse_export(arguments: &[&[u8]]) -> Result<ExportOptions, CliError> {
    match walk(arguments, &[b"--field-deadlines"], |_, _| Ok(false)) {
        Ok(Walked { login, file: None, switches }) => {
            Ok(ExportOptions { login, field_deadlines: !switches.is_empty() })
        }
        Ok(_) => Err(usage::wrong("export writes to standard output", usage::EXPORT)),
        Err(problem) => Err(usage::wrong(&problem, usage::EXPORT)),
    }
}

/// Parses the arguments of `follow`, which has switches of its own, or of `compare`.
fn read(arguments: &[&[u8]], switches: &[&[u8]]) -> Result<MigrateOptions, String> {
    let follows = switches.contains(&&b"--again"[..]);
    let (mut map, mut tls, mut sample) = (KeyMap::default(), ClientTls::default(), None);
    let (mut dir, mut memory_max_bytes) = (None, None);
    let walked = walk(arguments, switches, |option, value| {
        match option {
            b"--sample" if !follows => {
                let count = parse_u64(value).filter(|count| *count > 0);
                sample = Some(count.ok_or("--sample takes a number of keys, at least 1")?);
            }
            b"--memory" if follows => {
                let size = parse_memory(value).ok_or("--memory takes a size such as 500mb")?;
                memory_max_bytes = Some(size);
            }
            b"--dir" if follows => dir = Some(PathBuf::from(OsStr::from_bytes(value))),
            _ if take_tls(&mut tls, option, b"--source-", value) => {}
            _ => return map.take(option, value),
        }
        Ok(true)
    })?;
    let Walked { login: target, file, switches } = walked;
    let is_on = |switch: &[u8]| switches.contains(&switch);
    tls.is_insecure = is_on(b"--source-insecure");
    let (back, again) = (is_on(b"--back"), is_on(b"--again"));
    if back && (again || dir.is_some() || memory_max_bytes.is_some()) {
        return Err("--back cannot be combined with --again, --dir or --memory".to_owned());
    }
    let source = file.ok_or("the address of the Redis server is missing")?;
    let mut source = parse_url(source.as_os_str().as_bytes())?;
    if tls != ClientTls::default() {
        if source.tls.is_none() {
            return Err("--source-cert and the like need an address with rediss://".to_owned());
        }
        source.tls = Some(tls);
    }
    Ok(MigrateOptions { source, target, map, back, again, dir, memory_max_bytes, sample })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follow(arguments: &str) -> Result<MigrateOptions, CliError> {
        parse_follow(&arguments.split(' ').map(str::as_bytes).collect::<Vec<_>>())
    }

    #[test]
    fn the_source_has_its_own_certificates() {
        let options = follow(
            "rediss://old --source-cert a.crt --source-key a.key --source-cacert ca.crt --source-cacertdir ca \
             --source-sni name --source-insecure --tls --cert b.crt --key b.key",
        )
        .expect("options");
        let tls = ClientTls {
            ca_cert_file: Some("ca.crt".into()),
            ca_cert_dir: Some("ca".into()),
            cert_file: Some("a.crt".into()),
            key_file: Some("a.key".into()),
            name: Some("name".to_owned()),
            is_insecure: true,
        };
        assert_eq!(options.source.tls, Some(tls));
        let own = options.target.tls.expect("TLS to Headcount");
        assert_eq!((own.cert_file, own.name), (Some("b.crt".into()), None));
    }

    #[test]
    fn each_direction_has_its_options() {
        let options = follow("redis://old --again --dir copy --memory 2gb").expect("options");
        assert!(options.again && !options.back);
        assert_eq!(options.dir, Some("copy".into()));
        assert_eq!(options.memory_max_bytes, Some(2 << 30));
        let options = follow("--back redis://old --pattern a*").expect("options");
        assert!(options.back && options.dir.is_none() && options.memory_max_bytes.is_none());
        for (arguments, problem) in [
            ("redis://old --source-insecure", "--source-cert and the like need"),
            ("redis://old --source-cert", "--source-cert needs a value"),
            ("redis://old --back --again", "--back cannot be combined"),
            ("redis://old --back --dir a", "--back cannot be combined"),
            ("redis://old --memory much", "--memory takes"),
            ("redis://old --sample 5", "unknown option '--sample'"),
            ("--back", "the address of the Redis server is missing"),
        ] {
            let error = follow(arguments).expect_err(arguments).to_string();
            assert!(error.starts_with(problem) && error.contains("\nUsage: "), "{error}");
        }
        let compared = parse_compare(&[b"redis://old", b"--back"]).expect_err("only follow has it");
        assert!(compared.to_string().starts_with("unknown option '--back'"), "{compared}");
    }
}
