//! Directives that take several words: `bind`, `client-output-buffer-limit`, `replicaof` and
//! `save`.

use super::kind::CustomSyntax;
use super::number::{parse_memory, write_memory};
use super::settings::{BindAddress, BufferLimit, BufferLimits, Config, SavePoint};

/// Maximum number of addresses that `bind` accepts, as in Redis.
const MAX_BIND_ADDRESSES: usize = 16;

pub(super) const BIND: CustomSyntax = CustomSyntax {
    syntax: "address …",
    show: |config| bind_words(&config.bind).join(" "),
    lines: |config| vec![or_quotes(bind_words(&config.bind))],
    set: |config, arguments| parse_bind(arguments).map(|bind| config.bind = bind),
    reset: |_| {},
};

pub(super) const HTTP_BIND: CustomSyntax = CustomSyntax {
    syntax: "address …",
    show: |config| bind_words(&config.http.bind).join(" "),
    lines: |config| vec![or_quotes(bind_words(&config.http.bind))],
    set: |config, arguments| parse_bind(arguments).map(|bind| config.http.bind = bind),
    reset: |_| {},
};

pub(super) const HTTP_ALLOW_ORIGIN: CustomSyntax = CustomSyntax {
    syntax: "origin …",
    show: |config| config.http.allow_origin.join(" "),
    lines: |config| vec![or_quotes(config.http.allow_origin.clone())],
    set: |config, arguments| config.http.set_allow_origin(arguments),
    reset: |_| {},
};

/// Joins the arguments of a line. No arguments are written as `""`.
fn or_quotes(words: Vec<String>) -> String {
    if words.is_empty() { "\"\"".to_owned() } else { words.join(" ") }
}

fn bind_words(bind: &[BindAddress]) -> Vec<String> {
    bind.iter().map(BindAddress::to_string).collect()
}

fn parse_bind(arguments: &[&[u8]]) -> Result<Vec<BindAddress>, &'static str> {
    if arguments.len() > MAX_BIND_ADDRESSES {
        return Err("Too many bind addresses specified.");
    }
    match arguments {
        [b""] => Ok(Vec::new()),
        addresses => addresses
            .iter()
            .map(|address| parse_bind_address(address).ok_or("Invalid bind address."))
            .collect(),
    }
}

/// Parses an IP address, host name or wildcard. All of them consist of printable ASCII without
/// quotes or blanks.
fn parse_bind_address(argument: &[u8]) -> Option<BindAddress> {
    let (may_fail, address) = match argument {
        [b'-', address @ ..] => (true, address),
        address => (false, address),
    };
    let fits = |byte: &u8| byte.is_ascii_alphanumeric() || b".:-_%*".contains(byte);
    let valid = !address.is_empty() && !address.starts_with(b"-") && address.iter().all(fits);
    let address = std::str::from_utf8(address).ok().filter(|_| valid)?.to_owned();
    Some(BindAddress { address, may_fail })
}

pub(super) fn show_source_address(config: &Config) -> Vec<u8> {
    config.bind_source_addr.map(|address| address.to_string()).unwrap_or_default().into()
}

/// Sets `bind-source-addr`. Unlike Redis, which ignores an unusable value, this refuses text that
/// is not an IP address.
pub(super) fn set_source_address(config: &mut Config, value: &[u8]) -> Result<(), &'static str> {
    const NO_ADDRESS: &str = "argument must be an IP address";
    config.bind_source_addr = match value {
        b"" => None,
        text => {
            let text = std::str::from_utf8(text).map_err(|_| NO_ADDRESS)?;
            Some(text.parse().map_err(|_| NO_ADDRESS)?)
        }
    };
    Ok(())
}

pub(super) const CLIENT_OUTPUT_BUFFER_LIMIT: CustomSyntax = CustomSyntax {
    syntax: "class hard-size soft-size soft-seconds …",
    show: show_buffer_limits,
    lines: buffer_limit_lines,
    set: set_buffer_limits,
    reset: |_| {},
};

/// Formats the output buffer limits for CONFIG GET, which uses Redis's old name for the class of
/// replicas.
fn show_buffer_limits(config: &Config) -> String {
    let limits = &config.client_output_buffer_limit;
    let classes = [("normal", limits.normal), ("slave", limits.replica), ("pubsub", limits.pubsub)];
    let show = |(class, limit): (&str, BufferLimit)| {
        format!("{class} {} {} {}", limit.hard_bytes, limit.soft_bytes, limit.soft_s)
    };
    classes.map(show).join(" ")
}

fn buffer_limit_lines(config: &Config) -> Vec<String> {
    let limits = &config.client_output_buffer_limit;
    let classes =
        [("normal", limits.normal), ("replica", limits.replica), ("pubsub", limits.pubsub)];
    let line = |(class, limit): (&str, BufferLimit)| {
        let (hard, soft) =
            (write_memory(limit.hard_bytes.into()), write_memory(limit.soft_bytes.into()));
        format!("{class} {hard} {soft} {}", limit.soft_s)
    };
    classes.map(line).into()
}

