//! Parsers of the values of options. Each error is a complete message that names its option.

use super::options::PlannedNode;
use headcount_base::number::parse_u64;
use headcount_config::parse_memory;
use std::time::Duration;

/// Largest weight of a group.
const WEIGHT_MAX: u64 = 1_000_000;

pub(crate) fn port(value: &str) -> Result<u16, &'static str> {
    value.parse().ok().filter(|port| *port != 0).ok_or("--port takes a number from 1 to 65535")
}

pub(crate) fn port_or_zero(value: &str) -> Result<u16, &'static str> {
    value.parse().map_err(|_| "--port and --http-port take a number from 0 to 65535")
}

pub(crate) fn memory(value: &str) -> Result<u64, &'static str> {
    parse_memory(value.as_bytes()).ok_or("--memory takes a size such as 500mb")
}

pub(crate) fn sample(value: &str) -> Result<u64, &'static str> {
    number(value).filter(|count| *count > 0).ok_or("--sample takes a number of keys, at least 1")
}

pub(crate) fn timeout(value: &str) -> Result<Duration, &'static str> {
    number(value).map(Duration::from_secs).ok_or("--timeout takes a number of seconds")
}

pub(crate) fn standard_output(file: &str) -> Result<(), &'static str> {
    (file == "-").then_some(()).ok_or("dump takes no file: it writes all keys to standard output")
}

/// Parses `FROM:TO`.
pub(crate) fn database_pair(value: &str) -> Result<(u64, u64), &'static str> {
    let pair = value.split_once(':').and_then(|(from, to)| number(from).zip(number(to)));
    pair.ok_or("--db-map takes two numbers, as in 0:3")
}

/// Parses `GROUP=NUMBER`.
pub(crate) fn weight(value: &str) -> Result<(String, u64), String> {
    value
        .split_once('=')
        .and_then(|(group, weight)| Some((group.to_owned(), number(weight)?)))
        .filter(|(group, weight)| !group.is_empty() && *weight <= WEIGHT_MAX)
        .ok_or_else(|| format!("--weight takes GROUP=NUMBER, with a number up to {WEIGHT_MAX}"))
}

/// Parses a list such as `main=a:7379,b=c:7379`.
pub(crate) fn nodes(list: &str) -> Result<Vec<PlannedNode>, String> {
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

fn number(digits: &str) -> Option<u64> {
    parse_u64(digits.as_bytes())
}
