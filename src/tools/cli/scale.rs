//! Options of `headcount scale`.

use super::error::CliError;
use super::login::Login;
use super::target::Target;
use super::usage;
use super::walk::{Walked, walk};
use headcount_base::number::parse_u64;
use std::time::Duration;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(600);

/// A node that an orchestrator runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedNode {
    pub group: String,
    /// The address that the node announces to its peers, as `host:port`.
    pub address: String,
}

/// When `headcount scale` runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScalePhase {
    /// Nodes are about to be stopped. `from` are all that run now.
    Prepare { from: Vec<PlannedNode> },
    /// Nodes are being started or stopped. Only members whose address matches `among` are removed.
    Finish { among: String },
}

/// Options of `headcount scale`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScaleOptions {
    /// The login for all nodes. Its host is replaced by that of each node.
    pub login: Login,
    pub phase: ScalePhase,
    /// The nodes that the cluster is to have.
    pub to: Vec<PlannedNode>,
    pub timeout: Duration,
}

/// Parses the options.
///
/// # Errors
/// Fails if an option is unknown, invalid or missing, or belongs to the other phase.
pub fn parse(arguments: &[&[u8]]) -> Result<ScaleOptions, CliError> {
    options(arguments).map_err(|problem| usage::wrong(&problem, usage::SCALE))
}

fn options(arguments: &[&[u8]]) -> Result<ScaleOptions, String> {
    let (mut from, mut to, mut among, mut timeout) = (None, None, None, DEFAULT_TIMEOUT);
    let mut has_host = false;
    let own = |option: &[u8], value: &[u8]| {
        let text = String::from_utf8_lossy(value);
        has_host |= matches!(option, b"--host" | b"-h");
        match option {
            b"--from" => from = Some(nodes(&text)?),
            b"--to" => to = Some(nodes(&text)?),
            b"--among" => among = Some(text.into_owned()),
            b"--timeout" => {
                let seconds = parse_u64(value).ok_or("--timeout takes a number of seconds")?;
                timeout = Duration::from_secs(seconds);
            }
            _ => return Ok(false),
        }
        Ok(true)
    };
    let Walked { login, file, .. } = walk(arguments, &[], own)?;
    if has_host || matches!(login.target, Target::Unix(_)) {
        return Err("scale takes no --host or --socket: it asks the hosts of the nodes".to_owned());
    }
    let phase = match (file.as_deref().and_then(|word| word.to_str()), from, among) {
        (Some("prepare"), Some(from), None) => ScalePhase::Prepare { from },
        (Some("prepare"), ..) => return Err("prepare needs --from, and takes no --among".into()),
        (Some("finish"), None, Some(among)) => ScalePhase::Finish { among },
        (Some("finish"), ..) => return Err("finish needs --among, and takes no --from".into()),
        _ => return Err("scale needs prepare or finish".to_owned()),
    };
    Ok(ScaleOptions { login, phase, to: to.ok_or("--to is missing")?, timeout })
}

/// Parses a list such as `main=a:7379,b=c:7379`.
fn nodes(list: &str) -> Result<Vec<PlannedNode>, String> {
    let node = |word: &str| {
        let (group, address) = word.split_once('=')?;
        let (host, port) = address.rsplit_once(':')?;
        let is_valid = !group.is_empty() && !host.is_empty() && port.parse::<u16>().is_ok();
        is_valid.then(|| PlannedNode { group: group.to_owned(), address: address.to_owned() })
    };
    let words = list.split(',').filter(|word| !word.is_empty());
    let nodes = words.map(|word| node(word).ok_or(format!("'{word}' is not GROUP=HOST:PORT")));
    let nodes: Vec<PlannedNode> = nodes.collect::<Result<_, _>>()?;
    if nodes.is_empty() { Err("a list of nodes is empty".to_owned()) } else { Ok(nodes) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(arguments: &str) -> Result<ScaleOptions, String> {
        options(&arguments.split(' ').map(str::as_bytes).collect::<Vec<_>>())
    }

    #[test]
    fn each_phase_has_its_options() {
        let options = parsed("prepare --from main=a:1,b=c:1 --to main=a:1").expect("options");
        let node = |group: &str, address: &str| PlannedNode {
            group: group.to_owned(),
            address: address.to_owned(),
        };
        let from = vec![node("main", "a:1"), node("b", "c:1")];
        assert_eq!(options.phase, ScalePhase::Prepare { from });
        assert_eq!(options.to, [node("main", "a:1")]);
        for (arguments, problem) in [
            ("--to main=a:1", "scale needs prepare or finish"),
            ("prepare --to main=a:1", "prepare needs --from, and takes no --among"),
            ("finish --from b=a:1 --among *", "finish needs --among, and takes no --from"),
            ("finish --among *", "--to is missing"),
            ("finish --among * --to ,", "a list of nodes is empty"),
            ("finish --among * --to main=a", "'main=a' is not GROUP=HOST:PORT"),
            ("finish --timeout 1m", "--timeout takes a number of seconds"),
            ("finish -h a", "scale takes no --host or --socket: it asks the hosts of the nodes"),
        ] {
            assert_eq!(parsed(arguments), Err(problem.to_owned()), "{arguments}");
        }
    }
}