/// Sets the limits of the named classes. Those of the other classes stay as they are.
fn set_buffer_limits(config: &mut Config, arguments: &[&[u8]]) -> Result<(), &'static str> {
    let (groups, rest) = arguments.as_chunks::<4>();
    if !rest.is_empty() {
        return Err("Wrong number of arguments in buffer limit configuration.");
    }
    let mut limits = config.client_output_buffer_limit;
    for &[class, hard, soft, soft_s] in groups {
        let slot = class_of(&mut limits, class)
            .ok_or("Invalid client class specified in buffer limit configuration.")?;
        *slot = parse_buffer_limit(hard, soft, soft_s)
            .ok_or("Error in hard, soft or soft_seconds setting in buffer limit configuration.")?;
    }
    config.client_output_buffer_limit = limits;
    Ok(())
}

fn class_of<'a>(limits: &'a mut BufferLimits, class: &[u8]) -> Option<&'a mut BufferLimit> {
    match class.to_ascii_lowercase().as_slice() {
        b"normal" => Some(&mut limits.normal),
        b"slave" | b"replica" => Some(&mut limits.replica),
        b"pubsub" => Some(&mut limits.pubsub),
        _ => None,
    }
}

fn parse_buffer_limit(hard: &[u8], soft: &[u8], soft_s: &[u8]) -> Option<BufferLimit> {
    let soft_s: u32 = std::str::from_utf8(soft_s).ok()?.parse().ok()?;
    Some(BufferLimit {
        hard_bytes: parse_memory(hard)?,
        soft_bytes: parse_memory(soft)?,
        soft_s: i32::try_from(soft_s).is_ok().then_some(soft_s)?,
    })
}

/// The directive `replicaof`. Headcount cannot be a replica of another server. A value other than
/// `no one` is stored at first, and refused only after all files and flags have been read, because
/// a later line may override it.
pub(super) const REPLICA_OF: CustomSyntax = CustomSyntax {
    syntax: "no one",
    show: |config| replica_of(config).unwrap_or_default(),
    lines: |config| vec![replica_of(config).unwrap_or_else(|| "no one".to_owned())],
    set: set_replica_of,
    reset: |_| {},
};

fn replica_of(config: &Config) -> Option<String> {
    let words = config.inert.values.get("replicaof")?;
    Some(String::from_utf8_lossy(words).into_owned())
}

fn set_replica_of(config: &mut Config, words: &[&[u8]]) -> Result<(), &'static str> {
    match words {
        [b""] => drop(config.inert.values.remove("replicaof")),
        [no, one] if no.eq_ignore_ascii_case(b"no") && one.eq_ignore_ascii_case(b"one") => {
            config.inert.values.remove("replicaof");
        }
        [_, port] if parse_port(port).is_none() => return Err("Invalid master port"),
        [_, _] => drop(config.inert.values.insert("replicaof", words.join(&b' '))),
        _ => return Err("wrong number of arguments"),
    }
    Ok(())
}

fn parse_port(word: &[u8]) -> Option<u16> {
    std::str::from_utf8(word).ok()?.parse().ok()
}

/// The directive `save`. The save points of several lines are combined, as in Redis, and `""`
/// removes all earlier ones.
pub(super) const SAVE: CustomSyntax = CustomSyntax {
    syntax: "seconds changes …",
    show: |config| save_points(config).join(" "),
    // Without explicit save points no line is written, because the ones that apply depend on
    // `appendonly`.
    lines: |config| match &config.save {
        None => Vec::new(),
        Some(points) if points.is_empty() => vec!["\"\"".to_owned()],
        Some(_) => save_points(config),
    },
    set: add_save_points,
    reset: |config| config.save = Some(Vec::new()),
};

fn save_points(config: &Config) -> Vec<String> {
    config
        .save_points()
        .iter()
        .map(|point| format!("{} {}", point.seconds, point.changes))
        .collect()
}

fn add_save_points(config: &mut Config, arguments: &[&[u8]]) -> Result<(), &'static str> {
    if let [] | [b""] = arguments {
        config.save = Some(Vec::new());
        return Ok(());
    }
    let (pairs, rest) = arguments.as_chunks::<2>();
    let points = pairs.iter().map(parse_save_point).collect::<Option<Vec<_>>>();
    let points = points.filter(|_| rest.is_empty()).ok_or("Invalid save parameters")?;
    config.save.get_or_insert_default().extend(points);
    Ok(())
}

fn parse_save_point(pair: &[&[u8]; 2]) -> Option<SavePoint> {
    let [seconds, changes] = pair.map(|word| std::str::from_utf8(word).ok()?.parse::<u64>().ok());
    Some(SavePoint { seconds: seconds.filter(|seconds| *seconds >= 1)?, changes: changes? })
}
